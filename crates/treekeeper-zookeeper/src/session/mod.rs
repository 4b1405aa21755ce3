//! One ZooKeeper session as a state machine: bytes and time go in, bytes and [`Output`]s come out.
//!
//! It does no input or output and reads no clock; `now` is the time since any fixed moment. It guarantees:
//!
//! - Each request gets exactly one reply, and the answers of a server come in the order of the requests.
//! - No request is sent twice, or before the connection has its identities and its watches again.
//! - An event is emitted before every reply that the server sent after it.

mod call;
mod features;
mod login;
mod receive;
mod watches;

use std::collections::VecDeque;
use std::time::Duration;

use smart_default::SmartDefault;
use treekeeper_wire::client::{self, Greeting};
use treekeeper_wire::message::{Connect, ErrorCode, Request, SessionId, WatchKind};
use treekeeper_wire::{Header, Operation, Wants, XID_PING};

use crate::error::{End, Error};
use crate::options::{Options, SessionKey};
pub use call::{Answer, Call, ReadResult, Reads, decode_answer};
use features::Features;
use watches::{Fired, Kind, Table};
pub use watches::{WatchEvent, WatchId};

/// The longest reply that is read. A multi-read of large znodes can exceed it, and its caller then reads them singly.
pub const REPLY_BYTES_MAX: usize = 64 << 20;

/// The state of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// Requests wait for a connection.
    Connecting,
    Connected,
    /// Connected to a server without a quorum, which refuses writes.
    ReadOnly,
    Ended(End),
}

/// An output of a session. `T` is the token that the caller attached to a request.
#[derive(Debug, PartialEq, Eq)]
pub enum Output<T> {
    Reply(T, Result<Answer, Error>),
    /// An event for a watch, and whether it is the last. Its path is the server's.
    Event(WatchId, WatchEvent, bool),
    /// A challenge for the SASL mechanism, whose step [`Session::respond`] takes.
    Challenge(Vec<u8>),
    /// The new state. At [`State::Connecting`] and [`State::Ended`] the connection must be closed.
    State(State),
}

/// One session, across its connections.
#[derive(SmartDefault)]
pub struct Session<T> {
    digest: Option<String>,
    has_sasl: bool,
    /// Whether a rejected SASL login is tried once more, with new credentials.
    can_renew: bool,
    /// Whether a server has rejected a login since the last one that succeeded.
    was_rejected: bool,
    accepts_read_only: bool,
    requested_timeout: Duration,
    /// The granted session timeout, or the requested one until a server has answered.
    timeout: Duration,
    key: Option<SessionKey>,
    last_zxid: i64,
    /// The operations that the servers support, as learned from their replies.
    features: Features,
    watches: Table,

    #[default(Phase::Disconnected)]
    phase: Phase,
    /// How many connections have been ready.
    connections: u64,
    is_read_only: bool,
    is_closing: bool,
    last_xid: i32,
    /// The time of the last bytes from a server; `None` before the first greeting.
    last_received: Option<Duration>,
    /// Since when the SASL mechanism has been unable to log in.
    unavailable_since: Option<Duration>,
    /// The time of the last ping, or else of the greeting.
    last_ping: Duration,

    /// Requests that wait for a connection; `None` is the session's own.
    queued: VecDeque<(Call, Option<T>)>,
    pending: VecDeque<Pending<T>>,
    outgoing: Vec<u8>,
    outputs: VecDeque<Output<T>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    Disconnected,
    /// The SASL mechanism has the turn; the number counts the responses so far.
    Challenged(usize),
    /// The server has the turn, and only acknowledges if the flag is set.
    Responded(usize, bool),
    /// The credentials of the digest scheme were sent.
    Authenticating,
    Ready,
    Ended(End),
}

/// A request that was sent.
struct Pending<T> {
    xid: i32,
    operation: Operation,
    operations: usize,
    watch: Option<WatchId>,
    token: Option<T>,
}

impl<T> Session<T> {
    /// Returns a session that has no connection yet.
    pub fn new(options: &Options) -> Session<T> {
        Session {
            digest: options.digest.clone(),
            has_sasl: options.sasl.is_some(),
            can_renew: options.sasl.as_ref().is_some_and(|sasl| sasl.can_renew()),
            accepts_read_only: options.read_only,
            requested_timeout: options.session_timeout,
            timeout: options.session_timeout,
            // The id and password of an existing session, if one is to be resumed.
            key: options.resume.clone(),
            ..Session::default()
        }
    }

    /// Returns the key that resumes the session, once a server has opened it.
    pub fn key(&self) -> Option<&SessionKey> {
        self.key.as_ref()
    }

    /// Returns the session timeout.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns the highest zxid seen in a reply.
    pub fn last_zxid(&self) -> i64 {
        self.last_zxid
    }

