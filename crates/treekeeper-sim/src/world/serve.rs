//! The server's side: what happens when a message arrives, and what the checker sees of it.

use memkeeper::database::{ErrorCode, Reply, Request, Response, Write};

use super::network::{Message, State};
use super::{ClientId, Due, Fault, Inner, Sent, TaskId};
use crate::checker::{Operation, Who, path_of};
use crate::time::TICK;

impl Inner {
    /// Applies an event; returns the task that continues after it.
    pub(super) fn happen(&mut self, due: Due) -> Option<TaskId> {
        match due {
            Due::Deliver(client, _)
            | Due::Stray(client, ..)
            | Due::Break(client, _)
            | Due::Reconnect(client) => {
                self.select(self.clients[client.0].cluster);
            }
            Due::Tick(cluster) => self.select(cluster),
            Due::Wake(_) | Due::Alarm(..) | Due::Answer(..) => {}
        }
        match due {
            Due::Wake(task) => return self.woken(task),
            Due::Alarm(task, waker) => {
                waker.wake();
                return self.woken(task);
            }
            Due::Deliver(client, epoch) => self.deliver(client, epoch),
            Due::Stray(client, epoch, message) => {
                let at = &self.clients[client.0];
                if at.epoch == epoch && at.state != State::Connected {
                    let (request, sent) = *message;
                    let _ = self.serve(client, request, sent);
                }
            }
            Due::Answer(ticket, epoch) => {
                let waiting = self.tickets.get_mut(&ticket)?;
                let (client, reply) = (waiting.client, waiting.reply.take());
                if self.clients[client.0].epoch == epoch
                    && let Some(reply) = reply
                {
                    let at = &mut self.clients[client.0];
                    at.unanswered.retain(|other| *other != ticket);
                    at.last_zxid = at.last_zxid.max(reply.zxid);
                    self.resolve(ticket, Ok(reply.result));
                }
            }
            Due::Break(client, epoch) if self.clients[client.0].epoch == epoch => {
                self.break_connection(client)
            }
            Due::Break(..) => {}
            Due::Reconnect(client) => self.reconnect(client),
            Due::Tick(_) => self.tick(),
        }
        None
    }

    fn deliver(&mut self, client: ClientId, epoch: u64) {
        let at = &mut self.clients[client.0];
        if at.epoch != epoch || at.state != State::Connected {
            return;
        }
        let Some(Message {
            ticket,
            request,
            sent,
            fault,
            ..
        }) = at.outbox.pop_front()
        else {
            return;
        };
        let session = at.session;
        if fault == Some(Fault::RequestLost) || request_bytes(&request) > self.request_bytes_max {
            self.clients[client.0].unanswered.push(ticket);
            return self.break_connection(client);
        }
        if fault == Some(Fault::ExpiredBefore) {
            self.expire_session(session);
        }
        let is_close = matches!(request, Request::CloseSession);
        let reply = self.serve(client, request, sent);
        if fault == Some(Fault::ExpiredAfter) {
            self.expire_session(session);
        }
        self.clients[client.0].unanswered.push(ticket);
        match fault {
            _ if is_close => {
                self.resolve(ticket, Ok(reply.result));
                self.clients[client.0].unanswered.clear();
                self.end_client(client);
            }
            Some(Fault::ReplyLost | Fault::ExpiredBefore | Fault::ExpiredAfter) => {
                self.break_connection(client)
            }
            _ if reply.result == Err(ErrorCode::SessionExpired) => self.break_connection(client),
            Some(Fault::ReplySwallowed) => {
                let patience = self.clients[client.0].timeout * 2 / 3;
                self.clients[client.0].is_silent = true;
                self.after(patience, Due::Break(client, epoch));
            }
            _ => self.answer(client, ticket, reply),
        }
    }

    fn answer(&mut self, client: ClientId, ticket: super::Ticket, reply: Reply) {
        let latency = self.random.between(200, 2_000);
        if let Some(waiting) = self.tickets.get_mut(&ticket) {
            waiting.reply = Some(reply);
        }
        let at = &mut self.clients[client.0];
        if at.is_silent {
            return;
        }
        at.answers = at.answers.max(self.now + latency);
        let (span, epoch) = (at.answers - self.now, at.epoch);
        self.after(span, Due::Answer(ticket, epoch));
    }

    /// Makes the database serve a request, and reports it to the checker.
    fn serve(&mut self, client: ClientId, request: Request, sent: Option<Sent>) -> Reply {
        let (connection, session) = (self.clients[client.0].connection, self.clients[client.0].session);
        self.record(|| {
            let mut bytes = session.0.to_be_bytes().to_vec();
            treekeeper_wire::client::encode_request(&mut bytes, 0, &request);
            bytes
        });
        let copy = (sent.is_some() || self.trace.is_kept).then(|| request.clone());
        let now = self.clock();
        let reply = self.ensemble.database.call(connection, request, now);
        let result = &reply.result;
        self.ensemble.database.take_notifications();
        self.ensemble.checker.at(self.now);
        self.ensemble.checker.heard(session.0);
        if let (true, Some(request)) = (self.trace.is_kept, &copy) {
            let line = reported(request, result);
            let name = self.tasks[self.clients[client.0].owner.0].name.clone();
            self.trace(|| format!("{name} ({:x}): {line}", session.0));
        }
        self.judge_transactions();
        match (sent, &copy) {
            (Some(Sent::Reading(operation)), _) if result.is_ok() => {
                self.ensemble.checker.read_cluster(operation)
            }
            (Some(Sent::Transaction(operation, commitment, transaction)), Some(request)) => {
                let applied = is_applied(result);
                let bytes = request_bytes(request);
                self.ensemble.checker.judge_size(operation, request, bytes);
                self.ensemble
                    .checker
                    .decided(operation, (commitment, transaction), request, applied);
            }
            _ => {}
        }
        reply
    }

