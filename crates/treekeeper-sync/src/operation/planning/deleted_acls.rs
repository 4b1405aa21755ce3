//! The ACLs of the znodes that a plan deletes, which are remembered so that a closed znode never returns open.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::acl::{Acl, Identity};
use treekeeper_model::acl_rules::{AclPolicy, AclRule};
use treekeeper_model::backup::Part;
use treekeeper_model::cluster::{ClusterReading, OWN_PATH};
use treekeeper_model::deleted_acls::{
    ACL_ENTRIES_MAX, ACL_INDEX_BYTES_MAX, ACLS_PATH, AclOrigin, AclStore, AclStoreUpdate, DeletedAcl,
    DeletionTime, part_path,
};
use treekeeper_model::{DataVersion, NAMED_MAX, ZnodePath, listed, printable};
use treekeeper_plan::acls::{AclFault, FoundAcl};
use treekeeper_plan::{Change, Plan};

use crate::operation::evaluate::Deployment;
use crate::operation::run::{End, Run};
use crate::operation::{AclLineage, LineageQuery, Op, Operation, Receipt};

/// The writes that remember ACLs before the plan deletes their znodes.
#[derive(Default)]
pub struct AclWrites {
    pub ops: Vec<Op>,
    /// The widest ACL of each new part.
    pub acls: BTreeMap<ZnodePath, Acl>,
}

/// The inputs that decide whether a deleted znode would get its ACL back anyway.
pub(crate) struct Deletions<'a> {
    pub operation: &'a Operation,
    pub lineage: &'a AclLineage,
    pub cluster: &'a ClusterReading,
    /// The rules of the deployed commit.
    pub rules: &'a [AclRule],
    /// The identities of `self`.
    pub own: &'a [Identity],
}

/// Reads the ACLs of the znodes that a plan deletes or creates children in, and the remembered ones.
pub async fn read_lineage(
    run: &mut Run<'_>,
    operation: &Operation,
    cluster: &ClusterReading,
    plan: &Plan,
) -> Result<AclLineage, End> {
    let (creates, _, deletes) = plan.parts();
    let deletes = if operation.takes_lock() { deletes } else { &[] };
    let is_offline = operation.redaction.is_some();
    if is_offline || operation.options.is_comparison || (creates.is_empty() && deletes.is_empty()) {
        return Ok(AclLineage::default());
    }

    let mut live = BTreeSet::from([ZnodePath::root()]);
    live.extend(plan.parents.iter().map(|(path, _)| path.clone()));
    for path in deletes.iter().map(Change::path) {
        live.extend(path.parent());
        live.insert(path.clone());
    }
    if !deletes.is_empty() {
        live.insert(ZnodePath::fixed(OWN_PATH));
    }

    // The ACL of `/` is known, so a plan that only creates top-level znodes may need no request.
    let store = ZnodePath::fixed(ACLS_PATH);
    let names = cluster.own_names.as_ref();
    let may_have_store =
        live.len() > 1 || names.is_none_or(|names| names.iter().any(|name| name == store.name()));
    let changed = creates.iter().chain(deletes).map(|change| change.path().clone());
    let query = LineageQuery {
        live: live.into_iter().collect(),
        remembered: if may_have_store {
            changed.collect()
        } else {
            Vec::new()
        },
    };
    Ok(run.shell.read_lineage(query).await?)
}

/// Returns the earlier ACLs of the znodes that a plan creates, and of their ancestors.
pub(crate) fn remembered(
    plan: &Plan,
    lineage: &AclLineage,
    deployment: Option<Deployment<'_>>,
) -> BTreeMap<ZnodePath, DeletedAcl> {
    let created = plan.parts().0.iter().map(Change::path);
    let manual = |acl| DeletedAcl {
        acl,
        origin: AclOrigin::Manual,
    };
    let mut remembered = match lineage.store.as_ref().map(AclStore::remembered) {
        Ok(all) if all.is_empty() => all,
        Ok(mut all) => {
            let lineages = created.flat_map(ZnodePath::and_ancestors);
            lineages.filter_map(|path| all.remove_entry(&path)).collect()
        }
        // Any of them may have been closed.
        Err(_) => created.map(|path| (path.clone(), manual(None))).collect(),
    };

    // An automatic rollback has read the backups of the znodes that the failed commit adopted.
    let adopted = deployment.map(|it| it.adopted_acls(plan)).unwrap_or_default();
    remembered.extend(adopted.into_iter().map(|(path, acl)| (path, manual(Some(acl)))));
    remembered
}

