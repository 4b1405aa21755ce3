//! Plans: the difference between the desired and the live tree, as changes in the order in which they are applied.
//!
//! Planning cannot fail. The reasons not to apply a plan are data in the plan, which the gates check. This crate is
//! pure, and knows nothing of files, git, gates or ZooKeeper's messages.
//!
//! Start with [`diff()`], which returns a [`Plan`] of [`Change`]s. [`batches`] splits it into transactions, and
//! [`display`] and [`json`] render it. [`saved`] has the format of a saved plan, and [`snapshot`] that of a live tree.

pub mod acls;
mod added;
mod alignment;
mod batch;
mod between;
mod budget;
mod conceal;
mod diff;
mod digest;
pub mod display;
mod drift;
mod fingerprint;
pub mod json;
mod leave;
mod line_diff;
mod memory;
mod nested;
mod origin;
pub mod owned;
mod property;
mod property_text;
mod protect;
mod reach;
mod removals;
pub mod saved;
mod secrets;
mod sides;
pub mod snapshot;
mod spared;
mod spelling;
#[cfg(test)]
mod tests;
pub mod text_view;
mod unnamed;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::{
    DataVersion, DesiredTree, KeyConflicts, LiveNode, LiveTree, SecretPaths, SharedBytes, ZnodePath, Zxid,
    counted,
};
use treekeeper_secrets::Neighbors;

pub use added::added;
pub use alignment::align;
pub use alignment::similarity;
pub use batch::{Batch, BatchLimits, JUTE_MAXBUFFER, TooLarge, WireSizes, batches, independent};
pub use between::between;
use budget::ROOT_LOSSES_FREE;
pub use budget::{DeleteBudget, Loss, LossKind, OverBudget, discount};
pub use diff::{DiffOptions, Protections, Trim, diff, diff_cached};
pub use digest::inverse_digest;
pub use display::{DisplayOptions, Style};
pub use drift::{DriftCheck, overwritten, undone};
pub use leave::DriftFingerprint;
pub use memory::DiffCache;
pub use nested::{NestedCluster, nested, nested_cluster_markers};
pub use origin::{Origin, Origins};
pub use property::{PropertyChange, PropertyChanges, property_changes};
pub use protect::{Protected, protected};
pub use removals::Removals;
pub use secrets::Secrets;
pub use sides::both_sides;
pub use spared::spared_texts;
pub use treekeeper_model::TreeDigest;
pub use unnamed::TakeoverLosses;

/// The changes that turn the live tree into the desired tree, and the differences that are left unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Creates from the root down, then sets, then deletes from the leaves up.
    pub changes: Vec<Change>,
    /// Znodes that the files don't define and that stay anyway, in the order of the walk.
    pub spared: Vec<Spared>,
    /// Why the plan cannot be applied; a plan with any must be refused.
    pub obstacles: Vec<Obstacle>,
    /// Live top-level nodes that the files no longer define, and that stay.
    pub orphans: Vec<Orphan>,
    /// Protected znodes that the plan deletes; a plan with any must be refused.
    pub protected: Vec<Protected>,
    /// Nested clusters whose own znodes the plan changes; a plan with any must be refused.
    pub nested: Vec<NestedCluster>,
    /// Unreadable znodes that the plan depends on; a plan with any must be refused.
    pub denied: Vec<ZnodePath>,
    /// Unreadable znodes that the commit does not change, so that their drift is unknown.
    pub unread: Vec<ZnodePath>,
    /// The live parents of new znodes, each with the zxid that created it; the root is left out.
    pub parents: Vec<(ZnodePath, Zxid)>,
    /// The number of live znodes that match the files.
    pub unchanged: usize,
    /// The number of live znodes that the files define or that the plan deletes.
    pub managed: usize,
    /// The znodes and properties that the plan removes below each top-level znode, which the delete budget limits.
    pub losses: Vec<Loss>,
    /// The changes that were removed so that their drift is kept; ordered as `changes`.
    pub kept_drift: Vec<Change>,
    /// The drifted znodes that a sync overwrites although the commit does not change them, apart from `conflicts`.
    pub reverted_drift: BTreeSet<ZnodePath>,
    /// Znodes that both the commit and another client changed; empty in a preview that overwrites all drift.
    pub conflicts: BTreeSet<ZnodePath>,
    /// The conflicts that `on_drift = "never-overwrite"` refuses; a plan with any must be refused.
    pub refused_conflicts: BTreeSet<ZnodePath>,
    /// The znodes whose live edits are merged with the commit by key.
    pub merged: BTreeMap<ZnodePath, KeyConflicts>,
    /// The context from neighboring znodes that affects the masking of each changed znode.
    pub neighbors: BTreeMap<ZnodePath, Neighbors>,
    /// The data of the deleted znodes, only in a plan between two commits and unless they are secret.
    pub deleted_data: BTreeMap<ZnodePath, SharedBytes>,
    /// The `[[allow]]` entries that take effect; safe to print.
    pub allowed: Vec<String>,
    pub acls: acls::AclPlan,
    /// The znodes whose data are never shown: see [`Plan::concealed`].
    pub secret: SecretPaths,
    /// Globs of the znodes whose data are encrypted and were not compared.
    pub uncompared: Vec<String>,
}

