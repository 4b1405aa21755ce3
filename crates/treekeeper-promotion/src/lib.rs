//! Health verdicts, and the promotion of commits from one stage of clusters to the next.
//!
//! This crate is pure: it reads no clock, cluster or repository, and knows nothing of the status or its screens.
//!
//! Each cluster stores a [`Ledger`] with the [`Verdict`] on each commit. [`Facts`] holds the ledgers of all clusters and
//! decides which commit each may deploy.

mod attribution;
mod backlog;
mod branch;
mod calendar;
mod changes;
mod checks;
mod decide;
mod facts;
mod follow_up;
mod grant;
mod hidden;
mod hosts;
mod ledger;
mod limits;
mod recheck;
mod records;
mod reindexes;
mod rejection;
mod removed;
mod retry_scope;
mod reverts;
mod stops;
mod trees;
mod turns;
mod unwatched;
mod view;
mod wait;
mod watch;

pub use attribution::{CommitChange, FailedChange};
pub use backlog::Backlog;
pub use branch::{Branch, Divergence};
pub use calendar::{Calendar, Freeze, Window};
pub use checks::CheckRun;
pub use decide::{ClusterDecision, Decision, StageEvents, SyncTarget};
pub use facts::{ClusterBlocker, ClusterHealth, Comparison, Facts, Member, Stage, Unavailable};
pub use grant::{CommitAction, CommitActionError, CommitRequest, LedgerChange};
pub use hidden::HiddenNames;
pub use hosts::HostsState;
pub use ledger::{
    Approval, Grant, Ledger, RefusalResponse, StageRecord, StartedRollback, Verdict, VerdictState,
};
pub use records::{Cause, Rejection, Turn, short_digest};
pub use retry_scope::RetryScope;
pub use view::StageView;
pub use wait::{ANOTHER_STAGE, Wait};
pub use watch::{CheckTimes, OnFailure, WatchRules, WatchStep};

#[cfg(test)]
mod tests;

/// The actor of the stop after a failed health check.
pub use treekeeper_model::cluster::HEALTH_CHECK;