impl Deletions<'_> {
    /// Returns the writes that remember the ACLs of a plan's deleted znodes. `refusal` is the server's answer to an
    /// earlier attempt.
    ///
    /// # Errors
    /// A manual ACL cannot be saved, and the operation needs its backups.
    pub fn writes(
        &self,
        plan: &Plan,
        refusal: Option<&str>,
        receipt: &mut Receipt,
    ) -> Result<AclWrites, AclFault> {
        if !self.operation.takes_lock() {
            return Ok(AclWrites::default());
        }
        let deleted: BTreeSet<&ZnodePath> = plan.parts().2.iter().map(Change::path).collect();
        let acls = deleted
            .iter()
            .map(|path| ((*path).clone(), self.worth_remembering(path, &deleted)));
        let acls: BTreeMap<ZnodePath, Option<DeletedAcl>> = acls.collect();
        let is_manual =
            |acl: &Option<DeletedAcl>| acl.as_ref().is_some_and(|it| it.origin == AclOrigin::Manual);
        let manual = acls.iter().filter(|(_, acl)| is_manual(acl));
        let manual: Vec<&ZnodePath> = manual.map(|(path, _)| path).collect();

        let store = match (&self.lineage.store, refusal) {
            (Err(why), _) => return self.without_saving(&manual, why, receipt),
            (Ok(_), Some(why)) => return self.without_saving(&manual, why, receipt),
            (Ok(store), None) => store,
        };
        let history = self.cluster.history.as_ref();
        let time = DeletionTime {
            deployed: self.cluster.current(),
            history: history.and_then(|numbers| Some(*numbers.first()?..=*numbers.last()?)),
        };
        let Some(update) = store.update(&acls, &time) else {
            return Ok(AclWrites::default());
        };

        let limits =
            format!("the store holds at most {ACL_ENTRIES_MAX} znodes and {ACL_INDEX_BYTES_MAX} bytes");
        let forgotten: BTreeSet<&str> = update.forgotten.iter().map(String::as_str).collect();
        let unsaved = manual
            .iter()
            .copied()
            .filter(|path| forgotten.contains(path.as_str()));
        let unsaved: Vec<&ZnodePath> = unsaved.collect();
        if !unsaved.is_empty() {
            return self.without_saving(&unsaved, &limits, receipt);
        }
        if !forgotten.is_empty() {
            receipt.warn_once(format!(
                "the ACL of the deleted {} is no longer remembered: {limits}",
                printable(&listed(&update.forgotten, NAMED_MAX))
            ));
        }
        Ok(self.ops(store, update))
    }

    /// Returns the ACL of a znode, unless the znode would get that ACL again without a record.
    fn worth_remembering(&self, path: &ZnodePath, deleted: &BTreeSet<&ZnodePath>) -> Option<DeletedAcl> {
        let acl = match self.lineage.live.get(path)? {
            FoundAcl::Present(live) => &*live.acl,
            FoundAcl::Absent => return None,
            FoundAcl::Hidden => {
                return Some(DeletedAcl {
                    acl: None,
                    origin: AclOrigin::Manual,
                });
            }
        };

        let parent = path.parent()?;
        let rule = self.rule_at(path);
        let has_parents_acl = self.lineage.acl_of(&parent).is_some_and(|it| it.is_same_as(acl));
        let is_like_parent = has_parents_acl && rule == self.rule_at(&parent);
        let is_usual = match &self.policy().default {
            Some(default) => default.naming_creator(self.own).is_same_as(acl),
            None => has_parents_acl,
        };
        let origin = match &rule {
            // The parent's entry stands for its whole subtree.
            _ if is_like_parent && deleted.contains(&parent) => return None,
            None if is_usual && (has_parents_acl || acl.is_open()) => return None,
            // A rollback may come from a machine without `auth.acl`.
            None if is_usual => AclOrigin::Rule,
            None if acl.is_open() => AclOrigin::Open,
            None => AclOrigin::Manual,
            Some(_) if acl.is_open() => return None,
            Some(rule) if !acl.satisfies(rule) => AclOrigin::Manual,
            Some(_) if is_usual && is_like_parent => return None,
            Some(_) => AclOrigin::Rule,
        };
        Some(DeletedAcl {
            acl: Some(acl.clone()),
            origin,
        })
    }

    fn policy(&self) -> &AclPolicy {
        &self.operation.context.acl
    }

    /// Returns the ACL of the last rule that matches a znode.
    fn rule_at(&self, path: &ZnodePath) -> Option<Acl> {
        let matches = |rule: &&AclRule| !path.is_root() && rule.paths.iter().any(|glob| glob.matches(path));
        let rule = self.rules.iter().rev().find(matches)?;
        Some(rule.resolved(self.policy(), self.own))
    }

    /// Continues without remembering these ACLs, if that is allowed.
    fn without_saving(
        &self,
        manual: &[&ZnodePath],
        why: &str,
        receipt: &mut Receipt,
    ) -> Result<AclWrites, AclFault> {
        if manual.is_empty() {
            return Ok(AclWrites::default());
        }
        let fault = AclFault::Unsaved {
            znodes: listed(manual, NAMED_MAX),
            why: why.to_owned(),
        };
        if self.operation.needs_backup() {
            return Err(fault);
        }
        receipt.warn_once(fault.to_string());
        Ok(AclWrites::default())
    }

    /// Returns the writes of an update. The index names a part only while that exists.
    fn ops(&self, store: &AclStore, update: AclStoreUpdate) -> AclWrites {
        let mut writes = AclWrites::default();
        let index = ZnodePath::fixed(ACLS_PATH);
        if self.lineage.live.get(&ZnodePath::fixed(OWN_PATH)) == Some(&FoundAcl::Absent) {
            writes.ops.push(Op::create_empty(OWN_PATH));
        }
        if store.version.is_none() {
            writes
                .ops
                .push(Op::Create(index.clone(), AclStore::empty_index()));
        }

        for Part { name, data, acl } in update.new_parts {
            let limit = self.policy().with_syncers(&acl.unwrap_or_default());
            writes.acls.insert(part_path(name), limit);
            writes.ops.push(Op::Create(part_path(name), data));
        }
        writes.ops.push(Op::Set(
            index,
            update.index,
            store.version.unwrap_or(DataVersion(0)),
        ));
        let unused = update.unused_parts.into_iter().map(part_path);
        writes.ops.extend(unused.map(Op::delete_any));
        writes
    }
}
