//! Detects changes to files. It polls, since Kubernetes replaces a secret by moving a symbolic link above it.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(500);

/// The inode, the size and the time of the last change of a file, if it exists.
type Stamp = Option<(u64, u64, i64, i64)>;

/// A set of watched files, with their state at the last reported change.
pub struct ChangedFiles {
    files: Vec<PathBuf>,
    known: Vec<Stamp>,
}

impl ChangedFiles {
    /// Begins to watch files; call it before they are read.
    pub fn new(files: Vec<PathBuf>) -> ChangedFiles {
        ChangedFiles {
            known: stamps(&files),
            files,
        }
    }

    /// Waits until a file has changed and all files have then stayed the same for one poll, because a certificate and
    /// its key are written one after the other.
    pub async fn changed(&mut self) {
        if self.files.is_empty() {
            return std::future::pending().await;
        }
        let mut last = self.known.clone();
        loop {
            tokio::time::sleep(POLL).await;
            let before = std::mem::replace(&mut last, stamps(&self.files));
            if last == before && last != self.known {
                self.known = last;
                return;
            }
        }
    }
}

fn stamps(files: &[PathBuf]) -> Vec<Stamp> {
    let stamp = |file: &PathBuf| {
        file.metadata()
            .ok()
            .map(|it| (it.ino(), it.len(), it.ctime(), it.ctime_nsec()))
    };
    files.iter().map(stamp).collect()
}
