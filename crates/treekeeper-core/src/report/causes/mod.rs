//! The reasons why an operation did not succeed, which both its own report and the status show.

pub mod blockers;
pub mod reasons;
