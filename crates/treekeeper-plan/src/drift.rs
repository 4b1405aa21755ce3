//! Drift detection: compares a plan with the commits that the live tree was deployed from, to find the changes that
//! overwrite drift or data that git cannot restore.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::dubbo::is_empty_group;
use treekeeper_model::{
    DesiredNode, DesiredTree, KEEP_FILE, LiveTree, RootScope, Share, SharedBytes, ZnodePath, decode,
    has_defined_data,
};

use super::{Change, Plan, added};

/// A new commit, and the commits that wrote the live tree: the deployed commit, and commits whose syncs were
/// interrupted.
#[derive(Clone, Copy)]
pub struct DriftCheck<'a> {
    pub new: &'a DesiredTree,
    pub earlier: &'a [DesiredTree],
}

/// The state that a commit specifies for one znode.
#[derive(PartialEq)]
enum SpecifiedState<'a> {
    /// Unspecified: the znode is not managed, or belongs to an application.
    Nothing,
    Absent,
    Data(&'a SharedBytes),
}

fn specified_state<'a>(tree: &'a DesiredTree, path: &ZnodePath) -> SpecifiedState<'a> {
    let data = tree.data_at(path);
    let share = tree.ownership.share(path);
    match (data, share) {
        (None, Some(Share::MountIgnore))
            if kept_directory(tree, path)
                .is_some_and(|directory| specified_state(tree, &directory) == SpecifiedState::Absent) =>
        {
            SpecifiedState::Absent
        }
        (_, Some(Share::Ignore | Share::CreateOnly)) | (None, Some(Share::MountIgnore)) => {
            SpecifiedState::Nothing
        }
        (Some(data), _)
            if data.is_empty()
                && tree
                    .tree
                    .find(path)
                    .is_some_and(|id| is_empty_group(&tree.tree, id, data)) =>
        {
            SpecifiedState::Absent
        }
        (Some(data), _) => SpecifiedState::Data(data),
        (None, None) if trims(tree, path) => SpecifiedState::Absent,
        (None, None) => SpecifiedState::Nothing,
    }
}

/// Returns whether a znode that the tree lacks would be deleted.
fn trims(tree: &DesiredTree, path: &ZnodePath) -> bool {
    match tree.mount_of(path) {
        Some(mounted) => mounted.trims,
        None => scope(tree, path) == Some(RootScope::Trim),
    }
}

fn scope(tree: &DesiredTree, path: &ZnodePath) -> Option<RootScope> {
    tree.roots.get(tree.root_of(path)?).copied()
}

