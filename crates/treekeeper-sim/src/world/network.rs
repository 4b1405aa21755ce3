//! Clients and their connections: requests arrive in order, replies too, until the connection breaks.
//!
//! A client does what a client library does: it reconnects to the same session, and reports of a request
//! whose connection broke only that it broke. What the server does with a request is in `serve`.

use std::collections::VecDeque;
use std::task::Waker;

use memkeeper::database::{Connect, Connected, ConnectionId, Reply, Request, SessionId};

use super::answering::{Answering, Lost, Outcome, Ticket};
use super::{Due, Fault, Inner, TaskId, World};
use crate::checker::{Operation, Who};
use crate::time::{MILLISECOND, Micros};

/// A client: one session and its connections over time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientId(pub(super) usize);

/// What the checker must know about a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// A transaction of a commitment, by its index.
    Transaction(Operation, usize, usize),
    /// A reading of `/hosts` and the state.
    Reading(Operation),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Connected,
    Connecting,
    Ended,
}

/// A request in flight.
#[derive(Debug)]
pub(super) struct Message {
    pub ticket: Ticket,
    pub request: Request,
    pub sent: Option<Sent>,
    pub fault: Option<Fault>,
}

/// One client.
#[derive(Debug)]
pub(super) struct Client {
    pub cluster: usize,
    pub owner: TaskId,
    pub who: Who,
    pub session: SessionId,
    pub password: [u8; 16],
    pub timeout: Micros,
    pub connection: ConnectionId,
    /// Counts the connections: anything of an earlier one is ignored.
    pub epoch: u64,
    pub state: State,
    pub outbox: VecDeque<Message>,
    pub unanswered: Vec<Ticket>,
    /// The server sends nothing more on this connection.
    pub is_silent: bool,
    /// The last transaction that it has heard of: it refuses servers that are behind.
    pub last_zxid: i64,
    pub arrives: Micros,
    pub answers: Micros,
    pub broken_at: Micros,
}

/// An answer that is awaited.
#[derive(Debug)]
pub(super) struct Waiting {
    pub task: TaskId,
    pub waker: Waker,
    pub client: ClientId,
    pub reply: Option<Reply>,
    pub outcome: Option<Outcome>,
}

impl World {
    /// Opens a session; `None` while no server can be reached.
    pub fn open(&self, who: Who, timeout: Micros) -> Option<ClientId> {
        self.with(|inner| inner.open(who, timeout, None))
    }

    /// Continues the session of a process that has died; `None` if it has expired, or no server can be reached.
    pub fn resume(&self, dead: ClientId) -> Option<ClientId> {
        self.with(|inner| {
            inner.open(
                inner.clients[dead.0].who,
                inner.clients[dead.0].timeout,
                Some(dead),
            )
        })
    }

    /// Sends a request; the returned value is polled for the answer.
    pub fn send(
        &self,
        client: ClientId,
        request: Request,
        sent: Option<Sent>,
        fault: Option<Fault>,
        deadline: Micros,
    ) -> Answering {
        let ticket = self.with(|inner| inner.send(client, request, sent, fault));
        Answering::new(self.clone(), ticket, deadline)
    }

    /// Sends a request without a fault and waits for the answer.
    pub async fn call(&self, client: ClientId, request: Request) -> Outcome {
        self.send(client, request, None, None, Micros::MAX).await
    }

    /// Returns whether the session is known to have ended.
    pub fn is_ended(&self, client: ClientId) -> bool {
        self.with(|inner| inner.clients[client.0].state == State::Ended)
    }

    /// Returns whether a client has a connection.
    pub fn is_connected(&self, client: ClientId) -> bool {
        self.with(|inner| inner.clients[client.0].state == State::Connected)
    }

    /// Returns the number of a client's present connection, or of its next one.
    pub fn connection(&self, client: ClientId) -> u64 {
        self.with(|inner| inner.clients[client.0].epoch)
    }

    /// Returns the session's id.
    pub fn session_id(&self, client: ClientId) -> i64 {
        self.with(|inner| inner.clients[client.0].session.0)
    }

    /// Makes the current process sleep: nothing of it runs until then.
    pub fn pause(&self, span: Micros) {
        self.with(|inner| {
            let until = inner.now + span;
            let current = inner.current.0;
            inner.tasks[current].paused_until = until;
        });
    }

    /// Pauses every process that is connected to this cluster, as a frozen machine does.
    pub fn pause_clients(&self, span: Micros) {
        self.with(|inner| {
            let is_here = |it: &&Client| it.cluster == inner.cluster && it.state == State::Connected;
            for client in inner.clients.iter().filter(is_here) {
                let until = &mut inner.tasks[client.owner.0].paused_until;
                *until = (inner.now + span).max(*until);
            }
        });
    }

