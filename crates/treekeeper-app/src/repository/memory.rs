//! Records each cluster's last seen generation in a file beside the mirror, to detect that a cluster was rewound.
//!
//! That happens when ZooKeeper is restored from a backup. The restored state is consistent, so it does not reveal the
//! rewind itself.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;
use treekeeper_core::controller::LastState;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::rewind::Rewind;

use crate::files::private_file::replace;

/// The size limit of the file. A larger file was not written by treekeeper.
const BYTES_MAX: u64 = 1 << 20;

/// The first words of the warning of a restore.
pub const REWOUND_WARNING: &str = "history rewound";
/// Follows the mirror's name in the names of the files.
const SUFFIX: &str = ".seen";

/// The local record of one cluster's last seen generation.
#[derive(Clone, Debug)]
pub struct GenerationRecord {
    file: PathBuf,
    /// The connection string.
    cluster: String,
}

/// How a command has learned the generation of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GenerationOrigin {
    /// The generation was not older than the record when the command began.
    Current,
    /// The command has only read the state.
    Read,
    /// The command has applied a plan.
    Written,
}

impl GenerationRecord {
    /// Returns the record beside `mirror` for the cluster with this connection string.
    pub fn beside(mirror: &Path, cluster: &str) -> GenerationRecord {
        let mut file = mirror.as_os_str().to_owned();
        file.push(SUFFIX);
        GenerationRecord {
            file: file.into(),
            cluster: cluster.to_owned(),
        }
    }

    /// Gives the cluster of a `[clusters.NAME]` section its own file, since clusters sync at the same time.
    pub fn of_section(mut self, name: Option<&str>) -> GenerationRecord {
        if let Some(name) = name {
            self.file.as_mut_os_string().push(format!(".{name}"));
        }
        self
    }

    /// Records the generation of the state that was read, and returns a warning if a later generation was seen before.
    ///
    /// The warning repeats until a sync has written a new state, or a daemon has recorded the restore. If the file can't be read or written, only the warning
    /// is lost.
    pub fn note_generation(&self, generation: u64, origin: GenerationOrigin) -> Option<String> {
        let mut seen = read::<u64>(&self.file);
        let before = seen.get(&self.cluster).copied().unwrap_or(0);
        // A cluster without a sync is a new one at the same address.
        let went_back = 0 < generation && generation < before && origin != GenerationOrigin::Current;
        if generation > before || (generation < before && origin == GenerationOrigin::Written) {
            seen.insert(self.cluster.clone(), generation);
            write(&self.file, &seen);
        }
        went_back.then(|| {
            format!(
                "{REWOUND_WARNING}: the cluster was at generation {before} and is now at \
                 {generation}; was ZooKeeper restored from a backup?"
            )
        })
    }

    /// Goes back to the cluster's generation if a daemon has noticed a restore since this machine saw a later one.
    pub fn note_restore(&self, rewind: &Rewind, generation: u64) {
        let written = fs::metadata(&self.file).and_then(|metadata| metadata.modified());
        if generation > 0 && written.is_ok_and(|written| written <= rewind.noticed_at.into()) {
            self.note_generation(generation, GenerationOrigin::Written);
        }
    }

    /// Marks the state as gone if it is absent although a sync was seen before.
    pub fn compare(&self, cluster: &mut ClusterReading) {
        cluster.is_state_gone |= cluster.state.is_absent() && self.was_synced();
    }

    /// Returns whether a sync of this cluster was seen before.
    pub fn was_synced(&self) -> bool {
        self.last_generation() > 0
    }

    /// Returns the generation that was recorded last.
    pub fn last_generation(&self) -> u64 {
        read::<u64>(&self.file).remove(&self.cluster).unwrap_or(0)
    }

    /// Returns the state that a daemon has stored last.
    pub fn last_state(&self) -> LastState {
        read(&self.daemon_file())
            .remove(&self.cluster)
            .unwrap_or_default()
    }

    /// Returns the states that a daemon has stored under any connection string.
    pub fn all_last_states(&self) -> Vec<LastState> {
        read(&self.daemon_file()).into_values().collect()
    }

    /// Stores a daemon's last state, so that a restart does not make it forget a stop or a pin.
    pub fn store_last_state(&self, state: &LastState) {
        let mut all = read(&self.daemon_file());
        all.insert(self.cluster.clone(), state.clone());
        write(&self.daemon_file(), &all);
    }

    fn daemon_file(&self) -> PathBuf {
        let mut file = self.file.clone();
        file.as_mut_os_string().push(".daemon.json");
        file
    }
}

/// Copies the records of one mirror to another mirror in the same directory, except those that it already has.
pub(super) fn copy_records(from: &Path, to: &Path) -> std::io::Result<()> {
    let prefix = format!("{}{SUFFIX}", from.display());
    for entry in fs::read_dir(from.with_file_name(""))? {
        let file = entry?.path();
        if let Some(section) = file.to_string_lossy().strip_prefix(&prefix) {
            let copy = to.with_extension(format!("git{SUFFIX}{section}"));
            if !copy.exists() {
                replace(&copy, &fs::read(&file)?)?;
            }
        }
    }
    Ok(())
}

/// Returns the entries of a file, by connection string.
fn read<T: DeserializeOwned>(file: &Path) -> BTreeMap<String, T> {
    let is_small = fs::metadata(file).is_ok_and(|found| found.len() <= BYTES_MAX);
    if !is_small {
        return BTreeMap::new();
    }
    fs::read(file)
        .ok()
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default()
}

fn write<T: Serialize>(file: &Path, entries: &BTreeMap<String, T>) {
    let written = serde_json::to_vec(entries)
        .map_err(std::io::Error::from)
        .and_then(|bytes| replace(file, &bytes));
    if let Err(error) = written {
        tracing::debug!("cannot record the cluster's generation: {error}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generation_rewind_is_reported_until_the_next_sync() {
        let place = tempfile::tempdir().unwrap();
        let mirror = place.path().join("mirror");
        let one = GenerationRecord::beside(&mirror, "zk1/a");
        let other = GenerationRecord::beside(&mirror, "zk1/b");
        assert_eq!(one.note_generation(3, GenerationOrigin::Written), None);
        assert_eq!(one.note_generation(7, GenerationOrigin::Read), None);
        assert_eq!(
            other.note_generation(1, GenerationOrigin::Read),
            None,
            "another cluster"
        );
        for _ in 0..2 {
            assert!(one.note_generation(4, GenerationOrigin::Read).is_some());
        }
        assert!(one.note_generation(4, GenerationOrigin::Written).is_some());
        assert_eq!(one.note_generation(4, GenerationOrigin::Read), None);
        assert_eq!(
            one.note_generation(0, GenerationOrigin::Written),
            None,
            "a new cluster at the same address"
        );
        assert_eq!(one.note_generation(1, GenerationOrigin::Read), None);
        fs::write(place.path().join("mirror.seen"), "damaged").unwrap();
        assert_eq!(one.note_generation(1, GenerationOrigin::Read), None);
    }
}
