//! The ZooKeeper protocols behind an operation's requests: the messages to send, and the handling of each reply.
//!
//! Each protocol is an `async` function that needs no runtime: it sends, waits and reads the clock only through a
//! [`Transport`], which the shell implements on a real server and the simulator on its own. Every decision that depends
//! only on messages is made here, once. Sessions, broken connections and deadlines belong to the shell: an exchange
//! learns of them only when they leave an outcome unknown.
//!
//! The protocols of agents and daemons use a [`Client`], which adds watches and the requests for single znodes.

mod audit;
mod barrier;
mod cache;
mod candidate;
mod client;
mod cluster;
mod departure;
mod fault;
mod last_reading;
mod links;
mod lock;
mod message;
mod multi;
mod own_node;
mod pipeline;
mod prepare;
mod read;
mod server_check;
mod transport;
mod turn;
mod write_once;

pub use audit::{append_audit, read_audit};
pub use barrier::barrier;
pub use cache::{Missing, TreeCache};
pub use candidate::{contender, unread_contender};
pub use client::{Client, ReadNode, TRIES_MAX, contended, creation};
pub use cluster::{ConfiguredHosts, hosts_node, read_cluster};
pub use departure::wait_for_departure;
pub use fault::Fault;
pub use last_reading::LastReading;
pub use links::read_links;
pub use lock::HeldLock;
pub use message::{Created, Found, Kind, Mode, NewNode, Read, Stat, ZkReply, ZkRequest};
pub use multi::{Multi, Write};
pub use own_node::{UPDATE_TRIES_MAX, create_below_own, create_directory, create_own, update_own};
pub use pipeline::Pipeline;
pub use prepare::{prepare, prepare_queue};
pub use read::{
    Answer as ReadAnswer, Batch, Expected, ReadKind, ReadLimits, ReadMethod, SLOW_ROUND_TRIP, TreeReader,
};
pub use server_check::{check_changes, check_commitment};
pub use transport::{Transport, refusal};
pub use write_once::{WriteOutcome, write_once};

#[cfg(test)]
use read::guesses as guesses_for_tests;
#[cfg(test)]
mod tests;
