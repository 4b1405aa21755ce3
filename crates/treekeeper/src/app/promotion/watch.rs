//! Watches a deployment, and stops or rolls back one that fails: for the daemon and for `sync --wait`.
//!
//! All progress is in the cluster's ledger, so any number of processes can watch the same deployment.

use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use treekeeper_core::operation::{Failure, FollowUpEnd, Outcome, Receipt, Timestamp};
use treekeeper_core::promotion::{Due, HostsState, Ledger, RefusalResponse, Verdict, VerdictState};
use treekeeper_core::report::drift::{Compared, Drift};

use super::health_check::HealthCheck;
use super::response::ROLLBACKS_MAX;
use super::trees::TreeReader;
use crate::app::deploy::follow_up::Steps;
use crate::app::deploy::sync;
use crate::app::deploy::syncer::Syncer;
use crate::app::operate::ledger;
use crate::app::problem::Problem;
use crate::app::repository::Repository;
use crate::engine::{self, Link};
use crate::zk::{self, Session};

const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The watch over one cluster.
pub struct Watch<'a> {
    pub check: &'a HealthCheck,
    pub syncer: &'a Syncer,
    pub repository: &'a Repository,
}

/// The state of a watch after one step.
pub struct Watched {
    pub ledger: Ledger,
    pub hosts: HostsState,
    pub is_stopped: bool,
    /// What the live tree is compared with, unless a sync is incomplete.
    pub deployed: Option<Compared>,
    /// The time until the next step; `None` if only a change in the cluster calls for one.
    pub next: Option<Duration>,
    /// The rollback that this step has applied.
    pub rollback: Option<Box<Receipt>>,
    /// The result of the owed steps, if this step has run them.
    pub retried: Option<Box<Receipt>>,
}

