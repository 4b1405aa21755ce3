//! The server that the suites run on.

pub use treekeeper_testkit::server::{Kind, Server};
