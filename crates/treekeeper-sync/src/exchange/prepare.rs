//! The creation of missing znodes that a sync needs: `/hosts`, treekeeper's own znodes, and lock queues.
//!
//! Existing nodes stay as they are: data and ACLs of others are never changed.

use std::collections::VecDeque;
use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::cluster::{OWN_PATH, ROOTS_PATH, STATE_PATH};
use treekeeper_model::history::HISTORY_PATH;
use treekeeper_model::lock_queue::{KAZOO_LOCK, Queue, ZKTOOLS_LOCK, ZKTOOLS_ROOT};

use super::{Exchange, ExchangeStep, Fault, NewNode, ZkReply, ZkRequest};
use crate::operation::{Absent, OpFault};

/// Data of treekeeper's own nodes while they are empty.
const NOTHING: &[u8] = b"{}";

/// Returns the hosts' node and treekeeper's own with the data to create them with, parents first.
pub(crate) fn absent_nodes(hosts: Option<&Absent>, state: Option<&[u8]>) -> Vec<Absent> {
    let node = |path: &'static str, data: &[u8]| (ZnodePath::fixed(path), data.to_vec());
    let mut nodes: Vec<Absent> = hosts.cloned().into_iter().collect();
    if let Some(data) = state {
        nodes.extend([
            node(OWN_PATH, NOTHING),
            node(STATE_PATH, data),
            node(ROOTS_PATH, NOTHING),
            node(HISTORY_PATH, NOTHING),
        ]);
    }
    nodes
}

/// An exchange that creates the missing znodes, one after another.
#[derive(Debug)]
pub struct Prepare {
    missing: VecDeque<Missing>,
    step: PrepareStep,
}

/// A node that may be missing.
#[derive(Debug)]
struct Missing {
    path: ZnodePath,
    data: Vec<u8>,
    /// Created first, if it is missing.
    parent: Option<(ZnodePath, Vec<u8>)>,
}

#[derive(Debug)]
enum PrepareStep {
    Idle,
    Checking,
    Creating,
}

impl Prepare {
    /// Creates `/hosts` and treekeeper's own nodes, each if data is given for it.
    pub fn new(hosts: Option<&Absent>, state: Option<&[u8]>) -> Prepare {
        let own = absent_nodes(hosts, state).into_iter();
        Prepare::of(own.map(|(path, data)| Missing::alone(path, data)))
    }

    /// Creates the directory of a queue.
    pub fn queue(queue: Queue) -> Prepare {
        Prepare::of([match queue {
            // An existing lock has its parent.
            Queue::Zktools => Missing {
                path: ZnodePath::fixed(ZKTOOLS_LOCK),
                data: b"lock".to_vec(),
                parent: Some((ZnodePath::fixed(ZKTOOLS_ROOT), b"zktools ZLock dir".to_vec())),
            },
            Queue::Kazoo => Missing::alone(ZnodePath::fixed(KAZOO_LOCK), Vec::new()),
        }])
    }

    fn of(missing: impl IntoIterator<Item = Missing>) -> Prepare {
        Prepare {
            missing: missing.into_iter().collect(),
            step: PrepareStep::Idle,
        }
    }

    /// Checks the next node, or ends.
    fn check_next(&mut self) -> ExchangeStep<()> {
        let Some(next) = self.missing.front() else {
            return ExchangeStep::End(Ok(()));
        };
        self.step = PrepareStep::Checking;
        ExchangeStep::repeat(ZkRequest::Stat(next.path.clone()))
    }

    fn absent(&mut self) -> ExchangeStep<()> {
        let Some(mut absent) = self.missing.pop_front() else {
            return ExchangeStep::End(Ok(()));
        };
        if let Some((path, data)) = absent.parent.take() {
            self.missing.push_front(absent);
            self.missing.push_front(Missing::alone(path, data));
            return self.check_next();
        }
        self.step = PrepareStep::Creating;
        let node = NewNode::Persistent(absent.path.clone(), absent.data.clone());
        self.missing.push_front(absent);
        ExchangeStep::repeat(ZkRequest::Create(node))
    }

    /// Continues with the next node; this one exists.
    fn there(&mut self) -> ExchangeStep<()> {
        self.missing.pop_front();
        self.check_next()
    }
}

impl Missing {
    fn alone(path: ZnodePath, data: Vec<u8>) -> Missing {
        Missing {
            path,
            data,
            parent: None,
        }
    }
}

impl Exchange for Prepare {
    type Output = ();

    fn next(&mut self, reply: ZkReply, _now: Duration) -> ExchangeStep<()> {
        let path = self.missing.front().map_or("/", |next| next.path.as_str());
        match (&self.step, reply) {
            (PrepareStep::Idle, _) => self.check_next(),
            (PrepareStep::Checking, ZkReply::Stat(None, _)) => self.absent(),
            // Only a znode that exists has an ACL that can deny the read.
            (PrepareStep::Checking, ZkReply::Stat(Some(_), _) | ZkReply::Refused(_, OpFault::NoAuth)) => {
                self.there()
            }
            // Created by another client meanwhile, or by our own request whose reply was lost.
            (PrepareStep::Creating, ZkReply::Created(_) | ZkReply::Refused(_, OpFault::NodeExists)) => {
                self.there()
            }
            // All parents were created before: only the chroot's can be missing.
            (PrepareStep::Creating, ZkReply::Refused(_, OpFault::NoNode)) => {
                ExchangeStep::End(Err(Fault::NoChroot))
            }
            (PrepareStep::Creating, ZkReply::Refused(_, cause)) => {
                ExchangeStep::End(Err(Fault::refused("creating", path, cause)))
            }
            (_, ZkReply::Refused(_, cause)) => ExchangeStep::End(Err(Fault::refused("reading", path, cause))),
            (_, reply) => ExchangeStep::End(Err(Fault::unexpected("creating", path, &reply))),
        }
    }
}
