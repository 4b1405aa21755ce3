//! The buttons of the fleet's pages: those of [`StageActions`] that the caller may request.

use treekeeper_core::promotion::{CommitAction, CommitRequest, Facts};
use treekeeper_core::report::actions::StageActions;
use treekeeper_core::report::progress::{CommitProgress, CommitState, StageProgress};
use treekeeper_core::status::ClusterStatus;
use treekeeper_model::Revision;
use treekeeper_sync::access::Role;
use treekeeper_sync::action::{Action, ActionKind, Step};
use treekeeper_sync::operation::Timestamp;

use super::form::{Form, Place};
use super::steps::Button;
use crate::server::RequestContext;
use crate::server::form::address;
use crate::server::gate::Caller;

/// A link to the form of an action.
pub(super) struct Offer {
    pub(super) is_approval: bool,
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
    /// By stage; a fleet without stages has one entry.
    actions: Vec<StageActions<'a>>,
}

impl<'a> Offers<'a> {
    /// Collects the actions of the stages that the caller sees.
    pub(super) fn new(context: &'a RequestContext, caller: &'a Caller, facts: &'a Facts) -> Offers<'a> {
        let mut offers = Offers {
            context,
            caller,
            facts,
            actions: Vec::new(),
        };
        for view in facts.views(Timestamp::now()) {
            let statuses = offers.statuses(Some(view.index));
            let actions = StageActions::of(facts, Some(view), &statuses);
            offers.actions.push(actions);
        }
        if facts.stages.is_empty() {
            offers.actions = vec![StageActions::of(facts, None, &offers.statuses(None))];
        }
        offers
    }

    /// Returns the actions on the clusters of a stage, or on all clusters of a fleet without stages.
    pub(super) fn of_stage(&self, stage: Option<usize>) -> Vec<Offer> {
        let kinds = self.actions[stage.unwrap_or_default()].on_stage().into_iter();
        let permitted = kinds.filter(|kind| self.may(kind.role(), stage));
        permitted.map(|kind| self.offer(kind, stage, None)).collect()
    }

    /// Returns a cluster's status with the newest decision of its stage.
    pub(super) fn status(&self, stage: Option<usize>, name: &str) -> Option<&ClusterStatus> {
        self.actions[stage.unwrap_or_default()].status(name)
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
            .map(|cluster| (cluster.name.as_str(), cluster.handle.snapshot().report))
            .collect()
    }

    /// Returns the button of a step that these clusters share. It acts on the first, unless it is one for the stage.
    pub(super) fn of_step(&self, stage: Option<usize>, names: &[String], step: &Step) -> Option<Offer> {
        let button = Button::of_step(step)
            .filter(|button| self.may(button.role, stage) && button.address != "/fleet")?;
        if let (Some(Action::Rollback(_)), Some(commit)) = (step.run(), &step.commit)
            && self.actions[stage.unwrap_or_default()].shares_rollback(commit)
        {
            let rollback = self.offer(ActionKind::Rollback, stage, Some(commit));
            return Some(Offer {
                style: "",
                ..rollback
            });
        }

        let name = names.first()?;
        let label = format!("{} in {name}", button.title);
        let is_of_stage = button.address.starts_with("/fleet/");
        // Only a configuration with `[clusters]` has shared git sources.
        let has_own_page = !is_of_stage && !self.context.fleet.sources.is_empty();
        let prefix = if has_own_page {
            format!("/clusters/{name}")
        } else {
            String::new()
        };
        Some(Offer {
            is_approval: false,
            title: if names.len() > 1 && !is_of_stage {
                label.clone()
            } else {
                button.title.to_owned()
            },
            label,
            address: prefix + &button.address,
            style: if button.is_plain { "plain" } else { "" },
        })
    }

    /// Returns the rejection of a commit that is still being promoted, in the first stage that the caller may act in.
    pub(super) fn of_commit(&self, progress: &CommitProgress) -> Option<Offer> {
        // A commit that has passed the caller's stages may still be on its way to the others.
        let may_move_on = self.facts.shown_stages().count() < self.facts.stages.len()
            && progress
                .stages
                .iter()
                .all(|stage| stage.state == CommitState::Passed);
        if !progress.is_moving() && !may_move_on {
            return None;
        }

        let mut scopes = [None].into_iter().chain((0..self.facts.stages.len()).map(Some));
        let stage = scopes
            .find(|stage| self.works(CommitAction::Reject, ActionKind::Reject, *stage, &progress.commit))?;
        Some(self.offer(ActionKind::Reject, stage, Some(&progress.commit)))
    }

    /// Returns the actions that take a commit further in one stage.
    pub(super) fn of_cell(&self, progress: &StageProgress, commit: &Revision) -> Vec<Offer> {
        let stage = self.facts.stage(&progress.name);
        let mut offers = Vec::new();
        for kind in self.actions[stage.unwrap_or_default()].on_commit(commit, progress) {
            let Some(action) = Form::of(kind).on_commit() else {
                continue;
            };
            if !self.works(action, kind, stage, commit) {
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
        let works =
            self.may(ActionKind::Rollback.role(), Some(stage)) && self.facts.can_roll_back(stage, commit);
        works.then(|| self.offer(ActionKind::Rollback, Some(stage), Some(commit)))
    }

    fn may(&self, role: Role, stage: Option<usize>) -> bool {
        self.context.permits(self.caller, self.facts, stage, role).is_ok()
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
            is_approval: kind == ActionKind::Approve,
            title: form.title().to_owned(),
            label: format!("{} {}", form.title(), subject.trim()),
            address: address(
                &form.address(Place::Fleet),
                &[("stage", stage), ("commit", commit)],
            ),
            style: if kind == ActionKind::Approve { "" } else { "plain" },
        }
    }
}
