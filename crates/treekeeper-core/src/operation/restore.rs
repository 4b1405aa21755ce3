//! The plan of `restore`: znodes of a backup are put back, and nothing else is touched.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use super::{Edit, EditOptions, Failure, Goal, Operation, Scope, denial};
use crate::model::acl::Acl;
use crate::model::backup::Original;
use crate::model::{LiveTree, SharedBytes, ZnodePath};
use crate::plan::{Change, Plan};

impl Operation {
    /// Returns the znodes to put back, if this is a restore.
    pub(super) fn restored(&self) -> Option<&[Original]> {
        match &self.goal {
            Goal::Edit(EditOptions {
                edit: Edit::Restore(originals),
                ..
            }) => Some(originals),
            _ => None,
        }
    }

    /// Returns the saved ACLs of the znodes that a restore writes.
    pub(super) fn restored_acls(&self, plan: &Plan) -> BTreeMap<ZnodePath, Acl> {
        let Some(originals) = self.restored() else {
            return BTreeMap::new();
        };
        let written: BTreeSet<&ZnodePath> = plan.changes.iter().map(Change::path).collect();
        let originals = originals.iter().filter(|it| written.contains(&it.path));
        originals.map(|it| (it.path.clone(), it.acl.clone())).collect()
    }
}

/// Returns the saved znodes and their ancestors, parents first.
fn with_ancestors(originals: &[Original]) -> BTreeSet<ZnodePath> {
    let line = |original: &Original| iter::successors(Some(original.path.clone()), ZnodePath::parent);
    originals.iter().flat_map(line).collect()
}

/// Returns what must be read.
pub(super) fn scope(originals: &[Original]) -> Scope {
    Scope::new(Vec::new(), with_ancestors(originals).into_iter().collect())
}

/// Returns the changes that put the znodes back; an ancestor that is gone and was not saved is created empty.
pub(super) fn plan(originals: &[Original], live: &LiveTree) -> Result<Plan, Failure> {
    let saved: BTreeMap<&ZnodePath, &SharedBytes> = originals.iter().map(|it| (&it.path, &it.data)).collect();
    let found = |path: &ZnodePath| live.find(path).map(|id| live.content(id));
    let (mut plan, mut sets, mut parents) = (Plan::default(), Vec::new(), BTreeMap::new());
    for path in with_ancestors(originals) {
        let data = saved.get(&path).map(|data| SharedBytes::clone(data));
        match (found(&path), data) {
            (None, data) => {
                let parent = path.parent().filter(|parent| !parent.is_root());
                parents.extend(parent.and_then(|it| Some((it.clone(), found(&it)?.czxid))));
                let data = data.unwrap_or_default();
                plan.changes.push(Change::Create { path, data });
            }
            (Some(_), None) => {}
            (Some(node), Some(_)) if node.is_unread() => return Err(denial::unread(&[path])),
            (Some(node), Some(data)) if node.data == data => plan.unchanged += 1,
            (Some(node), Some(data)) => sets.push(Change::Set {
                path,
                data,
                old: node.data.clone(),
                version: node.version,
                czxid: node.czxid,
            }),
        }
    }
    plan.managed = plan.unchanged + sets.len();
    plan.parents = parents.into_iter().collect();
    plan.changes.append(&mut sets);
    Ok(plan)
}
