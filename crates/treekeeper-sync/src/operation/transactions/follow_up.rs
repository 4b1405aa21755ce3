//! The steps that an operation owes after its write.

use std::collections::BTreeSet;

use treekeeper_model::ZnodePath;
use treekeeper_model::follow_up::{FollowUpStep, OWED_PREFIX, Owed};
use treekeeper_model::history::Kind;
use treekeeper_model::protect::Glob;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_plan::{Change, Plan};

use super::Assembler;
use crate::operation::Op;

impl Assembler<'_> {
    /// Returns the write that records the steps which a plan owes. `place` tells two records of one plan apart.
    pub fn owing(&self, plan: &Plan, place: &str) -> Option<Op> {
        let kind = self.kind();
        let mut reloads = self.checked.solr.effect.owed.clone();
        for reload in &mut reloads {
            for change in reload.breaking.iter_mut().chain(&mut reload.advised) {
                change.kind = kind;
                change.commit = self.deployment.map(|it| it.target.revision.clone());
                reload.broken_at = Some(self.now);
            }
        }
        let mut steps = Vec::from_iter(reloads.into_iter().map(FollowUpStep::Reload));

        // A hook is an `[[after_sync]]` command. It is owed if the plan writes a znode that it matches.
        let own = self.operation.context.follow_ups.hooks.iter();
        let own = own.map(|hook| (hook.globs(), true));
        let left = self.operation.left_steps.iter().filter_map(|step| match step {
            Safeguard::AfterSync { paths, is_required } => Some((paths.clone(), *is_required)),
            _ => None,
        });
        for (globs, is_required) in own.chain(left) {
            let paths = written(plan, &globs);
            if paths.is_empty() {
                continue;
            }
            let step = if is_required {
                FollowUpStep::hook(globs, paths)
            } else {
                FollowUpStep::optional_hook(globs, paths)
            };
            if !steps.contains(&step) {
                steps.push(step);
            }
        }
        if steps.is_empty() || plan.changes.is_empty() || !self.operation.is_followed_up() {
            return None;
        }

        let sync_id = &self.operation.context.sync_id;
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

/// Returns the znodes that a plan writes and that any of the globs matches.
fn written(plan: &Plan, globs: &[String]) -> BTreeSet<ZnodePath> {
    let globs: Vec<Glob> = globs.iter().flat_map(|glob| Glob::parse(glob)).collect();
    let paths = plan.changes.iter().map(Change::path);
    let matching = paths.filter(|path| globs.iter().any(|glob| glob.matches(path)));
    matching.cloned().collect()
}
