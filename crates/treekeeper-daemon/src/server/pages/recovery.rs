//! The steps that recover from a failed deploy or lift a hold, as buttons beside their commands.

use treekeeper_core::access::Role;
use treekeeper_core::action::ActionKind;
use treekeeper_core::report::recovery::{FailedDeployReport, HoldReport, NextStep};
use treekeeper_core::report::status::ClusterStatus;

use super::may;
use super::review::{Review, read_optional};
use crate::app::service::Query;
use crate::server::RequestContext;
use crate::server::form::address;
use crate::server::gate::Caller;

/// A failed deploy, and the steps that replace its commit.
pub(super) struct Recovery {
    pub(super) sentence: String,
    pub(super) steps: Vec<RecoveryStep>,
}

/// A button and its equivalent command.
pub(super) struct RecoveryStep {
    /// The state that the step ends, if it lifts a hold.
    pub(super) word: &'static str,
    pub(super) text: String,
    pub(super) button: &'static str,
    /// The link to the form; empty if the caller may not submit it, or there is nothing to submit yet.
    pub(super) address: String,
    pub(super) command: String,
}

impl Recovery {
    /// Returns the recovery of a cluster, without the buttons that a plan shows to be refused.
    ///
    /// A button stays if its plan takes long, because an incident needs it, and its form plans again.
    pub(super) async fn checked(
        context: &RequestContext,
        caller: &Caller,
        status: &ClusterStatus,
    ) -> Option<Recovery> {
        let failed = status.failed_deploy.as_ref()?;
        let mut recovery = Recovery::new(failed, may(context, caller, Role::Admin));

        let mut checks = Vec::new();
        for (recovery_step, step) in recovery.steps.iter_mut().zip(&failed.next_steps) {
            checks.push(recovery_step.hide_if_refused(context, step));
        }
        futures_util::future::join_all(checks).await;
        Some(recovery)
    }

    fn new(failed: &FailedDeployReport, may_force: bool) -> Recovery {
        Recovery {
            sentence: failed.sentence(),
            steps: failed
                .next_steps
                .iter()
                .map(|step| RecoveryStep::of_step(step, may_force))
                .collect(),
        }
    }
}

impl RecoveryStep {
    async fn hide_if_refused(&mut self, context: &RequestContext, step: &NextStep) {
        let query = match step.action.as_str() {
            _ if self.address.is_empty() => return,
            "sync" => Query::plan(None),
            "rollback" => Query::rollback(step.commit.as_deref().unwrap_or("1").to_owned()),
            _ => return,
        };

        let answer = read_optional(context, query).await;
        if answer.is_some_and(|answer| Review::of_answer(&answer).is_none()) {
            self.address.clear();
        }
    }

    fn of_step(step: &NextStep, may_force: bool) -> RecoveryStep {
        let form = |path, name, commit| address(path, &[(name, commit), ("force", "true")]);
        let (button, address) = match (step.action.as_str(), step.commit.as_deref()) {
            ("sync", Some(commit)) => ("Deploy the fix", form("/orders/sync", "commit", commit)),
            ("approve" | "wait", _) => ("Open the pipeline", "/fleet".to_owned()),
            ("plan", _) => ("Open the plan", "/plan".to_owned()),
            ("sync", None) => ("", String::new()),
            (_, commit) => (
                "Roll back",
                form("/orders/rollback", "target", commit.unwrap_or("1")),
            ),
        };
        RecoveryStep {
            word: "",
            text: step.text.clone(),
            button,
            address: if may_force { address } else { String::new() },
            command: step.command.clone(),
        }
    }

    /// Returns the step that lifts a hold; `may` returns whether the caller has a role.
    pub(super) fn of_hold(hold: &HoldReport, may: impl Fn(Role) -> bool) -> RecoveryStep {
        let parameters = [
            ("what", &hold.kind[..]),
            ("path", hold.path.as_deref().unwrap_or_default()),
        ];
        let (button, action, address) = match hold.kind.as_str() {
            "sync" | "heal" => (
                "End the pause",
                ActionKind::Pause.role(),
                address("/orders/unpause", &parameters),
            ),
            "pin" => ("Unpin", ActionKind::Unpin.role(), "/orders/unpin".to_owned()),
            _ => ("Resume", ActionKind::Resume.role(), "/orders/resume".to_owned()),
        };
        RecoveryStep {
            word: hold.word(),
            text: hold.text.clone(),
            button,
            address: if may(action) { address } else { String::new() },
            command: hold.command.clone(),
        }
    }
}
