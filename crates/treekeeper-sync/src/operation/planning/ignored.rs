//! Warnings about the ignored znodes that a new root lacks, after a move, a rebuild or a rename.

use std::collections::BTreeSet;

use treekeeper_model::{FailureKind, LiveTree, NAMED_REVIEW_MAX, ZnodePath, listed, printable};
use treekeeper_plan::acls::FoundAcl;
use treekeeper_plan::{Change, Plan};

use crate::operation::Receipt;
use crate::operation::evaluate::Deployment;
use crate::operation::run::{End, Run};

impl Deployment<'_> {
    /// Names the literal `ignore` entries that are missing: those below the znodes that a plan creates, and, if it
    /// creates a root, those outside all roots.
    pub(crate) async fn warn_of_absent_ignored(&self, plan: &Plan, run: &mut Run<'_>) -> Result<(), End> {
        let literals = self.desired.ownership.ignored_znodes();
        if literals.is_empty() {
            return Ok(());
        }

        let creates = plan
            .changes
            .iter()
            .filter(|it| matches!(it, Change::Create { .. }));
        let created: BTreeSet<&ZnodePath> = creates.map(Change::path).collect();
        let is_below_created = |path: &ZnodePath| {
            let mut ancestors = path.ancestors();
            ancestors.any(|ancestor| created.contains(&ancestor))
        };
        let (mut absent, mut others): (Vec<_>, Vec<_>) = literals.into_iter().partition(is_below_created);

        let mut roots = self.desired.roots.keys();
        if roots.any(|root| created.contains(&ZnodePath::root().join(root))) {
            others.retain(|path| {
                let is_in_orphan = plan.orphans.iter().any(|orphan| path.is_within(&orphan.path));
                self.desired.root_of(path).is_none() && !is_in_orphan
            });
            absent.extend(absent_among(others, run).await?);
            absent.sort();
        }

        let (verb, them) = match absent.len() {
            0 => return Ok(()),
            1 => ("does not exist and is", "it"),
            _ => ("do not exist and are", "them"),
        };
        run.receipt.warn_once(format!(
            "{} {verb} not created, because of `ignore` in [ownership]; if an application needs {them}, \
             create {them} yourself",
            printable(&listed(&absent, NAMED_REVIEW_MAX))
        ));
        Ok(())
    }

    /// Returns the roots that a commit with a new root drops, if the deployed commit ignores any znode.
    pub(crate) fn renamed_roots(&self) -> Vec<ZnodePath> {
        let Some(state) = self.cluster.known_state().filter(|state| state.ignores) else {
            return Vec::new();
        };
        if self
            .desired
            .roots
            .keys()
            .all(|root| state.roots.contains(&**root))
        {
            return Vec::new();
        }
        let dropped = state.roots.iter().filter(|root| !self.desired.defines(root));
        dropped.map(|root| ZnodePath::root().join(root)).collect()
    }

    /// Names the ignored znodes that stay under the old root of a rename.
    pub(crate) fn warn_of_ignored_in_old_roots(&self, live: &LiveTree, receipt: &mut Receipt) {
        let old_roots = self.renamed_roots();
        if old_roots.is_empty() {
            return;
        }

        let deployed = self.deployed_tree().unwrap_or(self.desired);
        let ignored = deployed
            .ownership
            .ignored_in(live)
            .into_iter()
            .map(|(path, _)| path);
        let left: Vec<ZnodePath> = ignored
            .filter(|path| old_roots.iter().any(|root| path.is_within(root) && path != root))
            .collect();
        let (verb, them) = match left.len() {
            0 => return,
            1 => ("is not in git, and stays", "it"),
            _ => ("are not in git, and stay", "them"),
        };
        receipt.warn_once(format!(
            "{} {verb} under the old root; if the root was renamed, add the new path to `ignore` in \
             [ownership], and copy {them} yourself",
            printable(&listed(&left, NAMED_REVIEW_MAX))
        ));
    }
}

/// Returns the znodes that do not exist, without reading any data. A plan without a server finds none.
async fn absent_among(paths: Vec<ZnodePath>, run: &mut Run<'_>) -> Result<Vec<ZnodePath>, End> {
    if paths.is_empty() {
        return Ok(paths);
    }
    let Ok(shell) = run.shell.online() else {
        return Ok(Vec::new());
    };
    let acls = match shell.read_acls(paths.clone()).await {
        Ok(acls) => acls,
        Err(failure) if failure.kind == FailureKind::Error => return Ok(Vec::new()),
        Err(failure) => return Err(failure.into()),
    };
    let absent = paths
        .into_iter()
        .zip(acls)
        .filter(|(_, acl)| matches!(acl, FoundAcl::Absent));
    Ok(absent.map(|(path, _)| path).collect())
}
