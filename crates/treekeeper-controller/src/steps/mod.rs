//! The follow-up steps after a write: Solr reloads and `[[after_sync]]` commands, and the records of owed and refused
//! steps.
//!
//! All progress is stored in the cluster, so the daemon or any later sync can finish the steps of a killed process. A
//! verdict is stored before the record of its steps is deleted, so no commit passes in between.

mod reindexes;
mod results;
mod skipped;

use std::time::Duration;

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::follow_up::{CLAIM_PATH, FollowUpStep, FollowUps, Owed, StepResult};
use treekeeper_model::history::Kind;
use treekeeper_model::{ClusterVersion, Problem};
use treekeeper_promotion::Ledger;
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::{Depth, FollowUpEnd, Outcome, Receipt, Timestamp};

use super::connection::ClusterClient;
use super::runtime::Runtime;
use super::service::{Cancel, Round, Service, Session};
use super::store::{follow_ups, ledger};

pub use reindexes::drop_advice;
pub use results::{commit_of, drop_owed};

/// The pause after the first attempt, which doubles with each further one.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(5 * 60);

/// How long a command waits for another process that holds the claim.
const CLAIM_WAIT: Duration = Duration::from_secs(15 * 60);
const CLAIM_POLL: Duration = Duration::from_millis(100);

/// The most rounds of steps. A new round starts if another operation has written meanwhile.
const ROUNDS_MAX: usize = 3;

/// The steps of one cluster, on one session.
pub(super) struct Steps<'a, S: Service> {
    service: &'a S,
    session: &'a Session<S>,
    updates: &'a S::Updates,
    cancel: &'a Cancel<S>,
}

impl<'a, S: Service> Steps<'a, S> {
    /// Returns the steps of the cluster on this session.
    pub fn new(
        service: &'a S,
        session: &'a Session<S>,
        updates: &'a S::Updates,
        cancel: &'a Cancel<S>,
    ) -> Self {
        Steps {
            service,
            session,
            updates,
            cancel,
        }
    }

    /// Runs the steps that are owed after an operation, then its optional commands, and adds the result to its receipt.
    pub async fn after(&self, receipt: &mut Receipt) {
        if self.service.rules().has_steps {
            let settled = self.settle(receipt, CLAIM_WAIT).await;
            receipt.follow_up.end = settled.unwrap_or_else(|problem| {
                FollowUpEnd::Owed(format!("a reload may be owed: {}", problem.message()))
            });
            if let Err(problem) = Box::pin(self.after_reloads(receipt)).await {
                receipt.warn_once(format!(
                    "cannot check for skipped replicas and reindexes: {}",
                    problem.message()
                ));
            }
        } else if receipt.follow_up.is_left_to_others {
            // No attempt is recorded, which would delay the machine that can run the steps.
            let due = match follow_ups::read(self.session, None).await {
                Ok(stored) => stored.due(None).map(String::from),
                Err(error) => Some(format!(
                    "a reload may be owed: {}",
                    Problem::from(error).message()
                )),
            };
            receipt.follow_up.end = due.map_or(FollowUpEnd::Done, FollowUpEnd::Owed);
        }

        if matches!(receipt.outcome, Outcome::Applied) {
            let ran = self.service.run_optional(receipt).await;
            if let Err(problem) = results::log_optional(self.session, receipt, &ran).await {
                let why = problem.message();
                receipt.warn_once(format!("cannot record the result of [[after_sync]]: {why}"));
            }
        }
    }

    /// Reloads the Solr replicas that an earlier reload has skipped, and checks the reindexes.
    async fn after_reloads(&self, receipt: &mut Receipt) -> Result<(), Problem> {
        if self.service.runtime().is_cancelled(self.cancel) {
            return Ok(());
        }
        let stored = follow_ups::read(self.session, None).await?;
        if receipt.follow_up.end == FollowUpEnd::Done {
            self.catch_up(&stored, receipt).await?;
        }
        self.report_reindexes(&stored, receipt).await
    }

    /// Runs the owed steps, unless another process is running them or the last attempt was too recent.
    ///
    /// # Errors
    /// Fails on NoAuth or a lost session.
    pub async fn retry(&self, stored: &FollowUps) -> Result<Option<Receipt>, Problem> {
        let attempt = stored.known_owed().and_then(|owed| owed.attempt.as_ref());
        if attempt
            .is_some_and(|it| it.is_last_automatic() || is_backing_off(it.at, it.count, self.session.time()))
            || self.session.stat(CLAIM_PATH).await?.is_some()
        {
            return Ok(None);
        }
        let mut receipt = Receipt::default();
        receipt.follow_up.end = self.settle(&mut receipt, Duration::ZERO).await?;
        Ok(Some(receipt))
    }

