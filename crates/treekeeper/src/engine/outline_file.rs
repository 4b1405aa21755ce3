//! The names of the tree that was deployed last, in the mirror's directory: what is expected of the live tree before
//! a file is read.
//!
//! They only save requests: the servers' answers prove each guess. So a file that is missing or damaged costs nothing
//! else.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use treekeeper_core::model::{DesiredTree, of_outline, to_outline};

use crate::zk::ExpectedChildren;

/// Git has no file of this name.
const NAME: &str = "treekeeper-outline";

/// The file; it is replaced as a unit.
#[derive(Clone, Debug)]
pub struct OutlineFile(PathBuf);

impl OutlineFile {
    /// Returns the file in the directory of a mirror.
    pub fn of(mirror: &Path) -> OutlineFile {
        OutlineFile(mirror.join(NAME))
    }

    /// Adds what the file names to what is expected.
    pub fn add_to(&self, expected: &ExpectedChildren) {
        let outline = fs::read(&self.0).ok().and_then(|bytes| of_outline(&bytes, []));
        match outline {
            Some(outline) => expected.add(&outline),
            // The next sync writes it again.
            None => drop(fs::remove_file(&self.0)),
        }
    }

    /// Returns whether any names are kept.
    pub fn exists(&self) -> bool {
        self.0.exists()
    }

    /// Writes the names in a tree.
    pub fn keep(&self, desired: &DesiredTree) {
        replace(&self.0, |file| file.write_all(&to_outline(&desired.tree)));
    }
}

/// Replaces a file that only saves time, and that only its owner may read; a failure is only logged.
pub(super) fn replace(path: &Path, write: impl FnOnce(&mut File) -> io::Result<()>) {
    // Two processes may write it at once: what is damaged is not read.
    let new = path.with_extension("new");
    let mut options = File::options();
    let options = options.write(true).create(true).truncate(true).mode(0o600);
    let written = options.open(&new).and_then(|mut file| write(&mut file));
    if let Err(error) = written.and_then(|()| fs::rename(&new, path)) {
        tracing::debug!("cannot save {}: {error}", path.display());
        let _ = fs::remove_file(&new);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_file_is_none() {
        let place = tempfile::tempdir().unwrap();
        let file = OutlineFile::of(place.path());
        let expected = ExpectedChildren::default();
        file.add_to(&expected);
        fs::write(&file.0, "damaged").unwrap();
        file.add_to(&expected);
        let (empty, _) = treekeeper_core::layer::read(&[], &Default::default());
        file.keep(&empty.unwrap());
        assert!(of_outline(&fs::read(&file.0).unwrap(), []).unwrap().is_empty());
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 1);
    }
}
