//! The response to a failed deployment: an automatic rollback, or a stop.

use std::time::Duration;

use treekeeper_model::{Intent, Problem, Revision};
use treekeeper_promotion::{HEALTH_CHECK, OnFailure, Verdict};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_status::outcome::reasons;
use treekeeper_sync::intervention;
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_sync::remedies::Command;

use super::undone::Undone;
use super::{Watch, WatchState};
use crate::admission::{SyncRequest, Trigger};
use crate::admit::admit;
use crate::connection::{ClusterClient, Connection};
use crate::operate::{Backlog, hold, operate};
use crate::restore;
use crate::runtime::Runtime;
use crate::service::{Run, Service, Session, Task};
use crate::store::{audit, follow_ups};

/// The most attempts at a rollback that fails for a reason other than a gate. After that, the cluster is stopped.
pub(super) const ROLLBACKS_MAX: u32 = 3;

/// How long a rollback waits for a running sync to finish.
const LOCK_WAIT: Duration = Duration::from_secs(30);

impl<S: Service> Watch<'_, S> {
    /// Responds to a failed commit with a rollback or a stop. `begun` counts the earlier attempts.
    pub(super) async fn respond(
        &self,
        connection: &mut S::Connection,
        failed: &Verdict,
        last_good: Option<&Revision>,
        begun: u32,
    ) -> Result<WatchState, Problem> {
        let session = &connection.session().clone();
        // A refused reload without a configured response, and a failure in another cluster of the stage,
        // always ask for a rollback. For these, `stop` only ends the response and does not stop the cluster.
        let is_default = failed.only_rolls_back();
        let on_failure = if is_default {
            OnFailure::Rollback
        } else {
            self.rules.on_failure
        };
        // If an application refuses the very first commit, only the backup of that sync can bring the old
        // data back.
        if on_failure == OnFailure::Rollback
            && last_good.is_none()
            && failed.refusal().is_some()
            && let Some(number) = Box::pin(self.restore_first_sync(connection, failed)).await
        {
            let why = format!("this is the first deployed commit, so backup {number} was restored instead");
            return self.stop(connection, failed, Some(&why)).await;
        }

        // An error holds the reason why a rollback is impossible, or `None` if no rollback was wanted.
        let target = match (on_failure, last_good) {
            (OnFailure::Rollback, _) if begun >= ROLLBACKS_MAX => Err(Some("every attempt was interrupted")),
            (OnFailure::Rollback, None) if is_default => Err(Some("no earlier commit is known to work")),
            (OnFailure::Rollback, None) => Err(Some("no earlier commit has passed")),
            (OnFailure::Rollback, Some(target)) => Ok(target),
            (OnFailure::Stop | OnFailure::Report, _) => Err(None),
        };
        let target = match target {
            Ok(target) => target,
            Err(why) => return self.stop(connection, failed, why).await,
        };

        // The attempt is counted first, so that the limit also holds across crashes.
        self.record(session, |ledger, _| ledger.begin_response()).await?;
        let steps = follow_ups::observe(session, None).await?;
        let mut receipt = self.roll_back(session, failed, target).await;
        // The return from files that never loaded changes nothing for an index or a client.
        for reload in steps
            .known_owed()
            .iter()
            .flat_map(|owed| owed.reloads())
            .filter(|reload| reload.never_loaded)
        {
            receipt
                .checks
                .schema_findings
                .retain(|finding| finding.configset != reload.configset.as_str());
        }

        let ended = Conclusion::of_receipt(&receipt, Command::Sync, "Rolled back");
        self.audit(
            session,
            failed,
            "rollback",
            &format!("automatic rollback to {target:.12}"),
            &ended,
        )
        .await;

        // The next step retries a failed rollback, unless that cannot help or this was the last attempt.
        let seen = self.unless(self.record(session, |_, _| {})).await?;
        let is_final =
            matches!(receipt.outcome, Outcome::Refused(_)) || reasons::needs_another_commit(&receipt.outcome);
        match seen.ledger.current_verdict() {
            _ if receipt.outcome.is_success() => Ok(WatchState {
                rollback: Some(Box::new(receipt)),
                ..seen
            }),
            Some(now)
                if now.commit == failed.commit
                    && now.is_responding()
                    && (is_final || begun + 1 >= ROLLBACKS_MAX) =>
            {
                self.stop(connection, failed, Some(&ended.result)).await
            }
            _ => Ok(seen),
        }
    }

    /// Deploys `target` again, and also restores the data that the undone syncs have overwritten.
    async fn roll_back(&self, session: &Session<S>, failed: &Verdict, target: &Revision) -> Receipt {
        let request = SyncRequest {
            intent: Intent::Rollback,
            revision: Some(target.to_string()),
            is_fetched: true,
            lock_wait_min: LOCK_WAIT,
            ..SyncRequest::default()
        };
        let failure = |problem: Problem| Receipt {
            outcome: Outcome::Failed(problem.into()),
            ..Receipt::default()
        };
        // The rollback removes the top-level znodes that were created during `undone_syncs`, and writes the
        // backup copies in `overwritten` back.
        let attempt = async |undone_syncs, overwritten| {
            let trigger = Trigger::AutomaticRollback {
                failed: failed.commit.clone(),
                undone_syncs,
                overwritten,
            };
            Box::pin(self.sync(&request, &trigger))
                .await
                .unwrap_or_else(failure)
        };

        let Undone {
            syncs,
            overwritten,
            mut warnings,
        } = match Undone::read(self.service, session, target).await {
            Ok(undone) => undone,
            Err(problem) => return failure(problem),
        };

        // A refusal to remove new roots, or to put adopted znodes back, must never prevent the rest of the rollback.
        let is_refused = |receipt: &Receipt| matches!(receipt.outcome, Outcome::Refused(_));
        let mut receipt = attempt(syncs.clone(), overwritten.clone()).await;
        if receipt.may_work_without_removals() || (is_refused(&receipt) && !syncs.is_empty()) {
            receipt = attempt(Vec::new(), overwritten.clone()).await;
        }
        if is_refused(&receipt) && !overwritten.is_empty() {
            warnings.push("a gate blocked restoring the znodes from the failed commit's backup".to_owned());
            receipt = attempt(Vec::new(), Vec::new()).await;
        }
        receipt.warn_all(warnings);
        receipt
    }

    /// Restores the backup of the failed commit if no other one was ever deployed, and returns its number.
    async fn restore_first_sync(&self, connection: &mut S::Connection, failed: &Verdict) -> Option<u64> {
        let history = connection.session().history().await.ok()?;
        // An unreadable entry may have been a deployment, so it counts as one.
        let mut deployments = history
            .known()
            .ok()?
            .iter()
            .filter(|it| it.entry.as_ref().map_or(true, |entry| entry.kind.is_deployment()));
        let first = deployments.next()?;
        if deployments.next().is_some() {
            return None;
        }

        let mut backup = self
            .service
            .read_backup(connection.session(), first.number)
            .await
            .ok()?;
        backup.is_rollback = true;

        let updates = &S::unread_updates();
        let mut run = Run::new(connection, updates, self.cancel);
        let (receipt, _) = restore::run(self.service, backup, &mut run).await.ok()?;
        let ended = Conclusion::of_receipt(&receipt, Command::Edit, "Restored");
        self.audit(
            connection.session(),
            failed,
            "restore",
            "automatic restore",
            &ended,
        )
        .await;
        receipt.outcome.is_success().then_some(first.number)
    }

    /// Runs a rollback on a session of its own.
    async fn sync(&self, request: &SyncRequest, trigger: &Trigger) -> Result<Receipt, Problem> {
        let mut connection = self.unless(self.service.connect()).await?;
        let updates = &S::unread_updates();
        let mut run = Run::new(&mut connection, updates, self.cancel);
        let receipt = match admit(self.service, request, trigger, &mut run).await {
            Ok(admitted) => Ok(operate(
                self.service,
                Task::Sync(request, &admitted.clearance),
                Backlog::Run,
                &mut run,
            )
            .await),
            Err(problem) => Err(problem),
        };
        connection.close().await;
        receipt
    }

    /// Ends the response to a failed commit with a stop. `no_rollback` says why it was not rolled back.
    async fn stop(
        &self,
        connection: &mut S::Connection,
        failed: &Verdict,
        no_rollback: Option<&str>,
    ) -> Result<WatchState, Problem> {
        let session = &connection.session().clone();
        // The reason of an earlier stop stays, and a rollback that nobody configured never ends in a stop.
        if !failed.only_rolls_back() && !self.record(session, |_, _| {}).await?.is_stopped {
            let why = no_rollback
                .map(|why| format!("; the commit was not rolled back: {why}"))
                .unwrap_or_default();
            let reason = Some(failed.sentence_without_commits().words(&why).into());
            let command = intervention::Command::Stop { reason };
            let stopped = hold(self.service, HEALTH_CHECK, command, connection, self.cancel).await;
            let ended = stopped.map_err(|why| Problem::error(format!("cannot stop the cluster: {why}")))?;
            self.audit(session, failed, "stop", "automatic stop", &ended)
                .await;
        }

        self.record(session, |ledger, _| ledger.end_response(no_rollback))
            .await
    }

    async fn audit(
        &self,
        session: &Session<S>,
        failed: &Verdict,
        action: &str,
        description: &str,
        ended: &Conclusion,
    ) {
        let runtime = self.service.runtime();
        let reason = failed.sentence();
        let entry = audit::new_entry(runtime, &self.settings.actor, action, description, Some(&reason));
        let entry = entry.concluded(ended, runtime.time());
        audit::record_or_warn(session, &entry, &format!("the {description}")).await;
    }
}
