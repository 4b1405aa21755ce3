//! The top-level znodes that a commit manages, and those that it must not take over.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::cluster::{ClusterState, RootNames};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{Failure, RUN_TIME_ROOTS, RootScope, ZnodePath, phrase, printable, run_time_root};

use super::Deployment;
use crate::operation::Receipt;
use crate::operation::read::unusable::reserved_for_hosts;

impl Deployment<'_> {
    /// Returns the managed roots of the commit, for the state; `before` has them nearly always.
    pub(crate) fn managed_roots(&self, before: &ClusterState) -> RootNames {
        let desired = self.desired;
        let trimmed = desired
            .roots
            .iter()
            .filter(|(_, scope)| **scope == RootScope::Trim);
        let trimmed = trimmed.map(|(root, _)| &**root);
        if trimmed.clone().eq(before.roots.iter().map(String::as_str)) {
            before.roots.clone()
        } else {
            trimmed.map(str::to_owned).collect()
        }
    }

    /// Returns the managed roots of earlier commits that this one doesn't define.
    pub(crate) fn possible_orphans(&self) -> BTreeSet<Box<str>> {
        let Some(state) = self.cluster.known_state() else {
            return BTreeSet::new();
        };
        let desired = self.desired;
        let defined = desired.roots.keys().map(|root| &**root);
        if state.orphans.is_empty() && state.roots.iter().map(String::as_str).eq(defined) {
            return BTreeSet::new();
        }
        let former = state
            .roots
            .union(&state.orphans)
            .filter(|root| !desired.defines(root));
        former.flat_map(|root| self.remains_of(root)).collect()
    }

    /// Returns a former root, or its undefined children if a `leaves` directory has taken its place: the other children
    /// of a directory's znode are not ours.
    fn remains_of(&self, root: &str) -> Vec<Box<str>> {
        let path = ZnodePath::root().join(root);
        if self.desired.is_directory(&path)
            && let Some(deployed) = self.deployed_tree().filter(|it| it.roots.contains_key(root))
            && let Some(top) = deployed.tree.find(&path)
        {
            let children = deployed
                .tree
                .children(top)
                .map(|child| format!("{root}/{}", deployed.tree.name(child)));
            return children
                .filter(|child| !self.desired.defines(child))
                .map(Box::from)
                .collect();
        }
        vec![root.into()]
    }

    /// Returns a failure if the files define the configured hosts znode. The parser already rejects the default one.
    pub(crate) fn defines_hosts(&self) -> Option<Failure> {
        let hosts = &self.cluster.hosts_path;
        let mut roots = self.desired.roots_near(hosts.path());
        let defines = roots.any(|(root, _)| ZnodePath::root().join(root).is_within(hosts.path()));
        defines.then(|| reserved_for_hosts(self.cluster))
    }

    /// Returns the failure for a commit without tree files: most likely the configured directory is wrong.
    ///
    /// If earlier commits had tree files, pruning decides about their znodes instead.
    pub(crate) fn lacks_tree_files(&self) -> Option<Failure> {
        let revision = &self.target.revision;
        let is_deployed = self.cluster.deployed().as_ref() == Some(revision);
        if !self.files.names.is_empty() || is_deployed || !self.possible_orphans().is_empty() {
            return None;
        }
        let mut message = phrase!("commit {} has no tree files", revision);
        if let Some(almost) = self.files.unread.first() {
            message = phrase!("{}: {} is not read", message, printable(almost));
        }
        let failure = Failure::of_phrase(message).with_code(Code::NO_TREE_FILES);
        Some(failure.with_remedy(Fix::CorrectTreeDirectory))
    }

    /// Returns a failure if a tree file owns a znode with runtime state, such as Solr's `/collections`; only
    /// warns if an earlier commit already owned it.
    ///
    /// Mounts have their own setting to allow this.
    pub(crate) fn owns_run_time_data(&self, receipt: &mut Receipt) -> Option<Failure> {
        let desired = self.desired;
        let near = RUN_TIME_ROOTS.iter().flat_map(|known| desired.roots_near(known));
        // Only `Trim` roots are dangerous, since a sync deletes their undefined znodes. Overlays do not.
        let owned: BTreeMap<_, _> = near.filter(|(_, scope)| *scope == RootScope::Trim).collect();

        for root in owned.into_keys() {
            let path = ZnodePath::root().join(root);
            let Some(data) = run_time_root(&path) else {
                continue;
            };
            if desired.mounted.iter().any(|mounted| mounted.at == path)
                || self.options.allowed_roots.contains(&path)
            {
                continue;
            }

            let shown = printable(path.as_str());
            let state = self.cluster.known_state();
            if state.is_some_and(|state| state.roots.contains(root)) || self.returns_to_deployed() {
                let warning = format!("a tree file owns {shown}, but running systems write to {data}");
                receipt.warn_once(warning);
                continue;
            }

            let message =
                format!("a tree file defines {shown}: a sync would delete the runtime state in {data}");
            return Some(
                Failure::new(message)
                    .with_code(Code::RUN_TIME_ROOT)
                    .with_hint(format!(
                        "rename the znode; to manage the znode anyway, add it to [roots] in the machine \
                         configuration: allow = [\"{shown}\"]"
                    )),
            );
        }
        None
    }
}
