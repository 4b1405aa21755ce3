//! Lists the holder and the waiters of the cluster lock, and removes a candidate for an operator.
//!
//! Listing changes nothing. Removal deletes only the candidate that was read, never a newer one at the same path.

use std::time::Instant;

use treekeeper_model::cluster::LockStyle;
use treekeeper_model::lock_queue::{Contender, Queue};
use treekeeper_model::{DataVersion, printable};
use treekeeper_sync::exchange;
use treekeeper_zookeeper::{Error, ErrorCode};

use super::answer::stat_of;
use super::session::Presence;
use super::{Session, ZkError};

/// Attempts to delete one candidate while connections break.
const DELETE_TRIES_MAX: usize = 20;

/// The outcome of removing a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CandidateRemoval {
    Removed,
    /// The candidate was already gone.
    Gone,
    /// The candidate was modified or replaced: nothing was removed.
    Changed,
    /// The candidate has children, which no lock client creates: nothing was removed.
    HasChildren,
}

/// Returns all candidates in the queues of `style`, holders first.
///
/// # Errors
/// NoAuth, a lost session, the request deadline; a queue that does not exist is empty.
pub async fn contenders(session: &Session, style: LockStyle) -> Result<Vec<Contender>, ZkError> {
    let mut found = Vec::new();
    for queue in Queue::of(style) {
        let names = session.list_if_present(queue.directory()).await?;
        for name in queue.sorted(names) {
            found.extend(contender(session, *queue, &name).await?);
        }
    }
    Ok(found)
}

/// Returns the queues whose nodes exist.
///
/// # Errors
/// A lost session, the request deadline.
pub async fn lock_nodes(session: &Session) -> Result<Vec<Queue>, ZkError> {
    let mut found = Vec::new();
    for queue in Queue::of(LockStyle::Both) {
        if session.presence(queue.directory()).await? != Presence::Absent {
            found.push(*queue);
        }
    }
    Ok(found)
}

/// Returns the candidate of this name, or `None` if it is gone.
async fn contender(session: &Session, queue: Queue, name: &str) -> Result<Option<Contender>, ZkError> {
    let path = format!("{}/{name}", queue.directory());
    match session.read_data(&path).await {
        Ok((data, stat)) => Ok(Some(exchange::contender(
            queue,
            path.clone(),
            &data.into(),
            &stat_of(&stat),
        ))),
        Err(ZkError::NoNode(_)) => Ok(None),
        Err(ZkError::Denied { .. }) => Ok(match session.presence(&path).await? {
            Presence::Absent => None,
            hidden => Some(exchange::unread_contender(
                queue,
                path.clone(),
                hidden.stat().map(|stat| stat_of(&stat)),
            )),
        }),
        Err(error) => Err(error),
    }
}

/// Removes one candidate, if it is still the one that was read.
///
/// A lost reply is resolved by reading again: no two candidates are created by the same transaction id.
///
/// # Errors
/// NoAuth, a lost session, the request deadline.
pub async fn break_candidate(session: &Session, candidate: &Contender) -> Result<CandidateRemoval, ZkError> {
    let path = candidate.path.as_str();
    let name = path.rsplit('/').next().unwrap_or(path);
    let deadline = Instant::now() + session.request_timeout;

    // After an interrupted delete, a missing candidate counts as removed by us.
    let mut sent = false;
    for _ in 0..DELETE_TRIES_MAX {
        match contender(session, candidate.queue, name).await? {
            None if sent => return Ok(CandidateRemoval::Removed),
            None => return Ok(CandidateRemoval::Gone),
            Some(now) if now.stat != candidate.stat => {
                return Ok(CandidateRemoval::Changed);
            }
            Some(_) => {}
        }

        let version = candidate
            .stat
            .known()
            .map_or(DataVersion::ANY.0, |stat| stat.data_version);
        let request = session.client.delete(path, version);
        match session.once("deleting", path, deadline, request).await? {
            Ok(()) => return Ok(CandidateRemoval::Removed),
            Err(Error::Server(ErrorCode::NoNode)) => {
                return Ok(if sent {
                    CandidateRemoval::Removed
                } else {
                    CandidateRemoval::Gone
                });
            }
            Err(Error::Server(ErrorCode::BadVersion)) => return Ok(CandidateRemoval::Changed),
            Err(Error::Server(ErrorCode::NotEmpty)) => return Ok(CandidateRemoval::HasChildren),
            Err(error) if error.is_interrupted() => sent = true,
            Err(error) => return Err(ZkError::of("deleting", path, &error)),
        }
    }

    Err(ZkError::Other {
        action: format!("deleting {}", printable(path)),
        reason: format!("the connection was lost {DELETE_TRIES_MAX} times"),
    })
}
