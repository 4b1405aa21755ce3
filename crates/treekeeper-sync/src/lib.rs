//! The part of treekeeper's pure core that changes one cluster: plans, gates, operations and their ZooKeeper messages.
//!
//! Start with `take_steps` in `operation/steps.rs`, which is one sync from beginning to end. It gets its changes from
//! [`plan`] and its blockers from [`gate`], and [`exchange`] turns its requests into ZooKeeper messages.

pub mod access;
pub mod action;
pub mod exchange;
pub mod gate;
pub mod intervention;
pub mod operation;
pub mod remedies;
