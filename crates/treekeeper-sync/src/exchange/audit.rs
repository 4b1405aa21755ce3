//! The znodes of the audit log; the caller encodes their content.

use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_model::audit::{AUDIT_PATH, ENTRIES_MAX, EntryName};

use super::own_node::create_below_own;
use super::{Client, Mode, ReadNode};

/// The maximum number of reads in flight.
const READS_IN_FLIGHT_MAX: usize = 64;

/// Appends an entry and deletes the oldest ones beyond the limit; with `is_final`, also the earlier entries of its action.
pub async fn append_audit<C: Client>(
    client: &C,
    id: &str,
    data: &[u8],
    is_final: bool,
) -> Result<(), C::Error> {
    let created = create_below_own(client, &EntryName::prefix(id), data, Mode::PersistentSequential).await?;
    let path = created.as_ref().map_or("", |path| path.as_str());
    let names = EntryName::sorted(&client.children(AUDIT_PATH).await?);
    let is_replaced = |name: &EntryName| is_final && name.id() == id && *name.path() < *path;
    let (replaced, kept): (Vec<_>, Vec<_>) = names.into_iter().partition(is_replaced);
    let oldest = &kept[..kept.len().saturating_sub(ENTRIES_MAX)];
    let surplus: Vec<String> = replaced.iter().chain(oldest).map(EntryName::path).collect();
    for path in surplus {
        client.delete(&path).await?;
    }
    Ok(())
}

/// Returns the entries, newest first: all of them, or those of one action. An entry that may not be read is `None`.
pub async fn read_audit<C: Client>(client: &C, id: Option<&str>) -> Result<Vec<Option<ReadNode>>, C::Error> {
    let mut names = EntryName::sorted(&client.children(AUDIT_PATH).await?);
    names.retain(|name| id.is_none_or(|id| id == name.id()));
    let read = |name: EntryName| async move {
        match client.get(&name.path()).await {
            Err(error) if C::is_denied(&error) => Ok(Some(None)),
            read => read.map(|node| node.map(Some)),
        }
    };
    let reads = stream::iter(names.into_iter().rev().take(ENTRIES_MAX).map(read));
    let read: Vec<_> = reads.buffered(READS_IN_FLIGHT_MAX).try_collect().await?;
    Ok(read.into_iter().flatten().collect())
}
