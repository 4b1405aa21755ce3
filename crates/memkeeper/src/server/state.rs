//! The state that all connections share: one database behind one lock, and the connected clients.
//!
//! Every change of the database goes through here, so that its watches are queued before anything else is: an event
//! is always behind the reply that left its watch and before the reply of the write that fired it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use super::faults::{Fault, Faults, Verdict};
use super::outbox::{Budget, Hold, Item, Outbox};
use super::{ServerOptions, dialect, lock};
use crate::database::{
    Connect, Connected, ConnectionId, Database, Dialect, ErrorCode, Millis, Reads, Reply, Request, Response,
    SessionId, Unread,
};
use crate::wire::{self, Header, Malformed, Operation, Wants};

/// The zxid of a reply to an operation that is not known.
const ZXID_UNKNOWN: i64 = -1;

/// The state that all connections share.
#[derive(Debug)]
pub(super) struct Shared {
    state: Mutex<State>,
    clock: Clock,
    pub(super) dialect: Dialect,
    pub(super) faults: Faults,
    pub(super) options: ServerOptions,
    pub(super) budget: Arc<Budget>,
    pub(super) traffic: Traffic,
}

/// The counts of received and sent frames, for `srvr` and `mntr`.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    pub(super) received: AtomicU64,
    pub(super) sent: AtomicU64,
}

/// The state that the lock protects.
#[derive(Debug)]
pub(super) struct State {
    pub(super) database: Database,
    connections: BTreeMap<ConnectionId, Client>,
}

/// A connected client.
#[derive(Debug)]
struct Client {
    session: SessionId,
    address: SocketAddr,
    outbox: Arc<Outbox>,
}

/// A wall clock that never goes back: milliseconds since 1970 as they were at the start, plus the time since then.
#[derive(Debug)]
struct Clock {
    started: Instant,
    started_at: Millis,
}

/// A connection that was accepted.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) connection: ConnectionId,
    pub(super) outbox: Arc<Outbox>,
}

/// How a connection request ended.
#[derive(Debug)]
pub(super) enum Opening {
    Open(Opened),
    /// The reply says that the session is gone.
    Refused,
    /// There is no reply.
    Dropped,
}

impl Shared {
    pub(super) fn new(database: Database, options: ServerOptions) -> Shared {
        Shared {
            dialect: database.dialect(),
            state: Mutex::new(State {
                database,
                connections: BTreeMap::new(),
            }),
            clock: Clock::new(),
            faults: Faults::new(),
            budget: Budget::new(options.buffered_bytes_max),
            options,
            traffic: Traffic::default(),
        }
    }

    /// Opens or reopens a session. Its greeting is the first item of the connection's outbox.
    pub(super) fn open(&self, connect: &Connect, wants: Wants, address: SocketAddr) -> Opening {
        let mut state = lock(&self.state);
        if connect.session != SessionId::NONE && self.dialect == Dialect::ZooKeeper {
            // The real server cuts the older connection even if the newcomer turns out to have a wrong password.
            state.cut_session(connect.session);
        }

        match state.database.connect(connect, address.ip(), self.clock.now()) {
            Connected::Ahead => Opening::Dropped,
            Connected::Expired => Opening::Refused,
            Connected::Open {
                connection,
                session,
                password,
                timeout,
            } => {
                let wants = if self.dialect.is_keeper() {
                    Wants::ShortReply
                } else {
                    wants
                };
                let mut greeting = Vec::new();
                wire::encode_connected(&mut greeting, session, &password, timeout, wants);
                let outbox = Outbox::new(self.budget.share(), self.options.unread_bytes_max);
                outbox.push(Item::Bytes(greeting), Hold::No);
                let outbox = Arc::new(outbox);
                let client = Client {
                    session,
                    address,
                    outbox: Arc::clone(&outbox),
                };
                state.connections.insert(connection, client);
                state.deliver();
                Opening::Open(Opened { connection, outbox })
            }
        }
    }

    /// Forgets a connection; its session lives on until it expires.
    pub(super) fn close(&self, connection: ConnectionId) {
        lock(&self.state).disconnect(connection);
    }

