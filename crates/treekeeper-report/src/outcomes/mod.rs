//! The outcomes of operations and actions: refusals, errors, summaries and audit entries.

pub mod audit;
pub mod check;
pub mod conclusion;
pub mod ending;
pub mod follow_up;
pub mod interventions;
pub mod problem;
pub mod summary;
