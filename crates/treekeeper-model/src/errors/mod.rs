//! The errors of operations and use cases, which every crate can return.

pub(super) mod failure;
pub mod problem;
mod unreadable;
