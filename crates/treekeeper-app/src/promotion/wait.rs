//! Waits for a verdict. `sync --wait` waits for a cluster's hosts and health period, and `fleet --wait` waits for a
//! stage.

use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use treekeeper_controller::Service;
use treekeeper_controller::store::status;
use treekeeper_controller::watch::{CheckTimer, Watch};
use treekeeper_engine::Connection;
use treekeeper_model::code::Code;
use treekeeper_model::problem::Kind;
use treekeeper_model::{ClusterVersion, Observed, Phrase, Problem, Revision};
use treekeeper_promotion::{HostsState, Verdict, VerdictState};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::progress::CommitProgress;
use treekeeper_report::{Line, follow_up, summary};
use treekeeper_session::runtime::Tokio;
use treekeeper_status::observation::DaemonPresence;
use treekeeper_status::outcome::exit::Exit;

/// How often the cluster or the daemon is read.
const POLL: Duration = Duration::from_millis(250);

/// How often all clusters are read.
const STAGE_POLL: Duration = Duration::from_secs(1);

/// How long reads may be denied: time for an expired token to be replaced in its file.
const DENIED_MAX: Duration = Duration::from_secs(10);

/// The time beyond the health period for which hosts are awaited by default.
pub(crate) const GRACE: Duration = Duration::from_secs(15 * 60);

/// The wait for one commit.
pub struct Wait {
    pub commit: Revision,
    pub timeout: Duration,
}

/// The state of the commit at one moment.
pub(crate) struct DeploymentState {
    /// `None` if the cluster has another commit.
    pub hosts: Option<HostsState>,
    /// `None` if no verdict applies.
    pub verdict: Option<Verdict>,
    /// Whether the verdict waits for work that neither this process nor a daemon does.
    pub is_unattended: bool,
    /// The verdict of a commit that was rolled back, until the cluster has recovered from it.
    pub rechecked: Option<Verdict>,
    pub is_stopped: bool,
}

impl Wait {
    /// Waits on a session of its own, and runs the due health checks and their response, even beside a daemon.
    pub(crate) async fn here(
        &self,
        service: &impl Service<Connection = Connection, Runtime = Tokio>,
        cancel: &CancellationToken,
    ) -> Conclusion {
        let mut connection = None::<Connection>;
        let timer = CheckTimer::default();
        let mut of_rollback = Vec::new();
        let poll = async || {
            // The wait outlasts a lost session: the next poll opens another one.
            let usable = match connection.take().filter(Connection::is_usable) {
                Some(usable) => usable,
                None => service.connect().await?,
            };
            let connection = connection.insert(usable);

            let Some(watch) = Watch::of(service, &timer, cancel) else {
                return self.stored_state(service, connection).await.map(Some);
            };

            let watched = Box::pin(watch.step(connection)).await?;
            if let Some(rollback) = &watched.rollback {
                of_rollback = [summary::drift_notes(rollback), follow_up::of_rollback(rollback)].concat();
            }

            // No recovery can be confirmed while a host fails.
            let rechecked = match watched.hosts {
                HostsState::Failed(_) | HostsState::Broken(_) => None,
                _ => watched.ledger.rechecked().cloned(),
            };
            Ok(Some(DeploymentState {
                hosts: (watched.ledger.current.as_ref() == Some(&self.commit)).then_some(watched.hosts),
                verdict: watched.ledger.verdict(&self.commit).cloned(),
                is_unattended: watched.is_unattended,
                rechecked,
                is_stopped: watched.is_stopped,
            }))
        };

        let mut ended = self.until_decided(poll, cancel).await;
        ended.lines.extend(of_rollback);
        if let Some(connection) = connection {
            connection.close().await;
        }
        ended
    }

    /// Reads the state of the deployment for a configuration that cannot check its health. Other machines may have
    /// stored a verdict, or required a reload.
    async fn stored_state(
        &self,
        service: &impl Service,
        connection: &Connection,
    ) -> Result<DeploymentState, Problem> {
        let observation = status::observe(connection.session(), &service.rules()).await?;
        let ledger = observation.verdicts.as_ref().map(Observed::known).transpose()?;
        let verdict = ledger.and_then(|ledger| ledger.verdict(&self.commit));

        let has_daemon = observation.records.daemon == DaemonPresence::Running;
        let is_open = |verdict: &Verdict| verdict.state == VerdictState::Watching && !verdict.is_settled();
        if let Some(due) = observation.follow_ups.due(None)
            && !verdict.is_some_and(Verdict::is_rejected)
        {
            return Err(Problem::error(due));
        }

        let cluster = &observation.cluster;
        let is_current = cluster.current().as_ref() == Some(&self.commit);
        Ok(DeploymentState {
            hosts: is_current.then(|| HostsState::from(&observation.convergence)),
            is_unattended: !has_daemon && verdict.is_some_and(|it| is_open(it) || it.is_responding()),
            verdict: verdict.cloned(),
            rechecked: None,
            is_stopped: cluster.version() == Ok(ClusterVersion::Stop),
        })
    }

