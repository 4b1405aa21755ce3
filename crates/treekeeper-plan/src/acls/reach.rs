//! Matching of ACL rules against the znodes that the commit defines and the live znodes in the machine's scope.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::acl::Acl;
use treekeeper_model::backup::is_backup;
use treekeeper_model::protect::Glob;
use treekeeper_model::{DesiredTree, LiveTree, NodeId, Tree, ZnodePath, Zxid};

/// A znode and the ACL that it should have.
#[derive(Clone, Debug)]
pub struct Target {
    pub path: ZnodePath,
    pub acl: Arc<Acl>,
    /// The zxid that created the znode, and its ACL version; `None` if the znode does not exist.
    pub live: Option<(Zxid, i32)>,
    /// Whether `anyone` may be given more permissions here.
    pub is_in_scope: bool,
}

/// The ACL rules of a commit, with the scope from the machine configuration.
#[derive(Clone, Copy)]
pub struct AclMatcher<'a> {
    pub desired: &'a DesiredTree,
    pub scope: &'a [Glob],
    /// The path of `/hosts`, which is reserved.
    pub hosts: &'a ZnodePath,
}

impl AclMatcher<'_> {
    fn globs(&self) -> impl Iterator<Item = &Glob> {
        self.desired.acl_rules.iter().flat_map(|rule| &rule.paths)
    }

    /// Returns the topmost znodes that both a glob and the scope may match.
    fn overlaps(&self, glob: &Glob) -> Vec<ZnodePath> {
        let own = glob.prefix();
        let deeper = |scope: ZnodePath| match () {
            () if self.is_reserved(&own) && scope.is_root() => None,
            () if own.is_within(&scope) => Some(own.clone()),
            () => scope.is_within(&own).then_some(scope),
        };
        self.scope.iter().map(Glob::prefix).filter_map(deeper).collect()
    }

    /// Returns the subtrees outside the managed roots in which rules may match znodes; `/` stands for all subtrees that
    /// are not reserved.
    pub fn outside(&self) -> BTreeSet<ZnodePath> {
        let all = self.globs().flat_map(|glob| self.overlaps(glob));
        all.filter(|path| self.desired.root_of(path).is_none()).collect()
    }

    /// Returns the globs that can only match znodes which are neither the commit's nor in the scope.
    pub fn strays(&self) -> impl Iterator<Item = &Glob> {
        self.globs().filter(|glob| {
            let top = glob.prefix();
            let is_ours = self.desired.tree.find(&top).is_some() || self.desired.root_of(&top).is_some();
            !is_ours && self.overlaps(glob).is_empty()
        })
    }

    /// Returns whether a znode belongs to treekeeper, its agents or ZooKeeper.
    pub fn is_reserved(&self, path: &ZnodePath) -> bool {
        path.is_reserved() || path.is_within(self.hosts)
    }

    /// A wildcard never puts reserved znodes in the scope. Their entries come and go with every sync, and the ACL of a
    /// backup is its content, so only the two top levels count.
    fn is_in_scope(&self, path: &ZnodePath) -> bool {
        let mut globs = self.scope.iter().filter(|glob| glob.matches(path));
        if !self.is_reserved(path) {
            return !is_backup(path) && globs.next().is_some();
        }
        let is_lasting = path.names().count() <= 2 && path.names().next() != Some("zookeeper");
        is_lasting && globs.any(|glob| !glob.prefix().is_root())
    }

    /// Returns the znodes that rules match, by path, and the indexes of the rules that match no znode.
    ///
    /// `acls` has the ACL of each rule, `live` the managed roots, and `outside` the subtrees from
    /// [`AclMatcher::outside`]. If `only` is given, only its znodes are checked in the desired tree and in `live`.
    pub fn targets(
        &self,
        acls: &[Arc<Acl>],
        live: &LiveTree,
        outside: &LiveTree,
        only: Option<&BTreeSet<ZnodePath>>,
    ) -> (Vec<Target>, Vec<usize>) {
        let mut targets = Vec::new();
        let ownership = &self.desired.ownership;
        let mut add = |path: ZnodePath, rule: usize, live: Option<(Zxid, i32)>, is_in_scope: bool| {
            if !ownership.ignores(&path) {
                let acl = Arc::clone(&acls[rule]);
                targets.push(Target {
                    path,
                    acl,
                    live,
                    is_in_scope,
                });
            }
        };

        for (id, rule) in self.matches(&self.desired.tree, only) {
            let path = self.desired.tree.path(id);
            let is_in_scope = self.is_in_scope(&path);
            match live.find(&path).map(|id| live.content(id)) {
                None => add(path, rule, None, is_in_scope),
                Some(node) if node.ephemeral_owner.is_some() => {}
                // An ancestor that only leads to a mount is not managed once it exists.
                Some(_) if !is_in_scope && self.desired.root_of(&path).is_none() => {}
                Some(node) => add(path, rule, Some((node.czxid, node.acl_version)), is_in_scope),
            }
        }

        // Within the ACL scope, the rules also cover live znodes that the files do not define.
        if !self.scope.is_empty() {
            for (tree, only, is_managed) in [(live, only, true), (outside, None, false)] {
                for (id, rule) in self.matches(tree, only) {
                    let path = tree.path(id);
                    let node = tree.content(id);
                    let is_other = self.desired.tree.find(&path).is_none()
                        && self.desired.root_of(&path).is_some() == is_managed;
                    if is_other && node.ephemeral_owner.is_none() && self.is_in_scope(&path) {
                        add(path, rule, Some((node.czxid, node.acl_version)), true);
                    }
                }
            }
        }
        targets.sort_by(|one, other| one.path.cmp(&other.path));

        let is_used = |glob: &Glob| {
            let matches_live = |tree: &LiveTree| glob.matches_any(tree, |_| true);
            glob.matches_any(&self.desired.tree, |_| true)
                || (!self.scope.is_empty() && (matches_live(live) || matches_live(outside)))
        };
        let idle = (0..acls.len()).filter(|rule| !self.desired.acl_rules[*rule].paths.iter().any(is_used));
        (targets, idle.collect())
    }

    /// Returns the last rule that matches each node of a tree.
    fn matches<T>(&self, tree: &Tree<T>, only: Option<&BTreeSet<ZnodePath>>) -> BTreeMap<NodeId, usize> {
        let only: Option<Vec<_>> =
            only.map(|paths| paths.iter().filter_map(|path| tree.find(path)).collect());
        let mut matches = BTreeMap::new();
        for (place, rule) in self.desired.acl_rules.iter().enumerate() {
            let found = rule
                .paths
                .iter()
                .flat_map(|glob| glob.find_among(tree, only.as_deref()));
            matches.extend(found.filter(|id| *id != tree.root()).map(|id| (id, place)));
        }
        matches
    }
}
