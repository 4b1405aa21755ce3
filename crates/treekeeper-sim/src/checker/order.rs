//! Checks that the cluster version follows the history of the repository.

use serde_json::Value;

use super::judge::Said;
use super::{Checker, HOSTS, Operation};
use crate::repository::Ancestry;

impl Checker {
    /// I6: the version never goes against history without a grant.
    ///
    /// The base is what a treekeeper last deployed; if none did, what `/hosts` names. A granted rewind to a commit
    /// with the same tree deploys nothing, and its descendants need no second grant.
    pub(super) fn judge_order(&mut self, operation: Operation, revision: &str) {
        let is_granted_to = self.is_granted_to(revision);
        let version = self.mirror.property(HOSTS, "version").and_then(Value::as_str);
        let named = version.or(self.named.as_deref());
        let Some(deployed) = self.deployed.as_deref().or(named) else {
            return;
        };
        if self.repository.get(deployed).is_none() {
            return;
        }
        let record = &self.records[operation.0];
        let is_granted = record.permit.any_history
            || self.follows_rewind(revision)
            || (self.granted.any_history && is_granted_to);
        let ancestry = self.repository.ancestry(revision, deployed);
        if matches!(ancestry, Ancestry::Ancestor | Ancestry::Diverged) && !is_granted {
            let what = format!(
                "sync {} moves from {deployed} to {revision} ({ancestry:?})",
                operation.0
            );
            self.blame("I6", what);
        }
    }

    /// I6 for a commit that has the deployed tree, and that the end of a sync only records as seen.
    pub(super) fn judge_seen(&mut self, operation: Operation, said: &Said) {
        let seen = said.state["seen"].as_str().unwrap_or(&said.revision);
        if seen == said.revision || !self.have_one_tree(seen, &said.revision) {
            self.rewound = None;
            return;
        }

        self.judge_order(operation, seen);
        let is_granted = self.records[operation.0].permit.any_history || self.follows_rewind(seen);
        self.rewound = is_granted.then(|| seen.to_owned());
    }

    fn follows_rewind(&self, revision: &str) -> bool {
        let follows = |rewound: &String| {
            !matches!(
                self.repository.ancestry(revision, rewound),
                Ancestry::Ancestor | Ancestry::Diverged
            )
        };
        self.rewound.as_ref().is_some_and(follows)
    }

    /// Returns whether the grants of an interrupted sync cover a commit: the same one, or one with the same
    /// tree, since under `bump = tree` either may be named.
    pub(super) fn is_granted_to(&mut self, revision: &str) -> bool {
        let granted = self.granted.revision.clone();
        granted == revision || self.have_one_tree(&granted, revision)
    }
}