/// One write, with the live state that it was planned against.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A znode that does not exist.
    Create {
        path: ZnodePath,
        /// The encoded data.
        data: SharedBytes,
    },
    /// A znode whose data have a different meaning.
    Set {
        path: ZnodePath,
        /// The encoded data to write.
        data: SharedBytes,
        /// The raw data that were read.
        old: SharedBytes,
        /// The data version that was read.
        version: DataVersion,
        /// The transaction that created the znode that was read.
        czxid: Zxid,
    },
    /// A znode that the files don't define.
    Delete {
        path: ZnodePath,
        /// The data version that was read.
        version: DataVersion,
        /// The transaction that created the znode that was read.
        czxid: Zxid,
    },
}

impl Change {
    /// Returns the path of the change.
    pub fn path(&self) -> &ZnodePath {
        match self {
            Change::Create { path, .. } | Change::Set { path, .. } | Change::Delete { path, .. } => path,
        }
    }

    /// Returns the place of the change's kind in a plan, which creates, then sets, then deletes.
    pub fn rank(&self) -> usize {
        match self {
            Change::Create { .. } => 0,
            Change::Set { .. } => 1,
            Change::Delete { .. } => 2,
        }
    }

    /// Returns the change that replaces the data of a live znode.
    pub fn set(path: ZnodePath, data: SharedBytes, live: &LiveNode) -> Change {
        Change::Set {
            path,
            data,
            old: live.data.clone(),
            version: live.version,
            czxid: live.czxid,
        }
    }

    /// Puts changes into the order of a plan, and keeps the first of two changes of the same kind for one znode.
    pub fn sort(changes: &mut Vec<Change>) {
        changes.sort_by(|one, other| match (one, other) {
            (Change::Delete { .. }, Change::Delete { .. }) => other.path().cmp(one.path()),
            _ => (one.rank(), one.path()).cmp(&(other.rank(), other.path())),
        });
        changes.dedup_by(|one, other| one.path() == other.path());
    }

    /// Returns the action: `create`, `change` or `delete`.
    pub fn action(&self) -> &'static str {
        match self {
            Change::Create { .. } => "create",
            Change::Set { .. } => "change",
            Change::Delete { .. } => "delete",
        }
    }

    /// Returns the data version and the creation zxid that the znode must have; a new znode has neither.
    fn expectation(&self) -> (Option<i32>, Option<i64>) {
        match self {
            Change::Create { .. } => (None, None),
            Change::Set { version, czxid, .. } | Change::Delete { version, czxid, .. } => {
                (Some(version.0), Some(czxid.0))
            }
        }
    }

    /// Returns the encoded data that the change writes; `None` for a delete.
    pub fn data(&self) -> Option<&[u8]> {
        match self {
            Change::Create { data, .. } | Change::Set { data, .. } => Some(data),
            Change::Delete { .. } => None,
        }
    }
}

/// A live znode that the files don't define and that is not deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spared {
    pub path: ZnodePath,
    pub reason: SpareReason,
}

/// Why a znode is not deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpareReason {
    /// The znode is ephemeral, and ends with its session.
    Ephemeral {
        /// The session's id.
        owner: i64,
    },
    /// The topmost ancestor that is kept only because of the ephemeral znodes below it, each reported separately.
    HoldsEphemeral,
    /// A directory below `/role-locks`, in which agents wait for their turn to deploy.
    HoldsRoleLocks,
    /// The znode is protected and no file ever named it, so it belongs to other clients.
    Protected,
    /// The topmost ancestor that is kept only because of the protected znodes below it.
    HoldsProtected,
    /// The topmost ancestor that is kept only because of znodes below it that belong to an application.
    HoldsOwned,
    /// The znode belongs to an application; never reported.
    Owned,
}

