//! The world of one run: virtual time, a server for each cluster, connections that break, and the processes that act in it.
//!
//! Everything happens on one thread, in the order of one queue, from one source of randomness: a seed is a
//! run. The server's clock is virtual time; the clock of operations jumps.

mod answering;
mod clocks;
mod executor;
mod faults;
mod network;
mod restore;
mod serve;
mod watch;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::task::Waker;

use memkeeper::database::{Database, DatabaseOptions, Request};
use sha2::{Digest, Sha256};

pub use answering::{Answering, Lost, Outcome};
pub use executor::{Crashable, Executor, TaskId};
pub use faults::pause;
pub use faults::{Fault, Rates};
pub use network::{ClientId, Sent};
pub use restore::Past;
pub use watch::{News, OneShot, Watch};

use crate::checker::{Checker, Operation};
use crate::random::Random;
use crate::time::{MILLISECOND, Micros};
use crate::{Counts, Violation};
use answering::Ticket;
use network::Client;

/// The server's clock when a run begins, in milliseconds since 1970.
const EPOCH: i64 = 1_700_000_000_000;

/// Everything of one run; clones are handles to the same world. Each handle is about one cluster.
#[derive(Clone)]
pub struct World(Rc<RefCell<Inner>>, usize);

/// An event in the queue.
#[derive(Debug)]
enum Due {
    Wake(TaskId),
    /// The same for one future of the task.
    Alarm(TaskId, Waker),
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
    Tick(usize),
}

/// What a handle refers to.
pub struct Inner {
    random: Random,
    /// Draws the clocks of machines.
    clocks: Random,
    now: Micros,
    sequence: u64,
    queue: BTreeMap<(Micros, u64), Due>,
    /// The cluster that the present call or event is about, and its servers.
    cluster: usize,
    pub ensemble: Box<Ensemble>,
    other_ensembles: BTreeMap<usize, Box<Ensemble>>,
    clients: Vec<Client>,
    tickets: BTreeMap<Ticket, network::Waiting>,
    tasks: Vec<executor::Life>,
    current: TaskId,
    spawned: Vec<executor::Task>,
    /// How often faults hit; zero at first.
    pub rates: Rates,
    /// The bytes of the largest request that the server accepts.
    pub request_bytes_max: usize,
    /// A bug's: whether a transaction that was not sent waits for the next connection, as other requests do.
    pub keeps_transactions: bool,
    /// How far the clock of operations is off, in seconds.
    pub clock_offset: i64,
    watchers: Vec<watch::Watcher>,
    /// When a fault last hit, or will be over.
    pub troubled_until: Micros,
    pub counts: Counts,
    trace: Trace,
}

/// The servers of one cluster.
pub struct Ensemble {
    database: Database,
    /// No client connects before this moment.
    outage_until: Micros,
    /// Every path that was written since somebody began to watch.
    written: Option<Vec<String>>,
    /// Checks every transaction.
    pub checker: Checker,
}

/// The last events, kept as text when requested.
#[derive(Debug, Default)]
struct Trace {
    is_kept: bool,
    lines: VecDeque<String>,
    is_printed: bool,
    /// The digest of the run so far, if one is wanted.
    digest: Option<Sha256>,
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
    /// No, but a digest is computed.
    Digest,
}

impl World {
    /// Returns a world with an empty server.
    pub fn new(random: Random, checker: Checker, tracing: Tracing) -> World {
        let world = World(
            Rc::new(RefCell::new(Inner {
                clocks: random.for_clocks(),
                random,
                now: 0,
                sequence: 0,
                queue: BTreeMap::new(),
                cluster: 0,
                ensemble: Ensemble::new(checker),
                other_ensembles: BTreeMap::new(),
                clients: Vec::new(),
                tickets: BTreeMap::new(),
                tasks: Vec::new(),
                current: TaskId(0),
                spawned: Vec::new(),
                rates: Rates::default(),
                request_bytes_max: usize::MAX,
                keeps_transactions: false,
                clock_offset: 0,
                watchers: Vec::new(),
                troubled_until: 0,
                counts: Counts::default(),
                trace: Trace {
                    is_kept: matches!(tracing, Tracing::Last | Tracing::Print),
                    digest: (tracing == Tracing::Digest).then(Sha256::new),
                    is_printed: tracing == Tracing::Print,
                    ..Trace::default()
                },
            })),
            0,
        );
        world.with(|inner| inner.after(0, Due::Tick(0)));
        world
    }

