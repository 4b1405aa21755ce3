//! The steps that an operation owes after its write.

use std::collections::BTreeSet;

use super::{Goal, Hook, Op, Operation};
use crate::model::ZnodePath;
use crate::model::follow_up::{FollowUpStep, OWED_PREFIX, Owed};
use crate::model::history::Kind;
use crate::plan::Plan;

/// The steps that the machine configuration requires after a write.
#[derive(Clone, Debug, Default)]
pub struct FollowUpRules {
    pub reloads_solr: bool,
    /// The `[[after_sync]]` commands with `required = true`.
    pub hooks: Vec<Hook>,
}

impl FollowUpRules {
    /// Returns whether any step can be owed.
    pub fn are_any(&self) -> bool {
        self.reloads_solr || !self.hooks.is_empty()
    }
}

impl Operation {
    /// Returns whether steps follow this kind of operation; `import`, `set` and `ln` have none.
    pub(super) fn is_followed_up(&self) -> bool {
        matches!(self.goal, Goal::Sync) || self.restored().is_some()
    }

    /// Returns the write that records the steps which a plan owes. `place` tells two records of one plan apart.
    pub(super) fn owing(&self, plan: &Plan, place: &str) -> Option<Op> {
        let mut steps: Vec<FollowUpStep> = self
            .configsets
            .effect
            .owed
            .iter()
            .cloned()
            .map(FollowUpStep::Reload)
            .collect();
        // A hook is an `[[after_sync]]` command. It is owed if the plan writes a znode that it matches.
        for hook in &self.context.follow_ups.hooks {
            let paths: BTreeSet<ZnodePath> = hook.written(plan).cloned().collect();
            if paths.is_empty() {
                continue;
            }
            let step = FollowUpStep::hook(hook.globs(), paths);
            if !steps.contains(&step) {
                steps.push(step);
            }
        }
        if steps.is_empty() || plan.changes.is_empty() || !self.is_followed_up() {
            return None;
        }

        let sync_id = &self.context.sync_id;
        let kind = self.kind();
        let owed = Owed {
            sync_ids: vec![sync_id.clone()],
            kind,
            deploys: matches!(kind, Kind::Sync | Kind::Forced),
            steps,
            attempt: None,
        };
        // The name includes the number of replans, since the record of an earlier plan may already exist.
        let path = format!("{OWED_PREFIX}{sync_id}-{}-{place}", self.attempt.replans);
        Some(Op::Create(ZnodePath::of_server(&path)?, owed.to_bytes()))
    }
}
