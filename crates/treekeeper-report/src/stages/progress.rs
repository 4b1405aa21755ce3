//! The progress of one commit: its verdict or its wait in each stage and cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use treekeeper_model::code::Code;
use treekeeper_model::{Phrase, Revision, SpanKind, counted, phrase, printable, short_version};
use treekeeper_promotion::{
    ANOTHER_STAGE, Cause, CheckRun, ClusterBlocker, Facts, Member, StageView, Unavailable, Verdict,
    VerdictState, Wait,
};
use treekeeper_status::Condition;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;

use crate::conclusion::Conclusion;
use crate::hint::Invocation;
use crate::output::table::table;
use crate::reply::{Messages, Reply};

/// The progress of one commit through the stages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CommitProgress {
    pub commit: Revision,
    /// In the order of promotion.
    pub stages: Vec<StageProgress>,
}

/// A commit in one stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StageProgress {
    pub name: String,
    pub state: CommitState,
    /// The cause of a failure, the time left, or the subject of the wait; empty if there is nothing to add.
    pub detail: Phrase,
    /// Whether an approval is all that a cluster still needs from a person.
    pub needs_approval: bool,
    /// Sorted by name.
    pub clusters: Vec<ClusterProgress>,
}

/// A commit in one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterProgress {
    pub name: String,
    pub state: CommitState,
    pub detail: Phrase,
    /// The last health checks, oldest first.
    pub checks: Vec<CheckRun>,
}

/// The state of a commit. A stage has the first of these states that any of its clusters has.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub enum CommitState {
    Failed,
    /// An operator has rejected the commit, or it was rolled back or reverted.
    Rejected,
    /// A failure or a rejection elsewhere blocks the commit.
    Blocked,
    Stopped,
    Unreachable,
    /// The commit's sync is due or running.
    Deploying,
    /// Hosts do not run the commit yet.
    Converging,
    /// The commit is in its health period or its soak.
    Soaking,
    Waiting,
    /// A newer commit has replaced the commit.
    Superseded,
    Passed,
    /// The cluster is online, but a host or a record cannot be read. Within a stage, it ranks as `unreachable` does.
    #[serde(other)]
    Unknown,
}

impl CommitProgress {
    /// Returns the progress of a commit through the stages of `views`, which are all stages of `facts`. Hidden
    /// stages are left out.
    pub fn of(facts: &Facts, views: &[StageView], commit: &Revision) -> CommitProgress {
        let mut stages: Vec<StageProgress> = Vec::new();
        for view in views {
            let is_skipped = stages
                .last()
                .is_some_and(|it| it.state == CommitState::Superseded);
            stages.push(StageProgress::of(facts, view, commit, is_skipped));
        }

        let hidden = facts.hidden_names();
        stages.retain(|stage| !hidden.has_stage(&stage.name));
        CommitProgress {
            commit: commit.clone(),
            stages,
        }
    }

    /// Returns the progress as text, listing a stage's clusters if they differ; safe to print.
    pub fn text(&self, reader: &Invocation) -> String {
        let mut rows: Vec<(String, CommitState, &str)> = Vec::new();
        for stage in &self.stages {
            rows.push((stage.name.clone(), stage.state, &stage.detail));
            if stage
                .clusters
                .iter()
                .any(|it| it.state != stage.clusters[0].state)
            {
                rows.extend(
                    stage
                        .clusters
                        .iter()
                        .map(|it| (format!("  {}", it.name), it.state, &it.detail[..])),
                );
            }
        }

        let table = table(
            rows.iter()
                .map(|(name, state, detail)| [name, state.into_str(), detail]),
        );
        let rows = table.lines().map(str::to_owned);
        let approvals = self.stages.iter().filter(|it| it.needs_approval);
        let approvals = approvals.map(|stage| {
            reader
                .complete(&phrase!(
                    "`treekeeper approve {} {}` approves the commit.",
                    stage.name,
                    short_version(self.commit.as_str())
                ))
                .to_string()
        });

        let lines = [format!("commit {}", self.commit)]
            .into_iter()
            .chain(rows)
            .chain(approvals);
        lines
            .map(|line| printable(line.trim_end()).into_owned() + "\n")
            .collect()
    }

