//! The commands that hints are worded for.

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
