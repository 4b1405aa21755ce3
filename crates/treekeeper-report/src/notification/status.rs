//! Commit statuses, which a forge shows beside a commit to report its progress in this cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::short_version;
use treekeeper_promotion::VerdictState;
use treekeeper_status::{ClusterStatus, Kind};

use super::shown;

/// The longest text that every forge accepts, in characters; an ellipsis may follow.
const TEXT_MAX: usize = 130;

/// The state of a commit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Progress {
    /// The commit is being deployed.
    Pending,
    Success,
    /// An operator must act.
    Failure,
    /// Another commit superseded this commit before it was fully deployed.
    Overtaken,
}

/// The point at which a commit's status becomes a success.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Until {
    /// When all hosts run the commit.
    #[default]
    Converged,
    /// When the commit is applied to the tree.
    Applied,
}

/// The status of a commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitStatus {
    pub commit: String,
    pub progress: Progress,
    /// Safe to print.
    pub text: String,
    /// Whether the tree has the commit already.
    #[serde(default)]
    pub is_deployed: bool,
}

/// Returns the new statuses, given the `last` one, which is replaced.
pub(super) fn statuses(
    last: &mut Option<CommitStatus>,
    report: &ClusterStatus,
    until: Until,
) -> Vec<CommitStatus> {
    // Only a failed watch overrides a success: later problems of hosts are not the commit's fault.
    let has_failed = report
        .verdict()
        .is_some_and(|it| it.state == VerdictState::Failed);
    let is_known = |status: &CommitStatus| {
        let same = last.as_ref().filter(|last| last.commit == status.commit);
        same.is_some_and(|last| {
            (last.progress == Progress::Success && !has_failed)
                || (last.progress, &last.text) == (status.progress, &status.text)
        })
    };
    let Some(status) = status(report, until).filter(|status| !is_known(status)) else {
        return Vec::new();
    };

    let before = last.replace(status.clone());
    // Send a final status, since this commit will get no further updates.
    let overtaken = before
        .filter(|before| before.commit != status.commit && before.progress == Progress::Pending)
        .map(|before| CommitStatus {
            text: format!("Superseded by {}.", short_version(&status.commit)),
            progress: Progress::Overtaken,
            ..before
        });
    overtaken.into_iter().chain([status]).collect()
}

/// Returns the status of the newest commit. The text has no counts, so that it changes only when the state does.
fn status(report: &ClusterStatus, until: Until) -> Option<CommitStatus> {
    // There is no status until the cluster has been read.
    report.observed_at()?;
    let commit = report.target()?.clone();
    let is_deployed = report.commit() == Some(&commit);
    let reason = report
        .blockers()
        .first()
        .cloned()
        .or_else(|| report.leading().map(treekeeper_status::Condition::message))
        .unwrap_or_default();
    let verdict = report.verdict().filter(|it| it.commit == commit);
    let (state, verdict) = verdict.map(|it| (it.state, it.sentence())).unzip();

    let (progress, text) = match is_deployed {
        _ if state == Some(VerdictState::Failed) => {
            (Progress::Failure, verdict.as_deref().unwrap_or_default())
        }
        true if report.has(Kind::Reloading) || report.has(Kind::ReloadDelayed) => {
            (Progress::Pending, "Deployed; a reload is owed.")
        }
        true if until == Until::Applied => (Progress::Success, "Deployed."),
        true if report.is_held() => (Progress::Pending, "Deployed; host deploys are on hold."),
        true if report.hosts_unknown().is_some() => {
            (Progress::Pending, "Deployed; the state of the hosts is unknown.")
        }
        true if report.has(Kind::HostsConverging) => (Progress::Pending, "Deployed; hosts are converging."),
        true if state == Some(VerdictState::Watching) => {
            (Progress::Pending, "Deployed; monitoring the cluster's health.")
        }
        true if report.hosts().is_empty() => (Progress::Success, "Deployed."),
        true => (Progress::Success, "Deployed to all hosts."),
        false if report.is_blocked() && !report.has(Kind::BlockedByHosts) => (Progress::Failure, &*reason),
        false => (Progress::Pending, "Waiting to be deployed."),
    };

    Some(CommitStatus {
        commit: commit.to_string(),
        progress,
        text: shown(text, TEXT_MAX),
        is_deployed,
    })
}
