//! The znodes of the audit log; their content is the caller's.

use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_core::model::audit::{AUDIT_PATH, ENTRIES_MAX, EntryName};
use treekeeper_zookeeper::CreateMode;

use super::error::ZkError;
use super::own_node::{create_sequential, delete_own, list_own, read_own};
use super::session::Session;

/// Reads in flight at once.
const READS_IN_FLIGHT_MAX: usize = 64;

/// Appends an entry and deletes the oldest ones beyond the limit; with `is_final`, also the earlier entries of its action.
///
/// # Errors
/// NoAuth, a missing chroot, a lost session, the request deadline.
pub async fn append_audit(session: &Session, id: &str, data: &[u8], is_final: bool) -> Result<(), ZkError> {
    let path = create_sequential(
        session,
        &EntryName::prefix(id),
        data,
        CreateMode::PersistentSequential,
    )
    .await?;
    let names = EntryName::sorted(&list_own(session, AUDIT_PATH).await?);
    let is_replaced = |name: &EntryName| is_final && name.id() == id && name.path() < path;
    let (replaced, kept): (Vec<_>, Vec<_>) = names.into_iter().partition(is_replaced);
    let oldest = &kept[..kept.len().saturating_sub(ENTRIES_MAX)];
    let surplus: Vec<String> = replaced.iter().chain(oldest).map(EntryName::path).collect();
    for path in surplus {
        delete_own(session, &path).await?;
    }
    Ok(())
}

/// Returns the data of the entries, newest first: all of them, or those of one action. An entry that may not be read is empty.
///
/// # Errors
/// NoAuth on the whole log, a lost session, the request deadline.
pub async fn read_audit(session: &Session, id: Option<&str>) -> Result<Vec<Vec<u8>>, ZkError> {
    let mut names = EntryName::sorted(&list_own(session, AUDIT_PATH).await?);
    names.retain(|name| id.is_none_or(|id| id == name.id()));
    let read = |name: EntryName| async move {
        match read_own(session, &name.path()).await {
            Err(ZkError::Denied { .. }) => Ok(Some(Vec::new())),
            read => read.map(|node| node.map(|node| node.data)),
        }
    };
    let reads = stream::iter(names.into_iter().rev().take(ENTRIES_MAX).map(read));
    let read: Vec<_> = reads.buffered(READS_IN_FLIGHT_MAX).try_collect().await?;
    Ok(read.into_iter().flatten().collect())
}
