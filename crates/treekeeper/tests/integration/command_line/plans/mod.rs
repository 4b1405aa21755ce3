//! Plans and their formats.

pub(super) mod against;
mod base;
mod configsets;
pub(super) mod formats;
mod hidden_edits;
mod long_comments;
pub(super) mod markdown;
pub(super) mod saved_plans;
pub(super) mod server_checks;
mod true_reviews;
mod without_effect;
pub(super) mod worktree;
