//! What can go wrong at a call, and how often it does.

use super::World;
use crate::random::Random;
use crate::time::{MILLISECOND, Micros};

/// One fault at one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The connection breaks before the request arrives.
    RequestLost,
    /// The request is applied, and the connection breaks before the reply arrives.
    ReplyLost,
    /// The request is applied, no reply comes, and the client gives up the connection after a while.
    ReplySwallowed,
    Late,
    /// The session ends before the request is processed.
    ExpiredBefore,
    /// The session ends after the request was applied, and the reply is lost.
    ExpiredAfter,
    /// The process sleeps before it sends.
    PausedBefore,
    /// The process sleeps after it has sent.
    PausedAfter,
    /// The process dies before it sends.
    CrashBefore,
    /// The process dies after it has sent.
    CrashAfter,
    /// The wall clock jumps by years.
    ClockJump,
}

impl Fault {
    /// Every kind, all equally likely.
    pub const ALL: [Fault; 11] = [
        Fault::RequestLost,
        Fault::ReplyLost,
        Fault::ReplySwallowed,
        Fault::Late,
        Fault::ExpiredBefore,
        Fault::ExpiredAfter,
        Fault::PausedBefore,
        Fault::PausedAfter,
        Fault::CrashBefore,
        Fault::CrashAfter,
        Fault::ClockJump,
    ];

    /// Returns the name that it is counted under.
    pub fn name(self) -> &'static str {
        match self {
            Fault::RequestLost => "fault: request lost",
            Fault::ReplyLost => "fault: reply lost",
            Fault::ReplySwallowed => "fault: reply swallowed",
            Fault::Late => "fault: late",
            Fault::ExpiredBefore => "fault: session expired before",
            Fault::ExpiredAfter => "fault: session expired after",
            Fault::PausedBefore => "fault: paused before",
            Fault::PausedAfter => "fault: paused after",
            Fault::CrashBefore => "fault: crash before",
            Fault::CrashAfter => "fault: crash after",
            Fault::ClockJump => "fault: clock jump",
        }
    }
}

/// Fault rates, each per thousand calls of a treekeeper.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rates {
    /// Any fault, at a call.
    pub per_call: u64,
    /// Any fault, at a transaction of a commitment: those are few, and matter most.
    pub per_commit: u64,
    /// A failing git command.
    pub git: u64,
}

impl World {
    /// Draws the fault at a call, if any.
    pub fn fault(&self, chance: u64) -> Option<Fault> {
        self.with(|inner| {
            if !inner.random.per_mille(chance) {
                return None;
            }
            let fault = *inner.random.pick(&Fault::ALL);
            inner.counts.add(fault.name(), 1);
            inner.counts.add("faults", 1);
            inner.troubled_until = inner.troubled_until.max(inner.now);
            Some(fault)
        })
    }

    /// Makes the clock of operations jump by up to twenty years either way.
    pub fn jump_clock(&self) {
        const YEAR: u64 = 365 * 24 * 3_600;
        self.with(|inner| {
            inner.clock_offset = inner.random.below(40 * YEAR) as i64 - 20 * YEAR as i64;
        });
    }

    /// Returns the seconds since 1970 that operations see on the machine of the current task.
    pub fn wall_clock(&self) -> i64 {
        self.with(|inner| inner.clock() / 1_000 + inner.clock_offset + inner.skew_seconds())
    }
}

/// Draws how long a process sleeps: half of the time longer than its session lives.
pub fn pause(random: &mut Random, session_timeout: Micros) -> Micros {
    random.between(10 * MILLISECOND, session_timeout * 2)
}
