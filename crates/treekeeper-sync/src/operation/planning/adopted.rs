//! The part of an automatic rollback that git cannot provide: the znodes that existed before the failed commit began to
//! manage them.
//!
//! The target does not define them, so its plan would leave the failed data in place, or delete the znodes.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use treekeeper_model::acl::Acl;
use treekeeper_model::backup::OriginalZnode;
use treekeeper_model::{DesiredTree, LiveTree, NodeId, ZnodePath};
use treekeeper_plan::{Change, Plan};
use treekeeper_solr::layout::CONFIG_FILE;

use super::restore;
use super::undone::has_data_of;
use crate::operation::Restore;
use crate::operation::evaluate::Deployment;

impl Deployment<'_> {
    /// Changes the plan of an automatic rollback so that it returns adopted znodes to their earlier state.
    pub(crate) fn put_back_adopted(&self, plan: &mut Plan, live: &LiveTree) {
        let Some((target, failed)) = self.undone_trees() else {
            return;
        };
        // A znode is adopted if it is in a subtree that the failed commit defines and the target does not.
        // `originals` are the backups of those that the failed commit overwrote.
        let is_as_written = |id| {
            let path = live.path(id);
            match failed.ownership.keys_at(&path).zip(failed.tree.find(&path)) {
                Some((keys, written)) => {
                    keys.are_equal(&failed.tree.content(written).data, &live.content(id).data)
                }
                None => has_data_of(failed, live, id),
            }
        };
        let is_added = |id: NodeId| self.is_added_by_undone(live, id);
        let mut originals = self.adopted_originals();

        // Solr may use an adopted configset, so it stays, and loses only the files that the failed commit added.
        let configs = live
            .walk()
            .filter(|id| live.name(*id) == CONFIG_FILE && !self.is_created_by_undone(live, *id));
        let configsets = configs
            .map(|id| live.parent(id))
            .filter(|id| is_adopted(&live.path(*id), target, failed));
        let files: Vec<NodeId> = configsets
            .flat_map(|configset| live.walk_from(configset))
            .collect();
        let (added, older): (Vec<NodeId>, Vec<NodeId>) = files
            .into_iter()
            .partition(|id| live.walk_from(*id).all(is_added));
        let mut staying: BTreeSet<ZnodePath> = older.into_iter().map(|id| live.path(id)).collect();
        if self.on_drift().keeps() {
            staying.extend(originals.iter().map(|original| original.path.clone()));
        }
        // Drop the changes of the staying znodes. Drift that was kept earlier is set aside meanwhile, so that
        // it is not subtracted twice from the losses that the delete budget checks.
        let discounted = take(&mut plan.kept_drift);
        plan.keep_drift(|path| staying.contains(path));
        plan.discount_kept_drift(target);
        plan.kept_drift.extend(discounted);
        Change::sort(&mut plan.kept_drift);

        // A znode that another client has written since then is not ours to overwrite.
        let deleted: BTreeSet<ZnodePath> = plan
            .parts()
            .2
            .iter()
            .map(|change| change.path().clone())
            .collect();
        originals.retain(|original| {
            live.find(&original.path)
                .map_or(original.is_deleted, is_as_written)
                && !original.path.and_ancestors().any(|path| deleted.contains(&path))
        });
        // Plan the remaining originals like the restore of a backup; the planner ignores the number.
        let saved = Restore {
            number: 0,
            znodes: originals,
            parents: Vec::new(),
            ownership: Ok(failed.ownership.clone()),
            lacking: Vec::new(),
            is_rollback: true,
        };
        let restoring = restore::plan(&saved, live).unwrap_or_default();
        plan.changes.extend(restoring.changes);
        plan.parents.extend(restoring.parents);

        for id in added {
            let node = live.content(id);
            plan.changes.push(Change::Delete {
                path: live.path(id),
                version: node.version,
                czxid: node.czxid,
            });
        }
        Change::sort(&mut plan.changes);
    }

    /// Returns the saved ACLs of the adopted znodes that a plan creates again.
    pub(crate) fn adopted_acls(&self, plan: &Plan) -> BTreeMap<ZnodePath, Acl> {
        let originals = self.adopted_originals().into_iter();
        let is_created = |original: &OriginalZnode| {
            plan.parts()
                .0
                .iter()
                .any(|change| *change.path() == original.path)
        };
        originals
            .filter(is_created)
            .map(|original| (original.path, original.acl))
            .collect()
    }

    /// Returns the trees of the target and of the failed commit, if this is an automatic rollback.
    fn undone_trees(&self) -> Option<(&DesiredTree, &DesiredTree)> {
        let failed = self
            .tree_of(self.options.admission.undoes.as_ref()?)
            .or(self.deployed_tree())?;
        Some((self.desired, failed))
    }

    fn adopted_originals(&self) -> Vec<OriginalZnode> {
        let Some((target, failed)) = self.undone_trees() else {
            return Vec::new();
        };
        let overwritten = self.options.admission.overwritten.iter();
        overwritten
            .filter(|original| is_adopted(&original.path, target, failed))
            .cloned()
            .collect()
    }
}

/// Returns whether a znode is in a subtree that the failed commit defines and the target does not.
fn is_adopted(path: &ZnodePath, target: &DesiredTree, failed: &DesiredTree) -> bool {
    let top = path
        .and_ancestors()
        .take_while(|path| target.tree.find(path).is_none())
        .last();
    top.is_some_and(|top| failed.tree.find(&top).is_some())
}
