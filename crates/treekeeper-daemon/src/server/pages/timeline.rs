//! The timeline of a cluster's history, on the history page and on the overview (`entry.html`).
//!
//! A deployment shows only a verdict that is recorded.

use std::collections::BTreeSet;
use std::time::Duration;

use treekeeper_app::service::Answer;
use treekeeper_model::Revision;
use treekeeper_model::history::Kind;
use treekeeper_promotion::VerdictState;
use treekeeper_report::history::{Commits, Deployment, HistoryReport, IncludedCommit, KnownDeployment};
use treekeeper_status::{Cause, ClusterStatus};

use super::commit::Commit;
use super::reads::OPTIONAL_READ_MAX;
use super::{BAD, GOOD, PLAIN, WAIT};
use crate::server::RequestContext;
use crate::server::form::address;

/// The most entries on the overview.
const RECENT_MAX: usize = 6;

/// The entries of a history, newest first.
#[derive(Default)]
pub(super) struct Timeline {
    pub(super) rows: Vec<Row>,
    /// Sentences about the entries and verdicts that cannot be read.
    pub(super) faults: Vec<String>,
}

/// A deployment, a heal or an edit.
pub(super) struct Row {
    pub(super) entry: KnownDeployment,
    pub(super) commit: Commit,
    /// The words before the commit's name, if the deployment has other commits too.
    pub(super) range: Option<String>,
    /// The commits that the deployment brought or undid.
    pub(super) included: Vec<Included>,
    pub(super) failures: Vec<String>,
    /// The numbers of changes, in words.
    pub(super) changes: String,
    /// The link to the form that rolls back to this deployment; empty if its commit has failed.
    pub(super) back: String,
    pub(super) is_deployed: bool,
    pub(super) is_rollback: bool,
    /// Whether the commit was deployed without the gates of the cluster's stage.
    pub(super) has_skipped_gates: bool,
    /// The recorded verdict and its color.
    pub(super) verdict: Option<(&'static str, &'static str)>,
}

/// One of a deployment's commits.
pub(super) struct Included {
    /// `None` for the znodes that no listed commit accounts for.
    pub(super) commit: Option<Commit>,
    pub(super) znodes: Option<String>,
}

impl Timeline {
    /// Returns the last deployments, without heals and edits.
    pub(super) async fn recent(context: &RequestContext, status: &ClusterStatus) -> Timeline {
        let unread = |why: &str| Timeline {
            rows: Vec::new(),
            faults: vec![format!("The history cannot be read: {why}.")],
        };
        if status.known.outage.is_some() {
            return unread("ZooKeeper is unavailable");
        }
        let answer = match tokio::time::timeout(OPTIONAL_READ_MAX, context.reader().recent_history()).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(problem)) => return unread(problem.message()),
            Err(_) => return unread("the request timed out"),
        };
        let Answer::History(report, commits) = &*answer else {
            unreachable!("a history answers a question about it");
        };

        let mut recent = report.clone();
        recent.deployments.retain(|entry| match entry {
            Deployment::Known(known) => known.kind.is_deployment(),
            Deployment::Unreadable { .. } => true,
        });
        recent.deployments.truncate(RECENT_MAX);
        Timeline::of(&recent, commits, status)
    }

    /// Returns all entries of a history.
    pub(super) fn of(report: &HistoryReport, commits: &Commits, status: &ClusterStatus) -> Timeline {
        let mut timeline = Timeline::default();
        let mut deployed = status.commit().map(Revision::as_str);
        let mut judged = BTreeSet::new();
        for entry in &report.deployments {
            let known = match entry {
                Deployment::Known(known) => known,
                Deployment::Unreadable { number, unreadable } => {
                    timeline
                        .faults
                        .push(format!("Entry {number} cannot be read: {unreadable}"));
                    continue;
                }
            };

            let mut row = Row::new(known, commits, status, deployed);
            if known.is_deployment() {
                // An earlier deployment of the same commit is not the current one.
                deployed = None;
                // A commit has one verdict, which belongs to its last sync. That it had passed then does not show that
                // a rollback to it has worked.
                if !row.is_rollback && judged.insert(&known.commit) {
                    row.verdict = verdict(known, status);
                } else if row.is_deployed {
                    row.verdict = verdict(known, status).filter(|(_, tone)| *tone != GOOD);
                } else if known.failed && !row.is_rollback {
                    row.verdict = Some(("failed", BAD));
                }
            }
            timeline.rows.push(row);
        }

        let unknown = report.failures_unknown.as_ref();
        timeline
            .faults
            .extend(unknown.map(|why| format!("Some verdicts are unknown: {why}.")));
        timeline
    }
}

