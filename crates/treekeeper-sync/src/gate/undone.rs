//! A failed change that was rolled back, and how much of it a later commit would bring back.
//!
//! A fix often lies beside the fault, so a change is compared in parts: Solr configsets, and otherwise managed roots.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::{
    DesiredTree, NAMED_BRIEF_MAX, NAMED_MAX, Revision, Share, Text, Value, ZnodePath, decode, listed,
    printable, write_json,
};

use crate::solr::layout::{CONFIG_FILE, configset_of};

/// The difference between two commits, which has failed and is no longer live.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UndoneChange {
    pub since: Revision,
    pub failed: Revision,
    /// The commits that made the change, as far as they are known.
    pub origins: Vec<ChangeOrigin>,
}

/// A commit of a failed change, with its znodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChangeOrigin {
    /// Safe to print.
    pub name: String,
    pub znodes: Vec<String>,
    /// Whether it has changed more znodes than those.
    pub is_partial: bool,
}

/// The znodes of a failed change that a commit would bring back unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recurrence {
    /// Whether the commit has left every part of the change untouched.
    pub is_whole: bool,
    /// A noun phrase for each commit whose znodes return; safe to print.
    pub changes: Vec<String>,
}

impl UndoneChange {
    /// Returns a change whose commits are unknown.
    pub fn between(since: &Revision, failed: &Revision) -> UndoneChange {
        UndoneChange {
            since: since.clone(),
            failed: failed.clone(),
            origins: Vec::new(),
        }
    }

    /// Returns the change that the rollback to the deployed commit has undone, whether or not it had failed.
    pub fn of_last_rollback(cluster: &ClusterReading) -> Option<UndoneChange> {
        let undone = cluster.state.state()?.undone_deployment()?;
        Some(UndoneChange::between(&cluster.current()?, &undone.commit))
    }

    /// Returns the znodes that `next` would bring back, given the trees of `since` and `failed`; `None` if the change
    /// is one of ACL rules alone.
    pub fn recurrence(
        &self,
        since: &DesiredTree,
        failed: &DesiredTree,
        next: &DesiredTree,
    ) -> Option<Recurrence> {
        let changed = changed_znodes(since, failed);
        if changed.is_empty() {
            return (since.acl_rules == failed.acl_rules).then(Recurrence::default);
        }

        let parts: BTreeSet<ZnodePath> = changed
            .iter()
            .filter_map(|path| part_of(path, definer(path, since, failed)))
            .collect();
        let is_whole = parts
            .iter()
            .all(|part| differing(failed, next, part).is_empty() && has_same_rules(failed, next, part));

        let touched = differing(failed, next, &ZnodePath::root());
        let mut by_origin: BTreeMap<String, Vec<_>> = BTreeMap::new();
        let returns = |path: &&ZnodePath| !touched.contains(*path) || keeps_edit(path, [since, failed, next]);
        for path in changed.iter().filter(returns) {
            let paths = by_origin.entry(self.origin_of(path)).or_default();
            paths.push(printable(path.as_str()));
        }

        let changes = by_origin
            .iter()
            .map(|(origin, paths)| format!("the change to {} from {origin}", listed(paths, NAMED_MAX)));
        Some(Recurrence {
            is_whole,
            changes: changes.collect(),
        })
    }

    /// Names the commits that are known to have changed a znode, or else the whole range.
    fn origin_of(&self, path: &ZnodePath) -> String {
        let names = |is_origin: &dyn Fn(&ChangeOrigin) -> bool| -> Vec<&str> {
            let origins = self.origins.iter().filter(|origin| is_origin(origin));
            origins.map(|origin| origin.name.as_str()).collect()
        };
        let listing = names(&|origin| origin.znodes.iter().any(|znode| znode == path.as_str()));
        if !listing.is_empty() {
            return listed(&listing, NAMED_BRIEF_MAX);
        }

        // Every znode has an origin, so an unlisted one belongs to the only origin that has any.
        match names(&|origin| origin.is_partial)[..] {
            [only] => only.to_owned(),
            _ => format!("{:.12}..{:.12}", self.since, self.failed),
        }
    }
}

impl Recurrence {
    /// Returns the first changes as one noun phrase; safe to print.
    pub fn description(&self) -> String {
        listed(&self.changes, NAMED_BRIEF_MAX)
    }
}

/// Returns the managed znodes that a sync from one commit to another writes.
pub fn changed_znodes(before: &DesiredTree, after: &DesiredTree) -> BTreeSet<ZnodePath> {
    let mut paths = differing(before, after, &ZnodePath::root());
    paths.retain(|path| {
        is_written(path, before, after) && definer(path, before, after).root_of(path).is_some()
    });
    paths
}

/// Returns whether the last of three commits changes a znode, but none of the lines or properties that the second has.
fn keeps_edit(path: &ZnodePath, commits: [&DesiredTree; 3]) -> bool {
    let [Some(since), Some(failed), Some(next)] =
        commits.map(|commit| entries_of(path, commit).map(BTreeSet::from_iter))
    else {
        return false;
    };
    let mut edited = since.symmetric_difference(&failed).peekable();
    edited.peek().is_some() && edited.all(|entry| next.contains(entry) == failed.contains(entry))
}

/// Returns the lines of a mounted znode, or else its properties.
pub fn entries_of(path: &ZnodePath, commit: &DesiredTree) -> Option<Vec<Vec<u8>>> {
    let data = &commit.tree.content(commit.tree.find(path)?).data;
    if commit.is_mounted(path) {
        return Some(data.split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect());
    }

    let entry = |(key, value): &(Text, Value)| {
        let mut entry = format!("{}=", key.to_str_lossy()).into_bytes();
        write_json(value, &mut entry);
        entry
    };
    Some(decode(data).into_properties().iter().map(entry).collect())
}

/// Returns the later commit, unless it has deleted the znode.
fn definer<'a>(path: &ZnodePath, before: &'a DesiredTree, after: &'a DesiredTree) -> &'a DesiredTree {
    if after.tree.find(path).is_some() {
        after
    } else {
        before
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
