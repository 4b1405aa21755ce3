//! Reads the input of `blame` from the cluster.

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::history::Entry;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{LiveNode, LiveTree, Ownership, Problem, Properties, ZnodePath, decode};
use treekeeper_secrets::Neighbors;
use treekeeper_session::{self as zk, Session, ZkError};
use treekeeper_sync::operation::{Depth, Scope};

/// A live znode, with the cluster's state and deployment history.
pub struct BlameInput {
    pub(crate) path: ZnodePath,
    pub(crate) cluster: ClusterReading,
    /// Oldest first.
    pub(crate) history: Vec<Entry>,
    pub(crate) live: Option<LiveNode>,
    /// Whether an ACL forbids reading the znode.
    pub(crate) is_denied: bool,
    /// The live znode with the neighbors that can make it secret.
    pub(crate) around: LiveTree,
    /// Whether each property's last change is looked up, and the newest of them counts as the znode's.
    pub(crate) blames_properties: bool,
}

impl BlameInput {
    /// Reads the cluster, the deployment history and the znode.
    ///
    /// # Errors
    /// Fails on NoAuth or a lost session.
    pub async fn read(session: &Session, path: &ZnodePath) -> Result<BlameInput, Problem> {
        let cluster = zk::read_cluster(session, Depth::Versions).await?;
        let recorded = zk::read_history(session).await?.known()?.clone().into_iter();
        let mut entries: Vec<_> = recorded
            .filter_map(|recorded| Some((recorded.number, recorded.entry.ok()?)))
            .collect();
        entries.sort_by_key(|(number, _)| *number);
        let scope = Scope::new(Vec::new(), [vec![path.clone()], Neighbors::paths(path)].concat());
        let tree = zk::observe_expecting(session, &scope, None).await?;
        let node = tree.find(path).map(|id| tree.content(id).clone());
        Ok(BlameInput {
            path: path.clone(),
            cluster,
            history: entries.into_iter().map(|(_, entry)| entry).collect(),
            is_denied: node.as_ref().is_some_and(LiveNode::is_unread),
            live: node.filter(|node| !node.is_unread()),
            around: tree,
            blames_properties: false,
        })
    }

    /// Returns the commit whose files are read: the requested one, else the deployed one.
    ///
    /// # Errors
    /// No commit is deployed.
    pub fn wanted(&self, requested: Option<&str>) -> Result<String, Problem> {
        match (requested, self.cluster.deployed()) {
            (Some(revision), _) => Ok(revision.to_owned()),
            (None, Some(deployed)) => Ok(deployed.as_str().to_owned()),
            (None, None) => Err(Problem::error("no commit is deployed")
                .with_code(Code::NO_REVISION)
                .with_remedy(Fix::NameCommit)),
        }
    }

    /// Checks that the znode could be read, unless it is ignored.
    pub(crate) fn check_readable(&self, ownership: &Ownership) -> Result<(), ZkError> {
        let action = "reading";
        let path = self.path.as_str().to_owned();
        if self.is_denied && !ownership.ignores(&self.path) {
            Err(ZkError::Denied { action, path })
        } else {
            Ok(())
        }
    }

    pub(crate) fn live_properties(&self) -> Option<Properties> {
        let live = self.live.as_ref()?;
        Some(decode(&live.data).into_properties())
    }
}
