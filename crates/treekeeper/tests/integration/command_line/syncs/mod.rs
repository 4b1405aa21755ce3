//! Syncs: their gates, their writes and their limits.

mod allowances;
pub(super) mod before_sync;
pub(super) mod losses;
pub(super) mod minimal;
mod orphans;
pub(super) mod ownership;
mod paused;
pub(super) mod protect;
pub(super) mod reader;
pub(super) mod refusals;
pub(super) mod requests;
pub(super) mod round_trips;
mod safeguards;
pub(super) mod signals;
pub(super) mod unchanged;
