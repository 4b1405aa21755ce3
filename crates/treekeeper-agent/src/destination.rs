//! Writes a rendered file to its destination: through symbolic links, into new directories, or into a file that is a
//! mount point.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use rustix::process::{getegid, geteuid, getgroups};
use tempfile::NamedTempFile;
use treekeeper_config::private_file::directory_of;
use treekeeper_process::system::{is_mount_point, may_change_owners};

/// The marker in the names of staged files.
const MARK: &str = "treekeeper";
/// Permissions of a new file: the tree may hold passwords.
const NEW_MODE: u32 = 0o640;
/// Symbolic links in a row that are followed, as by Linux.
const LINKS_MAX: usize = 40;
const SET_GROUP_ID: u32 = 0o2000;

/// A path that this process can write, as far as that can be checked in advance.
pub(crate) struct Destination {
    /// The path with symbolic links resolved.
    pub path: PathBuf,
    old: Option<Metadata>,
    /// A mount point cannot be replaced, so it is overwritten.
    is_mounted: bool,
}

/// A complete new file that has not replaced its destination yet.
pub(crate) struct Staged {
    pub file: NamedTempFile,
    target: PathBuf,
    /// The mount point that is to get its content.
    copy_to: Option<File>,
}

impl Destination {
    /// Returns the destination that a path leads to.
    ///
    /// # Errors
    /// A destination that is not a regular file or cannot be written, an owner that cannot be kept.
    pub fn of(path: &Path) -> io::Result<Destination> {
        let path = resolved(path, LINKS_MAX)?;
        let old = fs::metadata(&path).ok();
        if old.as_ref().is_some_and(|old| !old.is_file()) {
            return Err(io::Error::other("the destination is not a regular file"));
        }
        let is_mounted = old.is_some() && is_mount_point(&path);
        if is_mounted {
            access(&path, Access::WRITE_OK)?;
        } else {
            let directory = writable_directory(path.parent().unwrap_or(&path))?;
            if old.as_ref().is_some_and(|old| !can_keep_owner(old, &directory)) {
                return Err(io::Error::other(
                    "this user cannot preserve the file's owner and group",
                ));
            }
        }
        Ok(Destination {
            path,
            old,
            is_mounted,
        })
    }

    /// Writes the new file beside the old one, with its owner; for a mount point, in `spare`.
    ///
    /// # Errors
    /// A full disk; a destination that has changed.
    pub fn stage(&self, bytes: &[u8], mode: Option<u32>, spare: &Path) -> io::Result<Staged> {
        let old_mode = self.old.as_ref().map(|old| old.mode() & 0o7777);
        let mode = Permissions::from_mode(mode.or(old_mode).unwrap_or(NEW_MODE));

        // A mount point cannot be replaced by a rename, so the new data will be copied into it.
        if self.is_mounted {
            let copy_to = File::options().write(true).open(&self.path)?;
            if old_mode != Some(mode.mode()) {
                copy_to.set_permissions(mode)?;
            }
            // The whole path becomes the file name, since all mount points share the `spare` directory.
            let name = self.path.to_string_lossy().replace('/', ",");
            let file = write_beside(&spare.join(name), bytes)?;
            return Ok(Staged {
                file,
                target: self.path.clone(),
                copy_to: Some(copy_to),
            });
        }

        if let Some(directory) = self.path.parent() {
            DirBuilder::new().recursive(true).mode(0o755).create(directory)?;
        }
        // The file can hold secrets, so it stays private until it has its final owner.
        let file = write_beside(&self.path, bytes)?;

        let new = fs::metadata(file.path())?;
        let owner = |file: &Metadata| (file.uid(), file.gid());
        if let Some(old) = self.old.as_ref().filter(|old| owner(old) != owner(&new)) {
            chown(file.path(), Some(old.uid()), Some(old.gid()))?;
        }
        fs::set_permissions(file.path(), mode)?;
        Ok(Staged {
            file,
            target: self.path.clone(),
            copy_to: None,
        })
    }
}

impl Staged {
    /// Replaces the old file.
    ///
    /// # Errors
    /// A destination that has changed; for a mount point, a full disk.
    pub fn take_place(self) -> io::Result<()> {
        let Some(mut old) = self.copy_to else {
            self.file.persist(self.target)?;
            return Ok(());
        };
        let bytes = fs::read(self.file.path())?;
        old.write_all(&bytes)?;
        old.set_len(bytes.len() as u64)?;
        old.sync_all()
    }
}

/// Writes a private, hidden file whose name ends with that of `target`, because programs that check it may depend on that.
fn write_beside(target: &Path, bytes: &[u8]) -> io::Result<NamedTempFile> {
    let mut name = OsString::from(format!(".{MARK}."));
    name.push(target.file_name().unwrap_or_default());
    // The name is fixed, so that this removes what a killed agent has left.
    let _ = fs::remove_file(target.with_file_name(&name));
    let mut file = tempfile::Builder::new()
        .prefix(&name)
        .rand_bytes(0)
        .tempfile_in(directory_of(target))?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    Ok(file)
}

/// Returns the nearest existing directory at or above `path`, if this process may create entries in it.
///
/// # Errors
/// A file in its place, missing permissions, a read-only file system.
pub(crate) fn writable_directory(path: &Path) -> io::Result<Metadata> {
    let existing = path
        .ancestors()
        .find(|path| path.exists())
        .unwrap_or(Path::new("."));
    let found = fs::metadata(existing)?;
    if !found.is_dir() {
        return Err(ErrorKind::NotADirectory.into());
    }
    access(existing, Access::WRITE_OK | Access::EXEC_OK)?;
    Ok(found)
}

/// Resolves the symbolic links in a path; unlike with `canonicalize`, the end of the path need not exist.
fn resolved(path: &Path, links_left: usize) -> io::Result<PathBuf> {
    let Some(parent) = path.parent() else {
        return fs::canonicalize(path);
    };
    let Some(name) = path.file_name() else {
        return fs::canonicalize(path);
    };
    let parent = resolved(parent, links_left)?;
    match (fs::read_link(parent.join(name)), links_left.checked_sub(1)) {
        (Err(_), _) => Ok(parent.join(name)),
        (Ok(target), Some(left)) => resolved(&parent.join(target), left),
        (Ok(_), None) => Err(io::Error::other("too many levels of symbolic links")),
    }
}

fn can_keep_owner(old: &Metadata, directory: &Metadata) -> bool {
    let inherits = directory.mode() & SET_GROUP_ID != 0 && directory.gid() == old.gid();
    let mut groups = getgroups().unwrap_or_default().into_iter().chain([getegid()]);
    let has_group = inherits || groups.any(|group| group.as_raw() == old.gid());
    geteuid().is_root() || (geteuid().as_raw() == old.uid() && has_group) || may_change_owners()
}
