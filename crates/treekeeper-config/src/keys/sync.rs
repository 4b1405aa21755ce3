//! The keys that say what a sync reads, waits for and may change.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_git::{self as git, ProcessLimits, ReadLimits};
use treekeeper_model::Layers;
use treekeeper_model::backup::BACKUP_BYTES_MAX;
use treekeeper_plan::{BatchLimits, DeleteBudget, JUTE_MAXBUFFER};
use treekeeper_session::SessionOptions;
use treekeeper_treefile::ParseLimits;

use crate::duration::seconds;

/// Top-level znodes that hold runtime state.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RootKeys {
    /// Runtime-state znodes that tree files may define anyway, such as ["/collections"].
    pub allow: Vec<String>,
}

/// The hosts znode, and the hosts that syncs and rollouts wait for.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HostsKeys {
    /// The top-level znode whose `version` the hosts follow. The path is recorded in the cluster.
    ///
    /// Not set: the recorded znode, or else /hosts.
    #[schemars(example = &"/hosts")]
    pub path: Option<String>,
    /// Which hosts a sync waits for: "live" means the online hosts, "seen" means every host that has ever
    /// registered, and "listed" means the hosts in `list`.
    #[default(GateKey::Live)]
    pub gate: GateKey,
    /// How long a sync waits for a missing host.
    ///
    /// Not set: until the host returns, or is drained or removed.
    #[schemars(example = &"24h")]
    pub missing_after: Option<String>,
    /// The minimum number of hosts that must be online.
    pub min: usize,
    /// The hosts that a sync waits for with gate = "listed".
    pub list: Vec<String>,
    /// Hosts, or roles, that deploy a version first.
    pub canary: Vec<String>,
    /// How long the canaries must run a version before the other hosts deploy it.
    #[default = "0s"]
    pub soak: String,
}

/// The hosts that a sync waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum GateKey {
    /// The hosts that are online.
    Live,
    /// All hosts that have ever registered.
    Seen,
    /// The hosts in the list.
    Listed,
}

/// The repository with the tree files.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct GitKeys {
    /// The repository: an ssh or https URL, or a local path, such as "git@git.example.com:ops/trees.git".
    ///
    /// Not set: most commands use the clone that they run in, or its remote; `serve` needs a URL.
    #[schemars(example = &"git@git.example.com:ops/trees.git")]
    pub url: Option<String>,
    /// The branch to deploy.
    ///
    /// Not set: the remote's default branch; if `url` is a non-bare clone, the cluster's recorded branch.
    #[schemars(example = &"main")]
    pub branch: Option<String>,
    /// The repository directory that contains the tree files. Subdirectories are not searched. If you list
    /// several directories, they are layered in order.
    #[default(PathKey::One(".".to_owned()))]
    pub path: PathKey,
    /// The directory of the bare mirror.
    ///
    /// Not set: a per-repository directory in the user's state directory.
    #[schemars(example = &"/var/lib/treekeeper/mirror")]
    pub mirror: Option<PathBuf>,
    /// The history check: "fast-forward" blocks a commit that does not descend from the deployed commit, and
    /// "any" accepts every commit.
    #[default(HistoryKey::FastForward)]
    pub history: HistoryKey,
    /// The number of retries after a failed fetch.
    #[default(git::RETRIES)]
    pub retries: u32,
    /// The delay before each retry.
    #[default(seconds(git::RETRY_PAUSE))]
    pub retry_pause: String,
    /// Additional environment variables to pass to git, such as ["GIT_TRACE"]; -v lists the variables that
    /// are withheld.
    pub environment: Vec<String>,
}

/// A directory, or a list of directories that are layered in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum PathKey {
    One(String),
    Layers(Vec<String>),
}

impl PathKey {
    /// Returns it as one text.
    pub fn joined(&self) -> String {
        match self {
            PathKey::One(path) => path.clone(),
            PathKey::Layers(paths) => Layers::joined(paths),
        }
    }
}

/// The history check for new commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HistoryKey {
    /// A commit must descend from the deployed one.
    FastForward,
    /// Any commit is accepted.
    Any,
}

