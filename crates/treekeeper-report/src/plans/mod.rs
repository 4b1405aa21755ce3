//! Plans as text, JSON and Markdown, with their secrets masked.

pub mod markdown;
pub mod masked_plan;
pub mod plan;
pub(super) mod preview;
