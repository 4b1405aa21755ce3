//! The lower part of treekeeper's shell: adapters to git and ZooKeeper, the engine that drives an operation, and the use
//! cases.
//!
//! Decisions are made in `treekeeper-core`; here is input and output. The interface may change with every release.
//!
//! Start with [`service`], through which every front end reaches a cluster. It combines use cases such as [`deploy`]
//! and [`operate`], and [`engine`] performs the core's requests with [`git`] and [`zk`]. A use case takes and returns
//! plain values: it does not print, exit, parse arguments or create a runtime. Calls to ZooKeeper are `async`, and
//! calls that only run git block.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod actor;
pub mod authoring;
pub mod deploy;
pub mod doctor;
pub mod engine;
pub mod files;
pub mod inspect;
pub mod operate;
pub mod promotion;
pub mod remote;
pub mod repository;
pub mod service;
pub mod settings;
pub mod solr;
mod worker;
