//! The ACLs of the znodes that an imported file marks as closed.
//!
//! An import without such znodes makes no request here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::ZnodePath;
use treekeeper_model::acl::{Acl, Identity, READ};
use treekeeper_plan::acls::AclFault;
use treekeeper_plan::{Change, Plan};

use crate::gate::Blocker;
use crate::operation::run::{End, Run};
use crate::operation::{Edit, Goal, Operation, Scope};

/// A write in a marked subtree.
struct MarkedWrite {
    path: ZnodePath,
    /// The existing znode whose ACL applies: the written one, or the nearest ancestor of a new one.
    existing: ZnodePath,
}

/// Restricts the marked znodes that a plan creates to our identity, and returns the reasons to refuse the plan.
pub(crate) async fn check(
    run: &mut Run<'_>,
    operation: &Operation,
    plan: &mut Plan,
) -> Result<Vec<Blocker>, End> {
    let writes = marked_writes(&marks(operation), plan);
    if writes.is_empty() {
        return Ok(Vec::new());
    }

    let session = run.shell.online()?.survey(Scope::default()).await?.session;
    // A server that cannot report identities has accepted our credentials.
    let has_identity = session.is_none_or(|all| all.iter().any(Identity::is_authenticated));
    let paths: BTreeSet<&ZnodePath> = writes.iter().map(|it| &it.existing).collect();
    let found = run
        .shell
        .online()?
        .read_acls(paths.iter().copied().cloned().collect())
        .await?;
    let readable = paths
        .into_iter()
        .zip(found)
        .filter_map(|(path, acl)| Some((path, acl.into_acl()?)));
    let acls: BTreeMap<&ZnodePath, Acl> = readable.collect();

    let is_open = |acl: &Acl| acl.anonymous_permissions() & READ != 0;
    let own = Arc::new(Acl::creator());
    let mut unclosable = Vec::new();
    let mut exposed = Vec::new();
    for MarkedWrite { path, existing } in &writes {
        if path == existing {
            if acls.get(path).is_some_and(is_open) {
                exposed.push(path.clone());
            }
            continue;
        }

        let chosen = plan.acls.created.get(path).map(AsRef::as_ref);
        let default = operation.context.acl.default.as_ref();
        if chosen
            .or(default)
            .or(acls.get(existing))
            .is_some_and(|acl| !is_open(acl))
        {
            continue;
        }
        if has_identity {
            plan.acls.created.insert(path.clone(), Arc::clone(&own));
        } else {
            unclosable.push(path.clone());
        }
    }

    let blockers = [
        blocker(&unclosable, AclFault::CannotClose),
        blocker(&exposed, AclFault::NotClosed),
    ];
    Ok(blockers.into_iter().flatten().collect())
}

/// Returns the live paths of the znodes that an import marks.
fn marks(operation: &Operation) -> BTreeSet<ZnodePath> {
    let Goal::Edit(options) = &operation.goal else {
        return BTreeSet::new();
    };
    let Edit::Tree(graft, _) = &options.edit else {
        return BTreeSet::new();
    };
    let placed = |path: &ZnodePath| {
        path.names()
            .fold(options.base.clone(), |above, name| above.join(name))
    };
    graft.closed.iter().map(placed).collect()
}

fn marked_writes(marks: &BTreeSet<ZnodePath>, plan: &Plan) -> Vec<MarkedWrite> {
    if marks.is_empty() {
        return Vec::new();
    }
    let (creates, sets, _) = plan.parts();
    let created: BTreeSet<&ZnodePath> = creates.iter().map(Change::path).collect();
    let marked = |path: &ZnodePath| {
        let upwards = || path.and_ancestors();
        upwards().find(|it| marks.contains(it))?;
        Some(MarkedWrite {
            path: path.clone(),
            existing: upwards().find(|it| !created.contains(it))?,
        })
    };
    creates
        .iter()
        .chain(sets)
        .map(Change::path)
        .filter_map(marked)
        .collect()
}

fn blocker(paths: &[ZnodePath], fault: fn(ZnodePath) -> AclFault) -> Option<Blocker> {
    let (first, others) = paths.split_first()?;
    Some(Blocker::Acl {
        fault: fault(first.clone()),
        more: others.len(),
    })
}
