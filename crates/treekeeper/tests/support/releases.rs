//! The records of the releases in `tests/releases`.

use std::fs;
use std::path::{Path, PathBuf};

/// The record of one release.
pub struct Release {
    pub version: String,
    pub directory: PathBuf,
}

impl Release {
    /// Returns every recorded release.
    pub fn all() -> Vec<Release> {
        let records = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases");
        let entries = fs::read_dir(records).expect("the records can be listed");
        let release = |entry: fs::DirEntry| Release {
            version: entry.file_name().to_string_lossy().into_owned(),
            directory: entry.path(),
        };
        let releases: Vec<Release> = entries.flatten().map(release).collect();
        assert!(releases.len() >= 11, "0.1.0 to 0.11.0 are recorded");
        releases
    }

    /// Returns the releases that have `serve` and `agent`.
    pub fn with_services() -> impl Iterator<Item = Release> {
        Release::all()
            .into_iter()
            .filter(|release| release.version != "0.1.0")
    }

    /// Returns the releases that have backups, health checks, stages, ACL rules and encrypted files.
    pub fn with_safeguards() -> impl Iterator<Item = Release> {
        Release::with_services().filter(|release| release.version != "0.2.0")
    }

    /// Returns the releases that store owed reloads, principals and the stops of other clusters.
    pub fn with_owed_reloads() -> impl Iterator<Item = Release> {
        Release::with_safeguards().filter(|release| release.version != "0.3.0")
    }

    /// Returns the releases that store the branch, the directory, skipped replicas and a daemon's last state.
    pub fn with_branches() -> impl Iterator<Item = Release> {
        Release::with_owed_reloads().filter(|release| release.version != "0.4.0")
    }

    /// Returns the releases whose daemons remember stops and the ids of syncs.
    pub fn with_remembered_stops() -> impl Iterator<Item = Release> {
        Release::with_branches().filter(|release| release.version != "0.5.0")
    }

    /// Returns the releases whose agents hold their version after a restore, and whose holds have reasons.
    pub fn with_holding_agents() -> impl Iterator<Item = Release> {
        Release::with_remembered_stops().filter(|release| release.version != "0.6.0")
    }

    /// Returns the releases that keep each author's pause.
    pub fn with_pauses_by_author() -> impl Iterator<Item = Release> {
        Release::with_holding_agents().filter(|release| release.version != "0.7.0")
    }

    /// Returns the releases that record which roots have other clients' znodes.
    pub fn with_shared_roots() -> impl Iterator<Item = Release> {
        Release::with_pauses_by_author().filter(|release| release.version != "0.8.0")
    }

    /// Returns the releases whose history tells an automatic rollback from an operator's.
    pub fn with_automatic_rollbacks() -> impl Iterator<Item = Release> {
        Release::with_shared_roots().filter(|release| release.version != "0.9.0")
    }

    /// Returns the releases that record safeguards, the ACLs of deleted znodes and owed reindexes.
    pub fn with_recorded_safeguards() -> impl Iterator<Item = Release> {
        Release::with_automatic_rollbacks().filter(|release| release.version != "0.10.0")
    }

    pub fn path(&self, name: &str) -> String {
        self.directory.join(name).display().to_string()
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{}: {error}", self.path(name)))
    }
}