    /// Adds a cluster with an empty server, and returns its handle.
    pub fn add_cluster(&self, checker: Checker) -> World {
        let cluster = self.with(|inner| {
            let cluster = inner.other_ensembles.len() + 1;
            inner.other_ensembles.insert(cluster, Ensemble::new(checker));
            inner.after(0, Due::Tick(cluster));
            cluster
        });
        World(Rc::clone(&self.0), cluster)
    }

    /// Gives access to everything; must not be held across a gap.
    pub fn with<T>(&self, look: impl FnOnce(&mut Inner) -> T) -> T {
        let mut inner = self.0.borrow_mut();
        inner.select(self.1);
        look(&mut inner)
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

    /// Adds a text to the digest of the run.
    pub fn record(&self, text: impl FnOnce() -> String) {
        self.with(|inner| inner.record(|| text().into_bytes()));
    }

    /// Returns the digest of the run, in hexadecimal digits.
    pub fn digest(&self) -> String {
        let digest = self.with(|inner| inner.trace.digest.clone()).unwrap_or_default();
        digest
            .finalize()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect()
    }

    /// Gives `work` the checker, set to the current time.
    pub fn with_checker<T>(&self, work: impl FnOnce(&mut Checker) -> T) -> T {
        self.with(|inner| {
            inner.ensemble.checker.at(inner.now);
            work(&mut inner.ensemble.checker)
        })
    }

    /// Returns the violation that was found, with the last events.
    pub fn violation(&self) -> Option<Violation> {
        self.with(|inner| {
            let mut violation = inner.violation()?;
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

impl Ensemble {
    fn new(checker: Checker) -> Box<Ensemble> {
        let options = DatabaseOptions {
            record: true,
            session_timeout_min: 100,
            ..DatabaseOptions::default()
        };
        Box::new(Ensemble {
            database: Database::new(options),
            outage_until: 0,
            written: None,
            checker,
        })
    }
}

impl Inner {
    /// Makes `ensemble` that of a cluster.
    fn select(&mut self, cluster: usize) {
        if let Some(ensemble) = self.other_ensembles.remove(&cluster) {
            let other = std::mem::replace(&mut self.ensemble, ensemble);
            self.other_ensembles
                .insert(std::mem::replace(&mut self.cluster, cluster), other);
        }
    }

    /// Returns the clients of the selected cluster whose sessions may be alive.
    fn live_clients(&self) -> Vec<ClientId> {
        let all = self.clients.iter().enumerate();
        let live = all.filter(|(_, it)| it.cluster == self.cluster && it.state != network::State::Ended);
        live.map(|(id, _)| ClientId(id)).collect()
    }

    fn violation(&self) -> Option<Violation> {
        let mut all = self.other_ensembles.values().chain([&self.ensemble]);
        all.find_map(|ensemble| ensemble.checker.violation())
    }

    fn after(&mut self, span: Micros, due: Due) {
        self.sequence += 1;
        self.queue.insert((self.now + span, self.sequence), due);
    }

    fn clock(&self) -> i64 {
        EPOCH + (self.now / MILLISECOND) as i64
    }

    /// Adds bytes to the digest of the run, with the time and the cluster.
    fn record(&mut self, bytes: impl FnOnce() -> Vec<u8>) {
        if let Some(digest) = &mut self.trace.digest {
            let bytes = bytes();
            digest.update(format!("{} {} {} ", self.now, self.cluster, bytes.len()));
            digest.update(bytes);
        }
    }

    /// Adds an event to the trace.
    pub fn trace(&mut self, line: impl FnOnce() -> String) {
        if !self.trace.is_kept {
            return;
        }
        let line = format!(
            "{:>10.3} ms  [{}] {}",
            self.now as f64 / 1_000.0,
            self.cluster,
            line()
        );
        if self.trace.is_printed {
            println!("{line}");
        }
        self.trace.lines.push_back(line);
        if self.trace.lines.len() > TRACE_LINES_MAX {
            self.trace.lines.pop_front();
        }
    }
}
