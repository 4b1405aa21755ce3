//! The plan of `restore`: znodes of a backup are put back, and nothing else is touched.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::sync::Arc;

use super::{Edit, Failure, Goal, Operation, Restore, Scope, denial};
use crate::model::acl::{ADMIN, Acl, CREATE, Identity, READ};
use crate::model::backup::OriginalZnode;
use crate::model::{LiveTree, NAMED_MAX, SecretPaths, SharedBytes, ZnodePath, listed, printable};
use crate::plan::acls::{AclChange, AclPlan, DeferredAcl, FoundAcl, SetAcl};
use crate::plan::{Change, Plan};

impl Operation {
    /// Returns the znodes to put back, if this is a restore.
    pub(super) fn restored(&self) -> Option<&Restore> {
        let Goal::Edit(options) = &self.goal else {
            return None;
        };
        match &options.edit {
            Edit::Restore(restore) => Some(restore),
            _ => None,
        }
    }

    /// Returns the saved ACLs of the znodes that a restore or an automatic rollback puts back.
    pub(super) fn restored_acls(&self, plan: &Plan) -> BTreeMap<ZnodePath, Acl> {
        let Some(restore) = self.restored() else {
            return self.adopted_acls(plan);
        };
        let written: BTreeSet<&ZnodePath> = plan.changes.iter().map(Change::path).collect();
        let originals = restore.znodes.iter().chain(&restore.parents).filter(|original| {
            original.replaced.is_data()
                && written.contains(&original.path)
                && plan.acls.change_at(&original.path).is_none()
        });
        let mut acls: BTreeMap<_, _> = originals
            .map(|original| (original.path.clone(), original.acl.clone()))
            .collect();
        let created: BTreeSet<&ZnodePath> = plan.parts().0.iter().map(Change::path).collect();
        let closings = plan
            .acls
            .closings
            .iter()
            .filter(|it| created.contains(&it.call.path));
        acls.extend(closings.map(|it| (it.call.path.clone(), it.interim.clone())));
        acls
    }

    /// Returns the deleted parents of a restore's znodes whose saved ACLs may not let us create children.
    pub(super) fn closed_parents(&self) -> Vec<&OriginalZnode> {
        let all = self
            .restored()
            .into_iter()
            .flat_map(|it| it.znodes.iter().chain(&it.parents));
        let parents: BTreeSet<ZnodePath> = all.clone().filter_map(|it| it.path.parent()).collect();
        let is_closed =
            |original: &&OriginalZnode| original.is_deleted && original.acl.granted_to(&[]) & CREATE == 0;
        all.filter(|it| parents.contains(&it.path))
            .filter(is_closed)
            .collect()
    }

    /// Adds the ACL changes that temporarily let a restore create children where the ACL gives us no CREATE.
    ///
    /// `session` and `own` are our identities, and `found` has the ACLs of the parents.
    pub(super) fn open_parents(
        &self,
        plan: &mut Plan,
        session: &[Identity],
        own: &[Identity],
        found: &BTreeMap<ZnodePath, FoundAcl>,
    ) {
        let interim = |acl: &Acl| {
            let anyone = own.is_empty().then(Identity::anyone);
            let us = own.iter().cloned().chain(anyone).map(|it| (it, CREATE | ADMIN));
            Acl::of_grants(acl.grants().chain(us))
        };
        // An ACL that seems to give us nothing names us in a way that we cannot recognize.
        let is_closed = |acl: &Acl| acl.granted_to(session) & (READ | CREATE) == READ;

        // A deleted parent is created with the interim ACL, and gets its saved ACL afterwards.
        for original in self.closed_parents() {
            let path = original.path.clone();
            let acl = original.acl.restorable(!own.is_empty());
            let version = match found.get(&path) {
                _ if !is_closed(&acl) || (original.acl.is_masked() && !own.is_empty()) => continue,
                Some(FoundAcl::Absent) => 0,
                // An interrupted restore has created it.
                Some(FoundAcl::Present(live)) if live.acl.is_same_as(&interim(&acl)) => live.version,
                _ => continue,
            };
            let interim = interim(&acl);
            let acl = Arc::new(acl);
            let call = SetAcl { path, acl, version };
            plan.acls.closings.push(DeferredAcl { interim, call });
        }

        if self.restored().is_none() {
            return;
        }

        // An existing parent has the interim ACL during the restore, and then its own again.
        for (path, _) in &plan.parents {
            if let Some(FoundAcl::Present(old)) = found.get(path)
                && is_closed(&old.acl)
                && old.acl.granted_to(session) & ADMIN != 0
                && let Err(place) = plan.acls.changes.binary_search_by(|it| it.path.cmp(path))
            {
                let change = AclChange {
                    path: path.clone(),
                    old: old.clone(),
                    new: Arc::clone(&old.acl),
                    interim: Some(Arc::new(interim(&old.acl))),
                };
                plan.acls.changes.insert(place, change);
            }
        }
    }

    /// Drops the restored ACLs that would open decrypted data to more readers.
    pub(super) fn keep_secrets_closed(&mut self, acls: &mut AclPlan, secret: &SecretPaths) {
        if self.restored().is_none() {
            return;
        }
        let opens = |change: &mut AclChange| {
            let mut added = change.new.beyond(&change.old.acl).0.into_iter();
            secret.has(&change.path) && added.any(|entry| entry.permissions & (READ | ADMIN) != 0)
        };
        for change in acls.changes.extract_if(.., opens) {
            self.receipt.warn_once(format!(
                "the ACL of {} is not restored: more clients could read decrypted data",
                printable(change.path.as_str())
            ));
        }
    }

    /// Warns of restored znodes whose ACLs were saved without the hashes of their digests.
    pub(super) fn warn_of_masked_acls(&mut self, plan: &Plan) {
        let acls = self.restored_acls(plan);
        let created = plan.parts().0.iter().map(Change::path);
        let masked = created.filter(|path| acls.get(path).is_some_and(Acl::is_masked));
        let masked: Vec<_> = masked.map(|path| printable(path.as_str())).collect();
        let warning = format!(
            "the `digest` entries in the ACL of {} cannot be restored, since ZooKeeper hid their hashes from \
             treekeeper; add them again with `setAcl`, which treekeeper's identity may call until then, or anyone if it \
             has none",
            listed(&masked, NAMED_MAX)
        );
        if !masked.is_empty() {
            self.receipt.warn_once(warning);
        }
    }
}

/// Returns the saved znodes and their ancestors, parents first.
fn with_ancestors(originals: &[OriginalZnode]) -> BTreeSet<ZnodePath> {
    let line = |original: &OriginalZnode| iter::successors(Some(original.path.clone()), ZnodePath::parent);
    originals.iter().flat_map(line).collect()
}

/// Returns the znodes to read for a restore.
pub(super) fn scope(originals: &[OriginalZnode]) -> Scope {
    Scope::new(Vec::new(), with_ancestors(originals).into_iter().collect())
}

/// Returns the changes that put the znodes back; an ancestor that is gone and was not saved is created empty.
pub(super) fn plan(restore: &Restore, live: &LiveTree) -> Result<Plan, Failure> {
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
    let saved: BTreeMap<&ZnodePath, &SharedBytes> = originals.map(|it| (&it.path, &it.data)).collect();

    let found = |path: &ZnodePath| live.find(path).map(|id| live.content(id));
    let mut plan = Plan::default();
    let mut sets = Vec::new();
    let mut parents = BTreeMap::new();
    for path in with_ancestors(&with_data) {
        let data = saved.get(&path).map(|data| SharedBytes::clone(data));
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
