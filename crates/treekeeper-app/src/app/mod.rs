//! The use cases behind the commands and the daemon, one folder each. They take and return plain values.
//!
//! Front ends reach a cluster through `service`, which combines the other modules. Nothing here prints, exits the
//! process, parses arguments, creates a runtime or keeps state between two calls. The caller decides where the code
//! runs: calls to ZooKeeper are `async`, and calls that only run git block.

pub mod actor;
pub mod authoring;
pub mod config;
pub mod deploy;
pub mod doctor;
pub mod duration;
pub mod files;
pub mod inspect;
pub mod operate;
pub mod problem;
pub mod promotion;
pub mod remote;
pub mod repository;
pub mod service;
pub mod session;
pub mod settings;
mod worker;

pub use problem::{Kind, Problem};
