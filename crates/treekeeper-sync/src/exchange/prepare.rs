//! The creation of missing znodes that a sync needs: `/hosts`, treekeeper's own znodes, and lock queues.
//!
//! Existing nodes stay as they are: data and ACLs of others are never changed.

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::{OWN_PATH, ROOTS_PATH, STATE_PATH};
use treekeeper_model::history::HISTORY_PATH;
use treekeeper_model::lock_queue::{Queue, ZKTOOLS_ROOT};

use super::{Fault, NewNode, Transport, ZkReply, ZkRequest, refusal};
use crate::operation::{Absent, AbsentNodes, OpFault};

/// Data of treekeeper's own nodes while they are empty.
const NOTHING: &[u8] = b"{}";

/// Creates `/hosts` and treekeeper's own nodes where they are absent, each if data is given for it.
///
/// # Errors
/// NoAuth, a missing chroot, a lost session, the request deadline.
pub async fn prepare<T: Transport>(session: &T, absent: &AbsentNodes) -> Result<(), T::Error> {
    for (path, data) in absent_nodes(absent) {
        create_absent(session, path, &data).await?;
    }
    Ok(())
}

/// Creates the directory of a lock's queue, unless it exists.
///
/// # Errors
/// See [`prepare`].
pub async fn prepare_queue<T: Transport>(session: &T, queue: Queue) -> Result<(), T::Error> {
    let directory = ZnodePath::fixed(queue.directory());
    if queue == Queue::Kazoo {
        return create_absent(session, directory, b"").await;
    }

    // An existing lock has its parent.
    if exists(session, &directory).await? {
        return Ok(());
    }
    create_absent(session, ZnodePath::fixed(ZKTOOLS_ROOT), b"zktools ZLock dir").await?;
    create_absent(session, directory, b"lock").await
}

/// Returns the hosts' node and treekeeper's own with the data to create them with, parents first.
pub(super) fn absent_nodes(absent: &AbsentNodes) -> Vec<Absent> {
    let node = |path: &'static str, data: &[u8]| (ZnodePath::fixed(path), data.to_vec());
    let mut nodes: Vec<Absent> = absent.hosts.iter().cloned().collect();
    if let Some(data) = &absent.state {
        nodes.extend([
            node(OWN_PATH, NOTHING),
            node(STATE_PATH, data),
            node(ROOTS_PATH, NOTHING),
            node(HISTORY_PATH, NOTHING),
        ]);
    }
    nodes
}

/// Returns whether a znode exists, also one that may not be read.
pub(super) async fn exists<T: Transport>(session: &T, path: &ZnodePath) -> Result<bool, T::Error> {
    let request = ZkRequest::Stat(path.clone());
    match session.send(&request).await? {
        ZkReply::Stat(stat, _) => Ok(stat.is_some()),
        // Only a znode that exists has an ACL that can deny the read.
        ZkReply::Refused(_, OpFault::NoAuth) => Ok(true),
        reply => Err(refusal(session, &request, reply)),
    }
}

async fn create_absent<T: Transport>(session: &T, path: ZnodePath, data: &[u8]) -> Result<(), T::Error> {
    if exists(session, &path).await? {
        return Ok(());
    }
    let request = ZkRequest::Create(NewNode::Persistent(path, data.to_vec()));
    match session.send(&request).await? {
        // Created by another client meanwhile, or by our own request whose reply was lost.
        ZkReply::Created(_) | ZkReply::Refused(_, OpFault::NodeExists) => Ok(()),
        // All parents were created before: only the chroot's can be missing.
        ZkReply::Refused(_, OpFault::NoNode) => Err(session.error_of(Fault::NoChroot)),
        reply => Err(refusal(session, &request, reply)),
    }
}
