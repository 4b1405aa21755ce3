//! Conversions from the client's replies to the types of the core's exchanges.

use treekeeper_model::SharedBytes;
use treekeeper_sync::exchange::{Found, Stat};
use treekeeper_zookeeper::{Error, ErrorCode, ReadResult, Reads};

use super::error::op_fault;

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
