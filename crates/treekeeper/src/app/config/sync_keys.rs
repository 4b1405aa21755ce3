//! The sections of the configuration that say what a sync may change, and what runs around it.

use serde::Deserialize;

/// `[delete]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DeleteKeys {
    /// Deletions that one plan may make; 100 by default.
    pub znodes_max: Option<usize>,
    /// The percentage of a top-level znode that may be deleted; 30 by default.
    pub percent_max: Option<usize>,
    /// Top-level znodes that may lose what no file names at their first sync.
    pub take_over: Vec<String>,
    /// Globs of znodes that are never deleted.
    pub protect: Vec<String>,
    /// Makes every sync run as with `--prune-roots`.
    pub prune_roots: bool,
}

/// `[ownership]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OwnershipKeys {
    /// Globs of znodes that are never read or written.
    pub ignore: Vec<String>,
    /// Globs of znodes that are only created.
    pub create_only: Vec<String>,
}

/// `[backup]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackupKeys {
    /// The size of the store; 0 turns backups off.
    pub bytes_max: Option<usize>,
}

/// `[[before_sync]]` and `[[after_sync]]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HookKeys {
    /// Globs of znodes: a sync that changes one of them runs the command.
    pub paths: Vec<String>,
    /// The program and its arguments.
    pub run: Vec<String>,
    /// Such as `60s`.
    pub timeout: Option<String>,
}
