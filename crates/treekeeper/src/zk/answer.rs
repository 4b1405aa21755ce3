//! The client's answers, in the terms of exchanges.

use treekeeper_core::exchange::{Fault, Found, Stat};
use treekeeper_core::model::SharedBytes;
use treekeeper_core::operation::OpFault;
use zookeeper_client::{Error, MultiReadReply, MultiReadResult};

use super::error::{about, op_fault};
use super::{Session, ZkError};

/// Returns the results of a multi-read; their data share one buffer.
pub(super) fn found(reply: MultiReadReply) -> Vec<Found> {
    let all = SharedBytes::from(reply.data);
    reply
        .results
        .into_iter()
        .map(|result| one_found(result, &all))
        .collect()
}

fn one_found(result: MultiReadResult, all: &SharedBytes) -> Found {
    match result {
        MultiReadResult::Data { data, stat } => Found::Data(all.part(data.start, data.end), stat_of(&stat)),
        MultiReadResult::Children { children } => Found::Children(children),
        MultiReadResult::Error { err: Error::NoNode } => Found::Absent,
        MultiReadResult::Error { err } => Found::Refused(op_fault(&err)),
        other => Found::Refused(OpFault::Other(format!("an answer of another kind: {other:?}"))),
    }
}

/// Returns a stat as an exchange's stat.
pub(super) fn stat_of(stat: &zookeeper_client::Stat) -> Stat {
    Stat {
        version: stat.version,
        czxid: stat.czxid,
        mzxid: stat.mzxid,
        pzxid: stat.pzxid,
        ctime_ms: stat.ctime,
        mtime_ms: stat.mtime,
        ephemeral_owner: stat.ephemeral_owner,
        children: usize::try_from(stat.num_children).unwrap_or(0),
    }
}

impl Session {
    /// Returns the error that an exchange ended with.
    pub(super) fn error_of(&self, fault: Fault) -> ZkError {
        let other = |action: String, reason: String| ZkError::Other { action, reason };
        match fault {
            Fault::Refused { path, cause: OpFault::NoNode, .. } => self.no_node(&path),
            Fault::Refused { action, path, cause: OpFault::NoAuth } => ZkError::Denied { action, path },
            Fault::Refused { action, path, cause } => other(about(action, &path), cause.to_string()),
            Fault::NoChroot if self.chroot().is_empty() => ZkError::NoNode("/".to_owned()),
            Fault::NoChroot => ZkError::NoChroot(self.chroot().to_owned()),
            Fault::Unexpected { action, path, reason } => other(about(action, &path), reason),
            Fault::CandidateGone { path } => other(
                "taking the lock".to_owned(),
                format!("our lock node {path} was deleted by another client"),
            ),
            Fault::Interrupted { action, tries } => ZkError::Breaks { action, tries },
            Fault::SessionUnusable { action } => ZkError::SessionLost(action),
            Fault::TooManyHosts { hosts, limit } => other(
                "reading /hosts".to_owned(),
                format!("{hosts} hosts, more than {limit}"),
            ),
            Fault::TooManyLinks { limit } => {
                other("following links".to_owned(), format!("more than {limit} reads"))
            }
            Fault::ServerUntrustworthy => other(
                "asking about the plan".to_owned(),
                "the server applied a transaction that checks a znode which is not there; don't trust this server"
                    .to_owned(),
            ),
        }
    }
}