    /// Polls the state of the deployment until it is decided, the timeout passes or the wait is cancelled.
    pub(crate) async fn until_decided(
        &self,
        mut poll: impl AsyncFnMut() -> Result<Option<DeploymentState>, Problem>,
        cancel: &CancellationToken,
    ) -> Conclusion {
        let began = Instant::now();
        let commit = &self.commit;
        let mut denial = Denial::default();
        let mut earlier_failures = None;
        loop {
            let seen = poll().await;
            // A failed poll is retried, but a lasting denial of access ends the wait before the timeout.
            if let Some(ended) = denial.note(seen.as_ref().err()) {
                return ended;
            }

            if let Ok(Some(seen)) = &seen {
                let rechecked = seen
                    .rechecked
                    .as_ref()
                    .filter(|it| !seen.is_stopped && (it.commit == *commit || seen.hosts.is_some()));
                let ended = match rechecked {
                    Some(failed) => self.unrecovered(
                        failed,
                        *earlier_failures.get_or_insert(failed.failed_checks()),
                        began.elapsed() >= self.timeout || cancel.is_cancelled(),
                    ),
                    None => self.decided(seen),
                };
                if let Some(ended) = ended {
                    return ended;
                }
                // The stop or rollback after a failure gets a grace period beyond the timeout.
                if seen.verdict.as_ref().is_some_and(Verdict::is_responding) && !cancel.is_cancelled() {
                    tokio::time::sleep(POLL).await;
                    if began.elapsed() < self.timeout + GRACE {
                        continue;
                    }
                }
            }

            if began.elapsed() >= self.timeout {
                let after = format!("timed out after {} s", self.timeout.as_secs());
                return match seen {
                    Ok(Some(DeploymentState {
                        hosts: Some(HostsState::Converged),
                        verdict: Some(verdict),
                        ..
                    })) => Conclusion::unknown(format!("{after}: {}", verdict.sentence())),
                    Ok(Some(DeploymentState {
                        hosts: Some(HostsState::Unknown(why)),
                        ..
                    })) => Conclusion::unknown(format!("{after}: {why}")),
                    Ok(_) => {
                        let text = format!("{after}: the hosts have not converged on {commit:.12}");
                        let mut ended = Conclusion::failed(Exit::NotConverged, Code::NOT_CONVERGED, text);
                        ended.lines.push(Line::hint(
                            "`treekeeper hosts` shows which hosts are behind or missing",
                        ));
                        ended
                    }
                    Err(problem) => Conclusion::unknown(format!("{after}: {problem}")),
                };
            }

            if cancel
                .run_until_cancelled(tokio::time::sleep(POLL))
                .await
                .is_none()
            {
                return (&Problem::error(format!("interrupted while waiting; {commit:.12} was synced")))
                    .into();
            }
        }
    }

    /// Returns the conclusion of a wait that ends during a recheck. Only a failure after `earlier_failures` ends it
    /// early, since the application may have been restarted.
    fn unrecovered(&self, verdict: &Verdict, earlier_failures: u32, is_over: bool) -> Option<Conclusion> {
        let has_failed_again =
            verdict.still_unhealthy.is_some() && verdict.failed_checks() > earlier_failures;
        (has_failed_again || (is_over && verdict.commit == self.commit)).then(|| rejected(verdict))
    }

    /// Returns the conclusion of the wait, or `None` if it must continue.
    fn decided(&self, seen: &DeploymentState) -> Option<Conclusion> {
        let commit = &self.commit;
        // There is no verdict if the cluster is not watched, and no state of the hosts if it has another
        // commit.
        Some(match (&seen.verdict, &seen.hosts) {
            // The commit has failed, but the resulting stop or rollback is still pending.
            (Some(verdict), _) if verdict.is_responding() && !seen.is_unattended => return None,
            (Some(verdict), _) if verdict.is_rejected() => rejected(verdict),
            _ if seen.is_unattended => Conclusion::unknown(format!(
                "{commit:.12} has no verdict yet, and this configuration cannot give one; sync on a \
                     configured machine"
            )),
            (_, Some(HostsState::Broken(why))) => {
                Conclusion::failed(Exit::Unhealthy, Code::DEPLOYMENT_FAILED, why.clone())
            }
            // A commit that has passed earlier still waits for a host that has fallen behind since.
            (_, Some(HostsState::Converging | HostsState::Unknown(_))) if !seen.is_stopped => return None,
            (Some(_), Some(HostsState::Failed(_))) => return None,
            (None, Some(HostsState::Failed(why))) => Conclusion::failed(
                Exit::Unhealthy,
                Code::DEPLOYMENT_FAILED,
                format!("{commit:.12} failed: {why}"),
            ),
            (Some(verdict), _) if verdict.state == VerdictState::Passed => {
                Conclusion::done(verdict.sentence().words("."))
            }
            (Some(verdict), _) if verdict.is_settled() => {
                Conclusion::done(format!("{commit:.12} is healthy; the soak is still in progress."))
            }
            (None, Some(HostsState::Converged)) => {
                Conclusion::done(format!("The hosts have converged on {commit:.12}."))
            }
            (_, None) => Conclusion::unknown(format!("another commit replaced {commit:.12} during the wait")),
            (_, Some(HostsState::Converging | HostsState::Unknown(_))) if seen.is_stopped => {
                Conclusion::failed(
                    Exit::Stopped,
                    Code::STOPPED,
                    format!("the cluster was stopped before {commit:.12} passed"),
                )
            }
            _ => return None,
        })
    }
}

