//! One session: how it is opened, and how every request on it gets a deadline and its share of faults.

use std::cell::Cell;
use std::fmt;

use memkeeper::database::{ErrorCode, Request, Response};
use treekeeper_model::code::Code;
use treekeeper_model::problem::{self, Kind};
use treekeeper_model::{Failure, FailureKind};
use treekeeper_sync::exchange::Fault;
use treekeeper_sync::operation::OpFault;

use super::mishap::Process;
use super::remembered::Remembered;
use crate::checker::{Operation, Who};
use crate::sabotage::{Bug, Tampering};
use crate::time::{MILLISECOND, Micros, SECOND};
use crate::world::{ClientId, Lost, Outcome, Sent, World};

/// How a process of treekeeper reaches the server.
#[derive(Clone)]
pub struct Access {
    pub world: World,
    pub who: Who,
    pub session_timeout: Micros,
    pub request_timeout: Micros,
    pub is_faulty: bool,
    /// How a planted bug changes messages.
    pub tampering: Tampering,
}

/// Why a request or a session failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionError {
    Unreachable,
    NoNode(String),
    SessionLost(String),
    Deadline(String),
    Other(String),
}

impl fmt::Display for SessionError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SessionError::Unreachable => write!(formatter, "cannot reach ZooKeeper"),
            SessionError::NoNode(path) => write!(formatter, "there is no znode {path}"),
            SessionError::SessionLost(action) => {
                write!(formatter, "the ZooKeeper session was lost while {action}")
            }
            SessionError::Deadline(action) => write!(
                formatter,
                "ZooKeeper did not answer within the limit while {action}"
            ),
            SessionError::Other(text) => write!(formatter, "{text}"),
        }
    }
}

impl From<SessionError> for Failure {
    fn from(error: SessionError) -> Failure {
        let failure = Failure::new(error.to_string());
        match error {
            SessionError::SessionLost(_) => failure.with_kind(FailureKind::SessionLost),
            SessionError::Deadline(_) => failure.with_code(Code::DEADLINE),
            _ => failure,
        }
    }
}

impl problem::SessionError for SessionError {
    fn kind(&self) -> Kind {
        match self {
            SessionError::NoNode(_) => Kind::Absent,
            _ => Kind::Error,
        }
    }
}

impl From<Fault> for SessionError {
    fn from(fault: Fault) -> SessionError {
        match fault {
            Fault::Refused {
                path,
                cause: OpFault::NoNode,
                ..
            } => SessionError::NoNode(path),
            Fault::SessionUnusable { action } => SessionError::SessionLost(action),
            other => SessionError::Other(format!("{other:?}")),
        }
    }
}

/// What is known of a request that was sent once.
pub enum Answer {
    /// The server's reply.
    Certain(Result<Response, ErrorCode>),
    /// No reply: the request may have been applied or not.
    Lost(String),
}

/// An open session.
pub struct Session {
    pub access: Access,
    pub client: ClientId,
    /// Set when it may have left something behind that only its end removes.
    pub must_close: bool,
    /// What it knows of the tree, if it lasts.
    pub(super) remembered: Cell<Option<Box<Remembered>>>,
}

/// How long to try to connect.
const CONNECT_MAX: Micros = 6 * SECOND;
/// The pause between two attempts to connect.
const CONNECT_PAUSE: Micros = 250 * MILLISECOND;

impl Clone for Session {
    /// Returns the same session, without what it remembers of the tree.
    fn clone(&self) -> Session {
        Session::of(&self.access, self.client)
    }
}

impl Session {
    /// Opens a session; retries for up to 6 s.
    pub async fn open(access: &Access) -> Result<Session, SessionError> {
        let deadline = access.world.now() + CONNECT_MAX;
        loop {
            access.world.sleep(MILLISECOND).await;
            if let Some(client) = access.world.open(access.who, access.session_timeout) {
                return Ok(Session::of(access, client));
            }
            if access.world.now() + CONNECT_PAUSE >= deadline {
                return Err(SessionError::Unreachable);
            }
            access.world.sleep(CONNECT_PAUSE).await;
        }
    }

    /// Returns the session of a client.
    pub fn of(access: &Access, client: ClientId) -> Session {
        Session {
            access: access.clone(),
            client,
            must_close: false,
            remembered: Cell::new(None),
        }
    }

