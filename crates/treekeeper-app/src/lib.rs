//! The lower part of treekeeper's shell: adapters to git and ZooKeeper, the engine that drives an operation, and the use
//! cases.
//!
//! Decisions are made in `treekeeper-core`; here is input and output. The interface may change with every release.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod app;
pub mod engine;
pub mod git;
pub mod http;
pub mod plaintext;
pub mod process;
pub mod program;
pub mod progress;
pub mod runtime;
pub mod solr;
pub mod system;
pub mod zk;
