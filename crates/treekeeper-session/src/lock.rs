//! The cluster lock as held on a session, and the nodes that a sync needs.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::Queue;
use treekeeper_sync::exchange::{
    Acquire, AwaitLockExpiry, Barrier, LockTimeouts, Prepare, Release, WriteOnce,
};
use treekeeper_sync::intervention::Answer;
use treekeeper_sync::operation::{Absent, LockHeld, Op};

use super::{Session, ZkError};

/// The lock, or the part of it that was taken before another candidate was found ahead.
#[derive(Debug, Default)]
pub struct HeldLock {
    /// Our candidates, in the order in which they were taken.
    pub candidates: Vec<ZnodePath>,
    /// When the first candidate was created, in milliseconds since 1970 by the server's clock.
    pub since_ms: i64,
}

/// Creates `/hosts` and treekeeper's own nodes where absent; existing ones are left unchanged.
///
/// # Errors
/// NoAuth, a missing chroot, a lost session, the request deadline.
pub async fn prepare(session: &Session, hosts: Option<&Absent>, state: Option<&[u8]>) -> Result<(), ZkError> {
    session.run(&mut Prepare::new(hosts, state)).await
}

/// Creates the directory of a lock's queue, unless it exists.
///
/// # Errors
/// See [`prepare`].
pub async fn prepare_queue(session: &Session, queue: Queue) -> Result<(), ZkError> {
    session.run(&mut Prepare::queue(queue)).await
}

/// Takes the lock, waiting up to `wait` for others.
///
/// `lock` receives each candidate that exists, so that it can be released after any failure. Returns `None` if the lock
/// was acquired, else its holder; our candidates are then deleted again.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn acquire(
    session: &Session,
    style: LockStyle,
    owner: &str,
    wait: Duration,
    lock: &mut HeldLock,
) -> Result<Option<LockHeld>, ZkError> {
    let ids = Queue::of(style).iter().map(|_| unique_id()).collect();
    let waiting = LockTimeouts {
        for_others: wait,
        for_answers: session.request_timeout,
    };
    let mut acquire = Acquire::new(style, owner, ids, waiting);
    let held = session.run(&mut acquire).await;
    lock.candidates = acquire.candidates().to_vec();
    lock.since_ms = acquire.since_ms();
    held
}

impl HeldLock {
    /// Deletes the candidates, the last one first; one that is already gone is fine.
    ///
    /// # Errors
    /// A lost session or the request deadline: the server then deletes them with the session.
    pub async fn release(&mut self, session: &Session) -> Result<(), ZkError> {
        let candidates = std::mem::take(&mut self.candidates);
        session.run(&mut Release::new(candidates)).await
    }
}

/// Writes a barrier after everything in flight and returns whether all candidates are still there.
///
/// # Errors
/// A lost session or the request deadline: then only a new session can determine the outcome.
pub async fn barrier(session: &Session, candidates: &[ZnodePath]) -> Result<bool, ZkError> {
    let mut barrier = Barrier::new(candidates, session.request_timeout);
    session.run(&mut barrier).await
}

/// Waits up to `wait` until none of these candidates of a lost session is left, and returns whether that
/// happened.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn wait_for_departure(
    session: &Session,
    style: LockStyle,
    candidates: &[ZnodePath],
    wait: Duration,
) -> Result<bool, ZkError> {
    session
        .run(&mut AwaitLockExpiry::new(style, candidates, wait))
        .await
}

/// Sends the writes of an intervention, once.
///
/// # Errors
/// A lost session or the request deadline: the outcome is unknown.
pub async fn write_once(session: &Session, ops: Vec<Op>) -> Result<Answer, ZkError> {
    session
        .run(&mut WriteOnce::new(ops, session.request_timeout))
        .await
}

/// Returns 32 random hexadecimal digits.
pub(super) fn unique_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}