    /// Returns the progress as JSON output, with the outcome of the wait that has `ended`, if there was one.
    pub fn reply(&self, ended: Option<&Conclusion>) -> Reply<&CommitProgress> {
        let outcome = match ended.map_or(Exit::Done, |it| it.exit) {
            Exit::Done => OutcomeWord::Ok,
            Exit::Unknown => OutcomeWord::Unknown,
            _ => OutcomeWord::Failed,
        };
        Reply::new(
            outcome,
            ended.map(|it| Messages::of(&it.lines).1).unwrap_or_default(),
            self,
        )
    }

    /// Returns the outcome of waiting for a stage: its verdict, or with `timeout` the reason why it has none.
    pub fn conclusion(&self, stage: &str, timeout: Option<&str>) -> Option<Conclusion> {
        let place = self.stages.iter().position(|it| it.name == stage)?;
        let own = &self.stages[place];

        // A stop in an earlier stage ends the wait too, since the commit cannot get past it.
        let is_holding = |earlier: &&StageProgress| {
            own.state == CommitState::Waiting && earlier.state == CommitState::Stopped
        };
        let cause = self.stages[..place].iter().find(is_holding).unwrap_or(own);

        let (exit, code) = match cause.state {
            CommitState::Passed => {
                return Some(Conclusion::done(format!(
                    "{:.12} has passed stage {stage}.",
                    self.commit
                )));
            }
            CommitState::Failed | CommitState::Rejected | CommitState::Blocked => {
                (Exit::Unhealthy, Code::DEPLOYMENT_FAILED)
            }
            CommitState::Stopped => (Exit::Stopped, Code::STOPPED),
            CommitState::Superseded => (Exit::Unknown, Code::OUTCOME_UNKNOWN),
            // The remaining states can still change, so before the timeout `None` tells the caller to keep
            // waiting.
            CommitState::Converging => timeout.and(Some((Exit::NotConverged, Code::NOT_CONVERGED)))?,
            _ => timeout.and(Some((Exit::Unknown, Code::OUTCOME_UNKNOWN)))?,
        };

        let timeout = timeout.map(|it| format!("{it}: ")).unwrap_or_default();
        let text = format!(
            "{timeout}{:.12} has not passed stage {stage}: {}",
            self.commit, cause.detail
        );
        Some(Conclusion::failed(exit, code, printable(&text).into_owned()))
    }
}

impl StageProgress {
    /// Returns a commit's progress in one stage. `is_skipped` means that the commit will never pass the previous stage.
    fn of(facts: &Facts, view: &StageView, commit: &Revision, is_skipped: bool) -> StageProgress {
        let hidden = facts.hidden_names();
        let mut needs_approval = false;
        let mut cluster = |member: &Member| {
            let (state, detail) = match member.verdict(commit) {
                Some(verdict) => of_verdict(member, verdict),
                None => {
                    let wait = view.wait(member, commit);
                    let found = without_verdict(facts, member, commit, wait.as_ref(), is_skipped);
                    needs_approval |= !member.is_unread()
                        && matches!(wait, Some(Wait::Approval { .. }))
                        && found.0 != CommitState::Superseded;
                    found
                }
            };
            ClusterProgress {
                name: member.name.clone(),
                state,
                detail: hidden.phrase(&detail),
                checks: member
                    .verdict(commit)
                    .map(|it| it.checks.clone())
                    .unwrap_or_default(),
            }
        };
        let clusters: Vec<ClusterProgress> = facts.members_of(view.index).map(&mut cluster).collect();

        // A rejection applies to the whole stage. Otherwise the cluster that is furthest behind decides.
        let (state, detail) = match view.rejection(commit) {
            Some(rejection) => {
                let verdict = facts.member(&rejection.cluster).and_then(|it| it.verdict(commit));
                let reason = match verdict.and_then(|it| it.reason.as_ref()) {
                    Some(reason) if rejection.cause == Cause::Failed => {
                        phrase!(": {}", Phrase::quotation(reason))
                    }
                    _ => Phrase::default(),
                };
                let state = if rejection.is_failure() {
                    CommitState::Failed
                } else {
                    CommitState::Rejected
                };
                (state, phrase!("the commit {}{}", rejection, reason))
            }
            None => summary(facts, &clusters, commit),
        };

        StageProgress {
            name: facts.stages[view.index].name.clone(),
            state,
            detail: hidden.phrase(&detail),
            needs_approval,
            clusters,
        }
    }
}