/// The time since which a wait has been denied its reads.
#[derive(Default)]
struct Denial(Option<Instant>);

impl Denial {
    /// Records the failure of a read, if any. Once access has been denied for `DENIED_MAX`, returns the conclusion of
    /// the wait: the deployment continues unobserved, so its outcome is unknown.
    fn note(&mut self, failure: Option<&Problem>) -> Option<Conclusion> {
        let denied = failure.filter(|problem| problem.kind == Kind::Denied);
        self.0 = denied.map(|_| self.0.unwrap_or_else(Instant::now));
        let text = format!(
            "the verdict is unknown, because access was denied during the wait: {}",
            denied?
        );
        (self.0?.elapsed() >= DENIED_MAX).then(|| Conclusion::unknown(text))
    }
}

/// Returns the failure of a commit, and whether the service is back after its rollback.
fn rejected(verdict: &Verdict) -> Conclusion {
    let mut ended = Conclusion::failed(
        Exit::Unhealthy,
        Code::DEPLOYMENT_FAILED,
        verdict.sentence().into(),
    );
    if verdict.still_unhealthy.is_some() {
        ended.lines.push(Line::warning(
            "the check also fails after the rollback, so the commit may not be the cause",
        ));
    } else if verdict.is_rechecking() {
        ended.lines.push(Line::warning(
            "the recovery after the rollback is not confirmed yet",
        ));
    } else if verdict.has_recovered() {
        ended.lines.push(Line::Note(
            "The service is healthy again after the rollback.".into(),
        ));
    }
    ended
}

/// Returns whether a wait has ended in an incident.
pub(crate) fn needs_next_steps(ended: &Conclusion) -> bool {
    matches!(ended.exit, Exit::Unhealthy | Exit::Stopped)
}

/// Adds the stop that a failure has caused, and the next steps.
pub(crate) fn add_next_steps(ended: &mut Conclusion, is_stopped: bool, steps: impl Iterator<Item = Phrase>) {
    if ended.exit == Exit::Unhealthy && is_stopped {
        ended.lines.push(Line::warning(
            "the cluster is stopped (ALL STOP) and does not deploy new commits until it is resumed",
        ));
    }
    ended.lines.extend(steps.map(Line::Hint));
}

/// Waits until a commit has passed a stage or cannot pass it, and returns its last progress and the conclusion.
pub async fn for_stage(
    mut progress: CommitProgress,
    stage: &str,
    timeout: Duration,
    poll: impl AsyncFn(&Revision) -> Result<CommitProgress, Problem>,
    cancel: &CancellationToken,
) -> (CommitProgress, Conclusion) {
    let began = Instant::now();
    let mut failure = None::<Problem>;
    let mut denial = Denial::default();
    loop {
        let timed_out =
            (began.elapsed() >= timeout).then(|| format!("timed out after {} s", timeout.as_secs()));
        // After a failed poll the progress is stale, so a timeout leaves the outcome unknown.
        let ended = match (&failure, &timed_out) {
            (Some(problem), Some(after)) => Some(Conclusion::unknown(format!("{after}: {problem}"))),
            _ => progress.conclusion(stage, timed_out.as_deref()),
        };
        // A lasting denial of access ends the wait before the timeout.
        if let Some(ended) = denial.note(failure.as_ref()).or(ended) {
            return (progress, ended);
        }

        let next = async {
            tokio::time::sleep(STAGE_POLL.min(timeout.saturating_sub(began.elapsed()))).await;
            poll(&progress.commit).await
        };
        match cancel.run_until_cancelled(next).await {
            Some(Ok(next)) if next.stages.iter().any(|it| it.name == stage) => {
                progress = next;
                failure = None;
            }
            Some(Ok(_)) => {
                return (
                    progress,
                    (&Problem::error(format!("stage {stage} no longer exists"))).into(),
                );
            }
            Some(Err(problem)) => failure = Some(problem),
            None => {
                return (progress, (&Problem::error("interrupted while waiting")).into());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn stage_wait_ends_when_the_stage_passes_or_stops() {
        let progress = |state: &str| -> CommitProgress {
            let stage = json!({"name": "prod", "state": state, "detail": "", "needs_approval": false, "clusters": []});
            serde_json::from_value(json!({"commit": "a".repeat(40), "stages": [stage]})).unwrap()
        };
        for (later, exit) in [("passed", Exit::Done), ("stopped", Exit::Stopped)] {
            let poll = async |_: &Revision| Ok(progress(later));
            let first = progress("waiting");
            let (_, ended) = for_stage(
                first,
                "prod",
                Duration::from_secs(600),
                poll,
                &CancellationToken::new(),
            )
            .await;
            assert_eq!(ended.exit, exit);
        }
    }
}
