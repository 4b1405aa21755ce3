//! The rules of the health watch: when a new deployment is checked, and when it has passed or failed.
//!
//! Only the time between two healthy checks counts, and at most one interval of each gap. The watcher measures that
//! time itself, so neither an outage of all replicas nor another machine's clock adds healthy time.

use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::{NAMED_MAX, Phrase, abridged, brief_duration, listed, phrase, printable};

use super::checks;
use super::hosts::HostsState;
use super::ledger::{Ledger, Verdict, VerdictState};

/// The most characters that a verdict keeps of the start of a reason; it keeps a third as many of the end.
const REASON_MAX: usize = 320;

/// A commit fails if one in this many of its checks fails, consecutively or not.
const FAILED_SHARE: u64 = 5;

/// The rules of a watch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchRules {
    /// The interval between checks.
    pub every: Duration,
    /// The health period; zero without a health check.
    pub period: Duration,
    /// The soak of the cluster's stage.
    pub soak: Duration,
    /// The number of consecutive failed checks that fails a deployment, and of healthy ones that ends a recheck.
    pub failures: u32,
    pub on_failure: OnFailure,
    /// The timeout of the cluster's stage.
    pub timeout: Option<Duration>,
}

/// The response to a failed deployment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "HealthOnFailure")]
pub enum OnFailure {
    /// Mark the commit as failed, and notify.
    #[default]
    Report,
    /// Also raise ALL STOP.
    Stop,
    /// Also return to the last commit that passed.
    Rollback,
}

/// The next step of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchStep {
    /// Nothing is due until the cluster changes.
    Nothing,
    /// A check is due after this time.
    CheckIn(Duration),
    /// The response to a failure is due, and has been started this many times.
    Response(u32),
}

/// The times of one health check, as the process that ran it has measured them.
#[derive(Clone, Copy, Debug)]
pub struct CheckTimes {
    /// When the check ended.
    pub now: Timestamp,
    pub took: Duration,
    /// The time that has certainly passed since the previous check ended.
    pub since_last: Duration,
}

impl WatchRules {
    /// Returns how long a commit must be healthy to pass.
    pub fn required(&self) -> Duration {
        self.period.max(self.soak)
    }

    /// Returns how many failed checks fail a commit, even if they are not in a row.
    fn failed_checks_max(&self) -> u64 {
        let checks = milliseconds(self.required()).div_ceil(milliseconds(self.every).max(1));
        checks.div_ceil(FAILED_SHARE).max(self.failures.into())
    }

    /// Returns the time until a verdict is overdue. A timeout that is shorter than the soak starts after it.
    fn until_overdue(&self, verdict: &Verdict, now: Timestamp) -> Option<Duration> {
        let timeout = self.timeout?;
        let required = self.required();
        let limit = if timeout > required {
            timeout
        } else {
            required + timeout.max(self.every * 2)
        };
        Some(limit.saturating_sub(now.duration_since(verdict.since).try_into().unwrap_or_default()))
    }
}

impl Ledger {
    /// Records the state of the hosts, which can decide a watch without a check.
    pub fn note_hosts(&mut self, hosts: &HostsState, rules: &WatchRules) {
        let is_recovering = self.rechecked().is_some();
        // A pass without any host says nothing about the hosts. It may be old, so there is no automatic response.
        if let (HostsState::Failed(_), Some(verdict)) = (hosts, self.current_verdict_mut())
            && verdict.state == VerdictState::Passed
        {
            verdict.state = VerdictState::Watching;
            verdict.watch.only_reports = true;
        }

        let Some(verdict) = self.watched() else {
            return;
        };
        verdict.required_ms = milliseconds(rules.required());
        match hosts {
            HostsState::Failed(reason) => {
                verdict.fail(reason, rules);
                // Broken hosts do not explain a health check that was already failing.
                verdict.watch.has_failed_on_hosts = verdict.failures == 0;
            }
            HostsState::Converged if verdict.owed.is_some() => verdict.watch.is_counting = false,
            HostsState::Converged if verdict.watch.is_proven && !is_recovering => {
                verdict.state = VerdictState::Passed;
                verdict.overdue = false;
            }
            HostsState::Converged => {}
            HostsState::Converging | HostsState::Unknown(_) | HostsState::Broken(_) => {
                verdict.watch.is_counting = false
            }
        }
    }

