//! The operator's commands that run before and after a write.

use std::time::Duration;

use treekeeper_model::ZnodePath;
use treekeeper_model::protect::Glob;
use treekeeper_plan::Plan;

use crate::operation::Receipt;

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

/// The steps that the machine configuration requires after a write.
#[derive(Clone, Debug, Default)]
pub struct FollowUpRules {
    pub reloads_solr: bool,
    /// The `[[after_sync]]` commands with `required = true`.
    pub hooks: Vec<Hook>,
}

impl FollowUpRules {
    /// Returns whether any step can be owed.
    pub fn are_any(&self) -> bool {
        self.reloads_solr || !self.hooks.is_empty()
    }
}
