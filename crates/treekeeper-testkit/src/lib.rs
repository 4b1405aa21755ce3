//! Test only: helpers shared by the tests of several crates.
//!
//! It must never be a dependency of what is released, and never depend on treekeeper or on treekeeper's
//! ZooKeeper client: what a test sees must not depend on what it tests. Checks stay with their tests; here
//! are only servers, proxies and runners.
//!
//! Start with [`server`] for a ZooKeeper, [`repository`] for git and [`runner`] for the program; [`proxy`] adds faults.

pub mod http;
pub mod kind;
pub mod launcher;
pub mod locker;
pub mod proxy;
pub mod random;
pub mod repository;
pub mod runner;
pub mod server;
pub mod text;
pub mod waiting;
pub mod wire;