/// Returns the state of the cluster that is furthest behind, with its name if the others are elsewhere.
fn summary(facts: &Facts, clusters: &[ClusterProgress], commit: &Revision) -> (CommitState, Phrase) {
    let healthy_ms =
        |cluster: &ClusterProgress| Some(facts.member(&cluster.name)?.verdict(commit)?.healthy_ms);
    // States sort from failed to passed. Among soaking clusters, the one with the least healthy time comes
    // first.
    let rank = |cluster: &&ClusterProgress| match cluster.state {
        CommitState::Unknown => (CommitState::Unreachable, None),
        CommitState::Soaking => (cluster.state, healthy_ms(cluster)),
        state => (state, None),
    };
    let Some(last) = clusters.iter().min_by_key(rank) else {
        return (CommitState::Unknown, Phrase::default());
    };
    if clusters.iter().all(|it| it.state == last.state) {
        return (last.state, last.detail.clone());
    }

    let passed = match clusters
        .iter()
        .filter(|it| it.state == CommitState::Passed)
        .count()
    {
        0 => Phrase::default(),
        count => phrase!(
            "; the commit has passed in {} of {}",
            count,
            counted(clusters.len(), "cluster")
        ),
    };
    (last.state, phrase!("{}: {}{}", last.name, last.detail, passed))
}

fn of_verdict(member: &Member, verdict: &Verdict) -> (CommitState, Phrase) {
    let sentence = || {
        let own = SpanKind::Commit(verdict.commit.to_string());
        verdict
            .sentence()
            .replacing(|_, kind| (*kind == own).then(|| "it".into()))
    };
    match (verdict.state, &member.unavailable, &member.health.trouble) {
        // The commit may have been rolled back since the record was last read.
        (VerdictState::Passed, Some(cause @ Unavailable::Unreadable(_)), _) => of_unavailable(cause),
        (VerdictState::Passed, Some(Unavailable::Unreachable(_)), _) => (
            CommitState::Unreachable,
            "the commit had passed, which counts again after the outage".into(),
        ),
        (VerdictState::Passed, ..) => (CommitState::Passed, Phrase::default()),
        (VerdictState::Failed, ..) => (CommitState::Failed, sentence()),
        (VerdictState::RolledBack, ..) => (CommitState::Rejected, sentence()),
        (VerdictState::Superseded, ..) => (CommitState::Superseded, sentence()),
        (_, Some(cause), _) => of_unavailable(cause),
        (_, _, Some((ClusterBlocker::Unknown, why))) => (CommitState::Unknown, why.clone()),
        (_, _, Some((ClusterBlocker::Stopped, why))) => (CommitState::Stopped, why.clone()),
        _ if member.health.is_deploying => (CommitState::Deploying, "the sync is running".into()),
        _ => of_lag(member.health.lag.as_ref()).unwrap_or_else(|| (CommitState::Soaking, sentence())),
    }
}

fn of_unavailable(cause: &Unavailable) -> (CommitState, Phrase) {
    match cause {
        Unavailable::Unreachable(why) => (CommitState::Unreachable, why.clone().into()),
        Unavailable::Unreadable(why) => (CommitState::Unknown, why.clone().into()),
    }
}

