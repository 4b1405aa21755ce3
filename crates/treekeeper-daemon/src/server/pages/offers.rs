//! The buttons of the fleet's pages. A button appears only if its action would succeed and the caller may request it.

use treekeeper_core::action::ActionKind;
use treekeeper_core::model::Revision;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::promotion::{ClusterBlocker, CommitAction, CommitRequest, Facts, Grant, Member};
use treekeeper_core::report::progress::{CommitProgress, CommitState, StageProgress};

use super::fleet_actions::Form;
use crate::server::RequestContext;
use crate::server::form::address;
use crate::server::gate::Caller;

/// A link to the form of an action.
pub(super) struct Offer {
    pub(super) kind: ActionKind,
    pub(super) title: &'static str,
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
        let members = || self.facts.members.iter().filter(|it| it.stage == stage);
        let has = |member: &Member, trouble| {
            member
                .health
                .trouble
                .as_ref()
                .is_some_and(|(blocker, _)| *blocker == trouble)
        };
        let is_stopped =
            |member: &Member| has(member, ClusterBlocker::Stopped) || self.facts.stop_due(member).is_some();
        let all = [
            (ActionKind::Resume, members().any(is_stopped)),
            (
                ActionKind::Unpin,
                members().any(|it| has(it, ClusterBlocker::Pinned)),
            ),
            (ActionKind::Stop, stage.is_some() && !members().all(is_stopped)),
        ];
        let is_offered = |(kind, works): &(ActionKind, bool)| *works && self.may(*kind, stage);
        all.into_iter()
            .filter(is_offered)
            .map(|(kind, _)| self.offer(kind, stage, None))
            .collect()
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
        let is_rejected = matches!(progress.state, Failed | Rejected);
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
            title: form.title,
            label: format!("{} {}", form.title, subject.trim()),
            address: address(form.address, &[("stage", stage), ("commit", commit)]),
            style: if kind == ActionKind::Approve { "" } else { "plain" },
        }
    }
}
