//! A TCP proxy on loopback that understands just enough of ZooKeeper's frames to break a connection at a known one.
//!
//! It counts the frames that a test asks for and treats the k-th one, from 0, as the test has scripted. It
//! never changes a byte of a frame.

mod carry;
mod distant;
pub mod relay;
mod waves;

pub use distant::distant;
pub use waves::WaveProxy;

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::waiting::WAIT_MAX;
use crate::wire::{Frame, PING};
use relay::Relay;

/// How often a held frame checks whether it is still wanted.
const LOOK: Duration = Duration::from_secs(1);

/// Which frames of clients are counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Counted {
    /// Transactions that write something; one of checks alone is a barrier, and is not counted.
    #[default]
    Writes,
    /// Every frame but pings, whose timing is arbitrary.
    Frames,
}

/// The fate of one frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// It passes.
    Forward,
    /// Both ends are closed before the server gets it.
    Before,
    /// The same, and both ends see a reset.
    BeforeReset,
    /// The same as `Before`, and from then on no connection is accepted, until [`Proxy::light`].
    BeforeAndDark,
    /// The server has answered; the reply is swallowed and both ends are closed.
    After,
    /// The same, and both ends see a reset.
    AfterReset,
    /// The same as `After`, and from then on no connection is accepted, until [`Proxy::light`].
    AfterAndDark,
    /// The same as `After` with up to this many writing transactions, including this one: all of them pass,
    /// and their replies are swallowed.
    AfterWrites(usize),
    /// The server gets half of it.
    HalfFrame,
    /// The client gets half of the reply.
    HalfReply,
    /// It waits for [`Script::stall`], and then passes.
    Stall,
    /// The client's end is closed; once the client has reconnected, the frame passes on the old connection.
    Late,
}

/// Called when a frame is about to meet a fault.
pub type Hook = Box<dyn Fn() + Send + Sync>;

/// Which frames meet which fates.
#[derive(Default)]
pub struct Script {
    pub counted: Counted,
    /// The fates of counted frames, from 0; a frame without one passes.
    pub fates: BTreeMap<usize, Fate>,
    /// How long a stalled frame waits.
    pub stall: Duration,
    /// Called before each fault.
    pub hook: Option<Hook>,
}

/// A running proxy; dropping it cuts every connection.
pub struct Proxy {
    shared: Arc<Shared>,
    relay: Relay,
}

struct Shared {
    counted: Counted,
    stall: Duration,
    hook: Option<Hook>,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    steps: BTreeMap<usize, Step>,
    /// Frames of clients seen, by opcode.
    frames: BTreeMap<i32, usize>,
    /// Those of them that are counted.
    counted: usize,
    faults: usize,
    connections: usize,
    /// The frame that is held now.
    held: Option<usize>,
    is_dark: bool,
    is_over: bool,
}

enum Step {
    Hold,
    Meet(Fate),
}

impl Proxy {
    /// Starts a proxy in front of the servers of a connect string, whose chroot is ignored; it counts writing
    /// transactions.
    pub fn start(connect: &str) -> Proxy {
        Proxy::start_with(connect, Script::default())
    }

    /// Starts a proxy with a script.
    pub fn start_with(connect: &str, script: Script) -> Proxy {
        let steps = script.fates.into_iter();
        let state = State {
            steps: steps.map(|(at, fate)| (at, Step::Meet(fate))).collect(),
            ..State::default()
        };
        let shared = Arc::new(Shared {
            counted: script.counted,
            stall: script.stall,
            hook: script.hook,
            state: Mutex::new(state),
            changed: Condvar::new(),
        });
        let carrying = shared.clone();
        let relay = Relay::start(connect, move |pair| {
            if carrying.admit() {
                carry::carry(pair, &carrying);
            }
        });
        Proxy { shared, relay }
    }

    /// Returns the connect string that leads through the proxy to the same chroot.
    pub fn connect(&self, connect: &str) -> String {
        self.relay.connect(connect)
    }

    /// Scripts the fate of the k-th counted frame.
    pub fn script(&self, number: usize, fate: Fate) {
        self.shared.lock().steps.insert(number, Step::Meet(fate));
    }

    /// Scripts that the k-th counted frame waits until the test releases it.
    pub fn hold(&self, number: usize) {
        self.shared.lock().steps.insert(number, Step::Hold);
    }

    /// Waits until the k-th counted frame is held.
    pub fn wait_held(&self, number: usize) {
        self.shared.expect(&format!("frame {number} to come"), |state| {
            state.held == Some(number)
        });
    }

