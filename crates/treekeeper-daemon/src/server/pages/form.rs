//! The actions that have a form, each with its addresses and its texts.

use std::sync::LazyLock;

use strum::VariantArray;
use treekeeper_promotion::CommitAction;
use treekeeper_sync::action::ActionKind;

/// The action of a form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, VariantArray, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case", const_into_str)]
pub(crate) enum Form {
    Sync,
    Stop,
    Resume,
    Pause,
    Unpause,
    Rollback,
    Unpin,
    Heal,
    Retry,
    Drain,
    RemoveHost,
    Abort,
    Approve,
    Promote,
    Reject,
}

/// The pages that a form belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Cluster,
    Fleet,
}

/// The path of each form.
pub(crate) static ROUTES: LazyLock<Vec<(String, Form, Place)>> = LazyLock::new(|| {
    let mut routes = Vec::new();
    for &form in Form::VARIANTS {
        routes.push((form.address(Place::Fleet), form, Place::Fleet));
        if matches!(form.on_commit(), None | Some(CommitAction::Retry)) {
            routes.push((form.address(Place::Cluster), form, Place::Cluster));
        }
    }
    routes
});

impl Place {
    /// Returns the page that a form leads back to.
    pub(super) fn page(self) -> &'static str {
        match self {
            Place::Cluster => "/",
            Place::Fleet => "/fleet",
        }
    }
}

impl Form {
    /// Returns the form of an action that has one.
    pub(super) fn of(kind: ActionKind) -> Form {
        let form = Form::VARIANTS.iter().find(|form| form.kind() == kind);
        *form.unwrap_or_else(|| unreachable!("only actions with a form are offered"))
    }

    pub(crate) fn kind(self) -> ActionKind {
        self.description().0
    }

    /// Returns the label of the form's button.
    pub(super) fn title(self) -> &'static str {
        self.description().1
    }

    /// Returns the form's path.
    pub(super) fn address(self, place: Place) -> String {
        match place {
            Place::Cluster => format!("/orders/{}", self.into_str()),
            Place::Fleet => format!("/fleet/{}", self.into_str()),
        }
    }

    /// Returns the form's action, if it applies to a commit.
    pub(super) fn on_commit(self) -> Option<CommitAction> {
        match self {
            Form::Approve => Some(CommitAction::Approve),
            Form::Promote => Some(CommitAction::Promote),
            Form::Reject => Some(CommitAction::Reject),
            Form::Retry => Some(CommitAction::Retry),
            _ => None,
        }
    }

    /// Returns whether the action only holds changes back, so that it has no preview that could refuse it.
    pub(super) fn only_restricts(self) -> bool {
        matches!(self, Form::Stop | Form::Pause | Form::Reject | Form::Abort)
    }

    /// Returns whether the action blocks other users or reverses an earlier decision.
    pub(super) fn needs_reason(self) -> bool {
        matches!(self, Form::Stop | Form::Rollback | Form::Abort | Form::Promote)
    }

    /// Returns the kind of action, its title, and its effect.
    #[rustfmt::skip]
    pub(super) fn description(self) -> (ActionKind, &'static str, &'static str) {
        match self {
            Form::Sync => (ActionKind::Sync, "Sync now",
                "Deploys the newest commit, even if syncs are manual or paused."),
            Form::Stop => (ActionKind::Stop, "Stop",
                "Blocks all syncs and deploys until you resume. The deployed commit stays live."),
            Form::Resume => (ActionKind::Resume, "Resume",
                "Lifts ALL STOP or a pause of host deploys. Other holds remain in effect."),
            Form::Pause => (ActionKind::Pause, "Pause",
                "Suspends automatic syncs, self-healing or host deploys."),
            Form::Unpause => (ActionKind::Pause, "End the pause",
                "Resumes automatic syncs or self-healing now."),
            Form::Rollback => (ActionKind::Rollback, "Roll back",
                "Deploys an earlier commit, and pins it until you remove the pin."),
            Form::Unpin => (ActionKind::Unpin, "Unpin",
                "Removes the pin, so that syncs follow the branch again."),
            Form::Heal => (ActionKind::Heal, "Heal",
                "Reverts drift to the deployed commit, including znodes that self-healing skips."),
            Form::Retry => (ActionKind::Retry, "Retry",
                "Allows a failed commit to be tried again. A retry does not lift a stop, pause or pin."),
            Form::Drain => (ActionKind::Drain, "Drain",
                "Takes a host out of service, so that nothing waits for it. Stop the host's agent first."),
            Form::RemoveHost => (ActionKind::RemoveHost, "Remove",
                "Removes a host from the roster. Stop the host's agent first."),
            Form::Abort => (ActionKind::Abort, "Abort",
                "Aborts the running operation. Its changes remain, and the next sync applies the rest."),
            Form::Approve => (ActionKind::Approve, "Approve",
                "The stage deploys this commit, and no newer one, as soon as its windows allow."),
            Form::Promote => (ActionKind::Promote, "Skip gates",
                "The stage deploys this commit regardless of earlier stages, approvals, windows and \
                 freezes."),
            Form::Reject => (ActionKind::Reject, "Reject",
                "Keeps further clusters from deploying this commit. Newer commits are promoted as usual."),
        }
    }
}
