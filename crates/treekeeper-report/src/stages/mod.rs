//! The reports on several clusters and their stages.

pub mod actions;
pub mod fleet;
pub mod fleet_action;
pub mod fleet_plan;
pub mod progress;
