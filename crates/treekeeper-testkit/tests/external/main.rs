//! The tests of the test kit that need Apache ZooKeeper. A plain `cargo test` does not select them.

mod launcher;
