//! The answer to a request, as a future.

use std::pin::Pin;
use std::task::{Context, Poll};

use memkeeper::database::{ErrorCode, Response};

use super::{Due, World};
use crate::time::Micros;

/// A request that awaits its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket(pub(super) u64);

/// Why there is no answer; the request may still have been applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lost {
    Connection,
    Session,
    Deadline,
}

/// The result of a request: only what the server said in a reply is certain.
pub type Outcome = Result<Result<Response, ErrorCode>, Lost>;

/// Waits for an answer.
pub struct Answering {
    world: World,
    ticket: Ticket,
    deadline: Micros,
    is_queued: bool,
}

impl Answering {
    pub(super) fn new(world: World, ticket: Ticket, deadline: Micros) -> Answering {
        Answering {
            world,
            ticket,
            deadline,
            is_queued: false,
        }
    }
}

impl Future for Answering {
    type Output = Outcome;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Outcome> {
        let (ticket, deadline) = (self.ticket, self.deadline);
        let queues = !self.is_queued && deadline != Micros::MAX;
        let polled = self.world.with(|inner| {
            let waiting = inner.tickets.get_mut(&ticket)?;
            waiting.task = inner.current;
            waiting.waker.clone_from(context.waker());
            if let Some(outcome) = waiting.outcome.take() {
                inner.tickets.remove(&ticket);
                return Some(outcome);
            }
            if inner.now >= deadline {
                inner.tickets.remove(&ticket);
                return Some(Err(Lost::Deadline));
            }
            if queues {
                let (span, task) = (deadline - inner.now, inner.current);
                inner.after(span, Due::Alarm(task, context.waker().clone()));
            }
            None
        });
        self.is_queued = true;
        polled.map_or(Poll::Pending, Poll::Ready)
    }
}
