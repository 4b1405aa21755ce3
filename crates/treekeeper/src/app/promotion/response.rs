//! The response to a failed deployment: an automatic rollback, or a stop.

use std::ops::RangeInclusive;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_core::gate::Admission;
use treekeeper_core::intervention::{self, Ending};
use treekeeper_core::model::history::Recorded;
use treekeeper_core::model::{Intent, Revision};
use treekeeper_core::operation::{Mode, Outcome, Receipt, Timestamp};
use treekeeper_core::promotion::{OnFailure, RefusalResponse, Verdict};
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::{Command, ending};

use super::watch::{Watch, Watched, unless};
use crate::app::deploy::request::SyncRequest;
use crate::app::deploy::{run, sync};
use crate::app::operate::{audit, intervene, pause};
use crate::app::problem::Problem;
use crate::engine::{self, Link};
use crate::zk::{self, Session};

/// Attempts at a rollback that fails for a reason other than a gate; then the cluster is stopped.
pub(super) const ROLLBACKS_MAX: u32 = 3;

/// A sync that is running gets this long to finish.
const LOCK_WAIT: Duration = Duration::from_secs(30);

impl Watch<'_> {
    pub(super) async fn respond(
        &self,
        link: &mut Link,
        (failed, last_good): (&Verdict, Option<&Revision>),
        begun: u32,
        cancel: &CancellationToken,
    ) -> Result<Watched, Problem> {
        let session = &link.session().clone();
        let is_default = failed.refusal() == Some(RefusalResponse::Default);
        let on_failure = if is_default {
            OnFailure::Rollback
        } else {
            self.check.rules.on_failure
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
            Err(why) => return self.stop(link, failed, why, cancel).await,
        };
        self.record(session, |ledger, _| ledger.begin_response()).await?;
        let receipt = self.roll_back(session, failed, target, cancel).await?;
        let ended = Conclusion::of_receipt(&receipt, Command::Sync, "Rolled back");
        self.audit(
            session,
            failed,
            ("rollback", &format!("automatic rollback to {target:.12}")),
            &ended,
        )
        .await;
        let seen = unless(cancel, self.record(session, |_, _| {})).await?;
        let is_final =
            matches!(receipt.outcome, Outcome::Refused(_)) || ending::needs_another_commit(&receipt.outcome);
        match seen.ledger.current_verdict() {
            _ if receipt.outcome.is_success() => Ok(Watched {
                rollback: Some(Box::new(receipt)),
                ..seen
            }),
            Some(now)
                if now.commit == failed.commit
                    && now.is_responding()
                    && (is_final || begun + 1 >= ROLLBACKS_MAX) =>
            {
                self.stop(link, failed, Some(&ended.result), cancel).await
            }
            _ => Ok(seen),
        }
    }

    async fn roll_back(
        &self,
        session: &Session,
        failed: &Verdict,
        target: &Revision,
        cancel: &CancellationToken,
    ) -> Result<Receipt, Problem> {
        let mut syncer = self.syncer.clone();
        syncer.forgives = false;
        syncer.policy.lock_wait = syncer.policy.lock_wait.max(LOCK_WAIT);
        let mut request = SyncRequest {
            intent: Intent::Rollback,
            revision: Some(target.to_string()),
            is_fetched: true,
            held: pause::held(session).await?,
            admission: Admission {
                undoes: Some(failed.commit.clone()),
                undone_syncs: syncs_since(session, target).await,
                ..Admission::default()
            },
            ..SyncRequest::default()
        };
        let (updates, _) = engine::updates();
        loop {
            let job = sync::sync(&syncer, self.repository, &request, Mode::Apply);
            let receipt = Box::pin(run::run(&syncer, job, (&updates, cancel))).await;
            // The removal of new roots must never be what keeps the rest from being rolled back.
            let has_removed = !std::mem::take(&mut request.admission.undone_syncs).is_empty();
            if !has_removed || !matches!(receipt.outcome, Outcome::Refused(_)) {
                return Ok(receipt);
            }
        }
    }

    async fn stop(
        &self,
        link: &mut Link,
        failed: &Verdict,
        no_rollback: Option<&str>,
        cancel: &CancellationToken,
    ) -> Result<Watched, Problem> {
        let session = &link.session().clone();
        // The reason of an earlier stop stays, and a rollback that nobody configured never ends in a stop.
        if failed.refusal() != Some(RefusalResponse::Default)
            && !self.record(session, |_, _| {}).await?.is_stopped
        {
            let why = no_rollback
                .map(|why| format!("; it was not rolled back: {why}"))
                .unwrap_or_default();
            let command = intervention::Command::Stop {
                reason: Some(failed.sentence() + &why),
            };
            let ending = intervene::intervene(link, command, &self.syncer.actor, cancel).await;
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

    async fn audit(&self, session: &Session, failed: &Verdict, action: (&str, &str), ended: &Conclusion) {
        let now = Timestamp::now();
        let entry = AuditEntry::new(
            &audit::new_id(),
            now,
            &self.syncer.actor,
            action,
            Some(&failed.sentence()),
        );
        if let Err(problem) = audit::record(session, &entry.concluded(ended, now)).await {
            tracing::warn!(target: crate::progress::NOTE, "cannot record the {} in the audit log: {problem}", action.1);
        }
    }
}

/// Returns when each deployment after that of `target` ran; none if the history does not say.
async fn syncs_since(session: &Session, target: &Revision) -> Vec<RangeInclusive<i64>> {
    let history = zk::read_history(session).await.unwrap_or_default();
    let time = |recorded: &Recorded| {
        let entry = recorded
            .entry
            .as_ref()
            .ok()
            .filter(|it| it.commit != target.as_str() && it.locked_ms > 0)?;
        Some(entry.locked_ms..=recorded.created_ms)
    };
    history.iter().rev().map_while(time).collect()
}
