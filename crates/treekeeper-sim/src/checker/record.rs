//! What each operation may do, and what it has done so far.

use std::collections::BTreeSet;

use memkeeper::database::Request;

use super::mirror::Moment;
use super::{DaemonId, losses};
use crate::time::Micros;

/// What an operation may do.
#[derive(Clone, Debug, Default)]
pub struct Permit {
    /// It edits part of the tree by hand.
    pub is_edit: bool,
    /// It overrides ALL STOP and convergence.
    pub force: bool,
    /// It may go against history.
    pub any_history: bool,
    /// It may take over from a sync that reads the files in another way.
    pub adopt: bool,
    /// It goes back to a commit, wherever the cluster is pinned.
    pub is_rollback: bool,
    /// It may overwrite data whose backup does not fit.
    pub may_skip_backup: bool,
    /// If its backup does not fit, it writes only what its commits have changed.
    pub limits_itself: bool,
    /// A commit with the tree of the deployed one does not change the version.
    pub bumps_by_tree: bool,
    /// It deletes top-level nodes that are no longer defined.
    pub prune_roots: bool,
    /// How many nodes it may delete in any case.
    pub deletes_max: usize,
    /// How many nodes it may delete, and how many properties it may remove, because an operator allowed it.
    pub allow_delete: usize,
    /// How many locks it takes.
    pub locks: usize,
    /// It must not write at all.
    pub is_dry: bool,
    /// The only znodes of the tree that it may write: those of a saved plan.
    pub only: Option<BTreeSet<String>>,
    /// It deploys the newest commit of the branch, whatever it was asked for before.
    pub follows: bool,
    /// Its machine lacks the cluster's stage or a safeguard, so it may only roll back.
    pub is_unguarded: bool,
    /// It writes only what its commit has changed.
    pub keeps: bool,
    /// The subtrees whose drift it leaves alone.
    pub held: Vec<String>,
    /// It reverts what others have changed, for this daemon.
    pub heals: Option<DaemonId>,
}

/// What is known about one operation.
#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    pub permit: Permit,
    pub begun: Micros,
    /// The place of the branch's newest commit when it began.
    pub tip: usize,
    /// The data version of `/hosts` at the None that was read first.
    pub stop_read: Option<i32>,
    pub has_read: bool,
    /// When reading the tree began and ended.
    pub observed: (Moment, Moment),
    pub candidates: Vec<String>,
    /// Whether one of them was deleted or revoked.
    pub is_fenced_off: bool,
    /// Hosts that were at another version during the read.
    pub unconverged: BTreeSet<String>,
    pub is_reading: bool,
    /// Transactions that changed more than the lock.
    pub writes: usize,
    /// Transactions that wrote a backup or an entry of the edits.
    pub backups: usize,
    /// Transactions that ended a sync.
    pub ends: usize,
    /// Nodes that its transactions created, set and deleted.
    pub changed: [u64; 3],
    /// The batch that was applied last, and how many there are.
    pub step: Option<(usize, usize)>,
    /// What the plan that is being applied has taken away.
    pub losses: losses::Losses,
    /// Whether another sync continued what this one left unfinished.
    pub is_superseded: bool,
    /// Its transactions that were applied, to notice one that is applied again.
    pub applied: Vec<Request>,
    /// Transactions of others that may have overtaken a plan.
    pub overtaken: usize,
    /// Whether it ran while the servers were restored from a backup, and whether it had ended a sync before that.
    pub restored: Option<Undone>,
    /// Whether it overwrote something that is neither in git nor in a backup.
    pub is_unsaved: bool,
    /// Whether it left drift in place, which only a backup that does not fit excuses.
    pub is_limited: bool,
    /// The commit whose drift it must keep.
    pub kept_from: Option<String>,
    /// The commit that the state named before the first write.
    pub replaced: Option<String>,
    pub is_done: bool,
}

/// What a restore took from an operation that was running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Undone {
    /// Whether it had ended a sync, which it may have heard.
    pub had_ended: bool,
    /// Whether it had written a backup that the restore has undone.
    pub has_lost_a_backup: bool,
}
