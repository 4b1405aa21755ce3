//! The editor of a working copy: holds the files being edited, and the znodes that they should evaluate to.
//!
//! The sibling modules implement the edits for each kind of file.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use treekeeper_model::{
    DataVersion, DesiredTree, Layout, LiveNode, LiveTree, NodeId, SharedBytes, Subtrees, ZnodePath,
    has_defined_data, is_of_zc_zk,
};
use treekeeper_sources::DeclaredMount;
use treekeeper_treefile::FileTree;

use super::batch::Batch;
use super::working_copy::{Files, WorkingCopy, Znodes, znodes};

/// A znode that differs from the deployed commit.
#[derive(Clone, Debug)]
pub struct DriftedZnode {
    pub path: ZnodePath,
    /// The data in the deployed commit; `None` if that commit lacks the znode.
    pub deployed: Option<SharedBytes>,
    /// The live data; `None` if the znode is missing.
    pub live: Option<SharedBytes>,
}

/// Why drift is not captured.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Reason {
    /// Capturing the drift would overwrite a change that is not deployed.
    #[error("the working copy has a different, undeployed change to this znode")]
    Conflict,
    /// The live data break a validation rule.
    #[error("{0}")]
    Invalid(String),
    /// The znode's data would be written unencrypted.
    #[error("the znode contains decrypted data: edit the encrypted file instead")]
    Encrypted,
    /// The live data have a secret that the files do not have.
    #[error("the znode may contain a secret that is not in git")]
    Secret,
    /// No edit of the files has this result.
    #[error("{0}")]
    Inexpressible(String),
}

impl Reason {
    /// A change that a batch leaves to a later edit; it is never reported.
    pub(super) const NOT_IN_BATCH: Reason = Reason::Inexpressible(String::new());

    /// Returns the machine-readable name of the reason.
    pub fn word(&self) -> &'static str {
        self.into()
    }

    pub(super) fn because(words: &str) -> Reason {
        Reason::Inexpressible(words.to_owned())
    }
}

/// Returns a file of the deployed commit; the result is empty if the commit has no such file.
pub(super) type ReadDeployed<'a> = dyn FnMut(&str) -> SharedBytes + 'a;

#[derive(Clone)]
pub(super) struct Editor<'a> {
    pub copy: &'a WorkingCopy,
    pub files: Files,
    pub znodes: Znodes,
    /// The subtrees in which the order of keys does not count.
    pub zc_zk_trees: Subtrees,
    pub captured: BTreeMap<ZnodePath, BTreeSet<String>>,
    /// The tree files as they were parsed last, in the order of their names in the working copy.
    pub trees: Vec<FileTree>,
    /// The files that were written since.
    pub stale: BTreeSet<String>,
    /// The edits that wait to be written together; `None` if each edit is written immediately.
    pub batch: Option<Batch>,
    /// The previous content of each file that the current change wrote, in order.
    replaced: Vec<(String, Option<SharedBytes>)>,
}

