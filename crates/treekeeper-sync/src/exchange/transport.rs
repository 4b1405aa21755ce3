//! The requests that the protocols of a sync need from a session, and the sequences that several protocols share.

use std::fmt::Display;
use std::time::Duration;

use treekeeper_model::{LiveTree, ZnodePath};

use super::{Fault, Found, Multi, Read, ZkReply, ZkRequest};
use crate::operation::Scope;

/// The pause before a transaction whose reply was lost is sent again.
const RESEND_PAUSE: Duration = Duration::from_millis(50);

/// The requests and the clock of one session, on a real server or in the simulator.
///
/// Every request fails if the session ends or its deadline passes. A refusal by the server is a reply.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Transport {
    type Error: Display;

    /// Returns the time by a monotonic clock of this process.
    fn now(&self) -> Duration;
    /// Returns the deadline of a request that begins now.
    fn deadline(&self) -> Duration;
    /// Returns the error for a fault.
    fn error_of(&self, fault: Fault) -> Self::Error;

    /// Sends a request, again after each broken connection.
    async fn send(&self, request: &ZkRequest) -> Result<ZkReply, Self::Error>;
    /// Sends a request once, and awaits its reply until `deadline`; `ZkReply::Lost` if the connection broke.
    async fn send_until(&self, request: &ZkRequest, deadline: Duration) -> Result<ZkReply, Self::Error>;
    /// Reads subtrees and single znodes in batches.
    async fn observe(&self, scope: &Scope) -> Result<LiveTree, Self::Error>;
    /// Like [`Transport::observe`], but znodes that may not be read are marked as unread.
    async fn observe_permitted(&self, scope: &Scope) -> Result<LiveTree, Self::Error>;
    /// Waits up to `at_most`, or until the znode `watched` changes or is gone: a watch is a hint and may never fire.
    async fn wait(&self, at_most: Duration, watched: Option<&str>) -> Result<(), Self::Error>;
}

/// Returns the error for an answer that the caller cannot continue with.
pub fn refusal<T: Transport + ?Sized>(session: &T, request: &ZkRequest, reply: ZkReply) -> T::Error {
    let (action, path) = request.subject();
    session.error_of(match reply {
        ZkReply::Refused(_, cause) => Fault::refused(action, path, cause),
        reply => Fault::unexpected(action, path, &reply),
    })
}

/// Performs one read. A refusal is returned as `Found::Refused`.
pub(super) async fn read_one<T: Transport + ?Sized>(session: &T, read: Read) -> Result<Found, T::Error> {
    let request = ZkRequest::Read(vec![read]);
    match session.send(&request).await? {
        ZkReply::Found(mut found) if found.len() == 1 => Ok(found.remove(0)),
        ZkReply::Refused(_, cause) => Ok(Found::Refused(cause)),
        reply => Err(refusal(session, &request, reply)),
    }
}

/// Lists a znode's children; none if it is absent.
pub(super) async fn list<T: Transport + ?Sized>(session: &T, path: &str) -> Result<Vec<String>, T::Error> {
    match read_one(session, Read::Children(ZnodePath::spelled(path))).await? {
        Found::Children(names) => Ok(names),
        Found::Refused(cause) => Err(session.error_of(Fault::refused("listing", path, cause))),
        Found::Absent | Found::Data(..) => Ok(Vec::new()),
    }
}

/// Sends a transaction that changes nothing until the server answers it, at most `tries_max` times.
pub(super) async fn send_until_answered<T: Transport>(
    session: &T,
    multi: Multi,
    action: &str,
    tries_max: usize,
) -> Result<ZkReply, T::Error> {
    let request = ZkRequest::Write(multi);
    let deadline = session.deadline();
    for _ in 0..tries_max {
        match session.send_until(&request, deadline).await? {
            ZkReply::Lost(_) => session.wait(RESEND_PAUSE, None).await?,
            reply => return Ok(reply),
        }
    }
    Err(session.error_of(Fault::Interrupted {
        action: action.to_owned(),
        tries: tries_max,
    }))
}
