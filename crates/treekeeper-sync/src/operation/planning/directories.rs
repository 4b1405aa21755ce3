//! The znodes that a sync deletes because their file was removed from a `leaves` directory.
//!
//! Such a file shares its parent with other applications, and may have joined a znode of theirs. So only the znodes
//! that the file defined are deleted, and never the whole subtree.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::cluster::Phase;
use treekeeper_model::{DesiredTree, Intent, LiveNode, LiveTree, Revision, ZnodePath, printable};
use treekeeper_plan::{Change, Plan};

use crate::gate::Blocker;
use crate::operation::Receipt;
use crate::operation::evaluate::Deployment;

impl Deployment<'_> {
    /// Returns a commit that must be read to know what a former root at or in a directory consisted of.
    pub(crate) fn unread_for_directories(&self) -> Option<Revision> {
        if self.desired.directories.is_empty() {
            return None;
        }
        let state = self.cluster.known_state()?;

        // The marker of an interrupted sync has already listed the former roots as orphans.
        let orphans = self.cluster.state.is_applying().then_some(&state.orphans);
        let is_near = |root: &String| {
            let path = ZnodePath::root().join(root);
            self.desired.is_directory(&path) || path.parent().is_some_and(|it| self.desired.is_directory(&it))
        };
        let mut former = state
            .roots
            .iter()
            .chain(orphans.into_iter().flatten())
            .filter(|root| !self.desired.defines(root));
        let has_links = self.desired.directories.iter().any(|it| !it.links.is_empty());
        if former.any(is_near) || has_links || self.desired.skipped_in_layers().next().is_some() {
            self.unread_origin()
        } else {
            None
        }
    }

    /// Returns the live znodes to delete for each removed file, by its root.
    pub(crate) fn removed_files(&self, live: &LiveTree) -> BTreeMap<Box<str>, BTreeSet<ZnodePath>> {
        let mut removed: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        if self.desired.directories.is_empty() || self.options.within.is_some() {
            return removed;
        }
        let orphans = self.possible_orphans();
        if orphans.is_empty() {
            return removed;
        }

        // What an earlier sync has left of a file stays for the same reason as then.
        let left = self
            .cluster
            .known_state()
            .filter(|state| state.phase == Phase::Clean);
        for root in left.iter().flat_map(|state| &state.orphans) {
            if self.desired.lacks_file(&ZnodePath::root().join(root)) {
                removed.insert(root.as_str().into(), BTreeSet::new());
            }
        }

        for earlier in self.earlier_trees() {
            for root in &orphans {
                let path = ZnodePath::root().join(root);
                if self.desired.has_removed_file(&earlier, &path) {
                    let znodes = defined_by_file(&earlier, &path).filter(|path| self.may_delete(path, live));
                    removed.entry(root.clone()).or_default().extend(znodes);
                }
            }
        }
        removed
    }

    /// Returns a blocker if a deployed file is skipped now, while another layer keeps its znode managed.
    ///
    /// Without another layer the znode becomes an orphan, and loses nothing.
    pub(crate) fn skipped_layer_file(&self, plan: &Plan) -> Option<Blocker> {
        if self.policy.intent == Intent::Rollback {
            return None;
        }
        let deployed = self.deployed_tree()?;
        let skipped = self.desired.skipped_in_layers();
        skipped
            .filter(|file| file.was_mounted_in(deployed))
            .find_map(|file| {
                let root = file.directory.at.join(file.stem);
                let is_changed = plan.changes.iter().any(|change| change.path().is_within(&root));
                is_changed.then(|| Blocker::SkippedFile {
                    file: file.path.to_owned(),
                    root,
                })
            })
    }

    /// Returns a blocker if a directory with deployed files has become a symbolic link or a submodule.
    pub(crate) fn linked_directory(&self) -> Option<Blocker> {
        if self.policy.intent == Intent::Rollback {
            return None;
        }
        let (link, root) = self.desired.replaced_directory(self.deployed_tree()?)?;
        Some(Blocker::LinkedDirectory {
            link: link.to_owned(),
            root,
        })
    }

    /// Returns whether the commit defines an orphan in a directory again. Its znodes may be another application's.
    pub(crate) fn is_returning_file(&self, orphan: &str) -> bool {
        let parent = ZnodePath::root().join(orphan).parent();
        self.desired.defines(orphan) && parent.is_some_and(|parent| self.desired.is_directory(&parent))
    }

    /// Returns the root of a znode that a rollback must keep, because it brings the root's file back or has done so.
    fn returned_root<'p>(&self, path: &'p ZnodePath) -> Option<&'p str> {
        let state = self.cluster.known_state()?;
        let root = self.desired.root_of(path)?;
        let is_returning = self.policy.intent == Intent::Rollback
            && !state.roots.contains(root)
            && self.desired.is_file_of_directory(&ZnodePath::root().join(root));
        (is_returning || state.shared_roots.contains(root)).then_some(root)
    }

    /// Returns the root of such a znode, if a change deletes it although no deployed commit has defined it.
    pub(crate) fn root_of_foreign<'c>(&self, change: &'c Change) -> Option<&'c str> {
        let Change::Delete { path, .. } = change else {
            return None;
        };
        let root = self.returned_root(path)?;
        (!self.was_defined(path)).then_some(root)
    }

    /// Takes the deletions of other clients' znodes below returning files out of a rollback.
    pub(crate) fn keep_beside_returning_files(&self, plan: &mut Plan) {
        let overrides = &self.policy.overrides;
        let is_granted = |path: &ZnodePath| {
            overrides.overwrite.contains(path) || overrides.take_over.iter().any(|root| path.is_within(root))
        };
        let foreign = plan
            .changes
            .iter()
            .filter(|change| self.root_of_foreign(change).is_some());
        let kept: BTreeSet<ZnodePath> = foreign
            .map(|change| change.path().clone())
            .filter(|path| !is_granted(path))
            .collect();
        if !kept.is_empty() {
            plan.keep_drift(|path| kept.contains(path));
        }
    }

    /// Returns the returned files' roots that still have other clients' znodes after a plan.
    pub(crate) fn shared_roots(&self, plan: &Plan) -> BTreeSet<String> {
        let roots = plan
            .kept_drift
            .iter()
            .filter_map(|change| self.root_of_foreign(change));
        roots.map(str::to_owned).collect()
    }

    /// Warns of each removed file whose znodes are unknown, because this machine cannot decrypt it.
    pub(crate) fn warn_of_undecrypted_files(&self, receipt: &mut Receipt) {
        let Some(deployed) = self.deployed_tree() else {
            return;
        };
        for (root, encrypted) in deployed.encrypted.iter() {
            if encrypted.plaintext.fault().is_some() && self.desired.has_removed_file(deployed, root) {
                receipt.warn_once(format!(
                    "the removed file {} cannot be decrypted here; a sync that can decrypt the file will \
                     delete its znodes at {}",
                    printable(&encrypted.file),
                    printable(root.as_str())
                ));
            }
        }
    }

    fn may_delete(&self, path: &ZnodePath, live: &LiveTree) -> bool {
        let Some(id) = live.find(path) else {
            return false;
        };
        // The znode may still lead to another mount.
        if self.desired.tree.find(path).is_some() {
            return false;
        }
        self.policy.intent != Intent::Rollback || self.is_created_after_target(live.content(id))
    }

    /// Returns whether a sync that followed the rollback's target has created a znode.
    fn is_created_after_target(&self, node: &LiveNode) -> bool {
        let newest_first = self.options.admission.past_syncs.iter().rev();
        let mut later = newest_first.take_while(|sync| sync.commit != self.target.revision.as_str());
        // A sync creates a znode in the transaction of its history entry, or in an earlier batch.
        later.any(|sync| {
            node.czxid == sync.zxid || (node.czxid == node.mzxid && sync.times_ms.contains(&node.mtime_ms))
        })
    }
}

/// Returns the znodes that the file mounted at `root` defines, except those that it leaves to an application.
fn defined_by_file<'a>(commit: &'a DesiredTree, root: &'a ZnodePath) -> impl Iterator<Item = ZnodePath> {
    let nodes = commit
        .tree
        .find(root)
        .into_iter()
        .flat_map(|top| commit.tree.walk_from(top));
    nodes.map(|id| commit.tree.path(id)).filter(move |path| {
        commit.mount_of(path).is_some_and(|mount| mount.at == *root) && commit.ownership.share(path).is_none()
    })
}
