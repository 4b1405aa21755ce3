//! A failed change that was rolled back, and how much of it a later commit would bring back.
//!
//! A fix often lies beside the fault, so a change is compared in parts: Solr configsets, and otherwise managed roots.

use std::collections::BTreeSet;

use treekeeper_model::{DesiredTree, NAMED_MAX, Revision, Share, ZnodePath, listed, printable};

use crate::solr::layout::{CONFIG_FILE, configset_of};

/// The difference between two commits, which has failed and is no longer live.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UndoneChange {
    pub since: Revision,
    pub failed: Revision,
    /// The names of the commits that made the change; safe to print.
    pub origin: String,
}

/// The parts of a failed change that a commit has left untouched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recurrence {
    pub is_whole: bool,
    /// The change with its commits and its first znodes, as a noun phrase; safe to print.
    pub description: String,
}

impl UndoneChange {
    /// Returns the parts that `next` would bring back, given the trees of `since` and `failed`.
    pub fn recurrence(
        &self,
        since: &DesiredTree,
        failed: &DesiredTree,
        next: &DesiredTree,
    ) -> Option<Recurrence> {
        let changed: Vec<(ZnodePath, ZnodePath)> = differing(since, failed, &ZnodePath::root())
            .into_iter()
            .filter(|path| is_written(path, since, failed))
            .filter_map(|path| {
                let definer = if failed.tree.find(&path).is_some() {
                    failed
                } else {
                    since
                };
                Some((part_of(&path, definer)?, path))
            })
            .collect();

        let mut untouched: BTreeSet<&ZnodePath> = changed.iter().map(|(part, _)| part).collect();
        untouched
            .retain(|part| differing(failed, next, part).is_empty() && has_same_rules(failed, next, part));

        let returning: Vec<_> = changed
            .iter()
            .filter(|(part, _)| untouched.contains(part))
            .map(|(_, path)| printable(path.as_str()))
            .collect();
        (!returning.is_empty()).then(|| Recurrence {
            is_whole: returning.len() == changed.len(),
            description: format!(
                "the change of {} from {}",
                listed(&returning, NAMED_MAX),
                self.origin
            ),
        })
    }
}

/// Returns the znodes at or below `top` that only one tree has, or whose data differ.
pub(crate) fn differing(one: &DesiredTree, other: &DesiredTree, top: &ZnodePath) -> BTreeSet<ZnodePath> {
    let mut paths = BTreeSet::new();
    for (tree, beside) in [(&one.tree, &other.tree), (&other.tree, &one.tree)] {
        let mut open = Vec::from_iter(tree.find(top).map(|id| (id, beside.find(top))));
        while let Some((id, twin)) = open.pop() {
            if twin.is_none_or(|twin| tree.content(id) != beside.content(twin)) {
                paths.insert(tree.path(id));
            }
            for child in tree.children(id) {
                open.push((child, twin.and_then(|twin| beside.child(twin, tree.name(child)))));
            }
        }
    }
    paths.retain(|path| has_same_json(one, other, path) != Some(true));
    paths
}

/// Returns whether a znode that is shared as JSON differs only in ways that no sync writes.
fn has_same_json(one: &DesiredTree, other: &DesiredTree, path: &ZnodePath) -> Option<bool> {
    let keys = other.ownership.keys_at(path)?;
    let [one, other] = [one, other].map(|commit| Some(&commit.tree.content(commit.tree.find(path)?).data));
    Some(keys.are_equal(one?, other?))
}

/// Returns whether a sync writes a znode in which the commits differ.
fn is_written(path: &ZnodePath, since: &DesiredTree, failed: &DesiredTree) -> bool {
    match failed.ownership.share(path) {
        Some(Share::Ignore) => false,
        Some(Share::CreateOnly) => since.tree.find(path).is_none(),
        Some(Share::MountIgnore) | None => true,
    }
}

/// Returns the configset of a znode, or else its managed root.
fn part_of(path: &ZnodePath, commit: &DesiredTree) -> Option<ZnodePath> {
    let root = ZnodePath::root().join(commit.root_of(path)?);
    let is_configset =
        |top: &ZnodePath| commit.tree.find(&top.join(CONFIG_FILE)).is_some() || root.is_within(top);
    Some(configset_of(path).filter(is_configset).unwrap_or(root))
}

/// Returns whether two commits sync the znodes of a part by the same rules.
fn has_same_rules<'a>(one: &'a DesiredTree, other: &'a DesiredTree, part: &ZnodePath) -> bool {
    let rules = |commit: &'a DesiredTree| {
        let mounts = commit
            .mounted
            .iter()
            .filter(|mount| mount.at.is_within(part) || part.is_within(&mount.at));
        let acls = commit
            .acl_rules
            .iter()
            .flat_map(|rule| rule.paths.iter().map(|glob| (glob, &rule.grant)));
        (
            commit.on_drift,
            commit.root_of(part).and_then(|root| commit.roots.get(root)),
            Vec::from_iter(mounts.map(|mount| (&mount.at, mount.trims))),
            Vec::from_iter(commit.ownership.rules().iter().filter(|rule| rule.overlaps(part))),
            Vec::from_iter(
                commit
                    .ownership
                    .json()
                    .iter()
                    .filter(|rule| rule.glob.overlaps(part)),
            ),
            Vec::from_iter(acls.filter(|(glob, _)| glob.overlaps(part))),
        )
    };
    rules(one) == rules(other)
}
