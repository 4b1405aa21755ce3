//! The world of one run: virtual time, one server, connections that break, and the processes that act in it.
//!
//! Everything happens on one thread, in the order of one queue, from one source of randomness: a seed is a
//! run. The server's clock is virtual time; the clock of operations jumps.

mod executor;
mod faults;
mod network;
mod restore;
mod serve;
mod watch;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use memkeeper::database::{Database, DatabaseOptions, Request};

pub use executor::{Crashable, Executor, TaskId};
pub use faults::pause;
pub use faults::{Fault, Rates};
pub use network::{Answering, ClientId, Lost, Outcome, Sent};
pub use restore::Past;
pub use watch::{News, OneShot, Watch};

use crate::checker::{Checker, Operation};
use crate::random::Random;
use crate::time::{MILLISECOND, Micros};
use crate::{Counts, Violation};
use network::{Client, Ticket};

/// The server's clock when a run begins, in milliseconds since 1970.
const EPOCH: i64 = 1_700_000_000_000;

/// Everything of one run; clones are handles to the same world.
#[derive(Clone)]
pub struct World(Rc<RefCell<Inner>>);

/// An event in the queue.
#[derive(Debug)]
enum Due {
    Wake(TaskId),
    /// The first message of a client's queue arrives, if the connection is still the same.
    Deliver(ClientId, u64),
    /// A message that was on the wire when its connection broke still arrives.
    Stray(ClientId, u64, Box<(Request, Option<Sent>)>),
    /// An answer arrives at the client, if the connection is still the same.
    Answer(Ticket, u64),
    /// A connection breaks, if it is still the same.
    Break(ClientId, u64),
    /// A client tries to connect again.
    Reconnect(ClientId),
    /// The server checks its sessions, and live clients ping.
    Tick,
}

/// What a handle refers to.
pub struct Inner {
    random: Random,
    now: Micros,
    sequence: u64,
    queue: BTreeMap<(Micros, u64), Due>,
    database: Database,
    clients: Vec<Client>,
    tickets: BTreeMap<Ticket, network::Waiting>,
    tasks: Vec<executor::Life>,
    current: TaskId,
    spawned: Vec<executor::Task>,
    /// How often faults hit; zero at first.
    pub rates: Rates,
    /// The bytes of the largest request that the server accepts.
    pub request_bytes_max: usize,
    /// How far the clock of operations is off, in seconds.
    pub clock_offset: i64,
    /// No client connects before this moment.
    outage_until: Micros,
    /// Every path that was written since somebody began to watch.
    written: Option<Vec<String>>,
    watchers: Vec<watch::Watcher>,
    /// When a fault last hit, or will be over.
    pub troubled_until: Micros,
    pub counts: Counts,
    /// Checks every transaction.
    pub checker: Checker,
    trace: Trace,
}

/// The last events, kept as text when requested.
#[derive(Debug, Default)]
struct Trace {
    is_kept: bool,
    lines: VecDeque<String>,
    is_printed: bool,
}

/// Lines of the trace that a violation prints.
const TRACE_LINES_MAX: usize = 30;

/// Whether the events of a run are kept as text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tracing {
    /// No, which is fast.
    #[default]
    Off,
    /// The last ones are.
    Last,
    /// Each is printed at once.
    Print,
}

impl World {
    /// Returns a world with an empty server.
    pub fn new(random: Random, checker: Checker, tracing: Tracing) -> World {
        let options = DatabaseOptions {
            record: true,
            session_timeout_min: 100,
            ..DatabaseOptions::default()
        };
        let world = World(Rc::new(RefCell::new(Inner {
            random,
            now: 0,
            sequence: 0,
            queue: BTreeMap::new(),
            database: Database::new(options),
            clients: Vec::new(),
            tickets: BTreeMap::new(),
            tasks: Vec::new(),
            current: TaskId(0),
            spawned: Vec::new(),
            rates: Rates::default(),
            request_bytes_max: usize::MAX,
            clock_offset: 0,
            outage_until: 0,
            written: None,
            watchers: Vec::new(),
            troubled_until: 0,
            counts: Counts::default(),
            checker,
            trace: Trace {
                is_kept: tracing != Tracing::Off,
                is_printed: tracing == Tracing::Print,
                ..Trace::default()
            },
        })));
        world.with(|inner| inner.after(0, Due::Tick));
        world
    }

