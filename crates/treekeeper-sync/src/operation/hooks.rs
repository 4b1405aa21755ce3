//! The operator's commands that may refuse a plan before its first write (`[[before_sync]]`).

use std::time::Duration;

use super::{Goal, Operation, OperationStep, Outcome, Receipt, Request};
use crate::model::ZnodePath;
use crate::model::protect::Glob;
use crate::plan::Plan;

/// A command of the machine configuration, and the globs of the znodes that trigger it.
#[derive(Clone, Debug)]
pub struct Hook {
    pub paths: Vec<Glob>,
    /// The program and its arguments; no shell.
    pub run: Vec<String>,
    pub timeout: Duration,
}

impl Hook {
    /// Returns the matching znodes that a plan changes, including ACL changes.
    pub fn changed<'a>(&'a self, plan: &'a Plan) -> impl Iterator<Item = &'a ZnodePath> {
        let acls = plan.acls.changes.iter().filter(|it| it.interim.is_none());
        let acls = acls.map(|it| &it.path).filter(|path| self.is_about(path));
        self.written(plan).chain(acls)
    }

    /// Returns the matching znodes that a plan creates, sets or deletes.
    pub fn written<'a>(&'a self, plan: &'a Plan) -> impl Iterator<Item = &'a ZnodePath> {
        let paths = plan.changes.iter().map(|change| change.path());
        paths.filter(|path| self.is_about(path))
    }

    /// Returns the globs as text.
    pub fn globs(&self) -> Vec<String> {
        self.paths.iter().map(|glob| glob.as_str().to_owned()).collect()
    }

    fn is_about(&self, path: &ZnodePath) -> bool {
        self.paths.iter().any(|glob| glob.matches(path))
    }
}

/// A request to run the commands that must approve a plan.
#[derive(Clone, Debug)]
pub struct ApprovalRequest {
    pub hooks: Vec<Hook>,
    /// The receipt as it would be if the plan were only shown.
    pub receipt: Receipt,
}

impl Operation {
    /// Runs the commands that match the plan, unless the plan is already partly applied; then continues with the
    /// backup.
    pub(super) fn approve(&mut self, plan: &Plan) -> Request {
        let is_asked = matches!(self.goal, Goal::Sync) && self.attempt.progress.is_none();
        let concerned = |hook: &&Hook| is_asked && hook.changed(plan).next().is_some();
        let hooks: Vec<Hook> = self
            .context
            .before_sync
            .iter()
            .filter(concerned)
            .cloned()
            .collect();
        if hooks.is_empty() {
            return self.back_up();
        }

        let receipt = Receipt {
            outcome: Outcome::Planned,
            plan: self.plan.as_ref().map(Plan::concealed),
            secrets: self.context.secrets.clone(),
            ..self.receipt.clone()
        };
        let approval = ApprovalRequest { hooks, receipt };
        self.request(OperationStep::Approving, Request::Approve(Box::new(approval)))
    }
}
