//! The warnings about the mounted files that a plan changes.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::protect::Glob;
use treekeeper_model::spring::{is_in_root, items_of, list_of};
use treekeeper_model::{DesiredTree, LiveTree, Mounted, NAMED_REVIEW_MAX, ZnodePath, listed, printable};
use treekeeper_plan::{Change, Plan};
use treekeeper_sources::is_stray;

/// Returns the warnings about the mounts that a plan changes; safe to print.
pub(super) fn warnings(plan: &Plan, desired: &DesiredTree, live: &LiveTree) -> Vec<String> {
    // Each changed mount, and whether the plan writes one of its metadata files.
    let mut changed: BTreeMap<&ZnodePath, (&Mounted, bool)> = BTreeMap::new();
    for change in &plan.changes {
        let Some(mount) = desired.mount_of(change.path()) else {
            continue;
        };
        let (_, writes_stray) = changed.entry(&mount.at).or_insert((mount, false));
        if !mount.warnings.strays.is_empty() && change.data().is_some() {
            *writes_stray |= is_stray(change.path().as_str());
        }
    }

    let mut warnings = Vec::new();
    for (mount, writes_stray) in changed.values() {
        warnings.extend_from_slice(&mount.warnings.keys);
        if *writes_stray {
            warnings.extend_from_slice(&mount.warnings.strays);
        }
    }
    for (has_other_profiles, lacked) in [(true, "no key for the mount's `profiles`"), (false, "no keys")] {
        let mounts = changed
            .values()
            .filter(|(mount, _)| mount.warnings.has_other_profiles == has_other_profiles);
        warnings.extend(of_empty_files(
            mounts.map(|(mount, _)| &mount.at),
            desired,
            lacked,
        ));
    }
    warnings.extend(of_mixed_lists(plan, desired, live));
    warnings
}

/// Warns of the changed files of a directory that define no key.
fn of_empty_files<'a>(
    changed: impl Iterator<Item = &'a ZnodePath>,
    desired: &DesiredTree,
    lacked: &str,
) -> Option<String> {
    let is_empty = |root: &&ZnodePath| {
        let node = desired.tree.find(root);
        // The keys of a file that was not decrypted are unknown.
        node.is_some_and(|id| desired.tree.children(id).is_empty())
            && desired.is_file_of_directory(root)
            && desired
                .encrypted
                .get(*root)
                .is_none_or(|it| it.plaintext.fault().is_none())
    };
    let empty: Vec<_> = changed
        .filter(is_empty)
        .map(|root| printable(root.as_str()))
        .collect();
    let verb = match empty.len() {
        0 => return None,
        1 => "becomes empty, because its file has",
        _ => "become empty, because their files have",
    };
    let roots = listed(&empty, NAMED_REVIEW_MAX);
    Some(format!("{roots} {verb} {lacked}"))
}

/// Warns of Spring's changed lists that have ignored members.
fn of_mixed_lists(plan: &Plan, desired: &DesiredTree, live: &LiveTree) -> Option<String> {
    let has_ignored_member = |list: &&str| {
        let items = Glob::parse(&items_of(list))
            .map(|glob| glob.find(live))
            .unwrap_or_default();
        items
            .into_iter()
            .flat_map(|item| live.walk_from(item))
            .any(|id| desired.ownership.ignores(&live.path(id)))
    };
    let changed = plan
        .changes
        .iter()
        .map(Change::path)
        .filter(|path| is_in_root(path));
    let lists: BTreeSet<&str> = changed.filter_map(|path| list_of(path.as_str())).collect();
    let mixed: Vec<_> = lists
        .into_iter()
        .filter(has_ignored_member)
        .map(printable)
        .collect();
    if mixed.is_empty() {
        return None;
    }
    let lists = listed(&mixed, NAMED_REVIEW_MAX);
    Some(format!(
        "the changed list {lists} has ignored members, which keep their index: check that each member, such \
         as a password, still belongs to the correct item"
    ))
}
