//! Reads one znode for display: its data, its ACL, and a page of its children.

use futures_util::stream::{self, StreamExt, TryStreamExt};
use treekeeper_model::acl::AclEntry;
use treekeeper_model::{SharedBytes, ZnodePath};
use treekeeper_sync::exchange::Stat;

use super::answer::stat_of;
use super::session::Presence;
use super::{Session, ZkError, child_names};

/// The most children whose stats are read concurrently.
const IN_FLIGHT_MAX: usize = 32;

/// A znode's data, stat and ACL.
#[derive(Clone, Debug)]
pub struct Znode {
    pub data: SharedBytes,
    pub stat: Stat,
    /// Entries without hashes of passwords; `None` if they may not be read.
    pub acl: Option<Vec<String>>,
}

/// One page of a znode's children, sorted by name.
#[derive(Clone, Debug)]
pub struct Children {
    /// The name of each child, with its stat unless its ACL hides that.
    pub shown: Vec<(String, Option<Stat>)>,
    /// The total number of children.
    pub total: usize,
    /// Whether more children follow this page.
    pub has_more: bool,
}

/// Reads a znode.
///
/// # Errors
/// No such znode, NoAuth, a lost session, the request deadline.
pub async fn read_znode(session: &Session, path: &ZnodePath) -> Result<Znode, ZkError> {
    let path = path.as_str();
    let (data, stat) = session.read_data(path).await?;
    let read = || session.get_acl(path);
    let acl = match session.repeat("reading the ACL of", path, read).await {
        Ok((acl, _)) => Some(acl.0.iter().map(AclEntry::label).collect()),
        Err(ZkError::Denied { .. }) => None,
        Err(error) => return Err(error),
    };
    Ok(Znode {
        data: data.into(),
        stat: stat_of(&stat),
        acl,
    })
}

/// Reads a znode's last `up_to_max` children whose names come up to `name`, and the first `after_max` after it.
///
/// # Errors
/// No such znode, NoAuth, a lost session, the request deadline.
pub async fn children_around(
    session: &Session,
    path: &ZnodePath,
    name: &str,
    up_to_max: usize,
    after_max: usize,
) -> Result<Children, ZkError> {
    let names = child_names(session, path).await?;
    let total = names.len();
    let next = names.partition_point(|other| other.as_str() <= name);
    let first = next.saturating_sub(up_to_max);
    let shown_max = next - first + after_max;
    let shown: Vec<String> = names.into_iter().skip(first).take(shown_max).collect();
    let has_more = first + shown.len() < total;

    let stat_child = async |name: String| {
        let child = path.join(&name);
        let presence = session.presence(child.as_str()).await?;
        let stat = presence.stat().map(|stat| stat_of(&stat));
        Ok::<_, ZkError>((presence != Presence::Absent).then_some((name, stat)))
    };
    let requests = shown.into_iter().map(stat_child);
    // Children that were deleted meanwhile are skipped.
    let shown = stream::iter(requests).buffered(IN_FLIGHT_MAX);
    Ok(Children {
        shown: shown
            .try_filter_map(async |found| Ok(found))
            .try_collect()
            .await?,
        total,
        has_more,
    })
}
