//! Takes the cluster lock, with random ids for its candidates.

use std::time::Duration;

use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::Queue;
use treekeeper_sync::exchange::HeldLock;
use treekeeper_sync::operation::LockHeld;

use super::{Session, ZkError};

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
    let ids: Vec<String> = Queue::of(style).iter().map(|_| unique_id()).collect();
    let mut taken = HeldLock::default();
    let held = taken.acquire(session, style, owner, &ids, wait).await;
    *lock = taken;
    held
}

/// Returns 32 random hexadecimal digits.
pub(super) fn unique_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}