impl<'a> Editor<'a> {
    /// Returns an editor without changes; `desired` is the tree that the working copy evaluates to.
    pub fn new(copy: &'a WorkingCopy, desired: &DesiredTree) -> Editor<'a> {
        Editor {
            copy,
            files: copy.files.clone(),
            znodes: znodes(desired),
            zc_zk_trees: zc_zk_trees(desired),
            captured: BTreeMap::new(),
            trees: Vec::new(),
            stale: BTreeSet::new(),
            batch: None,
            replaced: Vec::new(),
        }
    }

    /// Edits the files for one znode, completely or not at all.
    pub fn apply(
        &mut self,
        drifted: &DriftedZnode,
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Result<(), Reason> {
        let mut edited = self.edit(drifted, read_deployed);
        let mut spliced = Vec::new();
        // In a batch, the edit has only queued its text replacements. The batch rejects them if they overlap
        // others, or if the file has mixed line endings.
        if let Some(batch) = &mut self.batch {
            if edited.is_err() {
                batch.pending.clear();
            }
            match batch.accept() {
                Some(files) => spliced = files,
                None => edited = Err(Reason::NOT_IN_BATCH),
            }
        }

        let replaced = std::mem::take(&mut self.replaced);
        let path = drifted.path.clone();
        match edited {
            Ok(Some(data)) => self.znodes.insert(path.clone(), data),
            Ok(None) => self.znodes.remove(&path),
            Err(reason) => {
                // Undo the writes of the failed edit, the last one first.
                for (name, bytes) in replaced.into_iter().rev() {
                    self.write(&name, bytes);
                }
                self.replaced.clear();
                return Err(reason);
            }
        };

        // Record which files were edited for this znode.
        self.captured.insert(
            path,
            replaced
                .into_iter()
                .map(|(name, _)| name)
                .chain(spliced)
                .collect(),
        );
        Ok(())
    }

    /// Edits the files for all of these znodes that are independent of each other, and returns the others.
    pub(crate) fn apply_together<'d>(
        &mut self,
        drift: &[&'d DriftedZnode],
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Vec<&'d DriftedZnode> {
        self.batch = Some(self.propose_leaves(drift));

        // A batch edits the unchanged text, so an edit that builds on its parent's or child's must wait.
        let mut created = BTreeSet::new();
        let mut emptied = BTreeSet::new();
        let mut rest = Vec::new();
        for drifted in drift {
            let parent = drifted.path.parent();
            let must_wait = match drifted.live {
                Some(_) => parent.as_ref().is_some_and(|parent| created.contains(parent)),
                None => emptied.contains(&drifted.path),
            };
            if must_wait || self.apply(drifted, read_deployed).is_err() {
                rest.push(*drifted);
            } else if drifted.live.is_none() {
                emptied.extend(parent);
            } else if drifted.deployed.is_none() {
                created.insert(drifted.path.clone());
            }
        }

        let batch = self.batch.take().unwrap_or_default();
        for (name, bytes) in batch.edited() {
            self.files.insert(name.clone(), bytes.into());
            self.stale.insert(name.clone());
        }
        rest
    }

    /// Edits the files and returns the znode's desired data after the edit.
    fn edit(
        &mut self,
        drifted: &DriftedZnode,
        read_deployed: &mut ReadDeployed<'_>,
    ) -> Result<Option<SharedBytes>, Reason> {
        let DriftedZnode { path, deployed, live } = drifted;
        // This is a three-way merge of the working copy (`ours`) and the live tree, with the deployed commit
        // as the base. `None` means that the znode does not exist on that side.
        let ours = self.znodes.get(path).cloned();
        let layers = self.layers_at(path);
        let is_mounted = !layers.is_empty();
        if is_same(ours.as_ref(), live.as_ref(), is_mounted) {
            return Ok(ours);
        }

        // Tree files are merged property by property, so a local edit need not be a conflict.
        if let (false, Some(ours), Some(deployed), Some(live)) = (is_mounted, &ours, deployed, live) {
            return self
                .change_in_tree_files(path, [ours, deployed, live], read_deployed)
                .map(Some);
        }

        // Any other edit replaces the whole znode, and must not overwrite a local change.
        let layout = layers.last().map(|declared| declared.mount.layout);
        // Git's conversion of line endings to CRLF is not a local change.
        let is_checked_out = match (layout, &ours, deployed) {
            (Some(Layout::Files), Some(ours), Some(deployed)) => is_checkout(ours, deployed),
            _ => false,
        };
        if !is_checked_out && !is_same(ours.as_ref(), deployed.as_ref(), is_mounted) {
            return Err(Reason::Conflict);
        }

        // A live znode needs a parent in the files; a deleted one must be a leaf and not a mount point.
        self.check_place(path, live.is_some(), &layers)?;
        match (layout, live) {
            (Some(Layout::Files), Some(live)) => self.write_mounted(path, live, &layers)?,
            (Some(Layout::Files), None) => self.delete_mounted(path, &layers, read_deployed)?,
            (Some(Layout::Leaves), _) if self.batch.is_some() => self.take_proposed_leaf(path)?,
            (Some(Layout::Leaves), Some(live)) => self.write_leaf(path, live, &layers)?,
            (Some(Layout::Leaves), None) => self.delete_leaf(path, &layers, read_deployed)?,
            (None, Some(live)) => self.add_to_tree_files(path, live)?,
            (None, None) => self.delete_in_tree_files(path, read_deployed)?,
        }
        Ok(live.clone())
    }

    /// Checks that a live znode has a parent in the files, and that a missing znode can be removed from them.
    fn check_place(&self, path: &ZnodePath, is_live: bool, layers: &[&DeclaredMount]) -> Result<(), Reason> {
        let has_parent = path
            .parent()
            .is_none_or(|it| it.is_root() || self.znodes.contains_key(&it));
        let next = self
            .znodes
            .range((Bound::Excluded(path), Bound::Unbounded))
            .next();
        Err(Reason::because(match is_live {
            true if !has_parent => "the znode's parent is not in the working copy: capture the parent first",
            false if layers.iter().any(|declared| declared.mount.at == *path) => {
                "the znode is a mount point: remove the [[mount]] and its files"
            }
            false if next.is_some_and(|(next, _)| next.is_within(path)) => {
                "the working copy still defines descendants of this znode"
            }
            _ => return Ok(()),
        }))
    }

    /// Returns the layers of the innermost mount that a znode is in, the lowest first.
    pub fn layers_at(&self, path: &ZnodePath) -> Vec<&'a DeclaredMount> {
        let around = self.copy.mounts.iter().filter(|it| path.is_within(&it.mount.at));
        let innermost = around.clone().map(|it| &it.mount.at).max();
        around.filter(|it| Some(&it.mount.at) == innermost).collect()
    }

    /// Replaces, creates or deletes a file.
    pub fn write(&mut self, name: &str, bytes: Option<SharedBytes>) {
        let before = match bytes {
            Some(bytes) => self.files.insert(name.to_owned(), bytes),
            None => self.files.remove(name),
        };
        self.stale.insert(name.to_owned());
        self.replaced.push((name.to_owned(), before));
    }

    /// Checks that the last write, which removed an overridden definition, removed only deployed lines: no comparison
    /// of znodes shows that the user has changed such a definition.
    pub(crate) fn check_hidden(&self, read_deployed: &mut ReadDeployed<'_>) -> Result<(), Reason> {
        let Some((name, Some(before))) = self.replaced.last() else {
            return Ok(());
        };
        let Some(ours) = self.copy.files.get(name) else {
            return Ok(());
        };

        let deployed = read_deployed(name);
        // A deleted file must have equaled the deployed one. In an edited file, no removed line may occur
        // more often in the user's version (`ours`) than in the deployed one.
        let is_deployed = self
            .files
            .get(name)
            .map_or(is_checkout(ours, &deployed), |after| {
                let [ours, deployed, before, after] =
                    [ours, &deployed, before, after].map(|it| line_counts(it));
                let mut removed = before
                    .iter()
                    .filter(|(line, count)| after.get(*line) < Some(count));
                removed.all(|(line, _)| ours.get(line) <= deployed.get(line))
            });
        if is_deployed {
            Ok(())
        } else {
            Err(Reason::Conflict)
        }
    }

    /// Returns the tree that the files evaluate to, if it equals the intended tree.
    pub(crate) fn proved(&self) -> Result<DesiredTree, Reason> {
        let desired = self.copy.evaluate(&self.files).map_err(|found| {
            let message = found
                .first()
                .map(|it| it.masked_message(&self.copy.rules.secret_names));
            Reason::Inexpressible(format!(
                "the files would be invalid: {}",
                message.unwrap_or_default()
            ))
        })?;

        let found = znodes(&desired);
        let is_intended = |(path, data): (&ZnodePath, &SharedBytes)| {
            let intended = self.znodes.get(path);
            intended == Some(data) || is_same(intended, Some(data), desired.is_mounted(path))
        };
        if found.len() == self.znodes.len() && found.iter().all(is_intended) {
            Ok(desired)
        } else {
            Err(Reason::because(
                "editing the znode's definition would affect other znodes or would not reproduce the live \
                 data",
            ))
        }
    }

    /// Returns the files that differ from the working copy's.
    pub fn edited_files(&self) -> BTreeMap<String, Option<SharedBytes>> {
        let names = self.captured.values().flatten();
        let edited = names.filter(|name| self.files.get(*name) != self.copy.files.get(*name));
        edited
            .map(|name| (name.clone(), self.files.get(name).cloned()))
            .collect()
    }
}

/// Returns how often each line occurs in a file, ignoring surrounding whitespace.
fn line_counts(bytes: &[u8]) -> BTreeMap<&[u8], usize> {
    let mut counts = BTreeMap::new();
    for line in bytes.split(|byte| matches!(byte, b'\r' | b'\n')) {
        *counts.entry(line.trim_ascii()).or_default() += 1;
    }
    counts
}

/// Returns whether a file of a working copy equals a committed file; git may have converted all line endings to CRLF.
pub(super) fn is_checkout(file: &[u8], committed: &[u8]) -> bool {
    let lines = committed.split(|byte| *byte == b'\n');
    file == committed || file == lines.collect::<Vec<_>>().join(&b"\r\n"[..])
}

/// Compares as plans do: mounted znodes by their bytes, other znodes by their decoded data.
pub(super) fn is_same(one: Option<&SharedBytes>, other: Option<&SharedBytes>, is_mounted: bool) -> bool {
    one == other
        || (!is_mounted
            && one
                .zip(other)
                .is_some_and(|(one, other)| has_defined_data(one, other)))
}

/// Returns the top-level znodes whose subtrees are those of zc.zk.
fn zc_zk_trees(desired: &DesiredTree) -> Subtrees {
    let tree = &desired.tree;
    let znode = |id| (tree.name(id), &tree.content(id).data[..]);
    let mut trees = Subtrees::default();
    for top in tree.children(tree.root()) {
        if is_of_zc_zk(tree.walk_from(top).map(znode)) {
            trees.insert(tree.path(top));
        }
    }
    trees
}

/// Returns a tree of one znode, for the functions that export live trees.
pub(super) fn alone(path: &ZnodePath, data: &SharedBytes) -> (LiveTree, NodeId) {
    let node = |data| LiveNode {
        data,
        version: DataVersion(0),
        ..LiveNode::unread()
    };
    let mut tree = LiveTree::new(node(SharedBytes::default()));
    let id = tree.add(tree.root(), path.name(), node(data.clone()));
    (tree, id)
}