impl Watch<'_> {
    /// Reads the cluster, and runs the owed steps, the check or the response that is due.
    ///
    /// # Errors
    /// A ledger that cannot be read or written, a stop that fails, a cancel.
    pub async fn step(&self, link: &mut Link, cancel: &CancellationToken) -> Result<Watched, Problem> {
        let session = &link.session().clone();
        let stored = unless(cancel, async { Ok(zk::read_follow_ups(session).await?) }).await?;
        let seen = unless(cancel, self.record(session, |_, _| {})).await?;
        let is_responding = seen.ledger.current_verdict().is_some_and(Verdict::is_responding);
        let can_run = self.syncer.policy.follow_ups.are_any() && !is_responding;
        if !can_run || seen.ledger.due_follow_ups(&stored).is_none() {
            return self.judge(link, seen, cancel).await;
        }
        let (updates, _) = engine::updates();
        let steps = Steps {
            syncer: self.syncer,
            session,
            updates: &updates,
            cancel,
        };
        let retried = Box::pin(steps.retry(&stored)).await?.map(Box::new);
        let seen = unless(cancel, self.record(session, |_, _| {})).await?;
        let watched = self.judge(link, seen, cancel).await?;
        Ok(Watched {
            next: watched.next.into_iter().chain([RETRY_PAUSE]).min(),
            retried,
            ..watched
        })
    }

    /// Ends a command's deployment: responds to a refusal, or passes a commit that only its hosts still had to confirm.
    pub async fn conclude(&self, link: &mut Link, receipt: &mut Receipt, cancel: &CancellationToken) {
        let is_refused = matches!(receipt.follow_up.end, FollowUpEnd::Refused(_));
        let has_run = matches!(receipt.outcome, Outcome::Applied) || !receipt.follow_up.reloaded.is_empty();
        let may_pass = has_run && self.check.is_of_hosts() && receipt.follow_up.end == FollowUpEnd::Done;
        if !self.syncer.policy.follow_ups.are_any() || !(is_refused || may_pass) {
            return;
        }
        if let Err(problem) = self.respond_to(link, receipt, cancel).await {
            let why = problem.message();
            receipt.warnings.push(format!(
                "cannot complete the verdict; the next sync does that: {why}"
            ));
        }
    }

    async fn respond_to(
        &self,
        link: &mut Link,
        receipt: &mut Receipt,
        cancel: &CancellationToken,
    ) -> Result<(), Problem> {
        let session = &link.session().clone();
        let mut seen = unless(cancel, self.record(session, |_, _| {})).await?;
        if receipt.follow_up.end == FollowUpEnd::Done {
            return self.judge(link, seen, cancel).await.map(drop);
        }
        let mut commit = receipt.revision.clone();
        // One more than the attempts at a rollback, for the decision that follows them.
        for _ in 0..=ROLLBACKS_MAX {
            if !seen.ledger.current_verdict().is_some_and(Verdict::is_responding) {
                break;
            }
            commit.clone_from(&seen.ledger.current);
            seen = self.judge(link, seen, cancel).await?;
            receipt.follow_up.rollback = seen.rollback.take();
        }
        let verdict = commit.as_ref().and_then(|commit| seen.ledger.verdict(commit));
        if let Some(failed) = verdict.filter(|it| it.state == VerdictState::Failed) {
            let stopped = if seen.is_stopped {
                "; the cluster is stopped"
            } else {
                ""
            };
            receipt.follow_up.end = FollowUpEnd::Refused(failed.sentence() + stopped);
        }
        Ok(())
    }

    /// Runs the check or the response that is due.
    async fn judge(
        &self,
        link: &mut Link,
        seen: Watched,
        cancel: &CancellationToken,
    ) -> Result<Watched, Problem> {
        let due = seen.ledger.due(&seen.hosts, &self.check.rules, Timestamp::now());
        let Some(verdict) = seen.ledger.current_verdict() else {
            return Ok(seen);
        };
        match due {
            Due::CheckIn(Duration::ZERO) => Box::pin(self.run_check(link, &seen, verdict, cancel)).await,
            Due::Response(begun) => {
                let (passed, loaded) = (seen.ledger.last_good(), seen.ledger.last_loaded());
                let target = match verdict.refusal() {
                    Some(RefusalResponse::Default) => loaded,
                    Some(RefusalResponse::Configured) => passed.or(loaded),
                    None => passed,
                };
                self.respond(link, (verdict, target), begun, cancel).await
            }
            Due::CheckIn(_) | Due::Nothing => Ok(seen),
        }
    }

    async fn run_check(
        &self,
        link: &mut Link,
        seen: &Watched,
        verdict: &Verdict,
        cancel: &CancellationToken,
    ) -> Result<Watched, Problem> {
        let began = Instant::now();
        let result = unless(cancel, async { Ok(self.check.run(&verdict.commit).await) }).await?;
        let differing = self.differing(link, seen, verdict, cancel).await;
        let note = |ledger: &mut Ledger, hosts: &HostsState| {
            // Otherwise another commit was deployed meanwhile, or another process has run this check.
            if ledger.current_verdict() == Some(verdict) && ledger.rechecked() == seen.ledger.rechecked() {
                let result = result.as_ref().copied().map_err(String::as_str);
                ledger.note_differences(differing.as_deref().map_err(Problem::message));
                ledger.note_check(
                    (result, began.elapsed()),
                    hosts,
                    &self.check.rules,
                    Timestamp::now(),
                );
            }
        };
        unless(cancel, self.record(link.session(), note)).await
    }

    /// Returns the znodes that were written since the last pass and no longer hold the commit's values.
    async fn differing(
        &self,
        link: &mut Link,
        seen: &Watched,
        verdict: &Verdict,
        cancel: &CancellationToken,
    ) -> Result<Vec<String>, Problem> {
        let proves_nothing = self.check.rules.required().is_zero() && !self.syncer.is_in_stage;
        if proves_nothing || !verdict.is_new_deployment() || seen.hosts != HostsState::Converged {
            return Ok(Vec::new());
        }
        let mut known = self.check.written.lock().await;
        let written = match known.take().filter(|it| it.commit == verdict.commit) {
            Some(written) => written,
            None => {
                let reader = TreeReader::new(self.repository, &self.syncer.policy.rules);
                unless(
                    cancel,
                    reader.written(verdict.commit.clone(), seen.ledger.last_good().cloned()),
                )
                .await?
            }
        };
        let written = known.insert(written);
        let Some(subtree) = written.subtree() else {
            return Ok(Vec::new());
        };
        let deployed = seen.deployed.as_ref().filter(|it| it.source == verdict.commit);
        let deployed = deployed.ok_or_else(|| Problem::error("the cluster names another version"))?;
        let job = sync::drift(
            self.syncer,
            self.repository,
            deployed,
            Some(subtree).filter(|it| !it.is_root()),
        );
        let receipt = Box::pin(engine::drive(job, link, &engine::updates().0, cancel)).await;
        match (Drift::measured(&receipt), &receipt.plan) {
            (Drift::Unknown(why), _) => Err(Problem::error(why.to_string())),
            (_, plan) => Ok(plan.iter().flat_map(|plan| written.differing(plan)).collect()),
        }
    }

    pub(super) async fn record(
        &self,
        session: &Session,
        change: impl Fn(&mut Ledger, &HostsState),
    ) -> Result<Watched, Problem> {
        let hosts_of = |cluster: &_| HostsState::of(cluster, &self.syncer.policy.hosts, Timestamp::now());
        let (ledger, cluster) = ledger::update(session, |ledger, cluster| {
            let hosts = hosts_of(cluster);
            change(ledger, &hosts);
            ledger.note_hosts(&hosts, &self.check.rules);
        })
        .await?;
        let hosts = hosts_of(&cluster);
        let next = match ledger.due(&hosts, &self.check.rules, Timestamp::now()) {
            Due::Nothing => None,
            Due::CheckIn(time) => Some(time),
            Due::Response(0) => Some(Duration::ZERO),
            Due::Response(_) => Some(RETRY_PAUSE),
        };
        let is_stopped = cluster.version() == Ok(treekeeper_core::model::ClusterVersion::Stop);
        Ok(Watched {
            ledger,
            hosts,
            is_stopped,
            deployed: Compared::of(&cluster).ok(),
            next,
            rollback: None,
            retried: None,
        })
    }
}

pub(super) async fn unless<T>(
    cancel: &CancellationToken,
    work: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    cancel
        .run_until_cancelled(work)
        .await
        .unwrap_or_else(|| Err(Failure::interrupted().into()))
}