    /// Drops a client, as a library does after a close without an answer: its session ends by its timeout.
    pub fn abandon(&self, client: ClientId) {
        self.with(|inner| inner.abandon(client));
    }

    /// Makes the current process die at its next gap; its connections break.
    pub fn crash(&self) {
        self.with(|inner| {
            let task = inner.current;
            inner.tasks[task.0].is_crashed = true;
            let name = inner.tasks[task.0].name.clone();
            inner.trace(|| format!("{name} crashes"));
            for client in (0..inner.clients.len()).map(ClientId) {
                if inner.clients[client.0].owner == task {
                    inner.select(inner.clients[client.0].cluster);
                    inner.abandon(client);
                }
            }
            inner.wake(task);
        });
    }
}

impl Inner {
    fn open(&mut self, who: Who, timeout: Micros, dead: Option<ClientId>) -> Option<ClientId> {
        if self.now < self.ensemble.outage_until {
            return None;
        }
        let mut connect = Connect {
            last_zxid_seen: 0,
            timeout: (timeout / MILLISECOND) as i32,
            session: SessionId::NONE,
            password: vec![0; 16],
            read_only: false,
        };
        if let Some(dead) = dead.map(|dead| &mut self.clients[dead.0]) {
            (connect.session, connect.password) = (dead.session, dead.password.to_vec());
            // The server drops what is still on the old connection.
            dead.epoch += 1;
            self.ensemble.database.disconnect(dead.connection);
        }
        let now = self.clock();
        let Connected::Open {
            connection,
            session,
            password,
            timeout,
        } = self
            .ensemble
            .database
            .connect(&connect, [127, 0, 0, 1].into(), now)
        else {
            return None;
        };
        let owner = self.current;
        let name = self.tasks[owner.0].name.clone();
        self.trace(|| format!("{name} opens session {:x}", session.0));
        self.ensemble.checker.session(session.0, who);
        self.judge_transactions();
        self.clients.push(Client {
            cluster: self.cluster,
            owner,
            who,
            session,
            password,
            timeout: timeout as Micros * MILLISECOND,
            connection,
            epoch: 0,
            state: State::Connected,
            outbox: VecDeque::new(),
            unanswered: Vec::new(),
            is_silent: false,
            last_zxid: 0,
            arrives: 0,
            answers: 0,
            broken_at: 0,
        });
        Some(ClientId(self.clients.len() - 1))
    }

    fn send(
        &mut self,
        client: ClientId,
        request: Request,
        sent: Option<Sent>,
        fault: Option<Fault>,
    ) -> Ticket {
        self.sequence += 1;
        let ticket = Ticket(self.sequence);
        let is_ended = self.clients[client.0].state == State::Ended;
        let outcome = is_ended.then_some(Err(Lost::Session));
        self.tickets.insert(
            ticket,
            Waiting {
                task: self.current,
                waker: Waker::noop().clone(),
                client,
                reply: None,
                outcome,
            },
        );
        if !is_ended {
            self.clients[client.0].outbox.push_back(Message {
                ticket,
                request,
                sent,
                fault,
            });
            let late = if fault == Some(Fault::Late) {
                self.clients[client.0].timeout
            } else {
                0
            };
            self.queue_delivery(client, late);
        }
        ticket
    }

    /// Schedules the arrival of one more message, after those before it.
    fn queue_delivery(&mut self, client: ClientId, late: Micros) {
        let latency = self.random.between(200, 2_000) + self.random.below(late.max(1));
        let at = &mut self.clients[client.0];
        if at.state != State::Connected {
            return;
        }
        at.arrives = at.arrives.max(self.now + latency);
        let (span, epoch) = (at.arrives - self.now, at.epoch);
        self.after(span, Due::Deliver(client, epoch));
    }

    /// Delivers an answer to whoever waits for it.
    pub(super) fn resolve(&mut self, ticket: Ticket, outcome: Outcome) {
        let Some(waiting) = self.tickets.get_mut(&ticket) else {
            return;
        };
        waiting.outcome = Some(outcome);
        let alarm = Due::Alarm(waiting.task, waiting.waker.clone());
        self.after(0, alarm);
    }

