//! The plan of `restore`: znodes of a backup are put back, and nothing else is touched.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::backup::OriginalZnode;
use treekeeper_model::{Failure, LiveTree, SharedBytes, ZnodePath, json_object};
use treekeeper_plan::{Change, Plan};

use crate::operation::types::denial;
use crate::operation::{Receipt, Restore, Scope};

/// Returns the saved znodes and their ancestors, parents first.
fn with_ancestors(originals: &[OriginalZnode]) -> BTreeSet<ZnodePath> {
    let line = |original: &OriginalZnode| original.path.and_ancestors();
    originals.iter().flat_map(line).collect()
}

/// Returns the znodes to read for a restore.
pub(crate) fn scope(originals: &[OriginalZnode]) -> Scope {
    Scope::new(Vec::new(), with_ancestors(originals).into_iter().collect())
}

/// Returns the changes that put the znodes back; an ancestor that is gone and was not saved is created empty.
pub(crate) fn plan(restore: &Restore, live: &LiveTree) -> Result<Plan, Failure> {
    // Entries that saved only an ACL have no data to restore; the ACL phase handles them.
    let absent = restore
        .parents
        .iter()
        .filter(|it| it.replaced.is_data() && live.find(&it.path).is_none());
    let with_data: Vec<OriginalZnode> = restore
        .znodes
        .iter()
        .filter(|it| it.replaced.is_data())
        .cloned()
        .collect();
    let originals = with_data.iter().chain(absent);
    let saved: BTreeMap<&ZnodePath, &OriginalZnode> = originals.map(|it| (&it.path, it)).collect();

    let found = |path: &ZnodePath| live.find(path).map(|id| live.content(id));
    let mut plan = Plan::default();
    let mut sets = Vec::new();
    let mut parents = BTreeMap::new();
    for path in with_ancestors(&with_data) {
        let data = saved
            .get(&path)
            .map(|original| restored_data(restore, original, found(&path).map(|node| &node.data)));
        match (found(&path), data) {
            (None, data) => {
                let parent = path.parent().filter(|parent| !parent.is_root());
                parents.extend(parent.and_then(|parent| Some((parent.clone(), found(&parent)?.czxid))));
                let data = data.unwrap_or_default();
                plan.changes.push(Change::Create { path, data });
            }
            // This is an ancestor that still exists.
            (Some(_), None) => {}
            (Some(node), Some(_)) if node.is_unread() => return Err(denial::unread(&[path])),
            (Some(node), Some(data)) if node.data == data && node.data.is_null() == data.is_null() => {
                plan.unchanged += 1
            }
            (Some(node), Some(data)) => sets.push(Change::set(path, data, node)),
        }
    }

    plan.managed = plan.unchanged + sets.len();
    plan.parents = parents.into_iter().collect();
    plan.changes.append(&mut sets);
    Ok(plan)
}

/// Returns saved data with the application's keys as they are live. Only a deletion has lost any of them, so any
/// other absent key was removed by the application.
fn restored_data(restore: &Restore, original: &OriginalZnode, live: Option<&SharedBytes>) -> SharedBytes {
    let Some(mut keys) = restore
        .ownership
        .iter()
        .find_map(|ownership| ownership.keys_at(&original.path))
    else {
        return original.data.clone();
    };

    let live = live.cloned().unwrap_or_default();
    if original.is_deleted {
        let present = json_object(&live).unwrap_or_default();
        keys.0.retain(|key| present.get(key).is_some());
    }
    keys.merge(&original.data, &live)
}

/// Warns if a restore writes JSON without knowing which of its keys belong to an application.
pub(crate) fn warn_of_unknown_ownership(restore: &Restore, plan: &Plan, receipt: &mut Receipt) {
    if let Err(why) = &restore.ownership
        && !plan.changes.is_empty()
    {
        receipt.warn_once(format!(
            "the deployed commit cannot be read from git, so any keys listed in [ownership.json] are also \
             restored: {why}"
        ));
    }
}