fn of_lag(blocker: Option<&(ClusterBlocker, Phrase)>) -> Option<(CommitState, Phrase)> {
    match blocker? {
        (ClusterBlocker::Unknown, why) => Some((CommitState::Unknown, why.clone())),
        (ClusterBlocker::Converging, why) => Some((CommitState::Converging, why.clone())),
        _ => None,
    }
}

/// Returns the state of a commit in a cluster that has no verdict on it, with the reason.
fn without_verdict(
    facts: &Facts,
    member: &Member,
    commit: &Revision,
    wait: Option<&Wait>,
    is_skipped: bool,
) -> (CommitState, Phrase) {
    let is_newer =
        |other: &&Revision| facts.branch.age(commit).is_some() && facts.branch.is_newer(other, Some(commit));
    let superseded = |by: &Revision| {
        (
            CommitState::Superseded,
            phrase!("the commit was superseded by {}", by),
        )
    };

    // Without its verdicts, the cluster may as well have passed the commit.
    let is_unknown = match wait {
        Some(Wait::Rejected(_) | Wait::Stopped { .. }) => false,
        Some(wait) if wait.is_of_stage() && member.is_unread() => true,
        Some(Wait::OtherCommit { .. } | Wait::Outdated { .. }) if member.current().is_none() => true,
        _ => matches!(member.unavailable, Some(Unavailable::Unreadable(_))),
    };
    if is_unknown && let Some(cause) = &member.unavailable {
        return of_unavailable(cause);
    }

    // A newer commit has taken its place even if it has failed and was rolled back.
    let mut judged = member
        .health
        .ledger
        .verdicts
        .iter()
        .map(|verdict| &verdict.commit);
    let newer = member.current().filter(is_newer).or_else(|| match wait {
        Some(Wait::OtherCommit { .. }) => judged.find(is_newer),
        _ => None,
    });

    // First come the reasons why the commit does not reach this cluster at all.
    match (wait, newer) {
        (Some(wait @ Wait::Rejected(_)), _) => return (CommitState::Blocked, wait.phrase()),
        (_, Some(newer)) => return superseded(newer),
        (Some(Wait::OtherCommit { commit: other, .. }), _) if is_newer(&other) => return superseded(other),
        (Some(Wait::NotPassed { stage }), _) if is_skipped => {
            let stage = if facts.hidden_names().has_stage(stage) {
                ANOTHER_STAGE
            } else {
                stage
            };
            return (
                CommitState::Superseded,
                phrase!("the commit was superseded by a newer commit in {}", stage),
            );
        }
        (Some(wait @ Wait::Outdated { .. }), _) => return (CommitState::Superseded, wait.phrase()),
        (Some(wait @ Wait::Stopped { .. }), _) => return (CommitState::Stopped, wait.phrase()),
        (Some(wait), _) if !wait.is_of_stage() => return (CommitState::Waiting, wait.phrase()),
        _ => {}
    }

    // The commit has reached the stage, and waits at most for an operator, a time, its turn or the cluster
    // itself.
    match (&member.unavailable, &member.health.trouble, wait) {
        (_, Some((ClusterBlocker::Stopped, why)), _) if member.unavailable.is_none() => {
            (CommitState::Stopped, why.clone())
        }
        (None, None | Some((ClusterBlocker::Converging, _)), _) if facts.stop_due(member).is_some() => {
            (CommitState::Stopped, Condition::StopDue.message())
        }
        (_, _, Some(wait)) => (CommitState::Waiting, wait.phrase()),
        (Some(cause), ..) => of_unavailable(cause),
        (_, Some(blocker), _) => of_lag(Some(blocker)).unwrap_or((CommitState::Waiting, blocker.1.clone())),
        _ => (CommitState::Deploying, "the sync is due".into()),
    }
}