    /// Claims the owed steps and runs them. Waits at most `wait_max` for another process's claim.
    async fn settle(&self, receipt: &mut Receipt, wait_max: Duration) -> Result<FollowUpEnd, Problem> {
        let runtime = self.service.runtime();
        let began = runtime.now();
        loop {
            let stored = follow_ups::read(self.session, None).await?;
            // If nothing is due, another process may have run our steps, and its result counts as ours.
            let Some(owed) = stored.due(None) else {
                return Ok(results::end_by_others(&stored, receipt));
            };
            if follow_ups::claim(self.session, &self.service.rules().actor).await? {
                break;
            }

            let waited = self
                .service
                .show_wait(self.updates, "waiting for another reload", CLAIM_POLL);
            if runtime.since(began) >= wait_max
                || runtime.until_cancelled(self.cancel, waited).await.is_none()
            {
                return Ok(FollowUpEnd::Owed(format!(
                    "{owed}; another process has claimed this work"
                )));
            }
        }

        let end = self.run_claimed(receipt).await;
        self.session.delete(CLAIM_PATH).await?;
        end
    }

    /// Runs the owed steps under the claim, and repeats them if another operation wrote meanwhile.
    async fn run_claimed(&self, receipt: &mut Receipt) -> Result<FollowUpEnd, Problem> {
        for _ in 0..ROUNDS_MAX {
            // An empty update still records the deployed commit in the ledger.
            let (ledger, cluster) = ledger::update(self.session, |_, _| {}).await?;
            let stored = follow_ups::read(self.session, None).await?;
            let Some(due) = ledger.due_follow_ups(&stored) else {
                return Ok(without_attempt(&ledger, &stored, receipt));
            };
            let Some(owed) = stored.known_owed() else {
                return Ok(without_attempt(&ledger, &stored, receipt));
            };

            // With `deploys`, a refusal fails the commit. That also applies to a heal or a repair of a commit
            // that is still watched, since the commit's own reload may have seen the manual edit instead of
            // its files.
            let is_watched = ledger.is_on_trial();
            let owed = &Owed {
                deploys: owed.deploys || (is_watched && matches!(owed.kind, Kind::Heal | Kind::Repair)),
                ..owed.clone()
            };
            let running = self
                .service
                .runtime()
                .until_cancelled(self.cancel, self.run(owed, &cluster, receipt));
            let Some(round) = running.await else {
                return Ok(FollowUpEnd::Owed(format!("interrupted; {due}")));
            };

            // A command that a shutdown has killed says nothing about the commit.
            let has_failed_command = round
                .results
                .iter()
                .any(|result| matches!(result, (FollowUpStep::Hook { .. }, StepResult::Refused(_))));
            if has_failed_command && self.service.runtime().is_shutting_down(self.cancel).await {
                return Ok(FollowUpEnd::Owed(format!("interrupted; {due}")));
            }

            // The steps may have seen the files of a newer operation, which then takes them over.
            let after = self.session.read_cluster(Depth::Versions).await?;
            let is_same = after.current() == cluster.current()
                && after.state.is_applying() == cluster.state.is_applying();
            if is_same && follow_ups::read(self.session, None).await?.records == stored.records {
                return results::record(self, &stored, owed, cluster.current(), round).await;
            }
        }
        Ok(FollowUpEnd::Owed(
            "a reload is owed: other operations kept writing during the reload".to_owned(),
        ))
    }

    async fn run(&self, owed: &Owed, cluster: &ClusterReading, receipt: &mut Receipt) -> Round {
        if let Some(why) = obstacle(cluster) {
            let waiting = |step: &FollowUpStep| (step.clone(), StepResult::NoVerdict(why.to_owned()));
            return Round {
                results: owed.steps.iter().map(waiting).collect(),
                is_postponed: true,
                ..Round::default()
            };
        }
        self.service
            .run_steps(self.session, self.updates, owed, cluster, receipt)
            .await
    }
}

/// Returns the outcome of steps that must not run: they are done, unknown, or refused for the deployed commit.
fn without_attempt(ledger: &Ledger, stored: &FollowUps, receipt: &Receipt) -> FollowUpEnd {
    match (ledger.due_follow_ups(stored), ledger.current_verdict()) {
        (Some(due), _) => FollowUpEnd::Owed(due),
        (None, Some(failed)) if stored.known_owed().is_some() => {
            FollowUpEnd::Refused(failed.sentence().into())
        }
        (None, _) => results::end_by_others(stored, receipt),
    }
}

/// Returns why no application may be reloaded now.
fn obstacle(cluster: &ClusterReading) -> Option<&'static str> {
    match cluster.version() {
        Ok(ClusterVersion::Stop) => Some("the cluster is stopped"),
        _ => cluster.state.is_applying().then_some("a sync is incomplete"),
    }
}

/// Returns whether it is too early for an automatic attempt, after `count` attempts of which the last ended `at`.
fn is_backing_off(at: Timestamp, count: u32, now: Timestamp) -> bool {
    let pause = RETRY_PAUSE.saturating_mul(2_u32.saturating_pow(count.saturating_sub(1)));
    Duration::try_from(now.duration_since(at)).is_ok_and(|age| age < pause.min(RETRY_PAUSE_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_backoff_doubles_up_to_five_minutes() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let pause = |count| {
            (0..1_000)
                .find(|second| !is_backing_off(at(0), count, at(*second)))
                .unwrap()
        };

        assert_eq!([0, 1, 2, 5, 6, u32::MAX].map(pause), [10, 10, 20, 160, 300, 300]);
        assert!(
            !is_backing_off(at(100), 1, at(0)),
            "a clock that was set back delays nothing"
        );
    }
}