impl Row {
    pub(super) fn converged_in(&self) -> String {
        let duration = self
            .entry
            .converge_ms
            .map(|ms| Duration::from_millis(ms.max(0).unsigned_abs()));
        duration.map(treekeeper_model::brief_duration).unwrap_or_default()
    }

    /// Returns the color of the row's dot.
    pub(super) fn tone(&self) -> &'static str {
        self.verdict.map_or(PLAIN, |(_, tone)| tone)
    }

    /// Returns the row of a deployment; `deployed` is the cluster's current commit.
    pub(super) fn new(
        known: &KnownDeployment,
        commits: &Commits,
        status: &ClusterStatus,
        deployed: Option<&str>,
    ) -> Row {
        let commit = Commit::new(&known.commit, commits);
        let ledger = status.reading().and_then(|reading| reading.ledger());
        let id = Revision::parse(&known.commit);
        let has_skipped_gates = ledger
            .zip(id)
            .is_some_and(|(ledger, id)| ledger.has_skipped_gates(&id));
        let is_live = status.commit().is_some_and(|live| live.as_str() == known.commit);
        let included = |included: &IncludedCommit| Included {
            commit: included
                .commit
                .as_ref()
                .map(|id| Commit::new(id.as_str(), commits)),
            znodes: included.znodes_text(),
        };
        Row {
            entry: known.clone(),
            range: known.range_words(commits),
            included: known.included.iter().map(included).collect(),
            // `saved` counts the znodes that were backed up; the losses are skipped and evicted backups.
            failures: known
                .losses()
                .map(|loss| format!("the operation {loss}"))
                .chain(known.failures.iter().map(ToString::to_string))
                .collect(),
            changes: known.counts().in_words(["created", "changed", "deleted"]),
            // A commit that is live, has failed or was rejected in this cluster gets no rollback link.
            back: if !is_live && !known.failed && status.can_return_to(&known.commit) {
                address("/orders/rollback", &[("target", &commit.id)])
            } else {
                String::new()
            },
            is_deployed: known.is_deployment() && deployed == Some(known.commit.as_str()),
            is_rollback: known.kind == Kind::Rollback,
            has_skipped_gates: known.is_deployment() && known.kind != Kind::Rollback && has_skipped_gates,
            verdict: None,
            commit,
        }
    }
}

/// Returns the verdict on a deployment's commit and its color, if one is recorded. Any failure outweighs a pass.
pub(super) fn verdict(
    deployment: &KnownDeployment,
    status: &ClusterStatus,
) -> Option<(&'static str, &'static str)> {
    let live_failure = status
        .failed_tree()
        .filter(|failed| failed.commit.as_str() == deployment.commit);
    match live_failure.map(|failed| &failed.cause) {
        Some(Cause::Stage(_)) => return Some(("suspect", WAIT)),
        Some(Cause::Verdict(_) | Cause::Hosts(_)) => return Some(("failed", BAD)),
        None if deployment.failed => return Some(("failed", BAD)),
        None => {}
    }

    let verdict = status
        .reading()?
        .ledger()?
        .verdict(&Revision::parse(&deployment.commit)?)?;
    Some(match verdict.state {
        VerdictState::Passed => ("passed", GOOD),
        VerdictState::Failed => ("failed", BAD),
        VerdictState::Watching => ("watching", WAIT),
        VerdictState::RolledBack => ("rolled back", PLAIN),
        VerdictState::Superseded => ("superseded", PLAIN),
    })
}
