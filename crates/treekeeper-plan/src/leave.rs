//! Filters that remove changes from a plan.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use treekeeper_model::{DesiredTree, ZnodePath};

use super::{Change, Plan};

/// A fingerprint of drift: a znode's path and a hash of its live state. The same external write gives the same value.
pub type DriftFingerprint = (ZnodePath, u64);

impl Change {
    /// Returns the fingerprint of the drift that the change would revert.
    pub fn mark(&self) -> DriftFingerprint {
        let mut hasher = DefaultHasher::new();
        match self {
            Change::Set { old, .. } => old.hash(&mut hasher),
            Change::Create { .. } | Change::Delete { .. } => self.action().hash(&mut hasher),
        }
        (self.path().clone(), hasher.finish())
    }
}

impl Plan {
    /// Returns the fingerprints of the drift that the plan would revert, one for each znode whose data or ACL it
    /// changes.
    pub fn marks(&self) -> Vec<DriftFingerprint> {
        let written: BTreeSet<&ZnodePath> = self.changes.iter().map(Change::path).collect();
        let acls = self.acls.changes.iter().filter(|it| !written.contains(&it.path));
        let data = self.changes.iter().map(Change::mark);
        data.chain(acls.map(|it| it.mark())).collect()
    }

    /// Removes all changes whose fingerprints are not in `marks`, and the changes that depend on them.
    pub fn revert_only(&mut self, marks: &BTreeSet<DriftFingerprint>) {
        let others = self
            .changes
            .iter()
            .filter(|change| !marks.contains(&change.concealed(&self.secret).mark()));
        let others: Vec<ZnodePath> = others.map(|change| change.path().clone()).collect();
        self.leave(&others);
    }

    /// Removes the changes of the znodes that `stays` selects, unless another change needs these znodes as parents. The
    /// selected znodes need not be readable.
    pub fn keep_drift(&mut self, stays: impl Fn(&ZnodePath) -> bool) {
        let (staying, wanted): (Vec<&Change>, Vec<&Change>) =
            self.changes.iter().partition(|it| stays(it.path()));
        let is_create = |change: &&Change| matches!(change, Change::Create { .. });
        let created = wanted.into_iter().filter(is_create);
        let parents: BTreeSet<ZnodePath> = created.flat_map(|change| change.path().ancestors()).collect();
        let staying = staying
            .into_iter()
            .filter(|it| !is_create(it) || !parents.contains(it.path()));
        let mut paths: Vec<ZnodePath> = staying.map(|change| change.path().clone()).collect();
        let unread: Vec<ZnodePath> = self.denied.extract_if(.., |path| stays(path)).collect();
        paths.extend(unread.iter().cloned());
        self.leave(&paths);
        // The children of an unreadable znode only seem to be missing.
        self.kept_drift
            .retain(|it| !is_create(&it) || !unread.iter().any(|above| it.path().is_within(above)));
        self.unread.extend(unread);
    }

    /// Subtracts the removed changes from the losses that the delete budget checks.
    pub fn discount_kept_drift(&mut self, desired: &DesiredTree) {
        super::budget::discount(&mut self.losses, &self.kept_drift, desired);
    }

    /// Removes the changes of these znodes, and the changes that depend on them: creates of their descendants and
    /// deletes of their ancestors.
    fn leave(&mut self, paths: &[ZnodePath]) {
        if paths.is_empty() {
            return;
        }
        let left: BTreeSet<&ZnodePath> = paths.iter().collect();
        let above: BTreeSet<ZnodePath> = paths.iter().flat_map(ZnodePath::ancestors).collect();
        let missing: BTreeSet<ZnodePath> = self
            .changes
            .iter()
            .filter(|change| matches!(change, Change::Create { .. }) && left.contains(change.path()))
            .map(|change| change.path().clone())
            .collect();
        let left_out = self.changes.extract_if(.., |change| {
            let path = change.path();
            let is_possible = match change {
                Change::Create { .. } => !path.ancestors().any(|above| missing.contains(&above)),
                Change::Set { .. } => true,
                Change::Delete { .. } => !above.contains(path),
            };
            !is_possible || left.contains(path)
        });
        self.kept_drift.extend(left_out);

        // The ACL of a parent is read for its new children, and may be unreadable where it gets none.
        let created = self.parts().0.iter();
        let parents: BTreeSet<ZnodePath> = created.filter_map(|change| change.path().parent()).collect();
        self.parents.retain(|(path, _)| parents.contains(path));
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::{DataVersion, SharedBytes, Zxid};

    use super::*;

    #[test]
    fn skipping_a_change_also_skips_its_dependent_changes() {
        let path = ZnodePath::fixed;
        let data = SharedBytes::default();
        let version = DataVersion(0);
        let czxid = Zxid(0);
        let create = |name| Change::Create {
            path: path(name),
            data: data.clone(),
        };
        let set = |name| Change::Set {
            path: path(name),
            data: data.clone(),
            old: data.clone(),
            version,
            czxid,
        };
        let delete = |name| Change::Delete {
            path: path(name),
            version,
            czxid,
        };
        let mut plan = Plan {
            changes: vec![
                create("/new"),
                create("/new/below"),
                create("/set/new"),
                set("/set"),
                set("/set/below"),
                delete("/old/a/b"),
                delete("/old/a"),
                delete("/old/c"),
                delete("/old"),
            ],
            ..Plan::default()
        };
        plan.leave(&["/new", "/set", "/old/a"].map(path));
        let left: Vec<&str> = plan.changes.iter().map(|change| change.path().as_str()).collect();
        assert_eq!(left, ["/set/new", "/set/below", "/old/a/b", "/old/c"]);
    }

    #[test]
    fn znodes_modified_since_they_were_observed_are_not_reverted() {
        let set = |name, old: &str| Change::Set {
            path: ZnodePath::fixed(name),
            data: SharedBytes::default(),
            old: SharedBytes::from(old.as_bytes().to_vec()),
            version: DataVersion(0),
            czxid: Zxid(0),
        };
        let marks = [set("/a", "theirs"), set("/b", "theirs")].map(|change| change.mark());
        let mut plan = Plan {
            changes: vec![set("/a", "theirs"), set("/b", "another"), set("/c", "theirs")],
            ..Plan::default()
        };
        plan.revert_only(&marks.into());
        assert_eq!(plan.changes, [set("/a", "theirs")]);
    }
}
