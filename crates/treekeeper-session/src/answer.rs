//! Conversions from the client's replies to the types of the core's exchanges.

use treekeeper_model::SharedBytes;
use treekeeper_sync::exchange::{Fault, Found, Stat};
use treekeeper_sync::operation::OpFault;
use treekeeper_zookeeper::{Error, ErrorCode, ReadResult, Reads};

use super::error::{about, op_fault};
use super::{Session, ZkError};

/// Returns the results of a multi-read; their data share one buffer.
pub(super) fn found(reads: Reads) -> Vec<Found> {
    let all = SharedBytes::from(reads.data);
    let found = |result| match result {
        ReadResult::Data(range, stat) => Found::Data(all.part(range.start, range.end), stat_of(&stat)),
        ReadResult::Null(stat) => Found::Data(SharedBytes::NULL, stat_of(&stat)),
        ReadResult::Children(names) => Found::Children(names),
        ReadResult::Failed(Error::Server(ErrorCode::NoNode)) => Found::Absent,
        ReadResult::Failed(error) => Found::Refused(op_fault(&error)),
    };
    reads.results.into_iter().map(found).collect()
}

/// Converts the client's stat to the core's.
pub(super) fn stat_of(stat: &treekeeper_zookeeper::Stat) -> Stat {
    Stat {
        version: stat.version,
        acl_version: stat.aversion,
        child_version: stat.cversion,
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
    /// Converts the fault that ended an exchange to an error.
    pub(super) fn error_of(&self, fault: Fault) -> ZkError {
        let other = |action: String, reason: String| ZkError::Other { action, reason };
        match fault {
            Fault::Refused {
                path,
                cause: OpFault::NoNode,
                ..
            } => self.no_node(&path),
            Fault::Refused {
                action,
                path,
                cause: OpFault::NoAuth,
            } => ZkError::Denied { action, path },
            Fault::Refused {
                action,
                path,
                cause: OpFault::InvalidAcl,
            } => ZkError::of(action, &path, &Error::Server(ErrorCode::InvalidAcl)),
            Fault::Contended { action, path, tries } => other(
                about(action, &path),
                format!("other clients changed the znode {tries} times in a row"),
            ),
            Fault::Refused { action, path, cause } => other(about(action, &path), cause.to_string()),
            Fault::NoChroot if self.chroot().is_empty() => ZkError::NoNode("/".to_owned()),
            Fault::NoChroot => ZkError::NoChroot(self.chroot().to_owned()),
            Fault::Unexpected { action, path, reason } => other(about(action, &path), reason),
            Fault::Interrupted { action, tries } => ZkError::Breaks { action, tries },
            Fault::SessionUnusable { action } => ZkError::SessionLost(action),
            Fault::Other { action, reason } => other(action.to_owned(), reason),
        }
    }
}
