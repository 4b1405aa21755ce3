//! The keys that say what a sync reads, waits for and may change.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_model::Layers;
use treekeeper_model::backup::BACKUP_BYTES_MAX;
use treekeeper_sources::treefile::ParseLimits;
use treekeeper_sync::plan::{BatchLimits, DeleteBudget, JUTE_MAXBUFFER};

use crate::duration::seconds;
use crate::git::{self, ProcessLimits, ReadLimits};
use crate::zk::SessionOptions;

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
    /// The top-level znode whose `version` the hosts follow. It is recorded in the cluster.
    ///
    /// Not set: the recorded znode, or else /hosts.
    #[schemars(example = &"/hosts")]
    pub path: Option<String>,
    /// Which hosts a sync waits for: "live" means those online, "seen" all that have ever registered, and "listed"
    /// those in `list`.
    #[default(GateKey::Live)]
    pub gate: GateKey,
    /// How long a sync waits for a missing host.
    ///
    /// Not set: until it returns, or is drained or removed.
    #[schemars(example = &"24h")]
    pub missing_after: Option<String>,
    /// The minimum number of hosts that must be online.
    pub min: usize,
    /// The hosts, for gate = "listed".
    pub list: Vec<String>,
    /// Hosts, or roles, that deploy a version first.
    pub canary: Vec<String>,
    /// How long the canaries must run a version before the other hosts deploy it.
    #[default = "0s"]
    pub soak: String,
}

/// `gate` of `[hosts]`.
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
    /// Not set: required by commands that read the repository.
    #[schemars(example = &"git@git.example.com:ops/trees.git")]
    pub url: Option<String>,
    /// The branch to deploy.
    ///
    /// Not set: the remote's default branch, or in a clone with a work tree the cluster's.
    #[schemars(example = &"main")]
    pub branch: Option<String>,
    /// The directory of the tree files in the repository, which is not searched recursively. A list of directories
    /// is layered in order.
    #[default(PathKey::One(".".to_owned()))]
    pub path: PathKey,
    /// The directory of the bare mirror.
    ///
    /// Not set: in the user's state directory, one for each repository.
    #[schemars(example = &"/var/lib/treekeeper/mirror")]
    pub mirror: Option<PathBuf>,
    /// "fast-forward" blocks a commit that does not descend from the deployed one, and "any" accepts it.
    #[default(HistoryKey::FastForward)]
    pub history: HistoryKey,
    /// The number of retries after a failed fetch.
    #[default(git::RETRIES)]
    pub retries: u32,
    /// The delay before each retry.
    #[default(seconds(git::RETRY_PAUSE))]
    pub retry_pause: String,
    /// Additional environment variables to pass to git, such as ["GIT_TRACE"]; -v lists those that are withheld.
    pub environment: Vec<String>,
}

/// `path` of `[git]`.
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

/// `history`.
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
    /// The maximum size of a tree file.
    #[default(ParseLimits::default().file_bytes)]
    pub file_bytes: usize,
    /// The maximum total size of a commit's tree files, and of the files that git writes.
    #[default(ReadLimits::default().total_bytes_max)]
    pub repository_bytes: u64,
    /// The maximum total size of the files that several `@"file"` values name, counted once for each value.
    #[default(treekeeper_sources::layer::LayerLimits::default().repeated_file_bytes)]
    pub repeated_file_bytes: u64,
    /// The maximum length of a line.
    #[default(ParseLimits::default().line_bytes)]
    pub line_bytes: usize,
    /// The maximum number of znodes in a tree.
    #[default(ParseLimits::default().znodes)]
    pub znodes: usize,
    /// The maximum depth of a tree.
    #[default(ParseLimits::default().depth)]
    pub depth: usize,
    /// The maximum length of a path.
    #[default(ParseLimits::default().path_bytes)]
    pub path_bytes: usize,
    /// The servers' `jute.maxbuffer`, at most 60,000,000. It limits each transaction, and bounds the memory of reads.
    #[default(JUTE_MAXBUFFER)]
    pub jute_maxbuffer: usize,
    /// The maximum size of a znode's data; the default rises and falls with `jute_maxbuffer`.
    #[default(ParseLimits::default().node_data_bytes)]
    pub node_data_bytes: usize,
    /// The maximum total length of the names of a znode's children.
    #[default(ParseLimits::default().child_names_bytes)]
    pub child_names_bytes: usize,
    /// The maximum size of a transaction; a larger plan is applied in batches.
    #[default(BatchLimits::default().transaction_bytes_max)]
    pub transaction_bytes: usize,
    /// The maximum number of operations in a transaction.
    #[default(BatchLimits::default().transaction_operations_max)]
    pub transaction_operations: usize,
    /// The maximum size of a batch.
    #[default(BatchLimits::default().batch_bytes_max)]
    pub batch_bytes: usize,
    /// How many errors are shown for each file.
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
    /// The memory limit for a git command or credential helper; 0 means no limit.
    #[default(ProcessLimits::default().memory_bytes_max.unwrap_or_default())]
    pub git_memory_bytes: u64,
}

impl LimitKeys {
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

/// The delete budget: a plan that deletes more is blocked until you pass --allow-delete.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DeleteKeys {
    /// How many znodes one plan may delete.
    #[default(DeleteBudget::default().znodes_max)]
    pub znodes_max: usize,
    /// The percentage of a top-level znode that a plan may delete, if that is more than 20 znodes; the same limit
    /// applies to properties.
    #[default(DeleteBudget::default().percent_max)]
    pub percent_max: usize,
    /// Top-level znodes, such as ["/kafka"], whose first sync may delete descendants that no file defines.
    pub take_over: Vec<String>,
    /// Globs of znodes that are never deleted, such as ["/roles/**"]: * matches within one name, and ** matches
    /// zero or more levels. The lists in the repository file of the new and the deployed commit apply too.
    pub protect: Vec<String>,
    /// Makes every sync delete the top-level znodes that an earlier commit defined and the current one does not.
    pub prune_roots: bool,
}

/// Znodes that belong to applications. The repository file can list more.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct OwnershipKeys {
    /// Globs of znodes that, with their descendants, are never read, created, changed, deleted or reported.
    pub ignore: Vec<String>,
    /// Globs of znodes that are created from git if they are missing, but never changed or deleted.
    pub create_only: Vec<String>,
}

/// Backups of overwritten data that is not in git, for `treekeeper restore`.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct BackupKeys {
    /// The total size of all backups; the oldest are deleted first, and 0 disables backups. The default rises to twice
    /// `limits.jute_maxbuffer`.
    #[default(BACKUP_BYTES_MAX)]
    pub bytes_max: usize,
}

/// `[[before_sync]]` and `[[after_sync]]`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HookKeys {
    /// Globs of znodes: a sync that changes one of them runs the command.
    pub paths: Vec<String>,
    /// The program and its arguments.
    pub run: Vec<String>,
    /// Such as `60s`.
    pub timeout: Option<String>,
    /// Makes an [[after_sync]] command a condition of the deployment: a nonzero exit fails the commit, and after a
    /// timeout the command stays owed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub required: bool,
}
