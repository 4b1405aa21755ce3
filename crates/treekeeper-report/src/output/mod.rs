//! The building blocks of all output: lines, hints and JSON replies.

pub mod hint;
pub mod line;
pub mod page;
pub mod reply;
pub mod shapes;
pub(super) mod table;