    /// Takes one request of a connection: applies it and queues its reply.
    ///
    /// A connection that must end is sent its queued items, then nothing more.
    pub(super) fn take(&self, opened: &Opened, message: &[u8]) {
        self.traffic.received.fetch_add(1, Ordering::Relaxed);
        let Ok((header, body)) = wire::decode_header(message) else {
            return opened.outbox.push(Item::End, Hold::No);
        };
        // This server does not implement SASL, so it refuses every attempt.
        if header.code == Operation::Sasl.code() && self.dialect == Dialect::ZooKeeper {
            let refusal = wire::decode_sasl(body).map_or(Item::End, |_| Item::SaslRefusal(header));
            return opened.outbox.push(refusal, Hold::No);
        }

        let request = wire::decode_request(header.code, body);
        // A request that the emulated server does not know closes the connection.
        if !dialect::knows(self.dialect, header.code, request.as_ref().ok()) {
            return opened.outbox.push(Item::End, Hold::No);
        }
        if request.is_err() && header.code == Operation::Auth.code() {
            // The real server decodes this request at a point where it cannot reply.
            return opened.outbox.push(Item::End, Hold::No);
        }

        // Apply the injected faults that keep the request from being executed.
        let verdict = self.faults.verdict(request.as_ref().ok());
        if verdict.fault == Some(Fault::CutBefore) {
            return opened.outbox.push(Item::End, Hold::No);
        }
        let mut state = lock(&self.state);
        let now = self.clock.now();
        if verdict.fault == Some(Fault::ExpireSession) {
            opened.outbox.push(Item::End, Hold::No);
            return state.expire(opened.connection, now);
        }

        // The connection ends after a close, an unknown request, a failed login or an expired session.
        let ends = Ends::of(&request, self.dialect);
        let keeper_reads = match &request {
            Ok(Request::MultiRead(reads)) if self.dialect.is_keeper() => Some(reads.clone()),
            _ => None,
        };
        let reply = state.reply(opened.connection, header.code, request, now);
        // Queue the watch events that the request fired before its reply.
        state.deliver();
        let ends = ends.after(&reply);
        // Still under the lock: the reply goes before any event of a later request.
        let is_unanswered = self.dialect.is_keeper() && header.code == Operation::CloseSession.code();
        if !is_unanswered {
            self.queue(opened, header, reply, keeper_reads.as_deref(), &verdict);
        }
        if ends {
            opened.outbox.push(Item::End, Hold::No);
        }
    }

    /// Queues a reply, applying the request's fault.
    fn queue(
        &self,
        opened: &Opened,
        header: Header,
        reply: Reply,
        keeper_reads: Option<&[Reads]>,
        verdict: &Verdict,
    ) {
        let whole = |reply: Reply| match (keeper_reads, &reply.result) {
            (Some(reads), Ok(Response::Multi(results))) => {
                let mut bytes = Vec::new();
                treekeeper_wire::encode_keeper_reads(&mut bytes, header.xid, reply.zxid, reads, results);
                Item::Bytes(bytes)
            }
            _ => Item::Reply(header, reply),
        };
        let now = tokio::time::Instant::now();
        let delayed = if verdict.delay.is_zero() {
            Hold::No
        } else {
            Hold::Until(now + verdict.delay)
        };
        let (item, hold) = match verdict.fault {
            None => (whole(reply), delayed),
            Some(Fault::SwallowReply) => return,
            Some(Fault::HalfReply) => (Item::HalfReply(header, reply), delayed),
            Some(Fault::Stall) => (whole(reply), Hold::Released(self.faults.released())),
            Some(Fault::StallFor(time)) => (whole(reply), Hold::Until(now + time)),
            Some(Fault::CutBefore | Fault::CutAfter | Fault::ExpireSession) => (Item::End, delayed),
        };
        opened.outbox.push(item, hold);
    }

    /// Advances time: expires sessions and deletes the nodes that are due.
    pub(super) fn tick(&self) {
        let mut state = lock(&self.state);
        let ended = state.database.tick(self.clock.now());
        state.deliver();
        if !ended.is_empty() {
            state.cut_ended();
        }
    }

    /// Runs `action` with the database, then delivers the events that it caused.
    pub(super) fn with_database<T>(&self, action: impl FnOnce(&mut Database) -> T) -> T {
        let mut state = lock(&self.state);
        let found = action(&mut state.database);
        state.deliver();
        state.cut_ended();
        found
    }

