//! A failed change that was rolled back, and how much of it a later commit would bring back.
//!
//! A commit repeats the change if it has every edit of it, whatever else it changes. Only in a configset that Solr has
//! refused does any edit count as a fix, because Solr judges that one too.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::protect::Glob;
use treekeeper_model::{
    DesiredTree, JsonRule, NAMED_BRIEF_MAX, NAMED_MAX, OwnershipRule, Revision, RootScope, Share, Text,
    Value, ZnodePath, decode, listed, printable, write_json,
};

use super::edits::{Versions, has_edits};

/// The end of the refusal of a commit that has a whole failed change.
pub const ADDITION_NEEDS_RETRY: &str = "a fix that only adds something needs `retry`";

/// The difference between two commits, which has failed and is no longer live.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UndoneChange {
    pub since: Revision,
    pub failed: Revision,
    /// The commits that made the change, as far as they are known.
    pub origins: Vec<ChangeOrigin>,
    /// The configsets whose reload Solr has refused.
    pub refused_configsets: Vec<ZnodePath>,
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
    /// Whether the commit has every edit of the change, and leaves the refused configsets as they failed.
    pub is_whole: bool,
    /// A noun phrase for each commit whose znodes return; safe to print.
    pub changes: Vec<String>,
}

/// One rule by which a commit's znodes are synced.
#[derive(PartialEq)]
enum Rule<'a> {
    Root(&'a str, RootScope),
    Mount { at: &'a ZnodePath, trims: bool },
    Ownership(&'a OwnershipRule),
    Json(&'a JsonRule),
    Acl(&'a Glob, &'a BTreeMap<String, i32>),
}

impl UndoneChange {
    /// Returns a change whose commits are unknown.
    pub fn between(since: &Revision, failed: &Revision) -> UndoneChange {
        UndoneChange {
            since: since.clone(),
            failed: failed.clone(),
            origins: Vec::new(),
            refused_configsets: Vec::new(),
        }
    }

    /// Returns the change that the rollback to the deployed commit has undone, whether or not it had failed.
    pub fn of_last_rollback(cluster: &ClusterReading) -> Option<UndoneChange> {
        let undone = cluster.known_state()?.undone_deployment()?;
        Some(UndoneChange::between(&cluster.current()?, &undone.commit))
    }

    /// Returns the znodes that `next` would bring back, given the trees of `since` and `failed`; `None` if the change
    /// only reorders ACL rules.
    pub fn recurrence(
        &self,
        since: &DesiredTree,
        failed: &DesiredTree,
        next: &DesiredTree,
    ) -> Option<Recurrence> {
        let commits = Versions { since, failed, next };
        let rules = commits.map(|commit| rules_of(commit, &ZnodePath::root()));
        let changed = changed_znodes(since, failed);
        let edited_rules = edited_rules(&rules.since, &rules.failed);
        if changed.is_empty() && edited_rules.is_empty() {
            return (since.acl_rules == failed.acl_rules).then(Recurrence::default);
        }

        // A znode that the next commit leaves to an application does not return.
        let written = changed_znodes(since, next);
        let returns = |path: &&ZnodePath| written.contains(*path) && has_edits(path, commits);
        let returning = Vec::from_iter(changed.iter().filter(returns));
        let has_rules = rules.next == rules.failed
            || edited_rules
                .iter()
                .all(|rule| rules.next.contains(rule) == rules.failed.contains(rule));
        let has_edited_configset = self.refused_configsets.iter().any(|configset| {
            !differing(failed, next, configset).is_empty()
                || rules_of(failed, configset) != rules_of(next, configset)
        });

        let mut by_origin: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for path in &returning {
            let paths = by_origin.entry(self.origin_of(path)).or_default();
            paths.push(printable(path.as_str()));
        }
        if changed.is_empty() && has_rules {
            by_origin.insert(self.origin_of_rules(), vec!["the rules".into()]);
        }

        let changes = by_origin
            .iter()
            .map(|(origin, paths)| format!("the change to {} from {origin}", listed(paths, NAMED_MAX)));
        Some(Recurrence {
            is_whole: returning.len() == changed.len() && has_rules && !has_edited_configset,
            changes: changes.collect(),
        })
    }

    /// Names the commit of a change of rules alone if there is only one, or else the whole range.
    fn origin_of_rules(&self) -> String {
        match &self.origins[..] {
            [only] => only.name.clone(),
            _ => self.range(),
        }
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
            _ => self.range(),
        }
    }

    fn range(&self) -> String {
        format!("{:.12}..{:.12}", self.since, self.failed)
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

/// Returns the lines of a mounted znode, or else its properties.
pub fn entries_of(path: &ZnodePath, commit: &DesiredTree) -> Option<Vec<Vec<u8>>> {
    let data = commit.data_at(path)?;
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
    let [one, other] = [one, other].map(|commit| commit.data_at(path));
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

/// Returns the rules by which a commit syncs a subtree.
fn rules_of<'a>(commit: &'a DesiredTree, top: &ZnodePath) -> Vec<Rule<'a>> {
    let overlaps = |path: &ZnodePath| path.is_within(top) || top.is_within(path);
    let mut rules = Vec::new();
    for (root, scope) in commit.roots.iter() {
        if overlaps(&ZnodePath::root().join(root)) {
            rules.push(Rule::Root(root, *scope));
        }
    }
    for mount in commit.mounted.iter().filter(|mount| overlaps(&mount.at)) {
        rules.push(Rule::Mount {
            at: &mount.at,
            trims: mount.trims,
        });
    }

    let owned = commit.ownership.rules().iter();
    rules.extend(owned.filter(|rule| rule.overlaps(top)).map(Rule::Ownership));
    let shared = commit.ownership.json().iter();
    rules.extend(shared.filter(|rule| rule.glob.overlaps(top)).map(Rule::Json));
    for rule in commit.acl_rules.iter() {
        let globs = rule.paths.iter().filter(|glob| glob.overlaps(top));
        rules.extend(globs.map(|glob| Rule::Acl(glob, &rule.grant)));
    }
    rules
}

/// Returns the rules that only one of two commits has.
fn edited_rules<'a, 'b>(since: &'b [Rule<'a>], failed: &'b [Rule<'a>]) -> Vec<&'b Rule<'a>> {
    // There can be thousands, so leave out the common beginning and end before searching.
    let is_same = |(one, other): &(&Rule, &Rule)| one == other;
    let start = since.iter().zip(failed).take_while(is_same).count();
    let backwards = since[start..].iter().rev().zip(failed[start..].iter().rev());
    let end = backwards.take_while(is_same).count();

    let removed = since[start..since.len() - end].iter();
    let added = failed[start..failed.len() - end].iter();
    let removed = removed.filter(|rule| !failed.contains(rule));
    removed
        .chain(added.filter(|rule| !since.contains(rule)))
        .collect()
}
