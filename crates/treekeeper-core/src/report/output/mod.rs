//! The building blocks of all output: lines, hints, JSON replies and exit codes.

pub mod exit;
pub mod hint;
pub mod line;
pub mod page;
pub mod reply;
pub mod shapes;
