//! The data that an operation exchanges with its caller and its shell.

pub mod answer;
pub mod commitment;
pub mod denial;
pub mod held;
pub mod hooks;
pub mod known;
pub mod lineage;
pub mod options;
pub mod outcome;
pub mod refusal;
pub mod restricted;
pub mod saving;
pub mod scope;
pub mod shell;
pub mod stale;
