//! The origin of each change: the new commit, or drift since the last sync.
//!
//! The origin is found by comparing the data that a plan writes with the deployed commit's data at the same znodes.

use std::collections::BTreeSet;

use treekeeper_model::{DesiredTree, SharedBytes, Text, ZnodePath};

use super::{Change, Plan, PropertyChange, property_changes};

/// The cause of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Origin {
    /// The new commit differs from the deployed commit at this znode.
    Commit,
    /// Both commits agree at this znode: the live tree was changed since the last sync.
    Drift,
    /// Some properties of the znode differ for one reason, some for the other.
    #[strum(to_string = "commit-and-drift")]
    Both,
}

/// The origin of each change of a plan, and the deployed commit's data at each changed znode.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origins {
    /// The origins, in the order of the changes.
    all: Vec<Origin>,
    /// The deployed data, in the same order.
    deployed: Vec<Option<SharedBytes>>,
}

impl Origins {
    /// Looks up the changes of `plan` in the tree of the deployed commit.
    pub fn of(plan: &Plan, deployed: &DesiredTree) -> Origins {
        let mut origins = Origins::new(plan, |change| deployed.data_at(change.path()).cloned());
        // Nothing can drift where nothing was managed: the commit takes over.
        for (change, origin) in plan.changes.iter().zip(&mut origins.all) {
            if deployed.root_of(change.path()).is_none() {
                *origin = Origin::Commit;
            }
        }
        origins
    }

    /// Returns the origins for a plan of the deployed commit itself: every change is drift.
    pub fn of_deployed(plan: &Plan) -> Origins {
        Origins::new(plan, |change| match change {
            Change::Create { data, .. } | Change::Set { data, .. } => Some(data.clone()),
            Change::Delete { .. } => None,
        })
    }

    /// Attributes each change to the commit, to drift or to both, given its data in the deployed commit.
    fn new(plan: &Plan, deployed: impl Fn(&Change) -> Option<SharedBytes>) -> Origins {
        // A top-level znode that is deleted entirely is pruned: an earlier commit defined it, and the deployed commit
        // does not.
        let deletes = plan.parts().2.iter().map(Change::path);
        let pruned: BTreeSet<&str> = deletes
            .filter(|path| path.names().count() == 1)
            .map(ZnodePath::name)
            .collect();
        let is_pruned = |change: &Change| {
            change
                .path()
                .names()
                .next()
                .is_some_and(|root| pruned.contains(root))
        };

        let deployed: Vec<_> = plan.changes.iter().map(deployed).collect();
        let pairs = plan.changes.iter().zip(&deployed);
        let origin = |change: &Change, deployed: Option<&[u8]>| {
            if is_pruned(change) {
                Origin::Commit
            } else {
                origin(change, deployed)
            }
        };
        Origins {
            all: pairs
                .map(|(change, deployed)| origin(change, deployed.as_deref()))
                .collect(),
            deployed,
        }
    }

    /// Returns the origin of the change at this index of the plan.
    pub fn at(&self, place: usize) -> Option<Origin> {
        self.all.get(place).copied()
    }

    /// Returns whether any change comes from the commit.
    pub fn has_commit(&self) -> bool {
        self.all.iter().any(|origin| *origin != Origin::Drift)
    }

    /// Returns whether any change repairs drift.
    pub fn has_drift(&self) -> bool {
        self.all.iter().any(|origin| *origin != Origin::Commit)
    }

    /// Filters the property changes of the set at this index, which writes `data`, to those whose origin is `part`.
    pub(super) fn keep(&self, place: usize, data: &[u8], part: Origin, changes: &mut Vec<PropertyChange>) {
        let deployed = self.deployed.get(place).and_then(Option::as_deref);
        if let (Some(Origin::Both), Some(deployed)) = (self.at(place), deployed) {
            let of_commit = changed_keys(deployed, data);
            changes.retain(|change| of_commit.contains(change.key()) == (part == Origin::Commit));
        }
    }
}

fn origin(change: &Change, deployed: Option<&[u8]>) -> Origin {
    match (change, deployed) {
        (Change::Create { .. } | Change::Set { .. }, None) | (Change::Delete { .. }, Some(_)) => {
            Origin::Commit
        }
        (Change::Create { .. }, Some(_)) | (Change::Delete { .. }, None) => Origin::Drift,
        (Change::Set { data, old, .. }, Some(deployed)) => {
            let of_commit = changed_keys(deployed, data);
            let changes = property_changes(old, data).changes;
            let by_commit = |change: &&PropertyChange| of_commit.contains(change.key());
            match changes.iter().filter(by_commit).count() {
                0 => Origin::Drift,
                all if all == changes.len() => Origin::Commit,
                _ => Origin::Both,
            }
        }
    }
}

fn changed_keys(deployed: &[u8], data: &[u8]) -> BTreeSet<Text> {
    let changes = property_changes(deployed, data).changes;
    changes.iter().map(|change| change.key().clone()).collect()
}
