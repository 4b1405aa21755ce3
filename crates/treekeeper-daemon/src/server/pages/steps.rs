//! A cluster's next steps as buttons beside their commands (`steps.html`).

use treekeeper_model::pauses::Hold;
use treekeeper_model::{CommandLine, Phrase, ZnodePath};
use treekeeper_sync::action::{Action, Overrides, PauseBody, Role, Step, StepAction, StepKind, Subject};
use treekeeper_sync::remedies::SyncCommand;

use super::form::Form;
use super::form::Place::{Cluster, Fleet};
use crate::server::form::address;

/// A step as a page shows it.
pub(super) struct StepView {
    pub(super) text: Phrase,
    pub(super) button: Option<Button>,
    /// The role that the step needs, if the caller lacks it.
    pub(super) needs: Option<&'static str>,
    pub(super) command: Option<CommandLine>,
    /// Whether the step ends with a fetch.
    pub(super) fetches: bool,
}

/// A link to a form or to a page.
pub(super) struct Button {
    pub(super) title: &'static str,
    pub(super) address: String,
    /// The least role that can use it.
    pub(super) role: Role,
    /// Whether it must not look like the main button.
    pub(super) is_plain: bool,
}

impl StepView {
    /// Returns the view of a step; `may` returns whether the caller has a role.
    pub(super) fn new(step: &Step, may: impl Fn(Role) -> bool) -> StepView {
        let is_permitted = may(step.role());
        let fetches = matches!(
            step.action,
            Some(StepAction::Show(Subject::NewStatus | Subject::Fetch))
        );
        StepView {
            text: step.description().capitalized(),
            button: if is_permitted { Button::of_step(step) } else { None },
            needs: (!is_permitted).then(|| step.role().into_str()),
            fetches,
            command: if fetches { None } else { step.command() },
        }
    }
}

impl Button {
    /// Returns the link to the form of a sync that would be accepted.
    pub(super) fn of_sync(accepted: &SyncCommand) -> Button {
        let is_override = accepted.overrides.overrides_anything();
        Button {
            title: sync_title(&accepted.overrides),
            address: address("/orders/sync", &[("commit", accepted.commit.as_str())]),
            role: if is_override { Role::Admin } else { Role::Operator },
            is_plain: is_override,
        }
    }

    /// Returns the link that performs a step, if the dashboard has one.
    pub(super) fn of_step(step: &Step) -> Option<Button> {
        let (title, address) = match step.action.as_ref()? {
            StepAction::Run(action) => form(action)?,
            StepAction::Show(subject) => page(subject)?,
            StepAction::Apply(_) | StepAction::Capture(_) | StepAction::CaptureDrift => return None,
        };
        Some(Button {
            title,
            address,
            role: step.role(),
            is_plain: matches!(step.kind, StepKind::Wait | StepKind::Override),
        })
    }
}

/// Returns the title and the address of an action's form.
fn form(action: &Action) -> Option<(&'static str, String)> {
    let overrides = action.overrides();

    let (form, place, fields) = match action {
        // The form of a sync has only the overrides that its plan needs.
        Action::Sync(_) if overrides.drop_reload => return None,
        Action::Sync(sync) => {
            let commit = ("commit", sync.revision.as_deref().unwrap_or_default());
            match (overrides.repair, overrides.lifts_a_check()) {
                (true, false) => (Form::Heal, Cluster, vec![commit]),
                // A heal takes no overrides.
                (true, true) => return None,
                (false, _) => return Some((sync_title(&overrides), address("/orders/sync", &[commit]))),
            }
        }
        Action::Rollback(rollback) => (
            Form::Rollback,
            Cluster,
            vec![("target", rollback.target.as_str())],
        ),
        Action::Resume(resume) => {
            let commit = resume.version.as_deref().unwrap_or_default();
            (Form::Resume, Cluster, vec![("commit", commit)])
        }
        Action::Retry(retry) => {
            let commit = ("commit", retry.commit.as_str());
            match retry.stage.as_deref() {
                Some(stage) => (Form::Retry, Fleet, vec![("stage", stage), commit]),
                None => (Form::Retry, Cluster, vec![commit]),
            }
        }
        Action::Drain(drain) => (Form::Drain, Cluster, vec![("host", drain.host.as_str())]),
        Action::RemoveHost(removal) => (Form::RemoveHost, Cluster, vec![("host", removal.host.as_str())]),
        Action::Unpin => (Form::Unpin, Cluster, Vec::new()),
        Action::Pause(PauseBody(hold)) => {
            let (what, path) = match hold {
                Hold::Heal { path, .. } => ("heal", path.as_ref().map_or("", ZnodePath::as_str)),
                Hold::Sync { .. } | Hold::Hosts => ("sync", ""),
            };
            (Form::Unpause, Cluster, vec![("what", what), ("path", path)])
        }
        Action::Approve(grant) => {
            let fields = vec![("stage", grant.stage.as_str()), ("commit", grant.commit.as_str())];
            (Form::Approve, Fleet, fields)
        }
        _ => return None,
    };
    Some((form.title(), address(&form.address(place), &fields)))
}

/// Returns the title and the address of the page about a subject.
fn page(subject: &Subject) -> Option<(&'static str, String)> {
    Some(match subject {
        Subject::Plan => ("Review the plan", "/plan".to_owned()),
        Subject::Rollback(rollback) => (
            "Review the rollback",
            address(
                "/orders/rollback",
                &[
                    ("target", &rollback.target),
                    ("prune_roots", if rollback.prune_roots { "true" } else { "" }),
                ],
            ),
        ),
        Subject::Drift => ("Review the drift", "/drift".to_owned()),
        Subject::Hosts => ("View the hosts", "/hosts".to_owned()),
        Subject::Fleet | Subject::Progress(_) => ("View the pipeline", "/fleet".to_owned()),
        Subject::Status | Subject::NewStatus | Subject::Fetch | Subject::Lock | Subject::Diagnosis => {
            return None;
        }
    })
}

/// Returns the title of a sync with these overrides.
pub(super) fn sync_title(overrides: &Overrides) -> &'static str {
    if !overrides.overwrite.is_empty() || overrides.on_drift.is_some() {
        "Let git win"
    } else if !overrides.allow_reindex.is_empty() {
        "Allow reindex"
    } else if overrides.lifts_a_check() {
        "Sync anyway"
    } else if overrides.repair {
        "Repair"
    } else {
        "Sync now"
    }
}
