//! The response to a failed deployment: an automatic rollback, or a stop.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::admission::{SyncRequest, Trigger};
use crate::controller::admit::admit;
use crate::controller::connection::{ClusterClient, Connection};
use crate::controller::operate::{Backlog, operate};
use crate::controller::runtime::Runtime;
use crate::controller::service::{Run, Service, Session, Task};
use crate::controller::store::audit;
use crate::intervention::Ending;
use crate::model::history::HistoryRecord;
use crate::model::{Intent, Revision};
use crate::operation::{Outcome, Receipt};
use crate::promotion::{OnFailure, Verdict};
use crate::report::audit::AuditEntry;
use crate::report::conclusion::Conclusion;
use crate::report::problem::Problem;
use crate::report::{Command, ending};

use super::{Watch, WatchState};

/// The most attempts at a rollback that fails for a reason other than a gate. After that, the cluster is stopped.
pub(super) const ROLLBACKS_MAX: u32 = 3;

/// How long a rollback waits for a running sync to finish.
const LOCK_WAIT: Duration = Duration::from_secs(30);

impl<S: Service> Watch<'_, S> {
    pub(super) async fn respond(
        &self,
        link: &mut S::Connection,
        (failed, last_good): (&Verdict, Option<&Revision>),
        begun: u32,
    ) -> Result<WatchState, Problem> {
        let session = &link.session().clone();
        let is_default = failed.only_rolls_back();
        let on_failure = if is_default {
            OnFailure::Rollback
        } else {
            self.rules.on_failure
        };
        let target = match (on_failure, last_good) {
            (OnFailure::Rollback, _) if begun >= ROLLBACKS_MAX => Err(Some("every attempt was interrupted")),
            (OnFailure::Rollback, None) if is_default => Err(Some("no earlier commit is known to work")),
            (OnFailure::Rollback, None) => Err(Some("no earlier commit has passed")),
            (OnFailure::Rollback, Some(target)) => Ok(target),
            (OnFailure::Stop | OnFailure::Report, _) => Err(None),
        };
        let target = match target {
            Ok(target) => target,
            Err(why) => return self.stop(link, failed, why).await,
        };
        self.record(session, |ledger, _| ledger.begin_response()).await?;
        let receipt = self.roll_back(session, failed, target).await;
        let ended = Conclusion::of_receipt(&receipt, Command::Sync, "Rolled back");
        self.audit(
            session,
            failed,
            ("rollback", &format!("automatic rollback to {target:.12}")),
            &ended,
        )
        .await;
        let seen = self.unless(self.record(session, |_, _| {})).await?;
        let is_final =
            matches!(receipt.outcome, Outcome::Refused(_)) || ending::needs_another_commit(&receipt.outcome);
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
                self.stop(link, failed, Some(&ended.result)).await
            }
            _ => Ok(seen),
        }
    }

    async fn roll_back(&self, session: &Session<S>, failed: &Verdict, target: &Revision) -> Receipt {
        let request = SyncRequest {
            intent: Intent::Rollback,
            revision: Some(target.to_string()),
            is_fetched: true,
            lock_wait_min: LOCK_WAIT,
            ..SyncRequest::default()
        };
        let attempt = async |undone_syncs| {
            let trigger = Trigger::AutomaticRollback {
                failed: failed.commit.clone(),
                undone_syncs,
            };
            Box::pin(self.sync(&request, &trigger))
                .await
                .unwrap_or_else(|problem| Receipt {
                    outcome: Outcome::Failed(problem.into()),
                    ..Receipt::default()
                })
        };

        let undone_syncs = syncs_since(session, target).await;
        let removes_roots = !undone_syncs.is_empty();
        let receipt = attempt(undone_syncs).await;

        // A failure to remove new roots must never prevent the rest of the rollback.
        if removes_roots && matches!(receipt.outcome, Outcome::Refused(_)) {
            return attempt(Vec::new()).await;
        }
        receipt
    }

    /// Runs a rollback on a session of its own.
    async fn sync(&self, request: &SyncRequest, trigger: &Trigger) -> Result<Receipt, Problem> {
        let mut link = self.unless(self.service.connect()).await?;
        let mut run = Run {
            link: &mut link,
            updates: &S::unread_updates(),
            cancel: self.cancel,
        };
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
        link.close().await;
        receipt
    }

    async fn stop(
        &self,
        link: &mut S::Connection,
        failed: &Verdict,
        no_rollback: Option<&str>,
    ) -> Result<WatchState, Problem> {
        let session = &link.session().clone();
        // The reason of an earlier stop stays, and a rollback that nobody configured never ends in a stop.
        if !failed.only_rolls_back() && !self.record(session, |_, _| {}).await?.is_stopped {
            let why = no_rollback
                .map(|why| format!("; it was not rolled back: {why}"))
                .unwrap_or_default();
            let ending = self
                .service
                .stop(link, failed.sentence() + &why, self.cancel)
                .await;
            let ended = Conclusion::of_intervention(&ending, &[]);
            if !matches!(ending, Ending::Stopped { .. }) {
                return Err(Problem::error(format!(
                    "cannot stop the cluster: {}",
                    ended.result
                )));
            }
            self.audit(session, failed, ("stop", "automatic stop"), &ended)
                .await;
        }
        self.record(session, |ledger, _| ledger.end_response(no_rollback))
            .await
    }

    async fn audit(&self, session: &Session<S>, failed: &Verdict, action: (&str, &str), ended: &Conclusion) {
        let now = self.service.runtime().time();
        let entry = AuditEntry::new(
            &self.service.runtime().new_id(),
            now,
            &self.settings.actor,
            action,
            Some(&failed.sentence()),
        );
        audit::record_or_warn(
            session,
            &entry.concluded(ended, now),
            &format!("the {}", action.1),
        )
        .await;
    }
}

/// Returns the time range of each deployment after `target`, in milliseconds; empty if the history lacks the times.
async fn syncs_since(session: &impl ClusterClient, target: &Revision) -> Vec<RangeInclusive<i64>> {
    let history = session.history().await.unwrap_or_default();
    let time = |recorded: &HistoryRecord| {
        let entry = recorded
            .entry
            .as_ref()
            .ok()
            .filter(|it| it.commit != target.as_str() && it.locked_ms > 0)?;
        Some(entry.locked_ms..=recorded.created_ms)
    };
    let mut syncs: Vec<_> = history.iter().rev().map_while(time).collect();
    if let Some(last) = syncs.first_mut() {
        // A heal creates its znodes again.
        *last = *last.start()..=i64::MAX;
    }
    syncs
}
