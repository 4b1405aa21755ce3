//! The health watch, which checks a deployment and stops or rolls back a failed one. The daemon and a waiting
//! command share it.
//!
//! All progress is in the cluster's ledger, so any number of processes can watch the same deployment.

mod count_timer;
mod response;
mod timer;
mod undone;

use std::time::Duration;

use self::count_timer::CountTimer;
use treekeeper_model::follow_up::FollowUps;
use treekeeper_model::reindex::Reindex;
use treekeeper_model::safeguards::Safeguard;
use treekeeper_model::{ClusterVersion, Failure, Observed, Problem, Revision, Zxid};
use treekeeper_promotion::{CheckTimes, HostsState, Ledger, Verdict, VerdictState, WatchRules, WatchStep};
use treekeeper_status::drift::{Compared, Drift};
use treekeeper_status::observation::DaemonPresence;
use treekeeper_sync::gate::PastSync;
use treekeeper_sync::operation::{FollowUpEnd, Outcome, Receipt};

use self::response::ROLLBACKS_MAX;
use super::connection::{ClusterClient, Connection};
use super::runtime::Runtime;
use super::service::{Cancel, Run, Service, Session, Task};
use super::steps::Steps;
use super::store::{follow_ups, ledger, records};
use crate::admission::ServiceRules;

pub use timer::CheckTimer;

const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The health watch of one cluster.
pub struct Watch<'a, S: Service> {
    service: &'a S,
    settings: ServiceRules,
    rules: WatchRules,
    timer: &'a CheckTimer,
    cancel: &'a Cancel<S>,
}

/// The state of a watch after one step.
pub struct WatchState {
    pub ledger: Ledger,
    pub hosts: HostsState,
    pub is_stopped: bool,
    /// Whether the verdict needs a health check that neither this configuration nor a daemon runs.
    pub is_unattended: bool,
    /// The commit to compare the live tree with; `None` while a sync is incomplete.
    pub deployed: Option<Compared>,
    /// The time until the next step; `None` if no step is due until the cluster changes.
    pub next: Option<Duration>,
    /// The rollback that this step has applied.
    pub rollback: Option<Box<Receipt>>,
    /// The result of the owed steps, if this step has run them.
    pub retried: Option<Box<Receipt>>,
}

