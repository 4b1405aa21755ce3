//! Compatibility with every release: its interface is still there, and its data still open.
//!
//! `scripts/add-release` writes the record of a release into `tests/releases`, and a record never changes.
//! docs/how-to/upgrading.md states the promise.

mod interface;
mod safeguards;
mod stored;

use std::fs;
use std::path::{Path, PathBuf};

/// The record of one release.
struct Release {
    version: String,
    directory: PathBuf,
}

impl Release {
    /// Returns every recorded release.
    fn all() -> Vec<Release> {
        let records = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases");
        let entries = fs::read_dir(records).expect("the records can be listed");
        let release = |entry: fs::DirEntry| Release {
            version: entry.file_name().to_string_lossy().into_owned(),
            directory: entry.path(),
        };
        let releases: Vec<Release> = entries.flatten().map(release).collect();
        assert!(releases.len() >= 4, "0.1.0 to 0.4.0 are recorded");
        releases
    }

    /// Returns the releases that have `serve` and `agent`.
    fn with_services() -> impl Iterator<Item = Release> {
        Release::all()
            .into_iter()
            .filter(|release| release.version != "0.1.0")
    }

    /// Returns the releases that have backups, health checks, stages, ACL rules and encrypted files.
    fn with_safeguards() -> impl Iterator<Item = Release> {
        Release::with_services().filter(|release| release.version != "0.2.0")
    }

    fn path(&self, name: &str) -> String {
        self.directory.join(name).display().to_string()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{}: {error}", self.path(name)))
    }
}