    /// Gives access to everything; must not be held across a gap.
    pub fn with<T>(&self, look: impl FnOnce(&mut Inner) -> T) -> T {
        look(&mut self.0.borrow_mut())
    }

    /// Returns the time since the run began.
    pub fn now(&self) -> Micros {
        self.0.borrow().now
    }

    /// Draws a number below `bound`.
    pub fn below(&self, bound: u64) -> u64 {
        self.with(|inner| inner.random.below(bound))
    }

    /// Draws a number from `low` to `high`.
    pub fn between(&self, low: u64, high: u64) -> u64 {
        self.with(|inner| inner.random.between(low, high))
    }

    /// Returns true `chance` times in a thousand.
    pub fn per_mille(&self, chance: u64) -> bool {
        self.with(|inner| inner.random.per_mille(chance))
    }

    /// Gives access to the source of randomness.
    pub fn draw<T>(&self, draw: impl FnOnce(&mut Random) -> T) -> T {
        self.with(|inner| draw(&mut inner.random))
    }

    /// Adds one to the count of `what`.
    pub fn count(&self, what: &'static str) {
        self.with(|inner| inner.counts.add(what, 1));
    }

    /// Adds an event to the trace.
    pub fn trace(&self, line: impl FnOnce() -> String) {
        self.with(|inner| inner.trace(line));
    }

    /// Gives `work` the checker, set to the current time.
    pub fn with_checker<T>(&self, work: impl FnOnce(&mut Checker) -> T) -> T {
        self.with(|inner| {
            inner.checker.at(inner.now);
            work(&mut inner.checker)
        })
    }

    /// Returns the violation that was found, with the last events.
    pub fn violation(&self) -> Option<Violation> {
        self.with(|inner| {
            let mut violation = inner.checker.violation()?;
            violation.trace = inner.trace.lines.iter().cloned().collect();
            Some(violation)
        })
    }

    /// Waits for `span`.
    pub fn sleep(&self, span: Micros) -> executor::Sleep {
        executor::Sleep::new(self.clone(), self.now() + span)
    }

    /// Keeps clients from connecting for a while, and breaks every connection.
    pub fn outage(&self, span: Micros) {
        self.with(|inner| inner.begin_outage(span));
    }

    /// Ends a client's session at once.
    pub fn expire_client(&self, client: ClientId) {
        self.with(|inner| {
            inner.troubled_until = inner.troubled_until.max(inner.now);
            inner.expire_session(inner.clients[client.0].session);
        });
    }

    /// Ends a session at once, as a server may.
    pub fn expire(&self, operation: Operation) {
        self.with(|inner| inner.expire_all(operation));
    }
}

impl Inner {
    fn after(&mut self, span: Micros, due: Due) {
        self.sequence += 1;
        self.queue.insert((self.now + span, self.sequence), due);
    }

    fn clock(&self) -> i64 {
        EPOCH + (self.now / MILLISECOND) as i64
    }

    /// Adds an event to the trace.
    pub fn trace(&mut self, line: impl FnOnce() -> String) {
        if !self.trace.is_kept {
            return;
        }
        let line = format!("{:>10.3} ms  {}", self.now as f64 / 1_000.0, line());
        if self.trace.is_printed {
            println!("{line}");
        }
        self.trace.lines.push_back(line);
        if self.trace.lines.len() > TRACE_LINES_MAX {
            self.trace.lines.pop_front();
        }
    }
}
