//! The incident summary for a failed commit: the commits behind it, each with its znodes, and the cause.

use std::collections::BTreeSet;

use treekeeper_app::service::{Answer, Query};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{NAMED_BRIEF_MAX, counted, printable};
use treekeeper_promotion::{CommitChange, FailedChange};
use treekeeper_report::history::Commits;
use treekeeper_report::masked_plan::MaskedPlan;
use treekeeper_status::ClusterStatus;

use super::changes::{ChangeRange, ChangeView};
use super::commit::Commit;
use super::reads::read_optional;
use crate::server::RequestContext;

/// The most znodes whose differences are shown; more would push the next step off the screen.
const DIFFERENCES_MAX: usize = 3;

/// A failed commit that is live, or was rolled back.
pub(super) struct Incident {
    /// Oldest first.
    pub(super) suspects: Vec<Suspect>,
}

/// A commit behind a failure, or a range of commits that cannot be told apart.
#[derive(Default)]
pub(super) struct Suspect {
    /// The commit, if the mirror has described it.
    pub(super) commit: Option<Commit>,
    /// The words for any other suspect.
    pub(super) name: String,
    /// The first znodes that no later suspect has changed again.
    pub(super) znodes: Vec<String>,
    /// The differences of some of those znodes from the last good commit.
    differences: Vec<ChangeView>,
    /// Phrases about the changes that are not listed.
    pub(super) notes: Vec<String>,
}

impl Incident {
    /// Returns the incident of a cluster, if it has one. The differences are left out if git takes long.
    pub(super) async fn read(
        context: &RequestContext,
        status: &ClusterStatus,
        known: &Commits,
    ) -> Option<Incident> {
        let (failed, _) = status.failure()?;
        let last_good = match status.failed_tree() {
            Some(live) => live.last_good.as_ref(),
            None => status.failed_range().map(|(since, _)| since),
        };
        let answer = match last_good {
            Some(since) => read_optional(context, Query::Change(Some(since.clone()), failed.clone())).await,
            None => None,
        };
        let plan = match answer.as_deref() {
            Some(Answer::Plan(plan, _)) => Some(plan),
            _ => None,
        };

        let mut suspects = status
            .failed_change()
            .map_or(Vec::new(), |change| attributed(change, known));
        if suspects.is_empty() {
            suspects.push(unattributed(status, known, plan));
        }
        if let Some(plan) = plan {
            add_differences(&mut suspects, plan);
        }
        Some(Incident { suspects })
    }
}

impl Suspect {
    /// Returns the difference of a znode, if it is shown.
    pub(super) fn difference(&self, path: &str) -> Option<&ChangeView> {
        self.differences.iter().find(|change| change.path == path)
    }

    /// Lists the first of `count` znodes, and counts the others.
    fn list<'a>(&mut self, paths: impl Iterator<Item = &'a str>, count: usize) {
        self.znodes = paths
            .take(NAMED_BRIEF_MAX)
            .map(|path| printable(path).into_owned())
            .collect();
        let omitted = count.saturating_sub(self.znodes.len());
        if omitted > 0 {
            self.notes.push(counted(omitted, "more znode"));
        }
    }
}

/// Returns the commits of a failed change. A znode belongs to the last commit that has changed it.
fn attributed(failed: &FailedChange, known: &Commits) -> Vec<Suspect> {
    let mut listed_later = BTreeSet::new();
    let mut suspects = Vec::new();
    for change in failed.changes.iter().flatten().rev() {
        let CommitChange {
            commit,
            znodes,
            count,
        } = change;
        let commit = commit.as_ref().map(|id| Commit::new(id.as_str(), known));
        let mut suspect = Suspect {
            commit: commit.filter(|commit| commit.known.is_some()),
            name: failed.name_of(change),
            ..Suspect::default()
        };

        let own: Vec<&str> = znodes
            .iter()
            .map(String::as_str)
            .filter(|path| listed_later.insert(*path))
            .collect();
        let repeated = znodes.len() - own.len();
        suspect.list(own.into_iter(), count.saturating_sub(repeated));
        if repeated > 0 {
            suspect.notes.push(format!(
                "{} that a later commit changed again",
                counted(repeated, "znode")
            ));
        }
        if *count == 0 {
            suspect.notes.push("ACL rules or ownership".to_owned());
        }
        suspects.push(suspect);
    }
    suspects.reverse();
    suspects
}

/// Returns the only suspect of a failure whose znodes are not attributed to commits.
fn unattributed(status: &ClusterStatus, known: &Commits, plan: Option<&MaskedPlan>) -> Suspect {
    let subjects = known
        .iter()
        .map(|(id, commit)| (id.clone(), commit.subject.clone()));
    let mut suspect = Suspect {
        name: status.failure_lines(&Subjects(subjects.collect())).join("; "),
        ..Suspect::default()
    };
    if let Some(plan) = plan {
        suspect.list(plan.changes().map(|change| change.path.as_str()), plan.count());
    }
    suspect
}

/// Adds the differences of the first znodes, beginning with the newest suspect.
fn add_differences(suspects: &mut [Suspect], plan: &MaskedPlan) {
    let mut room = DIFFERENCES_MAX;
    for suspect in suspects.iter_mut().rev() {
        let own = plan.changes().filter(|change| {
            suspect
                .znodes
                .iter()
                .any(|path| *path == printable(change.path.as_str()))
        });
        suspect.differences = own
            .take(room)
            .map(|change| ChangeView::new(&change, plan, ChangeRange::default()))
            .collect();
        room -= suspect.differences.len();
    }
}
