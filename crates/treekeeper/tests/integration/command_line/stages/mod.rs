//! Several clusters, and promotion between them.

pub(super) mod failing_closed;
pub(super) mod fleet;
pub(super) mod fleet_actions;
pub(super) mod fleet_commits;
pub(super) mod fleet_serve;
pub(super) mod force_pushes;
mod limited_tokens;
mod missed_stops;
mod next_steps;
mod pipeline_rows;
pub(super) mod staged;
