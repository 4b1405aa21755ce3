//! The data that an operation exchanges with its caller and its shell.

pub(crate) mod answer;
pub(crate) mod commitment;
pub(crate) mod denial;
pub(crate) mod held;
pub(crate) mod hooks;
pub(crate) mod known;
pub(crate) mod lineage;
pub(crate) mod options;
pub(crate) mod outcome;
pub mod refusal;
pub mod restricted;
pub(crate) mod results;
pub(crate) mod saving;
pub(crate) mod scope;
pub(crate) mod shell;
pub(crate) mod stale;