    /// Returns the timestamp of the check that the next one follows.
    pub fn last_check(&self) -> Option<Timestamp> {
        self.rechecked().or(self.current_verdict())?.watch.checked_at
    }

    /// Returns the next step.
    pub fn due(&self, hosts: &HostsState, rules: &WatchRules, now: Timestamp) -> WatchStep {
        let Some(verdict) = self.current_verdict() else {
            return WatchStep::Nothing;
        };
        if let Some(begun) = verdict.watch.responses {
            return WatchStep::Response(begun);
        }
        // After a rollback, the checks continue until the cluster is healthy again.
        if let Some(failed) = self.rechecked() {
            return WatchStep::CheckIn(failed.until_check(rules.every, now));
        }
        if verdict.state != VerdictState::Watching {
            return WatchStep::Nothing;
        }

        // The same tree has already passed, so only the stage's timeout needs a timer.
        if verdict.watch.is_proven {
            if verdict.overdue {
                return WatchStep::Nothing;
            }
            let left = rules.until_overdue(verdict, now);
            return left.map_or(WatchStep::Nothing, WatchStep::CheckIn);
        }

        // A healthy commit is checked early when that starts or completes its healthy time.
        let left = |goal: Duration| goal.saturating_sub(Duration::from_millis(verdict.healthy_ms));
        let interval = match (hosts, verdict.failures) {
            // No healthy time counts while a reload is owed or the commit's znodes are overwritten.
            _ if verdict.owed.is_some() || verdict.differs.is_some() => rules.every,
            _ if verdict.awaited_collections().is_some() => rules.every,
            (HostsState::Converged, 0) if !verdict.watch.is_counting => Duration::ZERO,
            (HostsState::Converged, 0) if !verdict.watch.is_settled => rules.every.min(left(rules.period)),
            (HostsState::Converged, 0) => rules.every.min(left(rules.required())),
            _ => rules.every,
        };
        WatchStep::CheckIn(verdict.until_check(interval, now))
    }

    /// Records which znodes written by the watched commit now hold other data, or why that is not known.
    pub fn note_differences(&mut self, paths: Result<&[String], &str>) {
        if let Some(verdict) = self.watched() {
            verdict.differs = match paths {
                Ok([]) => None,
                Ok(paths) => Some(format!(
                    "another client changed {} after the sync",
                    listed(paths, NAMED_MAX)
                )),
                Err(why) => Some(format!("the commit's znodes cannot be compared: {why}")),
            }
            .as_deref()
            .map(shortened);
        }
    }

