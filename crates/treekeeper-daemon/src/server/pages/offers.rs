//! The buttons of the fleet's pages. A button appears only if its action would succeed and the caller may request it.

use treekeeper_core::action::{ActionKind, StepKind};
use treekeeper_core::model::Revision;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::promotion::{CommitAction, CommitRequest, Facts, Grant};
use treekeeper_core::report::progress::{CommitProgress, CommitState, StageProgress};
use treekeeper_core::report::status::{ClusterStatus, Kind};

use super::fleet_actions::Form;
use super::steps::Button;
use crate::server::RequestContext;
use crate::server::form::address;
use crate::server::gate::Caller;

/// A link to the form of an action.
pub(super) struct Offer {
    pub(super) kind: ActionKind,
    pub(super) title: String,
    /// The title with its subject, for screen readers.
    pub(super) label: String,
    pub(super) address: String,
    /// The class of its button.
    pub(super) style: &'static str,
}

/// The actions that are available to one caller at one moment.
pub(super) struct Offers<'a> {
    pub(super) context: &'a RequestContext,
    pub(super) caller: &'a Caller,
    pub(super) facts: &'a Facts,
}

impl Offers<'_> {
    /// Returns the actions on the clusters of a stage, or on all clusters of a fleet without stages.
    pub(super) fn of_stage(&self, stage: Option<usize>) -> Vec<Offer> {
        let statuses = self.statuses(stage);
        let count = |kinds: &[Kind]| {
            statuses
                .iter()
                .filter(|(_, status)| kinds.iter().any(|kind| status.has(*kind)))
                .count()
        };
        let stopped = count(&[Kind::Stopped, Kind::StopDue]);
        let all = [
            (ActionKind::Resume, stopped > 0),
            (ActionKind::Unpin, count(&[Kind::Pinned]) > 0),
            (ActionKind::Stop, stage.is_some() && stopped < statuses.len()),
        ];

        let mut offers = self.recoveries(stage, &statuses);
        for (kind, is_useful) in all {
            if is_useful && self.may(kind, stage) {
                offers.push(self.offer(kind, stage, None));
            }
        }
        offers
    }

    /// Returns the name and the status of each cluster of a stage, or of all clusters.
    pub(super) fn statuses(&self, stage: Option<usize>) -> Vec<(&str, ClusterStatus)> {
        let name = stage.map(|stage| &self.facts.stages[stage].name);
        let clusters = self
            .context
            .fleet
            .clusters
            .iter()
            .filter(|cluster| name.is_none() || cluster.stage.as_ref() == name);
        clusters
            .filter(|cluster| self.caller.sees(cluster.stage.as_deref()))
            .map(|cluster| (cluster.name.as_str(), cluster.handle.snapshot().report))
            .collect()
    }

    /// Returns the rollback of a stage's failed clusters: one for all if that is safe for each, or else the first one's.
    fn recoveries(&self, stage: Option<usize>, statuses: &[(&str, ClusterStatus)]) -> Vec<Offer> {
        let failed = statuses.iter().filter(|(_, status)| {
            status
                .failed_tree()
                .is_some_and(|failed| failed.last_good.is_some())
        });
        let steps: Vec<_> = failed
            .filter_map(|(name, status)| Some((name, status.steps().into_iter().next()?)))
            .collect();
        let (Some((name, first)), true) = (steps.first(), self.may(ActionKind::Rollback, stage)) else {
            return Vec::new();
        };

        let is_same = steps.len() == statuses.len()
            && steps
                .iter()
                .all(|(_, step)| step.kind == StepKind::Act && step.commit == first.commit);
        if let Some((stage, commit)) = stage.zip(first.commit.as_ref())
            && is_same
            && self.facts.can_roll_back(stage, commit)
        {
            return vec![Offer {
                style: "",
                ..self.offer(ActionKind::Rollback, Some(stage), Some(commit))
            }];
        }
        // Only a configuration with `[clusters]` has shared git sources.
        let prefix = if self.context.fleet.sources.is_empty() {
            String::new()
        } else {
            format!("/clusters/{name}")
        };
        Vec::from_iter(Button::of_step(first).map(|button| Offer {
            kind: ActionKind::Rollback,
            title: format!("{} in {name}", button.title),
            label: format!("{} in {name}", button.title),
            address: prefix + &button.address,
            style: "",
        }))
    }

    /// Returns the rejection of a commit that is still being promoted, in the first stage that the caller may act in.
    pub(super) fn of_commit(&self, progress: &CommitProgress) -> Option<Offer> {
        use CommitState::{Blocked, Failed, Passed, Rejected, Superseded};
        let states = || progress.stages.iter().map(|it| it.state);
        let is_moving = states().any(|it| !matches!(it, Passed | Superseded))
            && !states().any(|it| matches!(it, Failed | Rejected | Blocked));
        if !is_moving {
            return None;
        }

        let mut scopes = [None].into_iter().chain((0..self.facts.stages.len()).map(Some));
        let stage = scopes
            .find(|stage| self.works(CommitAction::Reject, ActionKind::Reject, *stage, &progress.commit))?;
        Some(self.offer(ActionKind::Reject, stage, Some(&progress.commit)))
    }

    /// Returns the actions that take a commit further in one stage.
    pub(super) fn of_cell(&self, progress: &StageProgress, commit: &Revision) -> Vec<Offer> {
        use CommitState::{Blocked, Failed, Rejected, Waiting};
        let stage = self.facts.stage(&progress.name);
        // A retry deploys nothing to a pinned cluster.
        let is_rejected = matches!(progress.state, Failed | Rejected)
            && !self
                .statuses(stage)
                .iter()
                .any(|(_, status)| status.has(Kind::Pinned));
        let is_promoted = || {
            let mut approvals = self
                .facts
                .members
                .iter()
                .filter(|it| it.stage == stage)
                .flat_map(|it| &it.health.ledger.approvals);
            approvals.any(|it| it.commit == *commit && it.grant == Grant::Promote)
        };
        // A promotion is offered only while all clusters of the stage wait, or all are blocked.
        let is_held = matches!(progress.state, Waiting | Blocked)
            && progress.clusters.iter().all(|it| it.state == progress.state);

        let all = [
            (
                CommitAction::Approve,
                ActionKind::Approve,
                progress.needs_approval,
            ),
            (CommitAction::Retry, ActionKind::Retry, is_rejected),
            (
                CommitAction::Promote,
                ActionKind::Promote,
                is_held && !is_promoted(),
            ),
        ];

        let mut offers = Vec::new();
        for (action, kind, is_useful) in all {
            if !is_useful || !self.works(action, kind, stage, commit) {
                continue;
            }
            // A manual rejection applies to every stage, and so does its retry.
            let is_for_all = action == CommitAction::Retry && self.works(action, kind, None, commit);
            let scope = if is_for_all { None } else { stage };
            offers.push(self.offer(kind, scope, Some(commit)));
        }
        offers
    }

    /// Returns the rollback of a stage to a commit.
    pub(super) fn rollback(&self, progress: &StageProgress, commit: &Revision) -> Option<Offer> {
        let stage = self.facts.stage(&progress.name)?;
        let works = self.may(ActionKind::Rollback, Some(stage)) && self.facts.can_roll_back(stage, commit);
        works.then(|| self.offer(ActionKind::Rollback, Some(stage), Some(commit)))
    }

    fn may(&self, kind: ActionKind, stage: Option<usize>) -> bool {
        self.context
            .permits(self.caller, self.facts, stage, kind.role())
            .is_ok()
    }

    fn works(&self, action: CommitAction, kind: ActionKind, stage: Option<usize>, commit: &Revision) -> bool {
        let request = CommitRequest {
            action,
            stage,
            commit: commit.clone(),
            by: String::new(),
            reason: None,
        };
        self.context
            .permits_on_commit(self.caller, self.facts, &request, kind.role())
            .is_ok()
            && self.facts.ruling(&request, Timestamp::now()).is_ok()
    }

    fn offer(&self, kind: ActionKind, stage: Option<usize>, commit: Option<&Revision>) -> Offer {
        let form = Form::of(kind);
        let stage = stage.map_or("", |stage| &self.facts.stages[stage].name);
        let commit = commit.map_or("", Revision::as_str);
        let subject = [stage, &format!("{commit:.12}")].join(" ");
        Offer {
            kind,
            title: form.title.to_owned(),
            label: format!("{} {}", form.title, subject.trim()),
            address: address(form.address, &[("stage", stage), ("commit", commit)]),
            style: if kind == ActionKind::Approve { "" } else { "plain" },
        }
    }
}
