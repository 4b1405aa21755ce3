//! Judges how much a sync takes away: in all, and from top-level nodes that no sync has managed before.

use std::collections::BTreeSet;

use memkeeper::database::{Applied, Transaction};
use serde_json::Value;

use super::judge::Said;
use super::mirror::{Content, path_of};
use super::{Checker, Operation, ROOTS};
use crate::commit::root_of;

/// What one plan has taken away so far.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    /// Top-level nodes that syncs had managed when the plan began to be applied.
    managed: BTreeSet<String>,
    deleted: usize,
    /// Nodes deleted, and properties removed, in other top-level nodes.
    unmanaged: [usize; 2],
}

impl Checker {
    /// A sync deletes no more than its budget, and from top-level nodes that no sync has managed nothing, unless an
    /// operator allowed as much.
    pub(super) fn judge_losses(&mut self, operation: Operation, transaction: &Transaction, said: &Said) {
        // The list may be gone by now: what counts is that a sync had it.
        self.managed.extend(names(self.mirror.property(ROOTS, "roots")));
        self.managed.extend(names(self.mirror.property(ROOTS, "orphans")));
        if said.is_end || said.step == 0 {
            self.records[operation.0].losses = Losses {
                managed: self.managed.clone(),
                ..Losses::default()
            };
        }
        let mut losses = self.records[operation.0].losses.clone();
        for change in transaction
            .changes
            .iter()
            .filter(|change| self.is_of_the_tree(change))
        {
            let is_managed = losses.managed.contains(root_of(path_of(change)));
            let (deleted, removed) = (matches!(change, Applied::Deleted(_)), self.removed(change));
            let is_undone =
                self.records[operation.0].permit.is_rollback && self.is_newly_added(path_of(change));
            losses.deleted += usize::from(deleted && !is_undone);
            if !is_managed {
                losses.unmanaged[0] += usize::from(deleted);
                losses.unmanaged[1] += removed;
            }
        }
        let kept = if self.is_granted_to(&said.revision) {
            self.granted.allow_delete
        } else {
            0
        };
        let permit = &self.records[operation.0].permit;
        let allowed = permit.allow_delete.max(kept);
        let deletes_max = permit.deletes_max.max(allowed);
        if losses.deleted > deletes_max {
            let what = format!(
                "sync {} deletes {} nodes, not {deletes_max}",
                operation.0, losses.deleted
            );
            self.blame("budget", what);
        }
        if losses.unmanaged.iter().any(|lost| *lost > allowed) {
            let what = format!(
                "sync {} takes over a root and deletes {:?}",
                operation.0, losses.unmanaged
            );
            self.blame("take-over", what);
        }
        self.records[operation.0].losses = losses;
        for change in &transaction.changes {
            if let Applied::Set(path, data) = change
                && path == ROOTS
                && let Ok(list) = serde_json::from_slice::<Value>(data)
            {
                self.managed.extend(names(list.get("roots")));
                self.managed.extend(names(list.get("orphans")));
            }
        }
    }

    /// Returns how many properties a change removes from a node that stays.
    fn removed(&self, change: &Applied) -> usize {
        let Applied::Set(path, data) = change else {
            return 0;
        };
        let keys = |content: &Content| -> BTreeSet<String> {
            match content {
                Content::Properties(properties) => properties.keys().cloned().collect(),
                Content::Raw(_) => [crate::commit::STRING_VALUE.to_owned()].into(),
            }
        };
        let old = self.mirror.nodes.get(path).map(|node| keys(&node.content));
        old.unwrap_or_default()
            .difference(&keys(&Content::of(data)))
            .count()
    }
}

fn names(list: Option<&Value>) -> Vec<String> {
    let list = list.and_then(Value::as_array).into_iter().flatten();
    list.filter_map(|name| Some(name.as_str()?.to_owned())).collect()
}
