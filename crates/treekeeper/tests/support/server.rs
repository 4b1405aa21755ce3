//! The server that the suites run on.

use treekeeper_testkit::launcher::other_version;
pub use treekeeper_testkit::server::{Kind, Server};

/// Returns how `doctor` ends where only the server's release is to blame: 3.9.3 may lose data.
pub fn status_of_release() -> i32 {
    i32::from(Kind::chosen() == Kind::ZooKeeper && other_version().is_some_and(|version| version == "3.9.3"))
}
