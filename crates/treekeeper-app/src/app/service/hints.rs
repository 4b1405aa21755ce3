//! Tries the command of a hint as a dry run, so that only a command that passes every gate is offered.

use std::pin::pin;
use std::time::Duration;

use treekeeper_core::admission::{SyncRequest, sync_request};
use treekeeper_core::controller::{Service, deploy, rollback};
use treekeeper_core::gate::Blocker;
use treekeeper_core::model::{Intent, ZnodePath};
use treekeeper_core::operation::{Mode, Outcome, Receipt};
use treekeeper_core::report::remedies::{Command, SyncCommand};
use treekeeper_core::report::status::Observations;

use super::{ClusterService, Run};

/// How long a dry run may delay an answer for the sake of a hint.
const DRY_RUN_MAX: Duration = Duration::from_secs(5);
/// A sync meets its gates in three groups: ALL STOP, the gates of the commit, and the gates of the plan.
const GATE_GROUPS: usize = 3;

impl ClusterService {
    /// Adds the operator's options to a receipt, and the blockers that an early refusal has hidden.
    pub(super) async fn prepare_hints(
        &self,
        receipt: &mut Receipt,
        requested: SyncCommand,
        run: &mut Run<'_>,
    ) {
        if let (Outcome::Refused(blockers), None) = (&receipt.outcome, &receipt.plan) {
            receipt.later_blockers = self.later_blockers(&requested, blockers, run).await;
        }
        receipt.requested.revision = requested.revision;
        receipt.requested.overrides = requested.overrides;
    }

    /// Returns the blockers of a repair, given the comparison of the whole tree or of one subtree.
    pub(super) async fn repair_blockers(
        &self,
        comparison: &Receipt,
        within: Option<&ZnodePath>,
        run: &mut Run<'_>,
    ) -> Option<Vec<Blocker>> {
        let plan = comparison.plan.as_ref().filter(|plan| !plan.is_empty())?;
        // A comparison of the whole tree has met all gates except those of verdicts and of Solr's deleted files.
        let has_other_gates = within.is_some() || plan.counts().delete > 0 || self.rules().watch.is_some();
        if comparison.blockers.is_empty() && !has_other_gates {
            return Some(Vec::new());
        }

        let deployed = comparison.revision.as_ref()?;
        let repair = SyncCommand {
            revision: Some(deployed.to_string()),
            ..SyncCommand::repair(deployed)
        };
        self.later_blockers(&repair, &[], run).await
    }

    /// Returns the blockers of the rollback that a status offers after a failed deployment.
    pub(super) async fn rollback_blockers(
        &self,
        known: &Observations,
        run: &mut Run<'_>,
    ) -> Option<Vec<Blocker>> {
        let (reading, _) = known.cluster.as_ref()?;
        let steps = &reading.failed_deploy.as_ref()?.next_steps;
        let target = steps
            .iter()
            .find(|step| step.action == "rollback")?
            .commit
            .clone()?;
        self.later_blockers(&SyncCommand::forced(Command::Rollback, Some(target)), &[], run)
            .await
    }

    /// Returns the blockers that a command meets once the `known` ones are overridden; `None` if a dry run fails.
    async fn later_blockers(
        &self,
        requested: &SyncCommand,
        known: &[Blocker],
        run: &mut Run<'_>,
    ) -> Option<Vec<Blocker>> {
        // A sync ends at the first group of gates that refuses it, so each dry run reveals one more group.
        let mut all = known.to_vec();
        for _ in 0..GATE_GROUPS {
            // Add the options that override the blockers so far; some blockers have no such option.
            let Some(forced) = requested.overriding(&all) else {
                break;
            };
            let receipt = Box::pin(self.dry_run(&forced.command, run)).await?;
            match receipt.outcome {
                Outcome::InSync | Outcome::Planned => break,
                Outcome::Refused(blockers) if !blockers.iter().any(|blocker| all.contains(blocker)) => {
                    all.extend(blockers)
                }
                _ => return None,
            }
            // The gates on the plan are the last group.
            if receipt.plan.is_some() {
                break;
            }
        }

        Some(all.split_off(known.len()))
    }

    /// Runs a command as a dry run without progress output, and cancels it after `DRY_RUN_MAX`.
    async fn dry_run(&self, command: &SyncCommand, run: &mut Run<'_>) -> Option<Receipt> {
        let plan = async |run: &mut Run<'_>| {
            let request = match (command.command, &command.revision) {
                (Command::Rollback, Some(target)) => {
                    let (revision, _) = rollback::resolve(target, run.connection.session()).await?;
                    sync_request(Intent::Rollback, Some(revision), &command.overrides)?
                }
                _ => sync_request(Intent::Deploy, command.revision.clone(), &command.overrides)?,
            };
            let request = SyncRequest {
                mode: Mode::DryRun,
                is_fetched: true,
                ..request
            };
            Box::pin(deploy::sync(self, &request, &self.operator, run)).await
        };

        let cancel = run.cancel.child_token();
        let mut silent = Run {
            connection: run.connection,
            updates: &Self::unread_updates(),
            cancel: &cancel,
        };
        // With `--adopt`, the run needs a session that reads the configured znode of the hosts.
        let mut planning = pin!(self.adopting(&command.overrides, &mut silent, plan));
        if let Ok(planned) = tokio::time::timeout(DRY_RUN_MAX, &mut planning).await {
            return planned.ok();
        }
        // Cancel the operation instead of dropping it, so that it ends its git process and leaves the session
        // usable.
        cancel.cancel();
        planning.await.ok()
    }
}