    /// Returns whether the session has a connection.
    pub fn has_connection(&self) -> bool {
        !matches!(self.phase, Phase::Disconnected | Phase::Ended(_))
    }

    /// Returns whether the session has ended.
    pub fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Ended(_))
    }

    /// Returns the first frame to send on a new connection.
    pub fn handshake(&self) -> Vec<u8> {
        let connect = Connect {
            last_zxid_seen: self.last_zxid,
            timeout: i32::try_from(self.requested_timeout.as_millis()).unwrap_or(i32::MAX),
            session: SessionId(self.key.as_ref().map_or(0, |key| key.id)),
            password: self.key.as_ref().map_or(vec![0; 16], |key| key.password.clone()),
            read_only: self.accepts_read_only,
        };
        let mut frame = Vec::new();
        client::encode_connect(&mut frame, &connect, Wants::ReadOnlyByte);
        frame
    }

    /// Takes the server's answer to the handshake, and begins to use that connection.
    pub fn greeted(&mut self, greeting: &Greeting, is_read_only: bool, now: Duration) {
        if self.phase != Phase::Disconnected {
            return;
        }

        // ClickHouse Keeper resumes no session, and opens a new one without saying so.
        let is_another = self.key.as_ref().is_some_and(|key| key.id != greeting.session.0);
        let granted = u64::try_from(greeting.timeout).unwrap_or(0);
        if granted == 0 || is_another {
            return self.end(End::Expired);
        }

        self.timeout = Duration::from_millis(granted);
        self.key = Some(SessionKey {
            id: greeting.session.0,
            password: greeting.password.to_vec(),
        });
        self.features.greeted(greeting);
        self.last_received = Some(now);
        self.last_ping = now;
        self.is_read_only = is_read_only;
        self.log_in();
    }

    /// Sends a request, or keeps it until there is a connection.
    pub fn submit(&mut self, call: Call, token: T) {
        self.queued.push_back((call, Some(token)));
        self.flush();
    }

    /// Forgets the requests that are not sent yet and whose callers have given up, so that they are never applied.
    pub fn abandon(&mut self, has_given_up: impl Fn(&T) -> bool) {
        self.queued
            .retain(|(_, token)| !token.as_ref().is_some_and(&has_given_up));
    }

    /// Removes a watch; it gets no more events.
    pub fn unwatch(&mut self, id: WatchId) {
        let sets_it = |call: &Call| call.watch.as_ref().is_some_and(|(watched, ..)| *watched == id);
        let unsent = self.queued.iter().position(|(call, _)| sets_it(call));
        if let Some((_, Some(token))) = unsent.and_then(|place| self.queued.remove(place)) {
            self.outputs
                .push_back(Output::Reply(token, Err(Error::ConnectionLoss)));
        }

        // The next connection restores only the remaining watches, so a removal need not wait for it.
        if let Some(path) = self.forget_watch(id)
            && self.phase == Phase::Ready
        {
            let kind = WatchKind::Any;
            self.queued
                .push_back((Call::new(&Request::RemoveWatches { path, kind }), None));
            self.flush();
        }
    }

    /// Ends the session after the requests that were submitted, so that its ephemeral znodes go at once.
    pub fn close(&mut self) {
        if !std::mem::replace(&mut self.is_closing, true) {
            self.queued.push_back((Call::new(&Request::CloseSession), None));
            self.flush();
        }
    }

    /// Notes that the connection is gone. Requests that were sent on it fail; the others wait for the next one.
    pub fn disconnected(&mut self) {
        if !self.has_connection() {
            return;
        }
        let was_ready = std::mem::replace(&mut self.phase, Phase::Disconnected) == Phase::Ready;
        self.outgoing.clear();
        // Notify the watches first: a caller that retries must not trust a cache that they keep current.
        if was_ready {
            self.emit(self.watches.notify_persistent(&WatchEvent::Interrupted));
        }
        let was_closing = self
            .pending
            .iter()
            .any(|sent| sent.operation == Operation::CloseSession);
        if was_closing {
            return self.end(End::Closed);
        }
        self.outputs.push_back(Output::State(State::Connecting));
        while let Some(pending) = self.pending.pop_front() {
            self.complete(pending, Err(Error::ConnectionLoss));
        }
    }

    /// Returns when [`Session::tick`] has something to do.
    pub fn deadline(&self) -> Option<Duration> {
        let received = self.last_received?;
        match self.phase {
            Phase::Ended(_) => None,
            Phase::Disconnected => Some(received + self.timeout * 4 / 3),
            Phase::Ready => Some((received + self.timeout * 2 / 3).min(self.last_ping + self.timeout / 3)),
            _ => Some(received + self.timeout * 2 / 3),
        }
    }

    /// Pings every third of the timeout, gives up a silent connection after two thirds, which leaves time to try
    /// another server, and gives up the session after four thirds, when the servers have expired it.
    ///
    /// A busy session pings too: a follower of ClickHouse Keeper answers reads itself, so its leader would expire a
    /// session that only reads (ClickHouse issue 111102).
    pub fn tick(&mut self, now: Duration) {
        let Some(silence) = self.last_received.map(|received| now.saturating_sub(received)) else {
            return;
        };
        if self.phase == Phase::Disconnected && silence >= self.timeout * 4 / 3 {
            self.end(End::Expired);
        } else if silence >= self.timeout * 2 / 3 {
            self.disconnected();
        } else if self.phase == Phase::Ready && now >= self.last_ping + self.timeout / 3 {
            client::encode_request(&mut self.outgoing, XID_PING, &Request::Ping);
            self.last_ping = now;
        }
    }

    /// Takes the bytes to write to the connection.
    pub fn take_outgoing(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.outgoing)
    }

    /// Takes the next output.
    pub fn poll(&mut self) -> Option<Output<T>> {
        self.outputs.pop_front()
    }

    /// Ends the session without telling a server.
    pub fn end(&mut self, end: End) {
        if self.has_ended() {
            return;
        }
        self.phase = Phase::Ended(end.clone());
        self.outputs.push_back(Output::State(State::Ended(end.clone())));
        let last_events = self.watches.end();
        self.emit(last_events);
        while let Some(pending) = self.pending.pop_front() {
            self.complete(pending, Err(Error::Ended(end.clone())));
        }
        self.flush();
    }

    /// Sends or fails the queued requests, if the phase allows either.
    fn flush(&mut self) {
        while matches!(self.phase, Phase::Ready | Phase::Ended(_))
            && let Some((call, token)) = self.queued.pop_front()
        {
            match self.refusal(&call) {
                Some(error) => self
                    .outputs
                    .extend(token.map(|token| Output::Reply(token, Err(error)))),
                None => self.send(call, token),
            }
        }
    }

    fn refusal(&self, call: &Call) -> Option<Error> {
        if let Phase::Ended(end) = &self.phase {
            return Some(Error::Ended(end.clone()));
        }
        if call.connection.is_some_and(|only| only != self.connections) {
            return Some(Error::ConnectionLoss);
        }
        if !self.features.may_send(self.features.variant(call.operation)) {
            return Some(Error::Server(ErrorCode::Unimplemented));
        }
        let Some((_, path, Kind::Persistent(mode))) = &call.watch else {
            return None;
        };
        let is_other = self.watches.mode_at(path).is_some_and(|other| other != *mode);
        is_other.then_some(Error::WatchConflict)
    }

    /// Numbers a request, registers its watch, and appends it to the outgoing bytes.
    fn send(&mut self, mut call: Call, token: Option<T>) {
        // Negative numbers are those of events, pings and authentication.
        self.last_xid = self.last_xid.checked_add(1).unwrap_or(1);
        let xid = self.last_xid;
        // `Create2` falls back to `Create` until the server is known to support it.
        let operation = self.features.variant(call.operation);
        let code = operation.code();
        client::set_header(&mut call.frame, Header { xid, code });

        let watch = call.watch.map(|(id, path, kind)| {
            // The last byte of a read is its watch flag. Clear it if the path has a persistent watch, which
            // the server would otherwise replace.
            if kind == Kind::Data
                && self.watches.mode_at(&path).is_some()
                && let Some(flag) = call.frame.last_mut()
            {
                *flag = 0;
            }
            self.watches.add(id, path, kind);
            id
        });

        if self.outgoing.is_empty() {
            self.outgoing = call.frame;
        } else {
            self.outgoing.extend_from_slice(&call.frame);
        }
        self.pending.push_back(Pending {
            xid,
            operation,
            operations: call.operations,
            watch,
            token,
        });
    }

    /// Emits the reply to a request, and keeps its watch if the server has set it.
    fn complete(&mut self, pending: Pending<T>, result: Result<Answer, Error>) {
        if let Some(id) = pending.watch {
            match &result {
                Ok(_) => self.watches.confirm(id, None),
                Err(Error::Server(ErrorCode::NoNode)) if pending.operation == Operation::Exists => {
                    self.watches.confirm(id, Some(Kind::Absent));
                }
                Err(_) => drop(self.forget_watch(id)),
            }
        }
        self.outputs
            .extend(pending.token.map(|token| Output::Reply(token, result)));
    }

    /// Removes a watch, and returns its path if the server's persistent watch there is no longer needed.
    fn forget_watch(&mut self, id: WatchId) -> Option<String> {
        let (path, fed) = self.watches.remove(id)?;
        self.emit(fed);
        Some(path)
    }

    fn emit(&mut self, events: Vec<Fired>) {
        let outputs = events
            .into_iter()
            .map(|(id, event, is_last)| Output::Event(id, event, is_last));
        self.outputs.extend(outputs);
    }
}
