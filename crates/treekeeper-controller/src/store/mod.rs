//! Access to the znodes that treekeeper keeps outside the managed tree.

pub mod audit;
pub mod follow_ups;
pub mod ledger;
pub mod pauses;
pub mod records;
pub mod status;
