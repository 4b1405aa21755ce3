//! Finds out whether anybody wrote where a plan will, since the last sync.
//!
//! Transaction ids tell it without the deployed commit: it need not be read from git again, or be there at all.

use futures_util::stream::{self, StreamExt};
use treekeeper_core::model::history::{self, Entry, HISTORY_PATH};
use treekeeper_core::model::{ZnodePath, Zxid};
use treekeeper_core::operation::Receipt;
use treekeeper_core::plan::{Change, Plan};

use super::{Session, ZkError};

/// Parents of new znodes that are looked at; with more, the deployed commit is the faster way to know.
const PARENTS_MAX: usize = 100;
/// Reads in flight at once.
const IN_FLIGHT_MAX: usize = 32;

/// Returns whether all znodes that a plan changes are as the sync of the deployed commit left them.
///
/// `false` also where that can't be known.
///
/// # Errors
/// A lost session, the request deadline, an ACL.
pub async fn is_as_deployed(session: &Session, receipt: &Receipt) -> Result<bool, ZkError> {
    let (Some(plan), Some(deployed)) = (&receipt.plan, &receipt.deployed) else {
        return Ok(false);
    };
    let is_of_deployed = receipt.revision.as_ref() == Some(deployed);
    if plan.is_empty() || is_of_deployed || receipt.last_writes.len() != plan.changes.len() {
        return Ok(false);
    }
    let Some((commit, since)) = last_deployment(session).await? else {
        return Ok(false);
    };
    let mut writes = receipt.last_writes.iter().flatten();
    Ok(commit == deployed.as_str()
        && writes.all(|write| write.mzxid <= since)
        && have_same_children(session, plan, since).await?)
}

/// Returns the commit of the last deployment, and the transaction that completed it.
async fn last_deployment(session: &Session) -> Result<Option<(String, Zxid)>, ZkError> {
    let list = || session.client.get_children(HISTORY_PATH);
    let names = session.repeat("listing", HISTORY_PATH, list).await?;
    let Some(last) = names.iter().filter_map(|name| history::number(name)).max() else {
        return Ok(None);
    };
    let path = format!("{HISTORY_PATH}/{}", history::name(last));
    let read = || session.client.get_data(&path);
    let (data, stat) = session.repeat("reading", &path, read).await?;
    let entry = Entry::read(&data).ok();
    Ok(entry.map(|entry| (entry.commit, Zxid(stat.czxid))))
}

/// Returns whether no child came or went since then where the plan creates some: none of them was deleted by hand.
async fn have_same_children(session: &Session, plan: &Plan, since: Zxid) -> Result<bool, ZkError> {
    let root = ZnodePath::root();
    let is_top = |change: &Change| change.path().names().count() == 1;
    let top = plan.parts().0.iter().any(is_top).then_some(&root);
    let parents: Vec<_> = plan.parents.iter().map(|(path, _)| path).chain(top).collect();
    if parents.len() > PARENTS_MAX {
        return Ok(false);
    }
    let read = |path: &ZnodePath| {
        let path = path.clone();
        async move { session.presence(path.as_str()).await }
    };
    let stats: Vec<_> = stream::iter(parents.into_iter().map(read))
        .buffered(IN_FLIGHT_MAX)
        .collect()
        .await;
    for stat in stats {
        if stat?.stat().is_none_or(|stat| stat.pzxid > since.0) {
            return Ok(false);
        }
    }
    Ok(true)
}
