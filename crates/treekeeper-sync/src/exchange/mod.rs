//! The ZooKeeper protocols behind an operation's requests: the messages to send, and the handling of each reply.
//!
//! An exchange never waits, sends or reads a clock itself: the shell performs each step on a real server, and the
//! simulator on its own. Every decision that depends only on messages is made here, once. Sessions, broken connections
//! and deadlines belong to the shell: an exchange learns of them only when they leave an outcome unknown.
//!
//! The protocols of agents and daemons are `async` functions over a [`Client`], so that the compiler writes their
//! state machines. They need no runtime.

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
mod release;
mod server_check;
mod turn;
mod write_once;

use std::time::Duration;

pub use audit::{append_audit, read_audit};
pub use barrier::Barrier;
pub use cache::{Missing, TreeCache};
pub(crate) use candidate::NewCandidate;
pub use candidate::{contender, unread_contender};
pub use client::{Client, ReadNode, TRIES_MAX, contended, creation, refusal};
pub use cluster::{ReadCluster, hosts_node};
pub use departure::AwaitLockExpiry;
pub use fault::Fault;
pub use last_reading::LastReading;
pub use links::{FollowLinks, LinkCache};
pub use lock::{Acquire, LockTimeouts};
pub use message::{Created, Delivery, Found, Kind, Mode, NewNode, Read, Stat, ZkReply, ZkRequest};
pub use multi::{Multi, Write};
pub use own_node::{UPDATE_TRIES_MAX, create_below_own, create_directory, create_own, update_own};
pub use pipeline::Pipeline;
pub use prepare::Prepare;
pub use read::{
    Answer as ReadAnswer, Batch, Expected, ReadKind, ReadLimits, ReadMethod, SLOW_ROUND_TRIP, TreeReader,
};
pub use release::Release;
pub use server_check::ServerCheck;
pub use write_once::WriteOnce;

use crate::operation::Scope;

/// A state machine that exchanges messages with ZooKeeper, one at a time.
pub trait Exchange {
    /// The result of the exchange.
    type Output;

    /// Returns the next step, given the result of the last one (`ZkReply::Nothing` at first and after a wait).
    ///
    /// `now` is the time since some moment before the exchange began, by a monotonic clock.
    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<Self::Output>;
}

/// The next step of an exchange.
#[derive(Debug)]
pub enum ExchangeStep<T> {
    Ask(ZkRequest, Delivery),
    /// Read these znodes as fast as the server can: `ZkReply::Tree`.
    Observe(Scope, Need),
    /// Wait up to `at_most`, or until the znode `watched` changes: a watch is a hint and may never fire.
    Wait {
        at_most: Duration,
        /// Watches nothing if the znode is gone.
        watched: Option<String>,
    },
    End(Result<T, Fault>),
}

/// Whether an exchange can continue without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// A failure ends the exchange.
    Must,
    /// Znodes that may not be read are in the tree unread; any other failure ends the exchange.
    Permitted,
    /// On any failure, the exchange receives `ZkReply::Lost`.
    May,
}

impl<T> ExchangeStep<T> {
    /// Returns the end of an inner exchange, or its step converted to one of the outer exchange.
    fn ended<U>(self) -> Result<Result<T, Fault>, ExchangeStep<U>> {
        match self {
            ExchangeStep::End(end) => Ok(end),
            ExchangeStep::Ask(request, delivery) => Err(ExchangeStep::Ask(request, delivery)),
            ExchangeStep::Observe(scope, need) => Err(ExchangeStep::Observe(scope, need)),
            ExchangeStep::Wait { at_most, watched } => Err(ExchangeStep::Wait { at_most, watched }),
        }
    }

    fn repeat(request: ZkRequest) -> ExchangeStep<T> {
        ExchangeStep::Ask(request, Delivery::Repeat)
    }
}

#[cfg(test)]
use read::guesses as guesses_for_tests;
#[cfg(test)]
mod tests;