impl DriftCheck<'_> {
    /// Returns whether live data are equivalent to a tree's data at that path.
    fn is_same(&self, tree: &DesiredTree, path: &ZnodePath, wanted: &[u8], live: &[u8]) -> bool {
        self.is_same_json(path, wanted, live) || (!tree.is_mounted(path) && has_defined_data(wanted, live))
    }

    /// Returns whether data are equal, or differ only in ways that the new commit leaves to the application.
    fn is_same_json(&self, path: &ZnodePath, one: &[u8], other: &[u8]) -> bool {
        one == other
            || self
                .new
                .ownership
                .keys_at(path)
                .is_some_and(|keys| keys.are_equal(one, other))
    }

    /// Returns whether the new commit specifies a znode differently from an earlier commit.
    pub fn change(&self, path: &ZnodePath) -> bool {
        let new = specified_state(self.new, path);
        let differs = |old: &DesiredTree| match (specified_state(old, path), &new) {
            (SpecifiedState::Data(old), SpecifiedState::Data(new)) => !self.is_same_json(path, old, new),
            (old, new) => old != *new,
        };
        // A znode that the commit does not manage is changed only by pruning, or created for the application.
        let is_new =
            |old: &DesiredTree| old.data_at(path) != self.new.data_at(path) || old.ownership.ignores(path);
        match new {
            SpecifiedState::Nothing if self.new.data_at(path).is_none() => true,
            SpecifiedState::Nothing => self.earlier.iter().any(is_new),
            _ => self.earlier.iter().any(differs),
        }
    }

    /// Returns whether the files of the new commit define a znode differently from those of an earlier commit.
    pub fn redefines(&self, path: &ZnodePath) -> bool {
        self.earlier
            .iter()
            .any(|old| old.data_at(path) != self.new.data_at(path))
    }

    /// Returns whether a change overwrites drift: a managed znode that matches no earlier commit.
    pub fn is_drift(&self, change: &Change, live: &LiveTree) -> bool {
        let path = change.path();
        let agrees = |old: &DesiredTree| match (specified_state(old, path), overwritten(change, live)) {
            (SpecifiedState::Nothing, _) | (SpecifiedState::Absent, None) => true,
            (SpecifiedState::Absent, Some(_)) | (SpecifiedState::Data(_), None) => false,
            // An overlay alone does not specify the properties that it does not set.
            (SpecifiedState::Data(wanted), Some(found))
                if scope(old, path) == Some(RootScope::Add) && !old.is_mounted(path) =>
            {
                self.is_same(old, path, &added(found, wanted), found)
            }
            (SpecifiedState::Data(wanted), Some(found)) => self.is_same(old, path, wanted, found),
        };
        !self.earlier.is_empty() && !self.earlier.iter().any(agrees)
    }

    /// Returns whether a change deletes a znode that the new commit trims and no earlier commit defined, as in a new
    /// mount.
    pub fn is_extra(&self, change: &Change) -> bool {
        let directory = kept_directory(self.new, change.path());
        let path = directory.as_ref().unwrap_or(change.path());
        matches!(change, Change::Delete { .. })
            && specified_state(self.new, path) == SpecifiedState::Absent
            && self.earlier.iter().all(|old| old.data_at(path).is_none())
    }

    /// Returns whether a change undoes a write of another client: neither an earlier commit nor one of `between` has
    /// the live state. Unlike drift, this includes znodes that were not managed before.
    pub fn undoes_a_write(&self, change: &Change, live: &LiveTree, between: &[DesiredTree]) -> bool {
        let path = change.path();
        let Some(found) = overwritten(change, live) else {
            // The znode is missing, so the only write to undo is its deletion.
            let lacks = |tree: &DesiredTree| specified_state(tree, path) == SpecifiedState::Absent;
            return self.is_drift(change, live) && !between.iter().any(lacks);
        };

        let is_overlay =
            |tree: &DesiredTree| scope(tree, path) == Some(RootScope::Add) && !tree.is_mounted(path);
        // A commit accounts for the live data if it defines them, or if its overlay would not change them.
        let has = |tree: &DesiredTree| {
            tree.data_at(path).is_some_and(|wanted| {
                self.is_same(tree, path, wanted, found)
                    || (is_overlay(tree) && self.is_same(tree, path, &added(found, wanted), found))
            })
        };

        let is_harmless = match change {
            // A new mount has an empty znode where a tree file has left one without properties.
            Change::Set { data, .. }
                if data.is_empty()
                    && found.as_slice() == b"{}"
                    && self.earlier.iter().all(|old| !old.is_mounted(path)) =>
            {
                true
            }
            // An overlay that only adds properties replaces none.
            Change::Set { data, .. } => {
                let before = decode(found).into_properties().into_entries();
                let after = decode(data).into_properties().into_entries();
                is_overlay(self.new)
                    && (found.is_empty() || !before.is_empty())
                    && before.iter().all(|it| after.contains(it))
            }
            // Two deletes are harmless: that of an ignored `.gitkeep`, which goes with its directory, and
            // that of an orphan, which none of these commits describes and only `--prune-roots` deletes.
            _ => {
                let is_unknown = |tree: &DesiredTree| {
                    specified_state(tree, path) == SpecifiedState::Nothing && tree.data_at(path).is_none()
                };
                kept_directory(self.new, path).is_some()
                    || (!self.earlier.is_empty() && self.earlier.iter().chain([self.new]).all(is_unknown))
            }
        };
        !is_harmless && !self.earlier.iter().chain(between).any(has)
    }

    /// Returns whether an earlier commit has all of the live data that a change loses.
    pub fn have(&self, change: &Change, live: &[u8]) -> bool {
        let path = change.path();
        // Any other write keeps the application's keys.
        if matches!(change, Change::Delete { .. })
            && self
                .new
                .ownership
                .keys_at(path)
                .is_some_and(|keys| keys.are_in(live))
        {
            return false;
        }
        let has = |old: &DesiredTree| {
            old.data_at(path)
                .is_some_and(|data| self.is_same(old, path, data, live))
        };
        self.earlier.iter().any(has)
    }
}

/// Returns the live data that a change overwrites or deletes.
pub fn overwritten<'a>(change: &'a Change, live: &'a LiveTree) -> Option<&'a SharedBytes> {
    match change {
        Change::Create { .. } => None,
        Change::Set { old, .. } => Some(old),
        Change::Delete { path, .. } => live.find(path).map(|id| &live.content(id).data),
    }
}

/// Returns the tree that `live` would have been deployed from, if `plan` held no drift.
///
/// If its digest matches the digest in the state, it is the deployed commit's tree, which then need not be read.
pub fn undone(desired: &DesiredTree, plan: &Plan, live: &LiveTree) -> Option<DesiredTree> {
    let mut before = desired.clone();
    let (creates, sets, deletes) = plan.parts();
    let mut gone = BTreeSet::new();
    for change in creates {
        if let Some(id) = before.tree.find(change.path()) {
            before.tree.detach(id);
            // Roots are named without the leading slash.
            gone.insert(&change.path().as_str()[1..]);
        }
    }
    if gone.iter().any(|name| before.roots.contains_key(*name)) {
        Arc::make_mut(&mut before.roots).retain(|root, _| !gone.contains(&**root));
    }

    for change in sets {
        let id = before.tree.find(change.path())?;
        before.tree.content_mut(id).data = overwritten(change, live)?.clone();
    }

    // The plan deletes leaves first, and a parent must be restored before its children.
    for change in deletes.iter().rev() {
        let parent = before.tree.find(&change.path().parent()?)?;
        let data = overwritten(change, live)?.clone();
        before
            .tree
            .add(parent, change.path().name(), DesiredNode { data });
    }
    Some(before)
}

/// Returns the directory of a `.gitkeep` that its mount ignores; the two are deleted together.
fn kept_directory(tree: &DesiredTree, path: &ZnodePath) -> Option<ZnodePath> {
    if path.name() == KEEP_FILE && tree.ownership.share(path) == Some(Share::MountIgnore) {
        path.parent()
    } else {
        None
    }
}
