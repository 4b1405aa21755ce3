//! The actions of the fleet's pages, each with the address and the texts of its form.

use treekeeper_core::promotion::CommitAction;
use treekeeper_sync::action::ActionKind;

/// The form of one action.
#[derive(Clone, Copy)]
pub(crate) struct Form {
    pub(crate) kind: ActionKind,
    pub(crate) address: &'static str,
    pub(super) title: &'static str,
    pub(super) about: &'static str,
}

/// All forms.
#[rustfmt::skip]
pub(crate) const FORMS: [Form; 8] = [
    Form { kind: ActionKind::Approve, address: "/fleet/approve", title: "Approve",
        about: "The stage deploys this commit as soon as its windows allow. The approval applies only to \
                this commit." },
    Form { kind: ActionKind::Promote, address: "/fleet/promote", title: "Skip gates",
        about: "The stage deploys this commit regardless of earlier stages, approvals, windows \
                and freezes." },
    Form { kind: ActionKind::Reject, address: "/fleet/reject", title: "Reject",
        about: "Prevents further clusters from deploying this commit, without pinning any cluster. Newer \
                commits are promoted as usual." },
    Form { kind: ActionKind::Retry, address: "/fleet/retry", title: "Retry",
        about: "The commit is deployed and watched again. Later stages follow immediately, unless they \
                require an approval or a window." },
    Form { kind: ActionKind::Rollback, address: "/fleet/rollback", title: "Roll back",
        about: "Deploys this commit to every cluster of the stage and pins the clusters at this commit until \
                you unpin them." },
    Form { kind: ActionKind::Stop, address: "/fleet/stop", title: "Stop",
        about: "Blocks all host deploys and syncs until you resume. An unreachable cluster is stopped when \
                it becomes reachable again." },
    Form { kind: ActionKind::Resume, address: "/fleet/resume", title: "Resume",
        about: "Lifts the stop of every cluster, so that syncs run and hosts deploy again." },
    Form { kind: ActionKind::Unpin, address: "/fleet/unpin", title: "Unpin",
        about: "Removes the pin from every cluster, so that the clusters deploy newer commits again." },
];

impl Form {
    /// Returns the form of an action that has one.
    pub(super) fn of(kind: ActionKind) -> Form {
        FORMS
            .into_iter()
            .find(|it| it.kind == kind)
            .unwrap_or_else(|| unreachable!("only these are offered"))
    }

    /// Returns the form's action, if it applies to a commit.
    pub(super) fn on_commit(&self) -> Option<CommitAction> {
        match self.kind {
            ActionKind::Approve => Some(CommitAction::Approve),
            ActionKind::Promote => Some(CommitAction::Promote),
            ActionKind::Reject => Some(CommitAction::Reject),
            ActionKind::Retry => Some(CommitAction::Retry),
            _ => None,
        }
    }

    /// Returns whether the action admits a commit to a stage.
    pub(super) fn admits(&self) -> bool {
        matches!(self.kind, ActionKind::Approve | ActionKind::Promote)
    }

    pub(super) fn needs_reason(&self) -> bool {
        matches!(
            self.kind,
            ActionKind::Promote | ActionKind::Rollback | ActionKind::Stop
        )
    }
}