    /// Calls `action` with the database and the number of open connections.
    pub(super) fn observe<T>(&self, action: impl FnOnce(&Database, usize) -> T) -> T {
        let state = lock(&self.state);
        action(&state.database, state.connections.len())
    }

    /// Returns the address and session of each connected client.
    pub(super) fn clients(&self) -> Vec<(SocketAddr, SessionId)> {
        let state = lock(&self.state);
        let clients = state.connections.values();
        clients.map(|client| (client.address, client.session)).collect()
    }
}

impl Traffic {
    pub(super) fn count_sent(&self) {
        self.sent.fetch_add(1, Ordering::Relaxed);
    }
}

impl State {
    /// Executes a request, or refuses one that is unknown or malformed.
    fn reply(
        &mut self,
        connection: ConnectionId,
        code: i32,
        request: Result<Request, Malformed>,
        now: Millis,
    ) -> Reply {
        match request {
            Ok(Request::Unknown(_)) => {
                // Even an unknown request restarts the session's timeout, as a ping does.
                self.database.call(connection, Request::Ping, now);
                Reply {
                    zxid: ZXID_UNKNOWN,
                    result: Err(ErrorCode::Unimplemented),
                }
            }
            Ok(request) => self.database.call(connection, request, now),
            Err(malformed) => {
                // A malformed write consumes a zxid, and a malformed read does not.
                let taken = if Operation::from_code(code).is_some_and(Operation::is_write) {
                    Unread::Write
                } else {
                    Unread::Read
                };
                self.database.refuse(connection, taken, malformed.code(), now)
            }
        }
    }

    fn expire(&mut self, connection: ConnectionId, now: Millis) {
        if let Some(session) = self.connections.get(&connection).map(|client| client.session) {
            self.database.expire(session, now);
        }
        self.deliver();
        self.cut_ended();
    }

    /// Queues the watches that fired at the connections that left them.
    fn deliver(&mut self) {
        for notification in self.database.take_notifications() {
            if let Some(client) = self.connections.get(&notification.connection) {
                let event = Item::Event(notification.kind, notification.path);
                client.outbox.push(event, Hold::No);
            }
        }
    }

    fn disconnect(&mut self, connection: ConnectionId) {
        if self.connections.remove(&connection).is_some() {
            self.database.disconnect(connection);
        }
    }

    fn cut_session(&mut self, session: SessionId) {
        self.cut_where(|_, client| client.session == session);
    }

    /// Cuts the connections of sessions that are no more, unless they are about to end by themselves.
    fn cut_ended(&mut self) {
        self.cut_where(|database, client| !client.outbox.is_ending() && !database.is_alive(client.session));
    }

    fn cut_where(&mut self, is_cut: impl Fn(&Database, &Client) -> bool) {
        let database = &self.database;
        let cut: Vec<ConnectionId> = self
            .connections
            .iter()
            .filter(|(_, client)| is_cut(database, client))
            .map(|(connection, _)| *connection)
            .collect();
        for connection in cut {
            if let Some(client) = self.connections.get(&connection) {
                client.outbox.cut();
            }
            self.disconnect(connection);
        }
    }
}

/// Whether a request ends its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ends {
    Always,
    IfRefused,
    IfExpired,
}

impl Ends {
    fn of(request: &Result<Request, Malformed>, dialect: Dialect) -> Ends {
        match request {
            Ok(Request::CloseSession | Request::Unknown(_)) => Ends::Always,
            Ok(Request::Auth { .. }) if !dialect.is_keeper() => Ends::IfRefused,
            _ => Ends::IfExpired,
        }
    }

    fn after(self, reply: &Reply) -> bool {
        match self {
            Ends::Always => true,
            Ends::IfRefused => reply.result.is_err(),
            Ends::IfExpired => reply.result == Err(ErrorCode::SessionExpired),
        }
    }
}

impl Clock {
    fn new() -> Clock {
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Clock {
            started: Instant::now(),
            started_at: millis(since_1970),
        }
    }

    fn now(&self) -> Millis {
        self.started_at.saturating_add(millis(self.started.elapsed()))
    }
}

fn millis(time: std::time::Duration) -> Millis {
    Millis::try_from(time.as_millis()).unwrap_or(Millis::MAX)
}
