//! Changes one cluster: the gates, the steps of a sync, and their ZooKeeper messages.
//!
//! This crate is pure. It knows nothing of stages, the status, the daemon or an agent's turn.
//!
//! Start with `take_steps` in `operation/steps.rs`, which is one sync from beginning to end. It gets its blockers from
//! [`gate`], and [`exchange`] turns its requests into ZooKeeper messages. [`action`] declares what operators can
//! request, [`intervention`] stops and resumes a cluster without the lock, and [`remedies`] words the next steps.

pub mod action;
pub mod exchange;
pub mod gate;
pub mod intervention;
pub mod operation;
pub mod remedies;

// The simulator and the benchmark include `operation::stepper` too, so it names this crate as they do.
#[cfg(test)]
extern crate self as treekeeper_sync;