    /// Records the result of a check, and the state of the hosts after it.
    pub fn note_check(
        &mut self,
        result: Result<(), &str>,
        hosts: &HostsState,
        rules: &WatchRules,
        CheckTimes {
            now,
            took,
            since_last,
        }: CheckTimes,
    ) {
        // A check after a rollback shows whether the cluster has recovered, and judges no commit.
        if self.rechecked().is_some() {
            return self.note_recheck(result, hosts, rules, now);
        }
        let Some(verdict) = self.watched() else {
            return;
        };

        verdict.watch.checked_at = Some(now);
        verdict.watch.every_ms = Some(milliseconds(rules.every));
        let is_good = result.is_ok()
            && *hosts == HostsState::Converged
            && verdict.owed.is_none()
            && verdict.differs.is_none();

        // Only the time between two good checks counts, and at most one interval, since a gap proves nothing.
        if std::mem::replace(&mut verdict.watch.is_counting, is_good) && is_good {
            let counted = milliseconds(since_last.min(rules.every + took));
            verdict.healthy_ms = verdict.healthy_ms.saturating_add(counted);
        }

        verdict.reason = result.err().map(shortened);
        checks::add(&mut verdict.checks, verdict.reason.as_deref(), now);
        // The index may be empty on purpose, and a Solr that is down has not loaded the commit.
        let result = result.or_else(|reason| {
            if verdict.watch.reindexed.is_some() || verdict.watch.awaits_solr {
                Ok(())
            } else {
                Err(reason)
            }
        });
        verdict.failures = result.map_or(verdict.failures.saturating_add(1), |()| 0);
        // A commit is settled after the health period. To pass, it must also stay healthy for the stage's
        // soak.
        verdict.watch.is_settled |= is_good && verdict.healthy_ms >= milliseconds(rules.period);
        let failed_checks = verdict.watch.failed_checks.saturating_add(result.is_err().into());
        verdict.watch.failed_checks = failed_checks;

        // The limit on all failed checks catches a commit that fails only intermittently.
        match result {
            Err(reason) if verdict.failures >= rules.failures => verdict.fail(reason, rules),
            Err(reason) if u64::from(failed_checks) >= rules.failed_checks_max() => {
                verdict.fail(
                    &format!("{failed_checks} checks failed (last failure: {reason})"),
                    rules,
                );
            }
            Ok(()) if is_good && verdict.healthy_ms >= milliseconds(rules.required()) => {
                verdict.state = VerdictState::Passed;
            }
            _ => {}
        }

        verdict.overdue = verdict.state == VerdictState::Watching
            && rules.until_overdue(verdict, now) == Some(Duration::ZERO);
    }

    /// Records that the response to the current commit's failure begins, so that it cannot be repeated forever.
    pub fn begin_response(&mut self) {
        let responses = self
            .current_verdict_mut()
            .and_then(|it| it.watch.responses.as_mut());
        responses
            .into_iter()
            .for_each(|begun| *begun = begun.saturating_add(1));
    }

    /// Records that the cluster was stopped, and why it was not rolled back if that was configured.
    pub fn end_response(&mut self, no_rollback: Option<&str>) {
        if let Some(verdict) = self.current_verdict_mut().filter(|it| it.is_responding()) {
            verdict.watch.responses = None;
            verdict.no_rollback = no_rollback.map(shortened);
        }
    }

    pub(super) fn watched(&mut self) -> Option<&mut Verdict> {
        self.current_verdict_mut()
            .filter(|it| it.state == VerdictState::Watching)
    }
}

impl Verdict {
    fn until_check(&self, interval: Duration, now: Timestamp) -> Duration {
        // The clock of an earlier leader may have been ahead.
        let elapsed = self
            .watch
            .checked_at
            .and_then(|at| now.duration_since(at).try_into().ok());
        interval.saturating_sub(elapsed.unwrap_or(interval))
    }

    fn fail(&mut self, reason: &str, rules: &WatchRules) {
        self.state = VerdictState::Failed;
        self.reason = Some(shortened(reason));
        self.overdue = false;
        let responds = rules.on_failure != OnFailure::Report && !self.watch.only_reports;
        self.watch.responses = responds.then_some(0);
    }

    /// Returns the collections whose reindex excuses the failure of the last check; safe to print.
    pub fn awaited_collections(&self) -> Option<&str> {
        self.reason.as_ref().and(self.watch.reindexed.as_deref())
    }

    /// Returns when the commit, or the cluster after its rollback, was last checked.
    pub fn last_check(&self) -> Option<Timestamp> {
        self.watch.checked_at
    }

    /// Returns whether a command has found that no check has run for much longer than the interval.
    pub fn is_check_late(&self) -> bool {
        self.watch.is_late
    }

    /// Returns whether the commit has failed for this reason.
    pub fn has_reason(&self, reason: &str) -> bool {
        self.reason == Some(shortened(reason))
    }

    /// Returns a one-sentence summary of the verdict, without a full stop; safe to print.
    pub fn sentence(&self) -> Phrase {
        let origin = self.change.as_ref().map(|change| change.clause());
        self.sentence_with(&origin.unwrap_or_default())
    }

