//! The ACLs of restored znodes, and of the parents that must be opened to create them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::acl::{ADMIN, Acl, CREATE, Identity, READ};
use treekeeper_model::backup::OriginalZnode;
use treekeeper_model::{NAMED_MAX, SecretPaths, ZnodePath, listed, printable};
use treekeeper_plan::acls::{AclChange, AclFault, AclPlan, DeferredAcl, FoundAcl, SetAcl};
use treekeeper_plan::{Change, Plan};

use crate::operation::{Operation, Receipt, Restore};

/// Returns the saved ACLs of the znodes that a restore puts back; `known` identities complete their masked digests.
pub(crate) fn saved_acls(restore: &Restore, plan: &Plan, known: &[Identity]) -> BTreeMap<ZnodePath, Acl> {
    let written: BTreeSet<&ZnodePath> = plan.changes.iter().map(Change::path).collect();
    let originals = restore.znodes.iter().chain(&restore.parents).filter(|original| {
        original.replaced.is_data()
            && written.contains(&original.path)
            && plan.acls.change_at(&original.path).is_none()
    });
    let mut acls: BTreeMap<_, _> = originals
        .map(|original| (original.path.clone(), original.acl.completed(known)))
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

/// Returns the identities whose digests are known in full: the session's and the configured principals.
pub(crate) fn known_identities(operation: &Operation, session: &[Identity]) -> Vec<Identity> {
    let principals = operation.context.acl.principals.values().flatten();
    session.iter().chain(principals).cloned().collect()
}

/// Returns the originals whose data a restore writes to existing znodes.
pub(crate) fn overwritten<'a>(operation: &'a Operation, plan: &Plan) -> Vec<&'a OriginalZnode> {
    let Some(restore) = operation.restored() else {
        return Vec::new();
    };
    let written: BTreeSet<&ZnodePath> = plan.parts().1.iter().map(Change::path).collect();
    let is_written = |it: &&OriginalZnode| it.replaced.is_data() && written.contains(&it.path);
    restore.znodes.iter().filter(is_written).collect()
}

/// Names the existing znodes that a restore must restrict before it writes their data, and returns a fault for each
/// that it cannot. ACLs are set one by one, so a failure on the way would leave the earlier ones changed.
///
/// `session` is empty if the server cannot name our identities.
pub(crate) fn check_restrictions(
    operation: &Operation,
    plan: &Plan,
    session: &[Identity],
    found: &BTreeMap<ZnodePath, FoundAcl>,
    receipt: &mut Receipt,
) -> Vec<AclFault> {
    let known = known_identities(operation, session);
    let mut faults = Vec::new();
    let mut restricted = Vec::new();
    for OriginalZnode { path, acl, .. } in overwritten(operation, plan) {
        let Some(FoundAcl::Present(live)) = found.get(path) else {
            continue;
        };
        if live.acl.is_within(&acl.completed(&known)) || plan.acls.change_at(path).is_some() {
            continue;
        }
        let lacks_admin = !session.is_empty() && live.acl.possibly_granted_to(session) & ADMIN == 0;
        if lacks_admin || live.acl.is_masked() {
            faults.push(AclFault::NotAdmin(path.clone()));
        } else {
            restricted.push(printable(path.as_str()));
        }
    }
    if !restricted.is_empty() {
        receipt.warn_once(format!(
            "the saved ACL of {} replaces the current one, which allows more",
            listed(&restricted, NAMED_MAX)
        ));
    }
    faults
}

/// Returns the deleted parents of a restore's znodes whose saved ACLs may not let us create children.
pub(crate) fn closed_parents(operation: &Operation) -> Vec<&OriginalZnode> {
    let all = operation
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
pub(crate) fn open_parents(
    operation: &Operation,
    plan: &mut Plan,
    session: &[Identity],
    own: &[Identity],
    found: &BTreeMap<ZnodePath, FoundAcl>,
) {
    // An anonymous session is known by its address. Anyone stands in for it only where anyone has ADMIN already.
    let us = if own.is_empty() { session } else { own };
    let interim = |acl: &Acl| {
        let anyone = (own.is_empty() && acl.anonymous_permissions() & ADMIN != 0).then(Identity::anyone);
        let us = us.iter().cloned().chain(anyone).map(|it| (it, CREATE | ADMIN));
        Acl::of_grants(acl.grants().chain(us))
    };
    // An ACL that seems to give us nothing names us in a way that we cannot recognize.
    let is_closed = |acl: &Acl| acl.granted_to(session) & (READ | CREATE) == READ;

    // A deleted parent is created with the interim ACL, and gets its saved ACL afterwards.
    for original in closed_parents(operation) {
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

    if operation.restored().is_none() {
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
pub(crate) fn keep_secrets_closed(acls: &mut AclPlan, secret: &SecretPaths, receipt: &mut Receipt) {
    let opens = |change: &mut AclChange| {
        let mut added = change.new.beyond(&change.old.acl).0.into_iter();
        secret.has(&change.path) && added.any(|entry| entry.permissions & (READ | ADMIN) != 0)
    };
    for change in acls.changes.extract_if(.., opens) {
        receipt.warn_once(format!(
            "the ACL of {} is not restored, because it would let more clients read decrypted data",
            printable(change.path.as_str())
        ));
    }
}

/// Warns of restored znodes whose ACLs were saved without the hashes of their digests.
pub(crate) fn warn_of_masked_acls(plan: &Plan, acls: &BTreeMap<ZnodePath, Acl>, receipt: &mut Receipt) {
    let created = plan.parts().0.iter().map(Change::path);
    let masked = created.filter(|path| acls.get(path).is_some_and(Acl::is_masked));
    let masked: Vec<_> = masked.map(|path| printable(path.as_str())).collect();
    let warning = format!(
        "the `digest` entries in the ACL of {} cannot be restored because ZooKeeper masked their hashes; \
         authenticate as treekeeper and add the entries again with `setAcl` (if treekeeper has no identity, \
         recreate the znode with its ACL)",
        listed(&masked, NAMED_MAX)
    );
    if !masked.is_empty() {
        receipt.warn_once(warning);
    }
}
