//! Compares the complete managed tree with a commit: I2 after every transaction of a sync, I1 at the end.

use serde_json::Value;

use super::mirror::Moment;
use super::{Checker, HOSTS, Operation};
use crate::commit::{is_role_lock, is_within, root_of};

impl Checker {
    /// I2: if `/hosts` names a commit after a transaction of a sync, the tree is that commit.
    pub(super) fn judge_whole(&mut self, operation: Operation) {
        let version = self
            .mirror
            .property(HOSTS, "version")
            .and_then(Value::as_str)
            .map(str::to_owned);
        let Some(revision) = version else {
            self.is_ours = false;
            return;
        };
        let observed = self.records[operation.0].observed.0;
        if self.records[operation.0].permit.heals.is_some() {
            // It leaves other changes for later.
            (self.deployed, self.is_ours) = (Some(revision), false);
            return;
        }
        let (keeps, from) = (
            self.records[operation.0].permit.keeps,
            self.records[operation.0].kept_from.clone(),
        );
        self.excuse_paused_drift(operation, &revision);
        let is_checked = !keeps || from.is_some();
        let mut difference = is_checked
            .then(|| self.difference(&revision, from.as_deref(), observed))
            .flatten();

        // A rollback without a backup must still undo its commits, and report that it has left the rest.
        let record = &mut self.records[operation.0];
        if difference.is_some() && record.permit.limits_itself && self.data.is_store_small {
            record.is_limited = true;
            let replaced = record.replaced.clone();
            difference = replaced.and_then(|from| self.difference(&revision, Some(&from), observed));
        }

        if let Some(difference) = difference {
            self.blame("I2", format!("/hosts is at {revision}, but {difference}"));
        }
        self.deployed = Some(revision);
        self.is_ours = !keeps && !self.records[operation.0].is_limited;
        self.observed = observed;
    }

    /// I2: a rollback says so if it has left drift in place for lack of a backup.
    pub(super) fn judge_limited(&mut self, operation: Operation, is_reported: bool, text: &str) {
        if self.records[operation.0].is_limited && !is_reported {
            self.blame(
                "I2",
                format!("rollback {} left drift and says: {text}", operation.0),
            );
        }
    }

    /// Excuses the znodes whose self-healing is paused, unless the sync's commit changes them.
    fn excuse_paused_drift(&mut self, operation: Operation, revision: &str) {
        let record = &self.records[operation.0];
        let held = record.permit.held.clone();
        if held.is_empty() {
            return;
        }
        let Some(replaced) = record.replaced.clone() else {
            return;
        };
        let mut stored = |revision: &str| self.meaning(revision).map(|it| it.stored.clone());
        let Some((before, after)) = stored(&replaced).zip(stored(revision)) else {
            return;
        };

        let paths = self.mirror.nodes.keys().chain(after.keys());
        let excused: Vec<String> = paths
            .filter(|path| held.iter().any(|subtree| is_within(path, subtree)))
            .filter(|path| before.get(*path) == after.get(*path))
            .cloned()
            .collect();
        self.mirror.leave_to_others(excused);
    }

    /// I1: after a sync without faults the tree is the commit; `strictly` counts edits by other clients too.
    pub fn judge_end(&mut self, revision: &str, strictly: bool) {
        self.judge_store();
        let version = self.mirror.property(HOSTS, "version").cloned();
        let is_equal = version == Some(Value::from(revision));
        if !is_equal {
            return self.blame("I1", format!("/hosts is at {version:?} instead of {revision}"));
        }
        if !strictly && !self.is_ours {
            return;
        }
        let since = if strictly { Moment::MAX } else { self.observed };
        if let Some(difference) = self.difference(revision, None, since) {
            self.blame("I1", difference);
        }
        let state = self.mirror.properties(super::STATE);
        let phase = state.and_then(|state| state.get("phase")).cloned();
        if phase != Some(Value::from("clean")) {
            self.blame("I1", format!("the state is {phase:?}"));
        }
    }

    /// Returns the first difference that no edit by others after `since` explains; with `from`, only among the znodes
    /// and the keys that the commit has changed since that one.
    pub(super) fn difference(&mut self, revision: &str, from: Option<&str>, since: Moment) -> Option<String> {
        let before = from.and_then(|from| Some(self.meaning(from)?.stored.clone()));
        self.meaning(revision)?;
        let meaning = self.meanings.get(revision)?;
        let mirror = &self.mirror;
        for (path, wanted) in &meaning.stored {
            let is_unchanged = before
                .as_ref()
                .is_some_and(|before| before.get(path) == Some(wanted));
            let is_theirs = self.data.is_owned(path) && (before.is_some() || mirror.nodes.contains_key(path));
            if is_unchanged || is_theirs || self.data.ignores(path) {
                continue;
            }
            let is_overlaid = !meaning.desired.trimmed.contains(root_of(path));
            let is_right = mirror.nodes.get(path).is_some_and(|node| {
                if is_overlaid {
                    node.content == wanted.added_to(&node.content)
                } else {
                    node.content == *wanted
                }
            });
            let is_merged = || {
                let Some((earlier, node)) = before
                    .as_ref()
                    .and_then(|it| it.get(path))
                    .zip(mirror.nodes.get(path))
                else {
                    return false;
                };
                let is_added = |key: &str| is_overlaid && wanted.get(key).is_none();
                node.content.is_merge_of(wanted, |key, _| {
                    earlier.get(key) == wanted.get(key) || is_added(key)
                })
            };
            if !is_right && !is_merged() && !mirror.is_written(path, since) {
                let live = mirror.nodes.get(path).map(|node| &node.content);
                return Some(format!("{path} is {live:?} instead of {wanted:?}"));
            }
        }
        for root in meaning.desired.trimmed.iter().filter(|_| before.is_none()) {
            let root = format!("/{root}");
            let extra = mirror
                .below(&root)
                .filter(|(path, _)| !meaning.stored.contains_key(*path));
            for (path, node) in extra {
                let holds = |(below, node): (&String, &super::mirror::Node)| {
                    node.owner != 0 || is_role_lock(below) || self.data.is_owned(below)
                };
                // Of what is protected, a sync spares what no file had, and is refused over the rest.
                let is_protected = self.spared.as_ref().is_some_and(|root| is_within(path, root));
                let is_spared = holds((path, node)) || is_protected || mirror.below(path).any(holds);
                if !is_spared && !mirror.is_written(path, since) {
                    return Some(format!(
                        "{path} is there and not wanted (root {})",
                        root_of(&root)
                    ));
                }
            }
        }
        None
    }
}