/// Why a plan cannot be applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// A znode would have to be created below an ephemeral znode, which can't have children.
    #[error("{path} cannot be created: {ephemeral} is ephemeral and cannot have children")]
    BelowEphemeral {
        /// The topmost znode that cannot be created.
        path: ZnodePath,
        /// The ephemeral parent.
        ephemeral: ZnodePath,
    },
    /// A parent znode that the files require does not exist.
    #[error("{path} does not exist, and no file defines it")]
    ParentMissing { path: ZnodePath },
}

/// A live top-level znode that the deployed commit defined and the new commit does not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Orphan {
    pub path: ZnodePath,
    /// The number of live znodes, including itself.
    pub znodes: usize,
    /// Why the orphan is not deleted.
    pub stays: OrphanReason,
}

/// Why an orphan is not deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrphanReason {
    /// Pruning was not requested.
    NotRequested,
    /// The orphan holds ephemeral znodes: an application uses it, so it is never pruned.
    InUse,
    /// The orphan is unreadable, and so cannot be deleted either.
    Unread,
    /// The orphan matches a protection glob.
    Protected,
    /// The files still define mounts below the orphan.
    Mounted,
    /// A rollback keeps a configset in the orphan, because Solr uses it.
    Collections,
    /// The orphan's file was removed from a directory, and the remaining znodes are not known to come from that file.
    Foreign,
}

impl OrphanReason {
    /// Returns the reason as the end of a sentence; `None` if pruning was merely not requested.
    pub fn reason(self) -> Option<&'static str> {
        match self {
            OrphanReason::NotRequested => None,
            OrphanReason::InUse => Some("it contains an application's ephemeral znodes"),
            OrphanReason::Unread => Some("its ACL denies read access"),
            OrphanReason::Protected => Some("it is protected"),
            OrphanReason::Mounted => Some("there are mounts below it"),
            OrphanReason::Collections => Some("Solr uses it"),
            OrphanReason::Foreign => Some("its remaining znodes may belong to another application"),
        }
    }

    /// Returns the machine-readable name of the reason.
    pub fn word(self) -> Option<&'static str> {
        match self {
            OrphanReason::NotRequested => None,
            OrphanReason::InUse => Some("ephemeral"),
            OrphanReason::Unread => Some("denied"),
            OrphanReason::Protected => Some("protected"),
            OrphanReason::Mounted => Some("mounts"),
            OrphanReason::Collections => Some("collections"),
            OrphanReason::Foreign => Some("foreign"),
        }
    }
}

/// The number of changes of each kind in a plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub create: usize,
    pub set: usize,
    pub delete: usize,
    /// ACLs of existing znodes.
    pub acl: usize,
}

impl Counts {
    /// Returns the counts that are not zero, each with the words for its kind: "1 znode created, 2 changed".
    pub fn in_words(self, [create, set, delete]: [&str; 3]) -> String {
        let mut parts = Vec::new();
        for (count, words) in [(self.create, create), (self.set, set), (self.delete, delete)] {
            match count {
                0 => {}
                _ if parts.is_empty() => parts.push(format!("{} {words}", counted(count, "znode"))),
                _ => parts.push(format!("{count} {words}")),
            }
        }
        if self.acl > 0 {
            parts.push(format!("{} {set}", counted(self.acl, "ACL")));
        }
        if parts.is_empty() {
            return format!("no znode {set}");
        }
        parts.join(", ")
    }

    /// Counts changes that are in the order of a plan.
    pub fn of(changes: &[Change]) -> Counts {
        let create = changes.partition_point(|change| matches!(change, Change::Create { .. }));
        let kept = changes.partition_point(|change| !matches!(change, Change::Delete { .. }));
        Counts {
            create,
            set: kept - create,
            delete: changes.len() - kept,
            acl: 0,
        }
    }
}

impl Plan {
    /// Returns the number of changes of each kind.
    pub fn counts(&self) -> Counts {
        Counts {
            acl: self.acls.changes.len(),
            ..Counts::of(&self.changes)
        }
    }