    /// Breaks a client's connection: some of what it sent is still on the wire, some is lost, some was never
    /// sent.
    pub(super) fn break_connection(&mut self, client: ClientId) {
        let again = self.reconnects_after(client);
        let now = self.now;
        let at = &mut self.clients[client.0];
        if at.state != State::Connected {
            return;
        }
        at.epoch += 1;
        at.state = State::Connecting;
        at.is_silent = false;
        at.broken_at = now;
        let epoch = at.epoch;
        let unanswered = std::mem::take(&mut at.unanswered);
        let outbox = std::mem::take(&mut at.outbox);
        let (session, all) = (at.session.0, outbox.len() as u64);
        let stray = self.random.between(0, all);
        let lost = self.random.between(stray, all);
        self.trace(|| {
            format!("connection of session {session:x} breaks: {stray} of {all} arrive, {lost} are gone")
        });
        for ticket in unanswered {
            self.resolve(ticket, Err(Lost::Connection));
        }
        let mut arrives = 0;
        for (index, message) in (0..).zip(outbox) {
            if index < stray {
                arrives += self.random.below(again / (all + 1)).max(1);
                let copy = Box::new((message.request.clone(), message.sent));
                self.after(arrives, Due::Stray(client, epoch, copy));
            }
            if index < lost
                || (matches!(message.sent, Some(Sent::Transaction(..))) && !self.keeps_transactions)
            {
                self.resolve(message.ticket, Err(Lost::Connection));
            } else {
                self.clients[client.0].outbox.push_back(Message {
                    fault: None,
                    ..message
                });
            }
        }
        self.after(again, Due::Reconnect(client));
        self.fire_watches(None);
    }

    /// Breaks a client's connection for good, unless it has ended: its session ends by its timeout.
    fn abandon(&mut self, client: ClientId) {
        if self.clients[client.0].state == State::Ended {
            return;
        }
        self.break_connection(client);
        let at = &mut self.clients[client.0];
        at.state = State::Ended;
        let (session, timeout) = (at.session.0, at.timeout);
        self.ensemble.checker.at(self.now);
        self.ensemble.checker.abandoned(session, timeout);
    }

    /// Draws how long a client takes to reconnect: sometimes longer than its session lives.
    fn reconnects_after(&mut self, client: ClientId) -> Micros {
        let timeout = self.clients[client.0].timeout;
        match self.random.below(8) {
            0 => self.random.between(timeout / 2, timeout * 2),
            _ => self.random.between(5 * MILLISECOND, timeout / 4),
        }
    }

    /// Connects to the same session again, or learns that it has ended.
    pub(super) fn reconnect(&mut self, client: ClientId) {
        let at = &self.clients[client.0];
        let not_before = self
            .ensemble
            .outage_until
            .max(self.tasks[at.owner.0].paused_until);
        if at.state != State::Connecting {
            return;
        }
        if not_before > self.now {
            let span = not_before - self.now + self.random.between(1, 50) * MILLISECOND;
            return self.after(span, Due::Reconnect(client));
        }
        // A client that was disconnected for longer than its session lives gives up by itself.
        let gives_up = self.now - at.broken_at > at.timeout;
        let connect = Connect {
            last_zxid_seen: at.last_zxid,
            timeout: (at.timeout / MILLISECOND) as i32,
            session: at.session,
            password: at.password.to_vec(),
            read_only: false,
        };
        let (old, session) = (at.connection, at.session.0);
        self.ensemble.database.disconnect(old);
        let now = self.clock();
        if gives_up && self.random.below(2) == 0 {
            return self.end_client(client);
        }
        match self
            .ensemble
            .database
            .connect(&connect, [127, 0, 0, 1].into(), now)
        {
            Connected::Open { connection, .. } => {
                self.trace(|| format!("session {session:x} is connected again"));
                let at = &mut self.clients[client.0];
                at.connection = connection;
                at.state = State::Connected;
                for _ in 0..at.outbox.len() {
                    self.queue_delivery(client, 0);
                }
                self.fire_watches(Some(client));
            }
            // A client library tries until it gives up.
            Connected::Ahead if !gives_up => {
                self.trace(|| format!("session {session:x} has seen more than the server, which refuses it"));
                self.counts.add("refused by a server that is behind", 1);
                let span = self.random.between(20, 200) * MILLISECOND;
                self.after(span, Due::Reconnect(client));
            }
            Connected::Expired | Connected::Ahead => self.end_client(client),
        }
    }

    /// The client learns that its session is over.
    pub(super) fn end_client(&mut self, client: ClientId) {
        let at = &mut self.clients[client.0];
        at.state = State::Ended;
        at.epoch += 1;
        let session = at.session.0;
        let waiting = at
            .unanswered
            .drain(..)
            .chain(at.outbox.drain(..).map(|message| message.ticket));
        let waiting: Vec<Ticket> = waiting.collect();
        self.trace(|| format!("the client of session {session:x} knows that it is over"));
        for ticket in waiting {
            self.resolve(ticket, Err(Lost::Session));
        }
        self.fire_watches(None);
    }

    pub(super) fn begin_outage(&mut self, span: Micros) {
        self.ensemble.outage_until = self.now + span;
        self.troubled_until = self.troubled_until.max(self.ensemble.outage_until);
        self.trace(|| format!("no server for {} ms", span / MILLISECOND));
        for client in self.live_clients() {
            self.break_connection(client);
        }
    }
}
