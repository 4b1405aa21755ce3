//! The commands that hints are worded for.

use crate::action::Deployer;

/// The commands for which hints are worded differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// `sync`, and every command without its own wording.
    Sync,
    /// `plan` and `diff`, which show the blockers that a sync would encounter.
    Plan,
    /// `apply` of a saved plan.
    Apply,
    /// `rollback`.
    Rollback,
    /// `import`, `set` and `ln`.
    Edit,
    /// `serve`, which retries automatically.
    Serve,
}

impl Command {
    /// Returns the command that would deploy this one's commit; `None` for an edit.
    pub fn deployer(self) -> Option<Deployer> {
        match self {
            Command::Sync | Command::Plan | Command::Serve => Some(Deployer::Sync),
            Command::Apply => Some(Deployer::Apply),
            Command::Rollback => Some(Deployer::Rollback),
            Command::Edit => None,
        }
    }
}
