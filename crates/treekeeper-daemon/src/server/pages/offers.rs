//! The buttons of the fleet's pages: those of [`StageActions`] that the caller may request.

use std::collections::BTreeMap;

use treekeeper_model::{NAMED_MAX, Revision, listed};
use treekeeper_promotion::{CommitAction, CommitRequest, Facts};
use treekeeper_report::actions::StageActions;
use treekeeper_report::progress::{CommitProgress, CommitState, StageProgress};
use treekeeper_status::ClusterStatus;
use treekeeper_sync::action::{ActionKind, Role, Step};
use treekeeper_sync::operation::Timestamp;

use super::form::{Form, Place};
use super::steps::Button;
use crate::server::RequestContext;
use crate::server::form::{address, fields};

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

    pub(super) facts: &'a Facts,
    /// By stage; a fleet without stages has one entry.
    actions: Vec<StageActions<'a>>,
}

impl<'a> Offers<'a> {
    /// Collects the actions of the stages that the caller sees; `statuses` are by cluster.
    pub(super) fn new(
        context: &'a RequestContext,

        facts: &'a Facts,
        statuses: &BTreeMap<String, ClusterStatus>,
    ) -> Offers<'a> {
        let mut actions = Vec::new();
        for view in facts.views(Timestamp::now()) {
            actions.push(StageActions::of(facts, Some(view), statuses));
        }
        if facts.stages.is_empty() {
            actions.push(StageActions::of(facts, None, statuses));
        }
        Offers {
            context,
            facts,
            actions,
        }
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

    /// Returns the actions that lift a hold in several stages at once.
    pub(super) fn of_fleet(&self) -> Vec<Offer> {
        let mut offers = Vec::new();
        for kind in [ActionKind::Resume, ActionKind::Unpin] {
            let stages = self
                .actions
                .iter()
                .filter(|stage| stage.on_stage().contains(&kind));
            if stages.count() > 1 && self.may(kind.role(), None) {
                let offer = self.offer(kind, None, None);
                let title = format!("{} all stages", offer.title);
                offers.push(Offer {
                    label: title.clone(),
                    title,
                    ..offer
                });
            }
        }
        offers
    }

    /// Returns the button of a step that these clusters share. A form acts on all of them, and a page is the first one's.
    pub(super) fn of_step(&self, stage: Option<usize>, names: &[String], step: &Step) -> Option<Offer> {
        let button = Button::of_step(step)
            .filter(|button| self.may(button.role, stage) && button.address != "/fleet")?;
        let name = names.first()?;
        let mut offer = Offer {
            is_approval: false,
            title: button.title.to_owned(),
            label: format!("{} in {}", button.title, listed(names, NAMED_MAX)),
            address: button.address.clone(),
            style: if button.is_plain { "plain" } else { "" },
        };
        // Only a configuration with `[clusters]` has shared git sources.
        if button.address.starts_with("/fleet/") || self.context.fleet.sources.is_empty() {
            return Some(offer);
        }

        // A number of deployments could take each cluster to another commit.
        let is_rollback = button
            .address
            .starts_with(&Form::Rollback.address(Place::Cluster));
        match button.address.strip_prefix("/orders/") {
            Some(form) if names.len() > 1 && (step.commit.is_some() || !is_rollback) => {
                let is_refused = |commit| stage.is_some_and(|stage| !self.facts.can_roll_back(stage, commit));
                let may_be_whole = !(is_rollback && step.commit.as_ref().is_some_and(is_refused));
                offer.address = self.form_of_several(form, stage, names, may_be_whole);
            }
            _ => {
                offer.address = format!("/clusters/{name}{}", button.address);
                offer.label = format!("{} in {name}", button.title);
                if names.len() > 1 {
                    offer.title.clone_from(&offer.label);
                }
            }
        }
        Some(offer)
    }

    /// Returns the address of a form with its query, for some clusters of a stage. It lists them or the others, whichever
    /// are fewer, since a proxy refuses a long address.
    fn form_of_several(
        &self,
        form: &str,
        stage: Option<usize>,
        names: &[String],
        may_be_whole: bool,
    ) -> String {
        let members = self
            .facts
            .members
            .iter()
            .filter(|it| stage.is_none() || it.stage == stage);
        let others = Vec::from_iter(
            members
                .map(|it| it.name.clone())
                .filter(|name| !names.contains(name)),
        );
        let list = if others.len() < names.len() && (may_be_whole || !others.is_empty()) {
            ("except", others.join(","))
        } else {
            ("only", names.join(","))
        };

        let (form, query) = form.split_once('?').unwrap_or((form, ""));
        let own = fields(query);
        let stage = stage.map_or("", |stage| &self.facts.stages[stage].name);
        let mut parameters = vec![("stage", stage), (list.0, &list.1)];
        parameters.extend(own.iter().map(|field| (&field.0[..], &field.1[..])));
        address(&format!("/fleet/{form}"), &parameters)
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

    /// Returns whether the caller has a role in a stage, or in all of them.
    pub(super) fn may(&self, role: Role, stage: Option<usize>) -> bool {
        self.context.permits(self.facts, stage, role).is_ok()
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
            .permits_on_commit(self.facts, &request, kind.role())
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
