//! The core's [`Runtime`] in the simulated world, at the speed of a daemon's clock.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use treekeeper_controller::Runtime;
use treekeeper_sync::operation::Timestamp;

use crate::time::{DAEMON_SECOND, DAEMON_SPEED, Micros};
use crate::world::World;

/// The runtime of one process.
#[derive(Clone)]
pub struct Clock {
    world: World,
    /// The time that the machine's clock showed when the run began.
    origin: Timestamp,
    /// The moment at which a bug has stopped it.
    pub stopped_at: Rc<Cell<Option<Micros>>>,
}

/// A cancellation token.
#[derive(Clone, Debug, Default)]
pub struct Token(Rc<Flag>);

#[derive(Debug, Default)]
struct Flag {
    is_cancelled: Cell<bool>,
    parent: Option<Token>,
    /// One for each task that has waited for it.
    wakers: RefCell<Vec<Waker>>,
}

impl Clock {
    /// Returns the runtime of a process on the machine of the current task.
    pub fn of(world: &World) -> Clock {
        Clock {
            world: world.clone(),
            origin: world.clock_origin(),
            stopped_at: Rc::default(),
        }
    }

    /// Returns the moment of the world at which this clock showed a time, to the second.
    pub fn moment_of(&self, time: Timestamp) -> Micros {
        time.duration_since(self.origin).as_secs().unsigned_abs() * DAEMON_SECOND
    }

    /// Returns how long a span of this clock is in the world.
    pub fn in_world(span: Duration) -> Micros {
        Micros::try_from(span.as_micros()).unwrap_or(Micros::MAX) / DAEMON_SPEED
    }
}

impl Token {
    /// Cancels it, and its descendants.
    pub fn cancel(&self) {
        self.0.is_cancelled.set(true);
        self.0.wakers.take().into_iter().for_each(Waker::wake);
    }

    /// Returns whether it or an ancestor was cancelled.
    pub fn is_cancelled(&self) -> bool {
        self.with_ancestors().any(|flag| flag.is_cancelled.get())
    }

    fn with_ancestors(&self) -> impl Iterator<Item = &Flag> {
        std::iter::successors(Some(self), |token| token.0.parent.as_ref()).map(|token| &*token.0)
    }
}

impl Runtime for Clock {
    type Cancel = Token;

    fn now(&self) -> Duration {
        Duration::from_micros(self.stopped_at.get().unwrap_or(self.world.now()) * DAEMON_SPEED)
    }

    fn time(&self) -> Timestamp {
        self.origin + self.now()
    }

    async fn sleep(&self, span: Duration) {
        self.world.sleep(Clock::in_world(span) + 1).await;
    }

    fn random(&self) -> u64 {
        self.world.below(u64::MAX)
    }

    fn warn(&self, text: &str) {
        self.world.trace(|| format!("warning: {text}"));
    }

    fn child(&self, parent: &Token) -> Token {
        Token(Rc::new(Flag {
            parent: Some(parent.clone()),
            ..Flag::default()
        }))
    }

    fn cancel(&self, token: &Token) {
        token.cancel();
    }

    fn is_cancelled(&self, token: &Token) -> bool {
        token.is_cancelled()
    }

    async fn cancelled(&self, token: &Token) {
        let mut is_registered = false;
        poll_fn(|context| {
            if token.is_cancelled() {
                return Poll::Ready(());
            }
            // No future of the simulator moves to another waker.
            for flag in token.with_ancestors().filter(|_| !is_registered) {
                let mut wakers = flag.wakers.borrow_mut();
                if !wakers.iter().any(|it| it.data() == context.waker().data()) {
                    wakers.push(context.waker().clone());
                }
            }
            is_registered = true;
            Poll::Pending
        })
        .await;
    }
}
