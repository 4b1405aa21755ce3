//! The error for a file that could not be read or written.

use std::io;
use std::path::{Path, PathBuf};

use treekeeper_model::{Problem, printable};

/// Why a file could not be read or written.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} {}: {source}", printable(&path.to_string_lossy()))]
pub struct FileError {
    /// `read` or `write`, optionally followed by the kind of file.
    pub action: &'static str,
    pub path: PathBuf,
    #[source]
    pub source: io::Error,
}

impl FileError {
    /// Returns why `path` could not be read.
    pub fn reading(path: &Path, source: io::Error) -> FileError {
        FileError::doing("read", path, source)
    }

    /// Returns why `path` could not be written.
    pub fn writing(path: &Path, source: io::Error) -> FileError {
        FileError::doing("write", path, source)
    }

    /// Returns why an action on `path` failed.
    pub fn doing(action: &'static str, path: &Path, source: io::Error) -> FileError {
        FileError {
            action,
            path: path.to_owned(),
            source,
        }
    }
}

impl From<FileError> for Problem {
    fn from(error: FileError) -> Problem {
        Problem::error(error.to_string()).with_cause(error)
    }
}