    /// Applies a fate to the held frame.
    pub fn release(&self, number: usize, fate: Fate) {
        let mut state = self.shared.lock();
        assert_eq!(state.held, Some(number), "this frame is not held");
        state.steps.insert(number, Step::Meet(fate));
        self.shared.changed.notify_all();
    }

    /// Waits for the k-th counted frame, does `work`, and forwards it.
    pub fn at(&self, number: usize, work: impl FnOnce()) {
        self.wait_held(number);
        work();
        self.release(number, Fate::Forward);
    }

    /// Waits until this many frames have been counted.
    pub fn wait_counted(&self, count: usize) {
        self.shared
            .expect(&format!("{count} frames"), |state| state.counted >= count);
    }

    /// Waits until no connection is accepted.
    pub fn wait_dark(&self) {
        self.shared.expect("darkness", |state| state.is_dark);
    }

    /// Accepts connections again.
    pub fn light(&self) {
        self.shared.lock().is_dark = false;
    }

    /// Cuts every connection; clients may come back.
    pub fn cut(&self) {
        self.relay.cut();
    }

    /// Returns how many frames have been counted.
    pub fn counted(&self) -> usize {
        self.shared.lock().counted
    }

    /// Returns how many frames of clients had this opcode.
    pub fn frames(&self, opcode: i32) -> usize {
        self.shared.lock().frames.get(&opcode).copied().unwrap_or(0)
    }

    /// Returns how many connections were accepted.
    pub fn connections(&self) -> usize {
        self.shared.lock().connections
    }

    /// Returns how many faults were met.
    pub fn faults(&self) -> usize {
        self.shared.lock().faults
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.lock().is_over = true;
        self.shared.changed.notify_all();
    }
}

impl Fate {
    fn is_dark(self) -> bool {
        matches!(self, Fate::BeforeAndDark | Fate::AfterAndDark)
    }
}

impl Counted {
    fn counts(self, frame: &Frame) -> bool {
        match self {
            Counted::Writes => frame.is_writing(),
            Counted::Frames => frame.opcode() != PING,
        }
    }
}

impl Shared {
    /// A test that failed while it held the lock has reported that; the others continue.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a connection, and returns whether it is accepted.
    fn admit(&self) -> bool {
        let mut state = self.lock();
        if !state.is_dark {
            state.connections += 1;
            self.changed.notify_all();
        }
        !state.is_dark
    }

    /// Waits for what must happen.
    fn expect(&self, what: &str, done: impl Fn(&State) -> bool) {
        let is_done = self.wait(WAIT_MAX, done);
        assert!(
            is_done,
            "the proxy waited {} s for {what} in vain",
            WAIT_MAX.as_secs()
        );
    }

    /// Waits until `done` or the proxy ends; returns false on timeout.
    fn wait(&self, limit: Duration, done: impl Fn(&State) -> bool) -> bool {
        let end = Instant::now() + limit;
        let mut state = self.lock();
        while !done(&state) && !state.is_over {
            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return false;
            }
            state = self.wait_changed(state, left);
        }
        true
    }

    fn wait_changed<'a>(&self, state: MutexGuard<'a, State>, limit: Duration) -> MutexGuard<'a, State> {
        match self.changed.wait_timeout(state, limit) {
            Ok((state, _)) => state,
            Err(poisoned) => poisoned.into_inner().0,
        }
    }

    /// Counts a frame, and returns its fate once the test has decided.
    fn judge(&self, frame: &Frame) -> Fate {
        let is_counted = self.counted.counts(frame);
        let mut state = self.lock();
        *state.frames.entry(frame.opcode()).or_default() += 1;
        if !is_counted {
            return Fate::Forward;
        }
        let number = state.counted;
        state.counted += 1;
        self.changed.notify_all();
        let fate = self.decide(state, number);
        if let (true, Some(hook)) = (fate != Fate::Forward, &self.hook) {
            hook();
        }
        fate
    }

    fn decide(&self, mut state: MutexGuard<'_, State>, number: usize) -> Fate {
        let limit = Instant::now() + WAIT_MAX;
        loop {
            match state.steps.get(&number) {
                None => return Fate::Forward,
                Some(Step::Meet(fate)) => {
                    let fate = *fate;
                    if state.held == Some(number) {
                        state.held = None;
                    }
                    state.is_dark |= fate.is_dark();
                    state.faults += usize::from(fate != Fate::Forward);
                    self.changed.notify_all();
                    return fate;
                }
                Some(Step::Hold) if state.is_over || Instant::now() > limit => return Fate::Before,
                Some(Step::Hold) => {
                    state.held = Some(number);
                    self.changed.notify_all();
                    state = self.wait_changed(state, LOOK);
                }
            }
        }
    }
}