    /// Shows the checker what was applied.
    pub(super) fn judge_transactions(&mut self) {
        self.ensemble.checker.at(self.now);
        for transaction in self.ensemble.database.take_transactions() {
            self.trace(|| format!("  zxid {:x}: {}", transaction.zxid, changes(&transaction)));
            self.ensemble.checker.transaction(&transaction);
            if let Some(written) = &mut self.ensemble.written {
                let paths = transaction
                    .changes
                    .iter()
                    .map(|change| path_of(change).to_owned());
                written.extend(paths);
            }
            for change in &transaction.changes {
                self.report_write(path_of(change));
            }
            self.fire_watches(None);
        }
    }

    pub(super) fn expire_session(&mut self, session: memkeeper::database::SessionId) {
        let now = self.clock();
        self.trace(|| format!("session {:x} is ended by the server", session.0));
        self.ensemble.database.expire(session, now);
        self.judge_transactions();
    }

    /// Ends every session of an operation: `lock break` can't do that, but a server can.
    pub(super) fn expire_all(&mut self, operation: Operation) {
        let sessions: Vec<_> = self
            .clients
            .iter()
            .filter(|client| client.cluster == self.cluster)
            .filter(|client| client.who == Who::Treekeeper(operation) && client.state != State::Ended)
            .map(|client| client.session)
            .collect();
        for session in sessions {
            self.expire_session(session);
        }
    }

    fn tick(&mut self) {
        let now = self.clock();
        for client in self.live_clients() {
            let at = &self.clients[client.0];
            let is_awake = self.tasks[at.owner.0].paused_until <= self.now;
            if at.state == State::Connected && is_awake {
                let pong = self.ensemble.database.call(at.connection, Request::Ping, now);
                let at = &mut self.clients[client.0];
                at.last_zxid = at.last_zxid.max(pong.zxid);
            }
        }
        let ended = self.ensemble.database.tick(now);
        self.judge_transactions();
        self.ensemble.checker.judge_abandoned();
        for client in self.live_clients() {
            let at = &self.clients[client.0];
            if at.state == State::Connected
                && (ended.contains(&at.session) || !self.ensemble.database.is_alive(at.session))
            {
                self.break_connection(client);
            }
        }
        self.after(TICK, Due::Tick(self.cluster));
    }
}

/// Returns whether a multi was applied.
fn is_applied(result: &Result<Response, ErrorCode>) -> bool {
    use memkeeper::database::MultiResult;
    match result {
        Ok(Response::Multi(results)) => !results
            .iter()
            .any(|result| matches!(result, MultiResult::Error(_))),
        Ok(_) => true,
        Err(_) => false,
    }
}

/// Returns the size of a request in ZooKeeper's protocol; only multis are measured, since others are small.
fn request_bytes(request: &Request) -> usize {
    const REQUEST_HEADER: usize = 8;
    const OPERATION_HEADER: usize = 9;
    const OPEN_ACL: usize = 4 + 4 + 4 + "world".len() + 4 + "anyone".len();
    let Request::Multi(writes) = request else { return 0 };
    let text = |path: &String| 4 + path.len();
    let operation = |write: &Write| match write {
        Write::Create(create) => text(&create.path) + 4 + create.data.len() + OPEN_ACL + 4,
        Write::Delete(delete) => text(&delete.path) + 4,
        Write::SetData(set) => text(&set.path) + 4 + set.data.len() + 4,
        Write::Check(check) => text(&check.path) + 4,
    };
    let operations: usize = writes
        .iter()
        .map(|write| OPERATION_HEADER + operation(write))
        .sum();
    REQUEST_HEADER + operations + OPERATION_HEADER
}

/// Describes a request and its answer for the trace.
fn reported(request: &Request, result: &Result<Response, ErrorCode>) -> String {
    let asked = match request {
        Request::Multi(writes) => {
            let writes: Vec<String> = writes
                .iter()
                .map(|write| match write {
                    Write::Create(create) => format!("create {}", create.path),
                    Write::Delete(delete) => format!("delete {}@{}", delete.path, delete.version),
                    Write::SetData(set) => format!("set {}@{}", set.path, set.version),
                    Write::Check(check) => format!("check {}@{}", check.path, check.version),
                })
                .collect();
            format!("multi [{}]", writes.join(", "))
        }
        Request::Create(create) => format!("create {}", create.path),
        Request::SetData(set) => format!("set {}@{}", set.path, set.version),
        other => format!("{other:?}"),
    };
    let answered = match result {
        Err(code) => code.to_string(),
        Ok(_) if is_applied(result) || !matches!(request, Request::Multi(_)) => "ok".to_owned(),
        Ok(Response::Multi(results)) => format!("{results:?}"),
        Ok(other) => format!("{other:?}"),
    };
    format!("{asked} => {answered}")
}

fn changes(transaction: &memkeeper::database::Transaction) -> String {
    use memkeeper::database::Applied;
    let text = |data: &[u8]| String::from_utf8_lossy(data).into_owned();
    let changes: Vec<String> = transaction
        .changes
        .iter()
        .map(|change| match change {
            Applied::Created(path, data, _) => format!("+{path} {}", text(data)),
            Applied::Set(path, data) => format!("~{path} {}", text(data)),
            Applied::AclSet(path) => format!("acl {path}"),
            Applied::Deleted(path) => format!("-{path}"),
        })
        .collect();
    changes.join("; ")
}
