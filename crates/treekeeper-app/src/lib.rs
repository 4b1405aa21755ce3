//! The use cases, and the service through which every front end reaches a cluster.
//!
//! A use case takes and returns plain values, and knows no front end: it does not print, exit, parse arguments or create
//! a runtime. Calls to ZooKeeper are `async`, and calls that only run git block.
//!
//! Start with [`service::ClusterService`], which combines use cases such as [`deploy`], [`operate`] and [`inspect`].
//! [`settings`] checks the configuration, [`authoring`] has the commands that write files, and [`remote`] is the client
//! behind `--server`.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod actor;
pub mod authoring;
pub mod deploy;
pub mod doctor;
pub mod files;
pub mod inspect;
pub mod operate;
pub mod promotion;
pub mod remote;
pub mod repository;
pub mod service;
pub mod settings;
mod worker;
