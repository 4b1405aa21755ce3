//! The ACLs of a live subtree, as an export needs them.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::acl::Identity;
use treekeeper_model::{Subtrees, ZnodePath};
use treekeeper_report::acl_rules::{ExportedRules, KnownIdentities, LiveAcls};
use treekeeper_session::{self as zk, Session, ZkError};
use treekeeper_sync::operation::Scope;

use super::Subtree;

impl Subtree {
    /// Reads the ACLs of the subtree and of its parent.
    ///
    /// # Errors
    /// Fails if the session is lost.
    pub async fn acls(&self, session: &Session) -> Result<LiveAcls, ZkError> {
        let paths = self.tree.walk_from(self.node()).map(|id| self.tree.path(id));
        let paths = self.path.parent().into_iter().chain(paths);
        let found = zk::complete_acls(session, &self.seen_acls, &self.tree, paths).await?;
        Ok(LiveAcls(found))
    }

    /// Returns rules that describe all ACLs.
    pub fn acl_rules(&self, acls: &LiveAcls, known: &KnownIdentities) -> ExportedRules {
        let with_acl = |path: ZnodePath| acls.0.get(&path).cloned().map(|acl| (path, acl));
        ExportedRules::of(self.exported_paths().into_iter().filter_map(with_acl), known)
    }

    /// Returns the rules for the ACLs that a mount of the readable znodes would not inherit.
    pub fn mount_rules(&self, acls: &LiveAcls, known: &KnownIdentities) -> ExportedRules {
        let is_mounted = |path: &ZnodePath| {
            let node = self.tree.find(path).map(|id| self.tree.content(id));
            node.is_some_and(|node| !node.is_unread() && node.ephemeral_owner.is_none())
        };
        let mut mounted = acls.clone();
        mounted
            .0
            .retain(|path, _| !path.is_within(&self.path) || is_mounted(path));
        ExportedRules::of_exceptions(&mounted, &self.copied(), known)
    }

    /// Returns the znodes whose ACLs differ from their parents'.
    pub fn with_own_acls(&self, acls: &LiveAcls) -> Vec<ZnodePath> {
        let mut paths = self.exported_paths();
        paths.retain(|path| acls.differs_from_parent(path));
        paths
    }

    /// Returns the znodes that not everyone can read, unless they inherit that within the subtree.
    pub fn closed(&self, acls: &LiveAcls) -> BTreeSet<ZnodePath> {
        let copied = self.copied();
        let readable = self
            .tree
            .walk_from(self.node())
            .filter(|id| !self.tree.content(*id).is_unread());
        let paths = readable.map(|id| self.tree.path(id));
        paths
            .filter(|path| !path.is_root() && acls.is_closed_by_itself(path, &copied))
            .collect()
    }

    /// Returns the persistent znodes, without the root and without reserved znodes that were not asked for.
    pub fn exported_paths(&self) -> Vec<ZnodePath> {
        let nodes = self.tree.walk_from(self.node());
        let lasting = nodes.filter(|id| self.tree.content(*id).ephemeral_owner.is_none());
        let mut paths: Vec<ZnodePath> = lasting.map(|id| self.tree.path(id)).collect();
        paths.retain(|path| !path.is_root() && (!path.is_reserved() || self.path.is_reserved()));
        paths
    }

    fn copied(&self) -> Subtrees {
        let mut copied = Subtrees::default();
        copied.insert(self.path.clone());
        copied
    }
}

/// Returns the session's identities, with the principals of the machine configuration.
///
/// # Errors
/// Fails if the session is lost.
pub async fn known_identities(
    session: &Session,
    principals: BTreeMap<String, Vec<Identity>>,
) -> Result<KnownIdentities, ZkError> {
    let survey = zk::survey(session, Scope::default()).await?;
    Ok(KnownIdentities {
        session: survey.session.unwrap_or_default(),
        principals,
    })
}

/// Reads the ACLs of these znodes and of their parents.
pub(crate) async fn live_acls(session: &Session, paths: Vec<ZnodePath>) -> Result<LiveAcls, ZkError> {
    let mut all: BTreeSet<ZnodePath> = paths.iter().filter_map(ZnodePath::parent).collect();
    all.extend(paths);
    let paths = Vec::from_iter(all);
    let found = zk::found_acls(session, &paths).await?;
    Ok(LiveAcls(paths.into_iter().zip(found).collect()))
}
