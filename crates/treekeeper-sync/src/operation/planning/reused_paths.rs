//! The remembered ACLs whose paths now get other data than git last had there.
//!
//! Such an ACL may name a password that was revoked since, so it must not give access to the new data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::deleted_acls::DeletedAcl;
use treekeeper_model::{DesiredTree, Revision, ZnodePath};
use treekeeper_plan::Plan;

use crate::operation::AclLineage;
use crate::operation::evaluate::Deployment;
use crate::operation::run::{End, Run};

/// How many commits are searched for the data of an ACL that was remembered without its commit.
const SEARCHED_MAX: usize = 50;

/// Returns the remembered znodes at or below which a plan creates other data than those that were deleted.
pub(crate) async fn find(
    run: &mut Run<'_>,
    deployment: Option<Deployment<'_>>,
    plan: &Plan,
    lineage: &AclLineage,
    remembered: &BTreeMap<ZnodePath, DeletedAcl>,
) -> Result<BTreeSet<ZnodePath>, End> {
    let mut created: BTreeMap<ZnodePath, Vec<_>> = BTreeMap::new();
    for change in plan.parts().0 {
        let mut upwards = change.path().and_ancestors();
        if let Some(top) = upwards.find(|path| remembered.contains_key(path)) {
            created.entry(top).or_default().push(change);
        }
    }
    // An ancestor that exists has its ACL already.
    created.retain(|top, changes| changes[0].path() == top && remembered[top].acl.is_some());

    let (Some(deployment), Ok(store)) = (deployment, &lineage.store) else {
        return Ok(created.into_keys().collect());
    };
    let commits = store.last_commits();
    let mut trees = EarlierTrees {
        deployment,
        read: BTreeMap::new(),
    };
    let mut reused = BTreeSet::new();
    for (top, changes) in created {
        let last = match commits.get(top.as_str()) {
            Some(commit) => trees.of(run, commit).await?,
            None => trees.last_with(run, &top).await?,
        };
        let data_at = |path| last.as_ref().and_then(|last| Some(&last.data_at(path)?[..]));
        if changes
            .iter()
            .any(|change| data_at(change.path()) != change.data())
        {
            reused.insert(top);
        }
    }
    Ok(reused)
}

/// The trees of earlier commits, each read once.
struct EarlierTrees<'a> {
    deployment: Deployment<'a>,
    read: BTreeMap<Revision, Option<Arc<DesiredTree>>>,
}

impl EarlierTrees<'_> {
    async fn of(&mut self, run: &mut Run<'_>, commit: &Revision) -> Result<Option<Arc<DesiredTree>>, End> {
        if !self.read.contains_key(commit) {
            let files = self.deployment.versions.read_other(run, commit.clone()).await?;
            self.read.insert(commit.clone(), files.map(|files| files.desired));
        }
        Ok(self.read[commit].clone())
    }

    /// Returns the tree of the deployed commit, or of its nearest ancestor, that defines a znode.
    async fn last_with(
        &mut self,
        run: &mut Run<'_>,
        path: &ZnodePath,
    ) -> Result<Option<Arc<DesiredTree>>, End> {
        let mut next = self.deployment.cluster.current();
        for _ in 0..SEARCHED_MAX {
            let Some(commit) = next else { break };
            let Some(tree) = self.of(run, &commit).await? else {
                break;
            };
            if tree.tree.find(path).is_some() {
                return Ok(Some(tree));
            }
            next = run.shell.first_parent(commit).await?;
        }
        Ok(None)
    }
}