    /// Returns the creates, the sets and the deletes.
    pub fn parts(&self) -> (&[Change], &[Change], &[Change]) {
        let counts = self.counts();
        let (creates, rest) = self.changes.split_at(counts.create);
        let (sets, deletes) = rest.split_at(counts.set);
        (creates, sets, deletes)
    }

    /// Returns the changes in display order, each with its index in the plan: creates and sets together by path, then
    /// deletes from the root down.
    pub fn for_reading(&self) -> impl Iterator<Item = (usize, &Change)> {
        let (creates, sets, deletes) = self.parts();
        let kept = creates.len() + sets.len();
        // Both lists are already in the order of the walk.
        let mut sets = (creates.len()..).zip(sets).peekable();
        let mut creates = creates.iter().enumerate().peekable();
        let written = std::iter::from_fn(move || match (creates.peek(), sets.peek()) {
            (Some((_, create)), Some((_, set))) if set.path() < create.path() => sets.next(),
            (None, _) => sets.next(),
            _ => creates.next(),
        });
        let deleted = deletes.iter().enumerate().rev();
        written.chain(deleted.map(move |(place, change)| (kept + place, change)))
    }

    /// Records the neighbors of the changed znodes, before and after the plan. Without `desired`, the new data are
    /// taken from the changes.
    pub fn note_neighbors(&mut self, live: &LiveTree, desired: Option<&DesiredTree>) {
        let written = LazyCell::new(|| {
            let written = self
                .changes
                .iter()
                .filter_map(|change| Some((change.path(), change.data()?)));
            written.collect::<BTreeMap<_, _>>()
        });
        let data_at = |path: &ZnodePath| {
            let after = match desired {
                Some(desired) => desired.data_at(path).map(|data| &data[..]),
                None => written.get(path).copied(),
            };
            live.find(path)
                .map(|id| &live.content(id).data[..])
                .into_iter()
                .chain(after)
        };

        // Neighbors are the znodes that can mark another as secret: a sibling such as `name`, or the
        // preceding option in a list. The plan keeps them because it is masked without the trees.
        let found = self
            .changes
            .iter()
            .map(|change| (change.path(), Neighbors::of(change.path(), data_at)));
        let found = found.filter(|(_, neighbors)| !neighbors.is_empty());
        self.neighbors = found.map(|(path, neighbors)| (path.clone(), neighbors)).collect();
    }

    /// Returns the masking policy for the data of one of the plan's changes.
    pub fn secrets_of<'a>(&self, change: &Change, secrets: Secrets<'a>) -> Secrets<'a> {
        match change {
            Change::Set { path, data, old, .. } => self.secrets_at(path, &[data, old], secrets),
            Change::Create { path, data } => self.secrets_at(path, &[data], secrets),
            Change::Delete { path, .. } => {
                let old = self.deleted_data.get(path).map(|data| &data[..]);
                self.secrets_at(path, old.as_slice(), secrets)
            }
        }
    }

    fn secrets_at<'a>(&self, path: &ZnodePath, versions: &[&[u8]], secrets: Secrets<'a>) -> Secrets<'a> {
        secrets
            .at(path, versions)
            .beside(self.neighbors.get(path), versions)
    }

    /// Returns a note for each `[[allow]]` entry that takes effect; safe to print.
    pub fn allowed_notes(&self) -> impl Iterator<Item = String> {
        self.allowed
            .iter()
            .map(|entry| format!("allowed by the commit: {entry}"))
    }

    /// Returns whether there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.acls.changes.is_empty()
    }

    /// Returns whether the plan has changes or reports an ACL difference.
    pub fn has_differences(&self) -> bool {
        !self.is_empty() || !self.acls.reported.is_empty()
    }
}

/// The last write of a live znode's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastWrite {
    /// In milliseconds since 1970 by the server's clock.
    pub mtime_ms: i64,
    pub mzxid: Zxid,
}

/// Returns the last write of each znode that `plan` changes, in the order of its changes; `None` for creates.
pub fn last_writes(plan: &Plan, live: &LiveTree) -> Vec<Option<LastWrite>> {
    let last_write = |change: &Change| {
        let node = live.content(live.find(change.path())?);
        Some(LastWrite {
            mtime_ms: node.mtime_ms,
            mzxid: node.mzxid,
        })
    };
    plan.changes.iter().map(last_write).collect()
}
