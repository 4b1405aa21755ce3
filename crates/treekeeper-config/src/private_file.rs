//! Replaces files atomically, by default readable only by their owner, and generates random keys.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use treekeeper_secrets::HashKey;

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
    if file.is_dir() {
        return Err(std::io::Error::other("the path is a directory"));
    }
    // Unlike `tempfile_in`, this leaves the temporary name out of an error.
    let create = |path: &Path| File::options().write(true).create_new(true).mode(mode).open(path);
    let mut new = tempfile::Builder::new().make_in(directory_of(file), create)?;
    new.write_all(bytes)?;
    new.as_file().sync_all()?;
    new.persist(file)?;
    Ok(())
}

/// Returns the directory of a file, in which a temporary file can be renamed to it.
pub fn directory_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}

/// Returns a random key.
pub fn random_key() -> HashKey {
    HashKey::new(random_bytes())
}

/// Returns random bytes.
pub fn random_bytes() -> [u8; 16] {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).unwrap_or_else(|error| unreachable!("the system has random bytes: {error}"));
    bytes
}
