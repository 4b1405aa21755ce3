//! Replaces files atomically, by default readable only by their owner, and generates random keys.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use treekeeper_model::HashKey;

/// Writes a new file beside `file` and renames it, so that readers never see a partial file.
///
/// # Errors
/// Fails if the directory cannot be written to, or the path is a directory.
pub fn replace(file: &Path, bytes: &[u8]) -> std::io::Result<()> {
    replace_with_mode(file, bytes, 0o600)
}

/// Replaces a file as [`replace`] does, for others to read: `mode` is its permissions before the umask.
///
/// # Errors
/// See [`replace`].
pub fn replace_with_mode(file: &Path, bytes: &[u8], mode: u32) -> std::io::Result<()> {
    let mark = uuid::Uuid::new_v4().simple().to_string();
    NewFile::write(file, &mark, bytes, mode)?.take_place()
}

/// A completely written temporary file beside the file that it will replace. Dropping it removes the temporary file,
/// unless that has been renamed.
#[derive(Debug)]
pub struct NewFile {
    path: PathBuf,
    target: PathBuf,
}

impl NewFile {
    /// Writes `bytes` to a hidden file beside `target`. Its name has `mark` and ends with the target's name, because
    /// programs that check a file may depend on the name.
    ///
    /// # Errors
    /// Fails if the directory cannot be written to, or the path is a directory.
    pub fn write(target: &Path, mark: &str, bytes: &[u8], mode: u32) -> std::io::Result<NewFile> {
        let Some(name) = target.file_name() else {
            return Err(std::io::Error::new(
                std::io::ErrorKind::InvalidInput,
                "the path is a directory",
            ));
        };
        let mut hidden = std::ffi::OsString::from(format!(".{mark}."));
        hidden.push(name);
        let new = NewFile {
            path: target.with_file_name(hidden),
            target: target.to_owned(),
        };
        // A process that was killed may have left a file with the same mark.
        let _ = fs::remove_file(&new.path);
        let mut options = OpenOptions::new();
        let mut out = options.write(true).create_new(true).mode(mode).open(&new.path)?;
        out.write_all(bytes)?;
        out.sync_all()?;
        Ok(new)
    }

    /// Returns the path of the temporary file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Replaces the old file.
    ///
    /// # Errors
    /// Fails if the target is a directory.
    pub fn take_place(self) -> std::io::Result<()> {
        fs::rename(&self.path, &self.target)
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        // The file no longer exists if it was renamed.
        let _ = fs::remove_file(&self.path);
    }
}

/// Returns a random key.
pub fn random_key() -> HashKey {
    HashKey::new(random_bytes())
}

/// Returns random bytes. A UUID has 122 random bits, so two are XORed.
pub fn random_bytes() -> [u8; 16] {
    let mut key = *uuid::Uuid::new_v4().as_bytes();
    let mut other = *uuid::Uuid::new_v4().as_bytes();
    // The fixed bits of the two UUIDs must not coincide.
    other.rotate_left(4);
    key.iter_mut().zip(other).for_each(|(byte, other)| *byte ^= other);
    key
}