impl<'a, S: Service> Watch<'a, S> {
    /// Returns the watch of a service, if its deployments are watched. `cancel` cancels the steps.
    pub fn of(service: &'a S, timer: &'a CheckTimer, cancel: &'a Cancel<S>) -> Option<Watch<'a, S>> {
        let settings = service.rules();
        let mut rules = settings.watch?;
        if !settings.has_probe {
            // There is no check whose results could be counted.
            rules.failures = 0;
        }
        Some(Watch {
            service,
            rules,
            settings,
            timer,
            cancel,
        })
    }

    /// Reads the cluster, and runs the owed steps, the check or the response that is due.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read or written, a stop fails, or the step is cancelled.
    pub async fn step(&self, connection: &mut S::Connection) -> Result<WatchState, Problem> {
        let session = &connection.session().clone();
        // `unless` ends a call on cancellation. With an empty change, `record` only brings the ledger up to
        // date.
        let stored = self
            .unless(async { Ok(follow_ups::read(session, None).await?) })
            .await?;
        let seen = self.unless(self.record(session, |_, _| {})).await?;
        // The response to a failure, which is a rollback or a stop, comes before any owed step.
        let is_responding = seen.ledger.current_verdict().is_some_and(Verdict::is_responding);
        let can_run = self.settings.has_steps && !is_responding;
        if !can_run || seen.ledger.due_follow_ups(&stored).is_none() {
            let watched = self.judge(connection, seen).await?;
            return Ok(WatchState {
                retried: Box::pin(self.check_reindexes(session, &stored)).await?,
                ..watched
            });
        }

        // A commit cannot pass while steps are owed, so they run before the check.
        let updates = S::unread_updates();
        let steps = Steps::new(self.service, session, &updates, self.cancel);
        let retried = Box::pin(steps.retry(&stored)).await?.map(Box::new);
        let stored = self
            .unless(async { Ok(follow_ups::read(session, None).await?) })
            .await?;
        let retried = retried.or(Box::pin(self.check_reindexes(session, &stored)).await?);

        let seen = self.unless(self.record(session, |_, _| {})).await?;
        let watched = self.judge(connection, seen).await?;
        Ok(WatchState {
            next: watched.next.into_iter().chain([RETRY_PAUSE]).min(),
            retried,
            ..watched
        })
    }

    /// Checks the reindexes if that is due, and returns the receipt of a check that has reloaded a collection.
    async fn check_reindexes(
        &self,
        session: &Session<S>,
        stored: &FollowUps,
    ) -> Result<Option<Box<Receipt>>, Problem> {
        let runtime = self.service.runtime();
        let due = |all, timer: &CountTimer| {
            let all: &[Reindex] = if self.settings.has_steps { all } else { &[] };
            if timer.is_due(all, runtime) { all } else { &[] }
        };
        let owed = due(stored.known_reindexes(), &self.timer.counts);
        let advised = due(&stored.advice.changes[..], &self.timer.advice_counts);
        if owed.is_empty() && advised.is_empty() {
            return Ok(None);
        }

        let updates = S::unread_updates();
        let steps = Steps::new(self.service, session, &updates, self.cancel);
        let began = runtime.now();
        let mut receipt = Box::<Receipt>::default();
        self.unless(steps.check_reindexes(stored, [owed, advised], &mut receipt))
            .await?;
        if !owed.is_empty() {
            self.timer.counts.note(runtime.since(began), runtime);
        }
        if !advised.is_empty() {
            self.timer
                .advice_counts
                .note_advised(advised, runtime.since(began), runtime);
        }
        Ok(Some(receipt).filter(|it| !it.follow_up.reloaded.is_empty()))
    }

    /// Concludes a command's deployment: responds to a refusal, or passes a commit that only waited for its hosts.
    pub async fn conclude(&self, connection: &mut S::Connection, receipt: &mut Receipt) {
        let is_refused = matches!(receipt.follow_up.end, FollowUpEnd::Refused(_));
        let has_run = matches!(receipt.outcome, Outcome::Applied) || !receipt.follow_up.reloaded.is_empty();
        let may_pass = has_run && !self.settings.has_probe && receipt.follow_up.end == FollowUpEnd::Done;
        if !self.settings.has_steps || !(is_refused || may_pass) {
            return;
        }
        if let Err(problem) = self.respond_to(connection, receipt).await {
            let why = problem.message();
            receipt.warn_once(format!("cannot complete the verdict until the next sync: {why}"));
        }
    }

    /// Begins the watch after a sync. If a step has failed the commit, responds and notes that in the
    /// receipt.
    async fn respond_to(&self, connection: &mut S::Connection, receipt: &mut Receipt) -> Result<(), Problem> {
        let session = &connection.session().clone();
        let mut seen = self.unless(self.record(session, |_, _| {})).await?;
        if receipt.follow_up.end == FollowUpEnd::Done {
            return self.judge(connection, seen).await.map(drop);
        }

        let mut commit = receipt.revision.clone();
        // Each `judge` makes one attempt at the response. The extra round ends the response if no rollback
        // succeeded.
        for _ in 0..=ROLLBACKS_MAX {
            if !seen.ledger.current_verdict().is_some_and(Verdict::is_responding) {
                break;
            }
            commit.clone_from(&seen.ledger.current);
            seen = self.judge(connection, seen).await?;
            receipt.follow_up.rollback = seen.rollback.take();
        }

        let verdict = commit.as_ref().and_then(|commit| seen.ledger.verdict(commit));
        if let Some(failed) = verdict.filter(|it| it.state == VerdictState::Failed) {
            let stopped = if seen.is_stopped {
                "; the cluster is stopped"
            } else {
                ""
            };
            receipt.follow_up.end = FollowUpEnd::Refused(failed.sentence().words(stopped).into());
        }
        Ok(())
    }

    /// Runs the check or the response that is due.
    async fn judge(&self, connection: &mut S::Connection, seen: WatchState) -> Result<WatchState, Problem> {
        let due = self.due(&seen.ledger, &seen.hosts);
        let Some(verdict) = seen.ledger.current_verdict() else {
            return Ok(seen);
        };

        // A configuration that lacks the cluster's health check must not give a verdict, or respond in its place.
        let needs_health = match due {
            WatchStep::CheckIn(wait) => wait.is_zero(),
            WatchStep::Response(_) => !verdict.only_rolls_back(),
            WatchStep::Nothing => false,
        };
        if needs_health {
            let records = self.unless(records::read(connection.session())).await?;
            let is_health = |safeguard: &Safeguard| matches!(safeguard, Safeguard::Health { .. });
            if self.settings.safeguards_to_honor(&records).iter().any(is_health) {
                return Ok(WatchState {
                    next: Some(RETRY_PAUSE),
                    is_unattended: records.daemon != DaemonPresence::Running,
                    ..seen
                });
            }
        }

        match due {
            WatchStep::CheckIn(Duration::ZERO) => Box::pin(self.run_check(connection, &seen, verdict)).await,
            WatchStep::Response(begun) => {
                self.respond(connection, verdict, seen.ledger.rollback_target(), begun)
                    .await
            }
            WatchStep::CheckIn(_) | WatchStep::Nothing => Ok(seen),
        }
    }

    fn due(&self, ledger: &Ledger, hosts: &HostsState) -> WatchStep {
        ledger.due(
            hosts,
            &self.rules,
            self.timer.time(ledger, self.service.runtime()),
        )
    }

    /// Runs the health check, and records its result in the ledger.
    async fn run_check(
        &self,
        connection: &mut S::Connection,
        seen: &WatchState,
        verdict: &Verdict,
    ) -> Result<WatchState, Problem> {
        let began = self.service.runtime().now();
        let result = self
            .unless(async {
                Ok(self
                    .service
                    .check_health(&verdict.commit, seen.ledger.last_good())
                    .await)
            })
            .await?;

        // A check that a shutdown has killed says nothing about the commit.
        if result.is_err() && self.service.runtime().is_shutting_down(self.cancel).await {
            return Err(Failure::interrupted().into());
        }

        // A healthy check does not count for the commit if another client has overwritten its znodes.
        let differing = self.differing(connection, seen, verdict).await;
        let note = |ledger: &mut Ledger, hosts: &HostsState| {
            // Otherwise another commit was deployed meanwhile, or another process has run this check.
            if ledger.current_verdict() == Some(verdict) && ledger.rechecked() == seen.ledger.rechecked() {
                let result = result.as_ref().copied().map_err(String::as_str);
                ledger.note_differences(differing.as_deref().map_err(Problem::message));
                let runtime = self.service.runtime();
                let times = CheckTimes {
                    now: runtime.time(),
                    took: runtime.since(began),
                    since_last: self.timer.since_check(ledger, runtime),
                };
                ledger.note_check(result, hosts, &self.rules, times);
            }
        };
        self.unless(self.record(connection.session(), note)).await
    }

    /// Returns the znodes that were written since the last pass and no longer hold the commit's values.
    async fn differing(
        &self,
        connection: &mut S::Connection,
        seen: &WatchState,
        verdict: &Verdict,
    ) -> Result<Vec<String>, Problem> {
        // The comparison matters only while a new deployment collects healthy time, or must pass for its
        // stage.
        let proves_nothing = self.rules.required().is_zero() && !self.settings.is_in_stage;
        if proves_nothing || !seen.ledger.is_on_trial() || seen.hosts != HostsState::Converged {
            return Ok(Vec::new());
        }

        let written = self.service.written(&verdict.commit, seen.ledger.last_good());
        let written = self.unless(written).await?;
        let Some(subtree) = written.subtree() else {
            return Ok(Vec::new());
        };
        let deployed = seen.deployed.as_ref().filter(|it| it.source == verdict.commit);
        let deployed =
            deployed.ok_or_else(|| Problem::error("the cluster version does not match the commit"))?;

        // Reading a few znodes is cheaper than planning their subtree.
        if self
            .unless(async { Ok(written.are_untouched(connection.session()).await) })
            .await?
        {
            return Ok(Vec::new());
        }

        let task = Task::Compare(deployed, Some(subtree).filter(|it| !it.is_root()));
        let updates = &S::unread_updates();
        let cancel = self.cancel;
        let receipt = Box::pin(
            self.service
                .drive(task, &mut Run::new(connection, updates, cancel)),
        )
        .await;
        if let Drift::Unknown(why) = Drift::measured(&receipt) {
            return Err(Problem::error(why.to_string()));
        }

        let first_sync = self
            .unless(first_sync_since_pass(connection.session(), &seen.ledger))
            .await?;
        let differing = receipt
            .plan
            .iter()
            .flat_map(|plan| written.differing(plan, first_sync));
        Ok(differing.collect())
    }

    fn unless<T>(
        &self,
        work: impl Future<Output = Result<T, Problem>>,
    ) -> impl Future<Output = Result<T, Problem>> {
        self.service.runtime().unless_cancelled(self.cancel, work)
    }

    /// Applies `change` and the state of the hosts to the stored ledger, and returns the state of the watch.
    async fn record(
        &self,
        session: &Session<S>,
        change: impl Fn(&mut Ledger, &HostsState),
    ) -> Result<WatchState, Problem> {
        let hosts_of = |ledger: &Ledger, cluster: &_| {
            ledger.convergence(cluster, &self.settings.hosts, self.service.runtime().time())
        };
        let (ledger, cluster) = ledger::update_verdicts(self.service, session, |ledger, cluster| {
            let convergence = hosts_of(ledger, cluster);
            let hosts = HostsState::from(&convergence);
            change(ledger, &hosts);
            ledger.note_convergence(&convergence);
            ledger.note_hosts(&hosts, &self.rules);
        })
        .await?;

        let hosts = HostsState::from(&hosts_of(&ledger, &cluster));
        let next = match self.due(&ledger, &hosts) {
            WatchStep::Nothing => None,
            WatchStep::CheckIn(time) => Some(time),
            // The number counts the earlier attempts at a rollback or a stop, so the first attempt starts at
            // once.
            WatchStep::Response(0) => Some(Duration::ZERO),
            WatchStep::Response(_) => Some(RETRY_PAUSE),
        };
        let is_stopped = cluster.version() == Ok(ClusterVersion::Stop);
        Ok(WatchState {
            ledger,
            hosts,
            is_stopped,
            is_unattended: false,
            deployed: Compared::of(&cluster).ok(),
            next,
            rollback: None,
            retried: None,
        })
    }
}

/// Returns the last transaction of the oldest sync after the last good commit; `None` if the history does not show it.
async fn first_sync_since_pass(
    session: &impl ClusterClient,
    ledger: &Ledger,
) -> Result<Option<Zxid>, Problem> {
    let Observed::Known(history) = session.history().await? else {
        return Ok(None);
    };
    let is_good = |commit: Revision| {
        ledger.last_good() == Some(&commit)
            || ledger
                .verdict(&commit)
                .is_some_and(|it| it.state == VerdictState::Passed)
    };

    let syncs = history.iter().rev().filter_map(PastSync::of);
    let unproven = syncs.take_while(|sync| !Revision::parse(&sync.commit).is_some_and(is_good));
    Ok(unproven.last().map(|sync| sync.zxid))
}
