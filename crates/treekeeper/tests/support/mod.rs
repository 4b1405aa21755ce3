//! What treekeeper's own integration tests share, in addition to the test kit: the fixture, cases, other clients
//! and their locks, keys, the binary of this build.
//!
//! The integration tests and the benchmark include it as `support`. Nothing here but `mirror` and `in_process` depends on
//! treekeeper's internals: the rest only starts servers, connects to them and runs the program.

// Every test binary compiles all of this and uses a part of it; a failed `unwrap` is a failed test.
#![allow(dead_code, unused_imports, clippy::unwrap_used)]

pub mod cases;
pub mod commands;
pub mod documents;
pub mod fixture;
pub mod foreground;
pub mod forms;
pub mod in_process;
pub mod keys;
pub mod leaves;
pub mod link;
pub mod locks;
pub mod manifests;
pub mod mirror;
pub mod original;
pub mod other_client;
pub mod page_files;
pub mod pages;
pub mod releases;
pub mod requests;
pub mod server;
pub mod treekeeper;
pub mod units;

pub use treekeeper_testkit::{proxy, repository};
