//! Applying a plan that was saved: exactly its operations, or none of them.
//!
//! It takes the same steps as a sync, with the same gates and the same lock; the plan made under the lock is only
//! compared with the saved plan. Every difference is reported, and there is no replanning.

use std::sync::Arc;

use super::{CommitChoice, Context, Failure, OpFault, Operation, Outcome, Request, Stale, SyncOptions};
use crate::action::Overrides;
use crate::code::Code;
use crate::gate::Policy;
use crate::layer::Rules;
use crate::model::cluster::ClusterReading;
use crate::model::remedy::FileRemedy;
use crate::model::{Intent, LiveTree, ZnodePath, printable};
use crate::plan::Plan;
use crate::plan::saved::{Remaining, SavedPlan, StaleItem};

/// The progress of applying a saved plan.
#[derive(Debug)]
pub(super) struct Applying {
    pub(super) saved: Arc<SavedPlan>,
    /// The znode at which a transaction conflicted with another client's change, and the server's error.
    conflict: Option<(ZnodePath, OpFault)>,
}

impl Operation {
    /// Returns an operation that applies a saved plan; the plan's own settings override `options`.
    pub fn apply(saved: Arc<SavedPlan>, options: SyncOptions, context: Context) -> Operation {
        let options = SyncOptions {
            policy: Policy {
                // An equal version is planned too: the plan may be about drift.
                intent: Intent::Repair,
                overrides: Overrides {
                    prune_roots: saved.options.prune_roots,
                    ..options.policy.overrides
                },
                ..options.policy
            },
            wanted: CommitChoice::Named,
            bump: saved.options.bump,
            path: saved.options.path.clone(),
            rules: Rules {
                overlay: saved.options.overlay,
                ..options.rules
            },
            ..options
        };

        let mut operation = Operation::sync(options, context);
        operation.applying = Some(Applying {
            saved,
            conflict: None,
        });
        operation
    }

    /// Ends the operation if the commit belongs to another repository.
    pub(super) fn refuse_other_repository(&mut self) -> Option<Request> {
        let saved = &self.applying.as_ref()?.saved;
        let ours = &self.commit.target.as_ref()?.repository;
        if saved.repository == *ours {
            return None;
        }
        let message = format!(
            "the plan was made from another repository (root commit {:.12}, this one has {ours:.12})",
            saved.repository
        );
        Some(
            self.fail(
                Failure::new(message)
                    .with_code(Code::OTHER_REPOSITORY)
                    .with_remedy(FileRemedy::OtherRepository),
            ),
        )
    }

    /// If the cluster's own znodes have changed, reads the tree without the lock to find the other changes.
    pub(super) fn find_stale_changes(&mut self) -> Option<Request> {
        let saved = &self.applying.as_ref()?.saved;
        if saved.stale_cluster(&self.cluster).is_empty() {
            return None;
        }
        // Nothing is resynced.
        self.output.resync = true;
        Some(self.observe())
    }

    /// Ends the operation if the plan that was made now is not the saved one.
    pub(super) fn refuse_when_stale(&mut self, plan: &Plan, live: &LiveTree) -> Option<Request> {
        let applying = self.applying.as_mut()?;
        let conflict = applying.conflict.take();
        let saved = applying.saved.clone();

        // Once batches are applied, our own marker has changed `/hosts` and the state.
        let is_begun = self.attempt.progress.is_some();
        let (remaining, mut items) = if is_begun {
            (Remaining::Rest, Vec::new())
        } else {
            (Remaining::Whole, saved.stale_cluster(&self.cluster))
        };
        items.extend(saved.stale_tree(plan, live, remaining, &self.context.secrets));
        if let Some((place, cause)) = conflict
            && !items.iter().any(|items| items.path == printable(place.as_str()))
        {
            items.push(conflict_words(&place, &cause));
        }
        if items.is_empty() {
            return None;
        }

        let is_done = plan.is_empty() && plan.obstacles.is_empty() && self.is_at_target(&self.cluster);
        Some(self.end_stale(Stale {
            items,
            is_done: is_done && !is_begun,
            is_begun,
        }))
    }

    fn is_at_target(&self, cluster: &ClusterReading) -> bool {
        let revision = &self.target().revision;
        cluster.version().is_ok_and(|version| version.is(revision)) && !cluster.state.is_applying()
    }

    /// Handles a conflict with another client's change: a saved plan is never replaced by a new plan.
    pub(super) fn saved_plan_conflict(&mut self, place: ZnodePath, cause: OpFault) -> Option<Request> {
        let is_begun = self.attempt.progress.is_some();
        let applying = self.applying.as_mut()?;
        if is_begun {
            let items = vec![conflict_words(&place, &cause)];
            return Some(self.end_stale(Stale {
                items,
                is_done: false,
                is_begun,
            }));
        }
        applying.conflict = Some((place, cause));
        Some(self.reread_under_lock())
    }

    fn end_stale(&mut self, stale: Stale) -> Request {
        let landed = self.report_applied_part();
        self.receipt.warnings.extend(landed);
        self.end(Outcome::Stale(stale))
    }
}

fn conflict_words(place: &ZnodePath, cause: &OpFault) -> StaleItem {
    StaleItem::new(
        place.as_str(),
        "no concurrent write while the plan is applied",
        format!("a concurrent write: {cause}"),
    )
}
