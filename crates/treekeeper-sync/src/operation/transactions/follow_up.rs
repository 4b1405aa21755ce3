//! The steps that an operation owes after its write.

use std::collections::BTreeSet;

use treekeeper_model::ZnodePath;
use treekeeper_model::follow_up::{FollowUpStep, OWED_PREFIX, Owed};
use treekeeper_model::history::Kind;

use super::Assembler;
use crate::operation::Op;
use crate::plan::Plan;

impl Assembler<'_> {
    /// Returns the write that records the steps which a plan owes. `place` tells two records of one plan apart.
    pub fn owing(&self, plan: &Plan, place: &str) -> Option<Op> {
        let mut steps: Vec<FollowUpStep> = self
            .checked
            .solr
            .effect
            .owed
            .iter()
            .cloned()
            .map(FollowUpStep::Reload)
            .collect();
        // A hook is an `[[after_sync]]` command. It is owed if the plan writes a znode that it matches.
        for hook in &self.operation.context.follow_ups.hooks {
            let paths: BTreeSet<ZnodePath> = hook.written(plan).cloned().collect();
            if paths.is_empty() {
                continue;
            }
            let step = FollowUpStep::hook(hook.globs(), paths);
            if !steps.contains(&step) {
                steps.push(step);
            }
        }
        if steps.is_empty() || plan.changes.is_empty() || !self.operation.is_followed_up() {
            return None;
        }

        let sync_id = &self.operation.context.sync_id;
        let kind = self.kind();
        let owed = Owed {
            sync_ids: vec![sync_id.clone()],
            kind,
            deploys: matches!(kind, Kind::Sync | Kind::Forced),
            steps,
            attempt: None,
        };
        // The name includes the number of replans, since the record of an earlier plan may already exist.
        let path = format!("{OWED_PREFIX}{sync_id}-{}-{place}", self.progress.replans.count);
        Some(Op::Create(ZnodePath::of_server(&path)?, owed.to_bytes()))
    }
}
