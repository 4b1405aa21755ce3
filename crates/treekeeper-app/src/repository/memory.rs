//! Records each cluster's last seen generation in a file beside the mirror, to detect that a cluster was rewound.
//!
//! That happens when ZooKeeper is restored from a backup. The restored state is consistent, so it does not reveal the
//! rewind itself.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use treekeeper_config::private_file::replace;
use treekeeper_controller::LastState;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_status::observation::Records;
use treekeeper_sync::gate::SeenGenerations;

/// How many records of restores are remembered; a backup is rarely older than that many restores.
const ANSWERS_MAX: usize = 16;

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
pub(crate) enum GenerationOrigin {
    /// The generation was not older than the record when the command began.
    Current,
    /// The command has only read the state, or made an edit.
    Read,
    /// The command was a sync or a rollback, and has succeeded.
    Synced,
}

/// What a machine knows of the restores of one cluster.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Restores {
    /// The records of daemons that it has seen, each by its time, newest last.
    answered: Vec<Timestamp>,
    /// The restore that keeps it from syncing.
    noticed: Option<NoticedRestore>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct NoticedRestore {
    generation: u64,
    /// The cluster's count of `resume --sync`.
    resumes: Option<u64>,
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
    pub(crate) fn of_section(mut self, name: Option<&str>) -> GenerationRecord {
        if let Some(name) = name {
            self.file.as_mut_os_string().push(format!(".{name}"));
        }
        self
    }

    /// Records the generation of the state that was read, and returns a warning if a later generation was seen before.
    ///
    /// The warning repeats until a sync has succeeded, or the restore is answered. Without a usable file, no restore is
    /// noticed.
    pub(crate) fn note_generation(&self, generation: u64, origin: GenerationOrigin) -> Option<String> {
        let mut seen = read::<u64>(&self.file);
        let before = seen.get(&self.cluster).copied().unwrap_or(0);
        // A cluster without a sync is a new one at the same address.
        let went_back = 0 < generation && generation < before && origin != GenerationOrigin::Current;
        if generation > before || (generation < before && origin == GenerationOrigin::Synced) {
            seen.insert(self.cluster.clone(), generation);
            write(&self.file, &seen);
            self.update_restores(|restores| restores.noticed.take().is_some());
        }
        went_back.then(|| {
            format!(
                "history rewound: the cluster was at generation {before} and is now at \
                 {generation}; was ZooKeeper restored from a backup?"
            )
        })
    }

    /// Returns the generations that this machine has seen. It forgets them first if a daemon has recorded a restore,
    /// or an operator has accepted the noticed one, since it last read the records.
    pub(crate) fn seen_generations(&self, records: &Records) -> SeenGenerations {
        let rewind = records.rewind.known().ok().and_then(Option::as_ref);
        let answer = rewind
            .filter(|rewind| rewind.has_paused())
            .map(|rewind| rewind.noticed_at);
        let is_new_answer = self.update_restores(|restores| {
            let new = answer.filter(|answer| !restores.answered.contains(answer));
            restores.answered.extend(new);
            restores
                .answered
                .drain(..restores.answered.len().saturating_sub(ANSWERS_MAX));
            new.is_some()
        });

        let resumes = records.pauses.partial().and_then(|pauses| pauses.resumes);
        let is_resumed = self
            .restores()
            .noticed
            .is_some_and(|noticed| resumes > noticed.resumes);
        if is_new_answer || is_resumed {
            self.accept_restore();
        }
        SeenGenerations {
            highest: self.last_generation(),
            restored: self.restores().noticed.map(|noticed| noticed.generation),
        }
    }

    /// Remembers a restore, so that a later sync or `resume --sync` on any machine accepts it.
    pub(crate) fn notice_restore(&self, generation: u64, records: &Records) {
        let resumes = records.pauses.partial().and_then(|pauses| pauses.resumes);
        self.update_restores(|restores| {
            restores.noticed = Some(NoticedRestore { generation, resumes });
            true
        });
    }

    /// Forgets every generation but the first, so that the cluster's present one is no sign of a restore.
    pub(crate) fn accept_restore(&self) {
        if self.was_synced() {
            self.note_generation(1, GenerationOrigin::Synced);
        }
    }

    /// Forgets the generations if the last one was seen before the cluster was built, by the server's clock.
    pub(crate) fn notice_rebuild(&self, built: SystemTime) {
        if fs::metadata(&self.file)
            .and_then(|file| file.modified())
            .is_ok_and(|seen| seen < built)
        {
            self.accept_restore();
        }
    }

    /// Marks the state as gone if it is absent although a sync was seen before.
    pub fn compare(&self, cluster: &mut ClusterReading) {
        cluster.is_state_gone |= cluster.state.is_absent() && self.was_synced();
    }

    /// Returns whether a sync of this cluster was seen before.
    pub(crate) fn was_synced(&self) -> bool {
        self.last_generation() > 0
    }

    /// Returns the generation that was recorded last.
    pub(crate) fn last_generation(&self) -> u64 {
        read::<u64>(&self.file).remove(&self.cluster).unwrap_or(0)
    }

    /// Returns the state that a daemon has stored last.
    pub(crate) fn last_state(&self) -> LastState {
        read(&self.daemon_file())
            .remove(&self.cluster)
            .unwrap_or_default()
    }

    /// Returns the states that a daemon has stored under any connection string.
    pub(crate) fn all_last_states(&self) -> Vec<LastState> {
        read(&self.daemon_file()).into_values().collect()
    }

    /// Stores a daemon's last state, so that a restart does not make it forget a stop or a pin.
    pub(crate) fn store_last_state(&self, state: &LastState) {
        let mut all = read(&self.daemon_file());
        all.insert(self.cluster.clone(), state.clone());
        write(&self.daemon_file(), &all);
    }

    fn restores(&self) -> Restores {
        read(&self.restores_file())
            .remove(&self.cluster)
            .unwrap_or_default()
    }

    /// Applies `change`, which returns whether it has changed anything, and returns that.
    fn update_restores(&self, change: impl FnOnce(&mut Restores) -> bool) -> bool {
        let mut all = read(&self.restores_file());
        let is_changed = change(all.entry(self.cluster.clone()).or_default());
        if is_changed {
            write(&self.restores_file(), &all);
        }
        is_changed
    }

    fn restores_file(&self) -> PathBuf {
        self.file.with_added_extension("restores.json")
    }

    fn daemon_file(&self) -> PathBuf {
        self.file.with_added_extension("daemon.json")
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
        assert_eq!(one.note_generation(3, GenerationOrigin::Synced), None);
        assert_eq!(one.note_generation(7, GenerationOrigin::Read), None);
        assert_eq!(
            other.note_generation(1, GenerationOrigin::Read),
            None,
            "another cluster"
        );
        for _ in 0..2 {
            assert!(one.note_generation(4, GenerationOrigin::Read).is_some());
        }
        assert!(one.note_generation(4, GenerationOrigin::Synced).is_some());
        assert_eq!(one.note_generation(4, GenerationOrigin::Read), None);
        assert_eq!(
            one.note_generation(0, GenerationOrigin::Synced),
            None,
            "a new cluster at the same address"
        );
        assert_eq!(one.note_generation(1, GenerationOrigin::Read), None);
        fs::write(place.path().join("mirror.seen"), "damaged").unwrap();
        assert_eq!(one.note_generation(1, GenerationOrigin::Read), None);
    }
}
