//! The warnings about a plan's changes of Spring's properties.

use std::collections::BTreeSet;

use treekeeper_model::protect::Glob;
use treekeeper_model::spring::{is_in_root, items_of, list_of};
use treekeeper_model::{DesiredTree, LiveTree, NAMED_REVIEW_MAX, listed, printable};

use crate::plan::{Change, Plan};

/// Returns the warnings about the changed mounts, and about changed lists with ignored members; safe to print.
pub(super) fn warnings(plan: &Plan, desired: &DesiredTree, live: &LiveTree) -> Vec<String> {
    let changed = || {
        plan.changes
            .iter()
            .map(Change::path)
            .filter(|path| is_in_root(path))
    };
    let mounts = desired
        .mounted
        .iter()
        .filter(|mount| !mount.change_warnings.is_empty() && changed().any(|path| path.is_within(&mount.at)));
    let mut warnings: Vec<String> = mounts.flat_map(|mount| mount.change_warnings.clone()).collect();

    let has_ignored_member = |list: &&str| {
        let items = Glob::parse(&items_of(list))
            .map(|glob| glob.find(live))
            .unwrap_or_default();
        items
            .into_iter()
            .flat_map(|item| live.walk_from(item))
            .any(|id| desired.ownership.ignores(&live.path(id)))
    };
    let lists: BTreeSet<&str> = changed().filter_map(|path| list_of(path.as_str())).collect();
    let mixed: Vec<_> = lists
        .into_iter()
        .filter(has_ignored_member)
        .map(printable)
        .collect();
    if !mixed.is_empty() {
        let lists = listed(&mixed, NAMED_REVIEW_MAX);
        warnings.push(format!(
            "the changed list {lists} has ignored members, which keep their index: check that no item \
            gets another's, such as its password"
        ));
    }
    warnings
}
