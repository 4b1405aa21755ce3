//! The wait for the candidates of a lost session to disappear.
//!
//! While one of them exists, a transaction that was in flight could still be applied. Once the server has
//! ended the session it cannot, so its outcome is decided.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::Queue;

use super::Transport;
use super::transport::list;

/// Pause between two reads.
const PAUSE: Duration = Duration::from_millis(200);

/// Waits up to `wait` until none of these candidates is in any queue, and returns whether that happened.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn wait_for_departure<T: Transport>(
    session: &T,
    style: LockStyle,
    candidates: &[ZnodePath],
    wait: Duration,
) -> Result<bool, T::Error> {
    // A sync that changes the lock style has taken both locks, regardless of the configuration.
    let style = if candidates.len() > 1 {
        LockStyle::Both
    } else {
        style
    };
    let deadline = session.now() + wait;
    while is_any_queued(session, style, candidates).await? {
        if session.now() > deadline {
            return Ok(false);
        }
        session.wait(PAUSE, None).await?;
    }
    Ok(true)
}

async fn is_any_queued<T: Transport>(
    session: &T,
    style: LockStyle,
    candidates: &[ZnodePath],
) -> Result<bool, T::Error> {
    for queue in Queue::of(style) {
        let directory = ZnodePath::fixed(queue.directory());
        let names = list(session, directory.as_str()).await?;
        if names
            .iter()
            .any(|name| candidates.contains(&directory.join(name)))
        {
            return Ok(true);
        }
    }
    Ok(false)
}
