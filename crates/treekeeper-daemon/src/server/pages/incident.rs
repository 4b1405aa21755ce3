//! The incident summary for a failed commit: the commit, its changes, and the cause.

use treekeeper_app::service::{Answer, Query};
use treekeeper_core::promotion::FailedChange;
use treekeeper_core::report::history::Commits;
use treekeeper_core::status::ClusterStatus;
use treekeeper_model::subjects::Subjects;

use super::changes::ChangeView;
use super::commit::Commit;
use super::review::read_optional;
use crate::server::RequestContext;

/// The most changes that are shown; more would push the next step off the screen.
const CHANGES_MAX: usize = 3;

/// A failed commit that is live, or was rolled back.
pub(super) struct Incident {
    /// A line for each commit with its znodes.
    pub(super) lines: Vec<String>,
    /// The commit, if it has made the whole change.
    pub(super) commit: Option<Commit>,
    /// Such as the output of the health check.
    pub(super) cause: String,

    /// The first changes since the last good commit, each with the lines of its difference.
    pub(super) changes: Vec<ChangeView>,
    pub(super) omitted: usize,
}

impl Incident {
    /// Returns the incident of a cluster, if it has one. The changes are left out if git takes long.
    pub(super) async fn read(
        context: &RequestContext,
        status: &ClusterStatus,
        known: &Commits,
    ) -> Option<Incident> {
        let (failed, cause) = status.failure()?;
        let subjects = known
            .iter()
            .map(|(id, commit)| (id.clone(), commit.subject.clone()));
        let only = status.failed_change().and_then(FailedChange::only_commit);
        let mut incident = Incident {
            lines: status.failure_lines(&Subjects(subjects.collect())),
            commit: only.map(|commit| Commit::new(commit.as_str(), known)),
            cause,
            changes: Vec::new(),
            omitted: 0,
        };

        let last_good = match status.failed_tree() {
            Some(live) => live.last_good.as_ref(),
            None => status.failed_range().map(|(since, _)| since),
        };
        let query = Query::Change(last_good.cloned(), failed.clone());
        if last_good.is_some()
            && let Some(Answer::Plan(plan, _)) = read_optional(context, query).await.as_deref()
        {
            incident.changes = plan
                .changes()
                .take(CHANGES_MAX)
                .map(|change| ChangeView::new(&change, plan))
                .collect();
            incident.omitted = plan.count() - incident.changes.len();
        }
        Some(incident)
    }
}