    /// Returns the session for another operation.
    pub fn lend(mut self, access: &Access) -> Session {
        self.access = access.clone();
        let session = self.id();
        let who = self.access.who;
        self.world().with_checker(|checker| checker.session(session, who));
        self
    }

    /// Returns the session's id.
    pub fn id(&self) -> i64 {
        self.world().session_id(self.client)
    }

    /// Returns whether it has a connection now.
    pub fn is_connected(&self) -> bool {
        self.world().is_connected(self.client)
    }

    /// Returns whether another operation may run on it.
    pub fn is_usable(&self) -> bool {
        !self.must_close && !self.is_over()
    }

    /// Returns the world.
    pub fn world(&self) -> &World {
        &self.access.world
    }

    /// Returns the process whose session it is.
    pub fn process(&self) -> Process<'_> {
        Process {
            world: self.world(),
            is_faulty: self.access.is_faulty,
            session_timeout: self.access.session_timeout,
        }
    }

    /// Returns the operation whose session it is, if any.
    pub fn operation(&self) -> Option<Operation> {
        match self.access.who {
            Who::Treekeeper(operation) => Some(operation),
            _ => None,
        }
    }

    /// Returns whether the session is known to have ended.
    pub fn is_over(&self) -> bool {
        self.world().is_ended(self.client)
    }

    /// Returns the deadline of a request that starts now.
    pub fn deadline(&self) -> Micros {
        self.clock() + self.access.request_timeout
    }

    /// Returns the clock that deadlines are measured by.
    pub fn clock(&self) -> Micros {
        match self.access.tampering.bug() {
            Some(Bug::WallClockDeadline) => self.world().wall_clock() as Micros * SECOND,
            _ => self.world().now(),
        }
    }

    /// Closes the session and waits briefly for the server's reply.
    pub async fn close(self) {
        let deadline = self.world().now() + 2 * SECOND;
        let _ = self
            .world()
            .send(self.client, Request::CloseSession, None, None, deadline)
            .await;
        self.world().abandon(self.client);
    }

    /// Asks the server to end the session, without waiting for the reply.
    pub fn let_go(&self) {
        let close = Request::CloseSession;
        drop(self.world().send(self.client, close, None, None, 0));
    }

    /// Sends one request, with whatever faults hit it, and waits for the answer until the deadline.
    async fn send(
        &self,
        action: &str,
        request: Request,
        sent: Option<Sent>,
        deadline: Micros,
    ) -> Result<Outcome, SessionError> {
        let chance = self.world().with(|inner| inner.rates.per_call);
        let fault = self.process().meet_fault(chance).await;
        let answering = self
            .world()
            .send(self.client, request, sent, fault, self.in_world_time(deadline));
        self.process().meet_fault_after(fault).await;
        match answering.await {
            Err(Lost::Deadline) => Err(SessionError::Deadline(action.to_owned())),
            outcome => Ok(outcome),
        }
    }

    /// Sends a request once: an uncertain result is reported as lost, and a session that has ended is an
    /// error.
    pub async fn ask_once(
        &self,
        action: &str,
        request: Request,
        deadline: Micros,
    ) -> Result<Answer, SessionError> {
        match self.send(action, request, None, deadline).await? {
            Ok(result) if result != Err(ErrorCode::SessionExpired) => Ok(Answer::Certain(result)),
            outcome if self.is_over() => Err(SessionError::SessionLost(format!("{action}: {outcome:?}"))),
            outcome => Ok(Answer::Lost(format!("{outcome:?}"))),
        }
    }

    /// Retries after each broken connection until the deadline; returns the server's reply.
    pub async fn repeat(
        &self,
        action: &str,
        request: Request,
        sent: Option<Sent>,
    ) -> Result<Result<Response, ErrorCode>, SessionError> {
        let deadline = self.deadline();
        loop {
            match self.send(action, request.clone(), sent, deadline).await? {
                Ok(result) if result != Err(ErrorCode::SessionExpired) => return Ok(result),
                _ if self.is_over() => return Err(SessionError::SessionLost(action.to_owned())),
                _ => self.world().sleep(20 * MILLISECOND).await,
            }
        }
    }

    /// Converts a deadline of [`Session::clock`] to the world's time.
    pub fn in_world_time(&self, deadline: Micros) -> Micros {
        self.world().now() + deadline.saturating_sub(self.clock())
    }
}
