//! Reads the history entries.

use futures_util::stream::{self, StreamExt};
use treekeeper_model::history::{EDITS_PATH, Entry, HISTORY_PATH, HistoryRecord, number};
use treekeeper_model::{Observed, RecordFault, Zxid};
use treekeeper_zookeeper::Stat;

use super::{Session, ZkError};

/// Reads in flight at once.
const READS_IN_FLIGHT_MAX: usize = 32;

/// Returns the history entries, oldest first; empty if there is no history.
///
/// # Errors
/// A missing chroot, a lost session, the request deadline.
pub async fn read_history(session: &Session) -> Result<Observed<Vec<HistoryRecord>>, ZkError> {
    read_ring(session, HISTORY_PATH).await
}

/// Returns the entries of heals, edits and interrupted operations, oldest first.
///
/// # Errors
/// A missing chroot, a lost session, the request deadline.
pub async fn read_edits(session: &Session) -> Result<Observed<Vec<HistoryRecord>>, ZkError> {
    read_ring(session, EDITS_PATH).await
}

async fn read_ring(session: &Session, ring: &str) -> Result<Observed<Vec<HistoryRecord>>, ZkError> {
    let names = match session.list_if_present(ring).await {
        Err(ZkError::Denied { .. }) => return Ok(RecordFault::denied(ring).into()),
        names => names?,
    };
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| number(name)).collect();
    numbers.sort_unstable();
    let reads = stream::iter(
        numbers
            .into_iter()
            .map(|number| read_entry(session, ring, number)),
    );
    let read: Vec<_> = reads.buffered(READS_IN_FLIGHT_MAX).collect().await;
    let records: Result<_, _> = read.into_iter().filter_map(Result::transpose).collect();
    records.map(Observed::Known)
}

/// Reads one entry; `None` if it was dropped since it was listed.
async fn read_entry(session: &Session, ring: &str, number: u64) -> Result<Option<HistoryRecord>, ZkError> {
    let path = format!("{ring}/{}", treekeeper_model::history::name(number));
    match session.read_data(&path).await {
        Ok((data, Stat { ctime, czxid, .. })) => Ok(Some(HistoryRecord {
            number,
            zxid: Zxid(czxid),
            created_ms: ctime,
            entry: Entry::read(&data),
        })),
        Err(ZkError::NoNode(_)) => Ok(None),
        Err(ZkError::Denied { .. }) => Ok(Some(HistoryRecord {
            number,
            created_ms: 0,
            zxid: Zxid(0),
            entry: Err("permission denied".to_owned()),
        })),
        Err(error) => Err(error),
    }
}
