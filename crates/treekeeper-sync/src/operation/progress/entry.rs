//! The number of an operation's history entry, and the writes to the history that the server has refused.

use std::collections::BTreeSet;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::{ClusterReading, OWN_PATH};
use treekeeper_model::history::{self, EDITS_PATH, HISTORY_PATH};

use crate::operation::Op;

/// The state of an operation's history entry.
#[derive(Default)]
pub struct EntryState {
    /// The digest of the plan that would undo the current plan.
    pub inverse: Option<String>,
    /// Entries of the history that could not be deleted.
    pub undeletable: BTreeSet<u64>,
    /// The operation's number in the history, once a backup has needed one.
    pub number: Option<u64>,
    /// Whether `/treekeeper` must be created for the backup.
    pub lacks_own_root: bool,
    /// Whether the server refused an entry in the ring of edits.
    pub is_unrecordable: bool,
}

impl EntryState {
    /// Returns the number of this operation, which follows those of the stored backups too; `None` if it cannot have one.
    pub(crate) fn take_number(
        &mut self,
        cluster: &ClusterReading,
        stored: impl Iterator<Item = u64>,
    ) -> Option<u64> {
        if self.number.is_none() && self.may_record(cluster) {
            self.number = Some(next_number(cluster, stored));
        }
        self.number
    }

    /// Returns whether the used numbers are known, and no write to the ring of edits was rejected.
    pub(crate) fn may_record(&self, cluster: &ClusterReading) -> bool {
        let is_denied = cluster.denied.iter().any(|path| path.as_str() == HISTORY_PATH);
        !is_denied && !self.is_unrecordable
    }

    /// Returns the znode of the provisional entry, if it was written.
    pub(crate) fn reserved_entry(&self, cluster: &ClusterReading) -> Option<ZnodePath> {
        if !self.is_reserved(cluster) {
            return None;
        }
        Some(entry_path(EDITS_PATH, self.number?))
    }

    /// Returns whether a provisional entry is still to be written, and can be.
    pub(crate) fn can_reserve(&self, cluster: &ClusterReading) -> bool {
        self.number.is_some() && !self.is_reserved(cluster) && self.may_record(cluster)
    }

    /// Notes that the provisional entry was written.
    pub(crate) fn note_reserved(&mut self, cluster: &mut ClusterReading) {
        self.lacks_own_root = false;
        cluster.edits.get_or_insert_default().extend(self.number);
    }

    /// Returns whether the provisional entry exists.
    pub fn is_reserved(&self, cluster: &ClusterReading) -> bool {
        match (&cluster.edits, self.number) {
            (Some(edits), Some(number)) => edits.contains(&number),
            _ => false,
        }
    }

    /// Returns whether the refused write only deletes a history entry, and remembers to leave it.
    pub(crate) fn is_undeletable(&mut self, refused: Option<&Op>) -> bool {
        let Some(Op::Delete(path, _)) = refused else {
            return false;
        };
        let is_entry = [HISTORY_PATH, EDITS_PATH].map(|ring| path.is_within(&ZnodePath::fixed(ring)));
        if !is_entry.contains(&true) {
            return false;
        }
        let Some(number) = history::number(path.name()) else {
            return false;
        };
        self.undeletable.insert(number);
        true
    }

    /// Returns whether the refused write is one of the ring of edits, and remembers to do without that ring.
    pub(crate) fn is_unrecordable(&mut self, place: &ZnodePath) -> bool {
        let is_ours = place.as_str() == OWN_PATH || place.is_within(&ZnodePath::fixed(EDITS_PATH));
        self.is_unrecordable |= is_ours;
        is_ours
    }
}

/// Returns the number after those in the history and of the stored backups.
pub(crate) fn next_number(cluster: &ClusterReading, stored: impl IntoIterator<Item = u64>) -> u64 {
    let listed = cluster.history.iter().chain(&cluster.edits).flatten();
    history::next(&listed.copied().chain(stored).collect())
}

/// Returns the znode of an entry in a ring.
pub(crate) fn entry_path(ring: &'static str, number: u64) -> ZnodePath {
    ZnodePath::fixed(ring).join(&history::name(number))
}
