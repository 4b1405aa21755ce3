//! The task that drives one session: it moves bytes, keeps time, reconnects, and hands out replies and events.
//!
//! Every decision about the protocol belongs to the session.

mod dial;

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, WriteHalf};
use tokio::sync::{Mutex, mpsc, oneshot, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::error::{DialError, End, Error};
use crate::options::{Options, SessionKey};
use crate::sasl::{Login, SaslError};
use crate::session::{Answer, Call, Output, Session, State, WatchEvent, WatchId};
use dial::{EstablishedConnection, Round, Stream};

/// The pause before a round of attempts doubles from the first to the second of these.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The least time that an attempt gets, however short the session timeout is.
const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// The room that the input buffer has before each read, and the size that it shrinks to when it is idle.
const READ_BYTES: usize = 256 * 1024;
const COMMANDS_AT_ONCE_MAX: usize = 1_024;
/// How long the last bytes of a session may take to be written.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(200);

/// The channel for the result of a request.
pub(crate) type Replier = oneshot::Sender<Result<Answer, Error>>;
/// The callback for the events of a watch. It runs on the driver's task and must not block.
pub(crate) type Listener = Box<dyn FnMut(WatchEvent) + Send>;

/// A command from a handle to the driver. The queue grows with the number of requests that callers keep in flight.
pub(crate) enum Command {
    Call(Call, Replier),
    Listen(WatchId, Listener),
    Unwatch(WatchId),
}

/// The session's status, as handles see it.
#[derive(Clone)]
pub(crate) struct Status {
    pub state: State,
    /// How many connections have carried requests.
    pub connections: u64,
    pub key: Option<SessionKey>,
    pub timeout: Duration,
    /// Why the last round of attempts, or the last login, failed.
    pub failure: Option<DialError>,
    /// The highest zxid seen in a reply.
    pub zxid: Arc<AtomicI64>,
}

struct Driver {
    options: Arc<Options>,
    session: Session<Replier>,
    /// `None` once every handle is gone.
    commands: Option<mpsc::UnboundedReceiver<Command>>,
    listeners: BTreeMap<WatchId, Listener>,
    status: watch::Sender<Status>,
    origin: Instant,
}

/// Starts the task of a new session. It closes the session when the last sender is dropped.
pub(crate) fn spawn(options: Options) -> (mpsc::UnboundedSender<Command>, watch::Receiver<Status>) {
    let (sender, commands) = mpsc::unbounded_channel();
    let (status, receiver) = watch::channel(Status {
        state: State::Connecting,
        connections: 0,
        key: None,
        timeout: options.session_timeout,
        failure: None,
        zxid: Arc::default(),
    });
    let driver = Driver {
        session: Session::new(&options),
        options: Arc::new(options),
        commands: Some(commands),
        listeners: BTreeMap::new(),
        status,
        origin: Instant::now(),
    };
    tokio::spawn(driver.run());
    (sender, receiver)
}

impl Driver {
    /// Connects and reconnects, starting with the next server each time, until the session ends.
    async fn run(mut self) {
        // Clients spread over the servers, and do not all come back at the same moment.
        let random = uuid::Uuid::new_v4().into_bytes();
        let mut next = usize::from(random[0]);
        // This factor between 0.5 and 1 scales every pause.
        let jitter = 0.5 + f64::from(random[1]) / 512.0;
        let mut pause = Duration::ZERO;

        while !self.session.has_ended() {
            let connections = self.status.borrow().connections;
            if let Some(greeted) = self.dial(next, pause.mul_f64(jitter)).await {
                next = greeted.server;
                self.run_connection(greeted).await;
            }
            next += 1;

            // Back off, but keep the pause short enough for several rounds before the session expires.
            let was_connected = self.status.borrow().connections > connections;
            let longest = PAUSE_MAX.min(self.session.timeout() / 10);
            pause = if was_connected {
                PAUSE_MIN
            } else {
                (pause * 2).min(longest).max(PAUSE_MIN)
            };

            if self.commands.is_none() && !was_connected {
                // Every handle is gone, and no server is reachable to close the session, so let it expire.
                self.session.end(End::Closed);
            }
            self.dispatch_outputs();
        }
    }

    /// Runs one round of attempts after a pause, while it takes commands and watches for expiry.
    async fn dial(&mut self, first: usize, pause: Duration) -> Option<EstablishedConnection> {
        let is_first = self.status.borrow().connections == 0;
        // A reconnect must leave time for further attempts before the session expires.
        let attempt_timeout = self.session.timeout() / if is_first { 1 } else { 3 };
        let servers = u32::try_from(self.options.servers.len()).unwrap_or(u32::MAX);
        let time = if is_first {
            self.options.connect_timeout.min(attempt_timeout)
        } else {
            self.session.timeout()
        };
        let round = Round {
            handshake_timeout: (time / servers.max(1))
                .min(attempt_timeout)
                .max(ATTEMPT_TIMEOUT_MIN),
            // A session with a key is being resumed, and its handshakes must run one at a time.
            turn: self.session.key().map(|_| Mutex::new(())),
            options: Arc::clone(&self.options),
            handshake: self.session.handshake(),
            first,
            attempt_timeout: attempt_timeout.max(ATTEMPT_TIMEOUT_MIN),
        };

        let mut attempts = pin!(async {
            if !pause.is_zero() {
                sleep(pause).await;
            }
            round.run().await
        });
        // `commands` is `None` once every handle is gone. An established session still reconnects then, so
        // that it can be closed.
        while !self.session.has_ended() && (self.commands.is_some() || !is_first) {
            let deadline = self.session.deadline().map(|deadline| self.origin + deadline);
            tokio::select! {
                biased;
                dialed = &mut attempts => return dialed.map_err(|error| self.note(error)).ok(),
                command = next_command(&mut self.commands) => self.handle_command(command),
                () = until(deadline) => self.session.tick(self.origin.elapsed()),
            }
            self.dispatch_outputs();
        }
        None
    }

    /// Uses a connection until it breaks or the session gives it up.
    async fn run_connection(&mut self, greeted: EstablishedConnection) {
        let server = &self.options.servers[greeted.server];
        // Every connection needs its own SASL login. After a rejected one, use new credentials.
        let mut login = self.options.sasl.as_ref().map(|sasl| {
            if self.session.was_rejected() {
                sasl.begin_renewed(dial::host(server))
            } else {
                sasl.begin(dial::host(server))
            }
        });
        let (mut reader, writer) = tokio::io::split(greeted.stream);
        let mut input = Vec::new();
        let mut output = Outgoing::new(writer);

        // Requests whose callers have stopped waiting must not be sent on the new connection.
        self.session.abandon(Replier::is_closed);
        self.session
            .greeted(&greeted.greeting, greeted.is_read_only, self.origin.elapsed());

        loop {
            while let Some(challenge) = self.dispatch_outputs() {
                login = self.step(login, challenge).await;
            }
            if !self.session.has_connection() {
                break;
            }

            output.refill(|| self.session.take_outgoing());
            input.reserve(if input.is_empty() { 1024 } else { READ_BYTES });
            let deadline = self.session.deadline().map(|deadline| self.origin + deadline);
            // Timers come last: after a pause of the process, the bytes that arrived meanwhile show that the server is
            // alive.
            tokio::select! {
                biased;
                written = output.write(), if !output.is_done() => if written.is_err() {
                    self.session.disconnected();
                },
                command = next_command(&mut self.commands) => self.handle_queued_commands(command),
                read = reader.read_buf(&mut input) => match read {
                    Ok(1..) => self.take(&mut input),
                    Ok(0) | Err(_) => self.session.disconnected(),
                },
                () = until(deadline) => self.session.tick(self.origin.elapsed()),
            }
        }

        // A session that has ended may still have to send its close request.
        output.refill(|| self.session.take_outgoing());
        if self.session.has_ended() && !output.is_done() {
            let _ = timeout(CLOSE_TIMEOUT, output.finish()).await;
        }
    }

    fn take(&mut self, input: &mut Vec<u8>) {
        let now = self.origin.elapsed();
        let used = self.session.receive(input, now);
        input.drain(..used);
        if input.is_empty() {
            input.shrink_to(2 * READ_BYTES);
        }
        // A stream of events must not keep the pings from being sent.
        self.session.tick(now);
    }

    /// Runs one step of the SASL login on a thread that may block, and returns the login for the next.
    async fn step(&mut self, login: Option<Box<dyn Login>>, challenge: Vec<u8>) -> Option<Box<dyn Login>> {
        let mut login = login?;
        let stepping = spawn_blocking(move || (login.step(&challenge), login));
        let (step, login) = match timeout(self.session.timeout() * 2 / 3, stepping).await {
            Ok(Ok((step, login))) => (step, Some(login)),
            _ => (
                Err(SaslError::Unavailable("the attempt timed out".to_owned())),
                None,
            ),
        };
        if let Err(error @ SaslError::Unavailable(_)) = &step {
            self.note(DialError::Sasl(error.clone()));
        }
        self.session.respond(step, self.origin.elapsed());
        login
    }

    /// Handles a command and the commands queued behind it, so that pipelined requests share a write.
    fn handle_queued_commands(&mut self, command: Option<Command>) {
        self.handle_command(command);
        for _ in 0..COMMANDS_AT_ONCE_MAX {
            let Some(Ok(command)) = self.commands.as_mut().map(mpsc::UnboundedReceiver::try_recv) else {
                return;
            };
            self.handle_command(Some(command));
        }
    }

    fn handle_command(&mut self, command: Option<Command>) {
        match command {
            Some(Command::Call(call, replier)) => self.session.submit(call, replier),
            Some(Command::Listen(id, listener)) => drop(self.listeners.insert(id, listener)),
            Some(Command::Unwatch(id)) => {
                self.listeners.remove(&id);
                self.session.unwatch(id);
            }
            None => {
                self.commands = None;
                self.session.close();
            }
        }
    }

    /// Dispatches the session's outputs in order, up to a SASL challenge, which it returns.
    fn dispatch_outputs(&mut self) -> Option<Vec<u8>> {
        self.status
            .borrow()
            .zxid
            .store(self.session.last_zxid(), Ordering::Relaxed);

        while let Some(output) = self.session.poll() {
            match output {
                Output::Challenge(challenge) => return Some(challenge),
                Output::Reply(replier, result) => drop(replier.send(result)),
                Output::Event(id, event, is_last) => {
                    if let Some(listener) = self.listeners.get_mut(&id) {
                        listener(event);
                    }
                    if is_last {
                        self.listeners.remove(&id);
                    }
                }
                Output::State(state) => self.status.send_modify(|status| {
                    status.connections += u64::from(matches!(state, State::Connected | State::ReadOnly));
                    status.key = self.session.key().cloned();
                    status.timeout = self.session.timeout();
                    status.state = state;
                }),
            }
        }
        None
    }

    fn note(&self, failure: DialError) {
        tracing::trace!("zookeeper: no connection: {failure}");
        self.status.send_modify(|status| status.failure = Some(failure));
    }
}

/// The bytes that are being written.
struct Outgoing {
    writer: WriteHalf<Box<dyn Stream>>,
    bytes: Vec<u8>,
    written: usize,
}

impl Outgoing {
    fn new(writer: WriteHalf<Box<dyn Stream>>) -> Outgoing {
        let bytes = Vec::new();
        let written = 0;
        Outgoing {
            writer,
            bytes,
            written,
        }
    }

    fn is_done(&self) -> bool {
        self.bytes.is_empty()
    }

    fn refill(&mut self, more: impl FnOnce() -> Vec<u8>) {
        if self.is_done() {
            self.bytes = more();
            self.written = 0;
        }
    }

    /// Writes some of the bytes, or flushes after the last. Nothing is lost if it is cancelled.
    async fn write(&mut self) -> io::Result<()> {
        if self.written == self.bytes.len() {
            self.writer.flush().await?;
            self.bytes = Vec::new();
            return Ok(());
        }
        match self.writer.write(&self.bytes[self.written..]).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            written => self.written += written,
        }
        Ok(())
    }

    async fn finish(&mut self) {
        while !self.is_done() && self.write().await.is_ok() {}
    }
}

/// Waits for a command; returns `None` once, when the last handle is dropped.
async fn next_command(commands: &mut Option<mpsc::UnboundedReceiver<Command>>) -> Option<Command> {
    match commands {
        Some(commands) => commands.recv().await,
        None => std::future::pending().await,
    }
}

async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}
