//! The cluster lock: compatible with zktools (`/ZktoolsLocks/,hosts`), kazoo (`/hosts-lock`), or both.
//!
//! The lock alone protects nothing: every transaction checks the candidates created here (the fence). No client is ever
//! preempted: the first candidate, in the order that the other clients use, holds the lock.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::Queue;

use super::turn::Turn;
use super::{Created, Exchange, ExchangeStep, Found, NewCandidate, Release, ZkReply};
use crate::operation::LockHeld;

/// How long to wait for other clients and for the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockTimeouts {
    /// The timeout for the lock holder and the waiters ahead of us.
    pub for_others: Duration,
    /// The timeout for the reply to one request.
    pub for_answers: Duration,
}

/// An exchange that acquires the lock. If the deadline passes first, it deletes our candidates and returns the holder.
#[derive(Debug)]
pub struct Acquire {
    style: LockStyle,
    owner: String,
    /// The candidate id for each queue, in queue order.
    ids: Vec<String>,
    waiting: LockTimeouts,
    deadline: Option<Duration>,
    step: AcquireStep,
    /// Our candidates, in the order in which they were created.
    candidates: Vec<ZnodePath>,
    since_ms: i64,
}

#[derive(Debug)]
enum AcquireStep {
    Creating(NewCandidate),
    Queueing(Turn),
    Releasing(Release, LockHeld),
    Over,
}

impl Acquire {
    /// Returns the exchange, not started yet.
    ///
    /// `owner` is the data of the candidates; `ids` are unique, one for each queue of the style.
    pub fn new(style: LockStyle, owner: &str, ids: Vec<String>, waiting: LockTimeouts) -> Acquire {
        debug_assert!(
            ids.len() >= Queue::of(style).len(),
            "each queue needs an id of its own"
        );
        Acquire {
            style,
            owner: owner.to_owned(),
            ids,
            waiting,
            deadline: None,
            step: AcquireStep::Over,
            candidates: Vec::new(),
            since_ms: 0,
        }
    }

    /// Returns our candidates so far, however the exchange ends, so that they can be released.
    pub fn candidates(&self) -> &[ZnodePath] {
        &self.candidates
    }

    /// Returns when the first candidate was created, in milliseconds since 1970 by the server's clock.
    pub fn since_ms(&self) -> i64 {
        self.since_ms
    }

    /// Joins the next queue, or holds the lock if there is none left.
    fn next_queue(&mut self, now: Duration) -> ExchangeStep<Option<LockHeld>> {
        let place = self.candidates.len();
        let Some((queue, id)) = Queue::of(self.style).get(place).zip(self.ids.get(place)) else {
            self.step = AcquireStep::Over;
            return ExchangeStep::End(Ok(None));
        };
        let id = id.clone();
        let owner = self.owner.clone();
        self.step = AcquireStep::Creating(NewCandidate::new(*queue, id, owner, self.waiting.for_answers));
        self.next(ZkReply::Nothing, now)
    }

    fn made(&mut self, created: Created, now: Duration) -> ExchangeStep<Option<LockHeld>> {
        let Created {
            path: candidate,
            ctime_ms: created_ms,
            siblings,
        } = created;
        let queue = Queue::of(self.style)[self.candidates.len()];
        if self.candidates.is_empty() {
            self.since_ms = created_ms;
        }
        let deadline = self.deadline.unwrap_or(now);
        self.step = AcquireStep::Queueing(
            Turn::new(queue, &candidate, deadline, self.waiting.for_others).joined(created_ms, now),
        );
        self.candidates.push(candidate);
        let listed = siblings.map(|names| ZkReply::Found(vec![Found::Children(names)]));
        self.next(listed.unwrap_or(ZkReply::Nothing), now)
    }

    fn waited(&mut self, held: Option<LockHeld>, now: Duration) -> ExchangeStep<Option<LockHeld>> {
        let Some(held) = held else {
            return self.next_queue(now);
        };
        let candidates = std::mem::take(&mut self.candidates);
        self.step = AcquireStep::Releasing(Release::best_effort(candidates), held);
        self.next(ZkReply::Nothing, now)
    }
}

impl Exchange for Acquire {
    type Output = Option<LockHeld>;

    fn next(&mut self, reply: ZkReply, now: Duration) -> ExchangeStep<Self::Output> {
        if self.deadline.is_none() {
            self.deadline = Some(now + self.waiting.for_others);
            return self.next_queue(now);
        }
        match &mut self.step {
            AcquireStep::Over => ExchangeStep::End(Ok(None)),
            AcquireStep::Creating(candidate) => match candidate.next(reply, now).ended() {
                Err(step) => step,
                Ok(Err(fault)) => ExchangeStep::End(Err(fault)),
                Ok(Ok(created)) => self.made(created, now),
            },
            AcquireStep::Queueing(turn) => match turn.next(reply, now).ended() {
                Err(step) => step,
                Ok(Err(fault)) => ExchangeStep::End(Err(fault)),
                Ok(Ok(held)) => self.waited(held, now),
            },
            AcquireStep::Releasing(release, held) => match release.next(reply, now).ended() {
                Err(step) => step,
                Ok(_) => ExchangeStep::End(Ok(Some(held.clone()))),
            },
        }
    }
}
