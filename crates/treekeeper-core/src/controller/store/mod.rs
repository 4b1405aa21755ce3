//! Reads and writes the znodes that treekeeper keeps beside the tree.

pub mod audit;
pub mod follow_ups;
pub mod ledger;
pub mod pauses;
pub mod status;
