//! Test only: the real treekeeper on real Apache ZooKeeper under broken connections, kills, dying servers,
//! rivals, editors and agents, judged by what an outsider can see.
//!
//! Nothing here uses treekeeper's code: it runs the binary, uses the test kit's client, which shares no code
//! with treekeeper's, and knows what a commit means from the tree that it was made of. The test kit starts,
//! relays and runs; all checks are here.
//!
//! Start with `main.rs`, which lists the suites, and then read one of them, such as [`kills`].

pub mod agents;
pub mod bugs;
pub mod editors;
pub mod ensemble;
pub mod faults;
mod heals;
mod journal;
pub mod kills;
mod look;
mod prepared;
mod program;
mod readers;
mod replay;
mod replica;
pub mod serve;
mod servers;
mod shapes;
pub mod soak;
mod storm;
mod subject;
pub mod syncers;
mod tally;
mod tree;

pub use tally::Summary;
