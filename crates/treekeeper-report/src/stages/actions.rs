//! The actions that the pipeline offers: the next steps of a stage's clusters, and those that are always available.

use std::collections::BTreeMap;

use treekeeper_model::Revision;
use treekeeper_promotion::{Facts, Member, StageView};
use treekeeper_status::{ClusterStatus, Kind};
use treekeeper_sync::action::{Action, ActionKind, Step};
use treekeeper_sync::gate::Blocker;

use super::progress::{CommitProgress, CommitState, StageProgress};

/// The conditions under which no promotion is offered. A hotfix follows a rollback, so its form names the pin instead.
const HOLDS: [Kind; 10] = [
    Kind::Unreachable,
    Kind::Stopped,
    Kind::StopDue,
    Kind::HostsPaused,
    Kind::SyncsPaused,
    Kind::FailedOnHosts,
    Kind::HostsBroken,
    Kind::HostsAbsent,
    Kind::OtherFiles,
    Kind::Unguarded,
];

/// The clusters of a stage, or of a fleet without stages, with the most troubled first.
pub struct StageActions<'a> {
    facts: &'a Facts,
    view: Option<StageView<'a>>,
    clusters: Vec<Cluster<'a>>,
}

struct Cluster<'a> {
    member: &'a Member,
    status: ClusterStatus,
    steps: Vec<Step>,
}

impl<'a> StageActions<'a> {
    /// Collects the steps of a stage's clusters, or of all without a `view`; `statuses` are by cluster.
    pub fn of(
        facts: &'a Facts,
        view: Option<StageView<'a>>,
        statuses: &BTreeMap<String, ClusterStatus>,
    ) -> StageActions<'a> {
        let mut clusters = Vec::new();
        for member in super::fleet::members_in(facts, view.as_ref()) {
            if let Some(status) = statuses.get(&member.name) {
                let status = super::fleet::in_fleet(status, facts, member, view.as_ref());
                clusters.push(Cluster {
                    member,
                    steps: status.steps(),
                    status,
                });
            }
        }
        clusters.sort_by_key(|cluster| {
            (
                cluster.status.failed_tree().is_none(),
                cluster.status.state().rank(),
            )
        });
        StageActions {
            facts,
            view,
            clusters,
        }
    }

    /// Returns a cluster's status with the newest decision of its stage.
    pub fn status(&self, name: &str) -> Option<&ClusterStatus> {
        let cluster = self.clusters.iter().find(|cluster| cluster.member.name == name)?;
        Some(&cluster.status)
    }

    /// Returns the actions on all clusters.
    pub fn on_stage(&self) -> Vec<ActionKind> {
        let mut kinds = vec![ActionKind::Resume, ActionKind::Unpin];
        kinds.retain(|kind| {
            self.next_actions()
                .any(|action| lifts_hold(action) && action.kind() == *kind)
        });

        // Only the stage can lift a stop that is stored for a cluster.
        if !kinds.contains(&ActionKind::Resume)
            && self
                .clusters
                .iter()
                .any(|cluster| cluster.status.has(Kind::StopDue))
        {
            kinds.push(ActionKind::Resume);
        }
        if self.view.is_some()
            && self
                .clusters
                .iter()
                .any(|cluster| !cluster.status.has(Kind::Stopped) && !cluster.status.has(Kind::StopDue))
        {
            kinds.push(ActionKind::Stop);
        }
        kinds
    }

    /// Returns the actions that take a commit further in the stage.
    pub fn on_commit(&self, commit: &Revision, progress: &StageProgress) -> Vec<ActionKind> {
        let names_commit = |action: &Action| match action {
            Action::Approve(approval) => commit.as_str().starts_with(&approval.commit),
            Action::Retry(retry) => commit.as_str().starts_with(&retry.commit),
            _ => false,
        };
        let mut kinds = vec![ActionKind::Approve, ActionKind::Retry];
        kinds.retain(|kind| {
            self.next_actions()
                .any(|action| names_commit(action) && action.kind() == *kind)
        });

        // An operator's rejection is no cluster's next step, but must be reversible.
        let rejection = self
            .view
            .as_ref()
            .and_then(|view| self.facts.rejection(view.index, commit));
        if rejection.is_some_and(|it| it.is_withdrawal()) && !kinds.contains(&ActionKind::Retry) {
            kinds.push(ActionKind::Retry);
        }

        let has_failed =
            (0..self.facts.stages.len()).any(|stage| self.facts.rejection(stage, commit).is_some());
        if matches!(progress.state, CommitState::Waiting | CommitState::Blocked)
            && !has_failed
            && self
                .clusters
                .iter()
                .any(|cluster| self.would_promote(cluster, commit))
        {
            kinds.push(ActionKind::Promote);
        }
        kinds
    }

    fn next_actions(&self) -> impl Iterator<Item = &Action> {
        self.clusters
            .iter()
            .flat_map(|cluster| &cluster.steps)
            .filter_map(Step::run)
    }

    /// Returns whether the gates of the stages are all that is known to keep a commit from a cluster.
    fn would_promote(&self, Cluster { member, status, .. }: &Cluster<'_>, commit: &Revision) -> bool {
        let is_gated = self
            .view
            .as_ref()
            .is_some_and(|view| view.has_gate_to_skip(member, commit));
        let passes_other_gates = match status
            .known
            .poll()
            .filter(|poll| poll.commit.as_ref() == Some(commit))
        {
            Some(poll) => {
                !poll.needs_another_commit
                    && poll
                        .blockers
                        .iter()
                        .all(|blocker| matches!(blocker, Blocker::Withheld(_) | Blocker::Pinned { .. }))
            }
            None => member
                .current()
                .is_none_or(|current| self.facts.branch.age(current).is_some()),
        };
        is_gated && passes_other_gates && !HOLDS.iter().any(|kind| status.has(*kind))
    }
}

impl CommitProgress {
    /// Returns whether the commit is still on its way, so that a rejection would keep it from a stage.
    pub fn is_moving(&self) -> bool {
        use CommitState::{Blocked, Failed, Passed, Rejected, Superseded};

        let states = || self.stages.iter().map(|stage| stage.state);
        states().any(|state| !matches!(state, Passed | Superseded))
            && !states().any(|state| matches!(state, Failed | Rejected | Blocked))
    }
}

fn lifts_hold(action: &Action) -> bool {
    matches!(action, Action::Unpin) || matches!(action, Action::Resume(resume) if resume.version.is_none())
}