    /// Returns the summary without the commits behind a failure, for a text that lists them itself.
    pub fn sentence_without_commits(&self) -> Phrase {
        self.sentence_with("")
    }

    fn sentence_with(&self, origin: &str) -> Phrase {
        let commit = &self.commit;
        let reason = Phrase::quotation(self.reason.as_deref().unwrap_or_default());
        // `left` lists the commit's top-level znodes that the rollback did not remove.
        let left = (!self.left.is_empty())
            .then(|| phrase!(", which did not remove {}", listed(&self.left, NAMED_MAX)));
        let back = self
            .rolled_back_to
            .as_ref()
            .map(|to| phrase!(" was rolled back to {}{}", to, left.unwrap_or_default()));
        // A commit cannot pass while a reload is owed, or while its znodes no longer hold its values.
        let obstacle = self.owed.as_ref().or(self.differs.as_ref());

        let text = match (self.state, back, &self.no_rollback) {
            (VerdictState::Passed, ..) => phrase!("{} has passed", commit),
            (VerdictState::Superseded, ..) => phrase!("{} was replaced before it passed", commit),
            (VerdictState::RolledBack, back, _) => phrase!("{}{}", commit, back.unwrap_or_default()),
            (VerdictState::Failed, Some(back), _) => phrase!("{} failed and{}: {}", commit, back, reason),
            (VerdictState::Failed, None, Some(why)) => {
                phrase!(
                    "{} failed: {}; the commit was not rolled back at the time: {}",
                    commit,
                    reason,
                    why
                )
            }
            (VerdictState::Failed, None, None) => phrase!("{} failed: {}", commit, reason),
            (VerdictState::Watching, ..) if obstacle.is_some() => phrase!(
                "{} has not passed: {}",
                commit,
                Phrase::quotation(obstacle.map_or("", String::as_str))
            ),
            (VerdictState::Watching, ..) if self.awaited_collections().is_some() => phrase!(
                "{} is unhealthy during the reindex of {}: {}",
                commit,
                self.awaited_collections().unwrap_or_default(),
                reason
            ),
            (VerdictState::Watching, ..) if self.failures > 0 => {
                phrase!("{} is unhealthy: {}", commit, reason)
            }
            (VerdictState::Watching, ..) if self.watch.awaits_recovery => {
                phrase!(
                    "{} is waiting for the cluster to recover after the rollback",
                    commit
                )
            }
            (VerdictState::Watching, ..) if self.watch.is_late => {
                phrase!("{} has no verdict, and no recent health check", commit)
            }
            // A proven commit has the tree of one that has passed.
            (VerdictState::Watching, ..) if self.watch.checked_at.is_none() && !self.watch.is_proven => {
                phrase!("{} has not been checked yet", commit)
            }
            (VerdictState::Watching, ..) if self.watch.awaits_check => {
                phrase!("{} is waiting for its next health check", commit)
            }
            (VerdictState::Watching, ..) if self.watch.is_counting => {
                phrase!("{} is healthy, with {} remaining", commit, self.time_left())
            }
            (VerdictState::Watching, ..) => phrase!("{} is waiting for hosts to converge", commit),
        };

        let text = text.words(origin);
        let text = match &self.still_unhealthy {
            Some(why) => phrase!(
                "{}; the cluster is still unhealthy: {}",
                text,
                Phrase::quotation(why)
            ),
            None if self.overdue && self.state == VerdictState::Watching => {
                phrase!("{}; the stage's timeout expired without a verdict", text)
            }
            None => text,
        };
        text.printable()
    }

    fn time_left(&self) -> String {
        let left_ms = self.required_ms.saturating_sub(self.healthy_ms);
        brief_duration(Duration::from_secs(left_ms.div_ceil(1_000)))
    }
}

fn milliseconds(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}

pub(super) fn shortened(reason: &str) -> String {
    abridged(&printable(reason), REASON_MAX, REASON_MAX / 3)
}
