//! What a session knows of the hosts and of treekeeper's own nodes: only what was written since is read.

use std::time::Duration;

use treekeeper_core::exchange::recall;
use treekeeper_core::model::Ownership;
use treekeeper_core::model::audit::AUDIT_PATH;
use treekeeper_core::model::backup::BACKUPS_PATH;
use treekeeper_core::model::cluster::{ClusterReading, OWN_PATH};
use treekeeper_core::model::{LiveTree, ZnodePath};
use treekeeper_core::operation::{Depth, Scope};

use super::cluster::{read_cluster, reading, with_listed};
use super::{ExpectedChildren, LiveCache, ReadMethod, Session, ZkError, observe};

/// The nodes, and what they said last.
#[derive(Default)]
pub struct KnownCluster {
    live: LiveCache,
    last: Option<(LiveTree, Depth, ClusterReading)>,
}

/// Looks until nothing more is reported; whoever writes that fast is read in one request.
const LOOKS_MAX: usize = 4;

impl KnownCluster {
    /// Forgets everything that was read longer ago than this.
    pub fn rescan(&mut self, after: Duration) {
        self.live.rescan(after);
    }

    /// Returns what [`read_cluster`] does.
    ///
    /// No client gets a report of a znode that it may not read; once the lock `is_held`, nothing that a host says must be
    /// missed for that.
    ///
    /// # Errors
    /// See [`read_cluster`].
    pub async fn read(
        &mut self,
        session: &Session,
        depth: Depth,
        is_held: bool,
    ) -> Result<ClusterReading, ZkError> {
        let hosts = session.hosts.0.clone().unwrap_or_default();
        let known = Scope::new(vec![hosts.path().clone(), ZnodePath::fixed(OWN_PATH)], Vec::new())
            .ignoring(&Ownership::ignoring(&[BACKUPS_PATH, AUDIT_PATH]));
        let Some(live) = self.up_to_date(session, &known).await? else {
            return read_cluster(session, depth).await;
        };
        if is_held && !is_complete(session, hosts.path(), &live).await? {
            return read_cluster(session, depth).await;
        }
        let deeper = depth.if_known();
        match &self.last {
            Some((tree, at, reading)) if *at == deeper && tree.is_copy_of(&live) => {
                return Ok(reading.clone());
            }
            _ => {}
        }
        let Some(Ok(reading)) = recall(&mut reading(session, deeper), &live, &known.subtrees) else {
            // The servers say best what is wrong.
            return read_cluster(session, depth).await;
        };
        let reading = with_listed(session, reading);
        self.last = Some((live, deeper, reading.clone()));
        Ok(reading)
    }

    /// Returns what exists of these subtrees once nothing more is reported: of a transaction that wrote several znodes only
    /// the first reports may be here. `None` if that is not known, or if some of it may not be read.
    async fn up_to_date(&mut self, session: &Session, scope: &Scope) -> Result<Option<LiveTree>, ZkError> {
        let expected = ExpectedChildren::default();
        let mut before: Option<LiveTree> = None;
        for _ in 0..LOOKS_MAX {
            let live = self.live.observe(session, scope, ReadMethod::Batched, &expected);
            let Some(live) = live.await? else {
                return Ok(None);
            };
            let mut tops = scope.subtrees.iter().filter_map(|path| live.find(path));
            if tops.any(|top| live.has_denied(top, &scope.ignored)) {
                return Ok(None);
            }
            if before.is_some_and(|before| live.is_copy_of(&before)) {
                return Ok(Some(live));
            }
            before = Some(live);
        }
        Ok(None)
    }
}

/// Returns whether a node has the children that are known of it, each as it is known.
async fn is_complete(session: &Session, path: &ZnodePath, live: &LiveTree) -> Result<bool, ZkError> {
    let Some(id) = live.find(path) else {
        return Ok(false);
    };
    let list = || session.client.get_children(path.as_str());
    let known = || live.children(id).map(|child| live.name(child));
    let scope = Scope::new(Vec::new(), known().map(|name| path.join(name)).collect());
    let (mut names, read) = tokio::try_join!(
        session.repeat("listing", path.as_str(), list),
        observe(session, &scope, ReadMethod::Batched)
    )?;
    names.sort_unstable();
    let is_same = |child: &ZnodePath| {
        let [known, read] = [live, &read].map(|tree| tree.find(child).map(|id| tree.content(id).mzxid));
        known == read
    };
    Ok(known().eq(&names) && scope.nodes.iter().all(is_same))
}
