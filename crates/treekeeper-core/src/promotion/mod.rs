//! Health verdicts, and the promotion of commits from one stage of clusters to the next.
//!
//! Each cluster stores a [`Ledger`]. [`Facts`] holds the ledgers of all clusters and decides which commit each may
//! deploy. Nothing here reads a clock, a cluster or git.

mod branch;
mod calendar;
mod decide;
mod facts;
mod follow_up;
mod grant;
mod ledger;
mod recheck;
mod rejection;
mod trees;
mod wait;
mod watch;

pub use branch::Branch;
pub use calendar::{Calendar, Freeze, Window};
pub use decide::{Aim, Decision, Outlook};
pub use facts::{Facts, Member, Stage, Standing, Trouble};
pub use grant::GrantFault;
pub use ledger::{Approval, Grant, LEDGER_PATH, Ledger, RefusalResponse, StageRecord, Verdict, VerdictState};
pub use rejection::{Cause, Rejection};
pub use trees::short_digest;
pub use wait::Wait;
pub use watch::{Due, HostsState, OnFailure, WatchRules};

#[cfg(test)]
mod tests;