/// Size, count and time limits. The defaults suit most clusters; input that exceeds a limit is rejected before
/// anything is written.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct LimitKeys {
    /// The maximum size of a tree file, in bytes.
    #[default(ParseLimits::default().file_bytes)]
    pub file_bytes: usize,
    /// The maximum total size of a commit's tree files, in bytes. The limit also applies to each file that
    /// git writes, such as a pack.
    #[default(ReadLimits::default().total_bytes_max)]
    pub repository_bytes: u64,
    /// The maximum size that a commit's expressions, `leaves` keys, YAML aliases and copies of files expand
    /// to in all, in bytes. Each znode counts as 100 bytes. The default rises with `znodes` and
    /// `repeated_file_bytes`.
    #[default(ParseLimits::default().expanded_bytes)]
    pub expanded_bytes: u64,
    /// The maximum total size of files that are referenced by several `@"file"` values, in bytes. A file
    /// counts once per reference.
    #[default(treekeeper_sources::LayerLimits::default().repeated_file_bytes)]
    pub repeated_file_bytes: u64,
    /// The maximum length of a line in a tree file, in bytes.
    #[default(ParseLimits::default().line_bytes)]
    pub line_bytes: usize,
    /// The maximum number of znodes in a tree.
    #[default(ParseLimits::default().znodes)]
    pub znodes: usize,
    /// The maximum depth of a tree.
    #[default(ParseLimits::default().depth)]
    pub depth: usize,
    /// The maximum length of a znode path, in bytes.
    #[default(ParseLimits::default().path_bytes)]
    pub path_bytes: usize,
    /// The servers' `jute.maxbuffer`, at most 60,000,000. This value limits the size of each transaction, and
    /// the memory that reads use.
    #[default(JUTE_MAXBUFFER)]
    pub jute_maxbuffer: usize,
    /// The maximum size of a znode's data, in bytes. The default follows `jute_maxbuffer`.
    #[default(ParseLimits::default().node_data_bytes)]
    pub node_data_bytes: usize,
    /// The maximum total length of a znode's child names, in bytes.
    #[default(ParseLimits::default().child_names_bytes)]
    pub child_names_bytes: usize,
    /// The maximum size of a transaction, in bytes. A larger plan is applied in batches.
    #[default(BatchLimits::default().transaction_bytes_max)]
    pub transaction_bytes: usize,
    /// The maximum number of operations in a transaction.
    #[default(BatchLimits::default().transaction_operations_max)]
    pub transaction_operations: usize,
    /// The maximum size of a batch, in bytes.
    #[default(BatchLimits::default().batch_bytes_max)]
    pub batch_bytes: usize,
    /// The maximum number of errors shown per file.
    #[default(ParseLimits::default().diagnostics)]
    pub diagnostics: usize,
    /// The timeout for connecting to ZooKeeper.
    #[default(seconds(SessionOptions::default().connect_timeout))]
    pub connect_timeout: String,
    /// The timeout for a ZooKeeper request.
    #[default(seconds(SessionOptions::default().request_timeout))]
    pub request_timeout: String,
    /// The session timeout to request from the servers.
    #[default(seconds(SessionOptions::default().session_timeout))]
    pub session_timeout: String,
    /// The timeout for a git command.
    #[default(seconds(ProcessLimits::default().wall_max.unwrap_or_default()))]
    pub git_timeout: String,
    /// The memory limit for a git command or credential helper, in bytes; 0 means no limit.
    #[default(ProcessLimits::default().memory_bytes_max.unwrap_or_default())]
    pub git_memory_bytes: u64,
}

impl LimitKeys {
    /// Returns the budget of a commit's expanded tree.
    pub fn expanded_bytes_max(&self) -> u64 {
        let default = ParseLimits::default();
        if self.expanded_bytes != default.expanded_bytes {
            return self.expanded_bytes;
        }
        let of_znodes = (self.znodes as u64).saturating_mul(default.expanded_bytes / default.znodes as u64);
        self.expanded_bytes.max(self.repeated_file_bytes).max(of_znodes)
    }

    /// Returns the maximum size of a znode's data.
    pub fn data_bytes_max(&self) -> usize {
        let default = ParseLimits::default().node_data_bytes;
        if self.node_data_bytes == default {
            self.jute_maxbuffer.saturating_sub(JUTE_MAXBUFFER - default)
        } else {
            self.node_data_bytes
        }
    }
}

/// The delete budget: a plan that exceeds it is blocked until you pass --allow-delete.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DeleteKeys {
    /// The maximum number of znodes that one plan may delete.
    #[default(DeleteBudget::default().znodes_max)]
    pub znodes_max: usize,
    /// The maximum percentage of the znodes under one top-level znode that a plan may delete. Deleting up to
    /// 20 znodes never exceeds this limit. The same limit applies to properties.
    #[default(DeleteBudget::default().percent_max)]
    pub percent_max: usize,
    /// Top-level znodes, such as ["/kafka"], whose first sync may delete descendants that no file defines.
    pub take_over: Vec<String>,
    /// Globs of znodes that are never deleted, such as ["/roles/**"]: * matches within one name, and **
    /// matches zero or more levels. The repository file's `protect` list also applies, from both the new and
    /// the deployed commit.
    pub protect: Vec<String>,
    /// Makes every sync delete the top-level znodes that an earlier commit defined but the current commit
    /// does not.
    pub prune_roots: bool,
}

/// Znodes that belong to applications. The repository file can list more.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct OwnershipKeys {
    /// Globs of znodes to ignore. These znodes and their descendants are never read, created, changed,
    /// deleted or reported.
    pub ignore: Vec<String>,
    /// Globs of znodes that are created from git if they are missing, but never changed or deleted.
    pub create_only: Vec<String>,
}

/// Backups of overwritten data that is not in git, for `treekeeper restore`.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct BackupKeys {
    /// The maximum total size of all backups, in bytes; 0 disables backups. The oldest backups are deleted
    /// first. The default is at least twice `limits.jute_maxbuffer`.
    #[default(BACKUP_BYTES_MAX)]
    pub bytes_max: usize,
}

/// A `[[before_sync]]` or `[[after_sync]]` command.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HookKeys {
    /// Globs of znodes. The command runs when a sync changes a matching znode.
    pub paths: Vec<String>,
    /// The program and its arguments.
    pub run: Vec<String>,
    /// The timeout for the command, such as `60s`.
    pub timeout: Option<String>,
    /// Makes an [[after_sync]] command a condition of the deployment. A nonzero exit code fails the commit.
    /// After a timeout, the command stays owed and is retried.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub required: bool,
}
