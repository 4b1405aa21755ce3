//! The keys that say what a sync reads, waits for and may change.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_core::model::Layers;
use treekeeper_core::model::backup::BACKUP_BYTES_MAX;
use treekeeper_core::plan::{BatchLimits, DeleteBudget};
use treekeeper_core::treefile::ParseLimits;

use crate::app::duration::seconds;
use crate::git::{self, ProcessLimits, ReadLimits};
use crate::zk::SessionOptions;

/// Top-level znodes of running systems.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RootKeys {
    /// Those that tree files may define although a running system writes there, such as ["/collections"].
    pub allow: Vec<String>,
}

/// Where the hosts are, and which of them a sync and a rollout wait for.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HostsKeys {
    /// The top-level znode whose `version` hosts follow. The cluster remembers it.
    ///
    /// Not set: the znode that the cluster names, else /hosts.
    #[schemars(example = &"/hosts")]
    pub path: Option<String>,
    /// Which hosts a sync waits for: "live" are those that are there, "seen" those that ever were, "listed" those of
    /// `list`.
    #[default(GateKey::Live)]
    pub gate: GateKey,
    /// How long a sync waits for a missing host.
    ///
    /// Not set: until it is back, drained or removed.
    #[schemars(example = &"24h")]
    pub missing_after: Option<String>,
    /// The fewest hosts that must be there.
    pub min: usize,
    /// The hosts, for gate = "listed".
    pub list: Vec<String>,
    /// Hosts, or roles, that deploy a version first.
    pub canary: Vec<String>,
    /// How long they must run it before the others deploy it.
    #[default = "0s"]
    pub soak: String,
}

/// `gate` of `[hosts]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum GateKey {
    /// Those that are there.
    Live,
    /// Those that were ever there.
    Seen,
    /// Those in the list.
    Listed,
}

/// The repository with the tree files.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct GitKeys {
    /// The repository: ssh, https or a local path, such as "git@git.example.com:ops/trees.git".
    ///
    /// Not set: commands that read the repository need it.
    #[schemars(example = &"git@git.example.com:ops/trees.git")]
    pub url: Option<String>,
    /// The branch that is deployed.
    ///
    /// Not set: the branch that the remote's HEAD names.
    #[schemars(example = &"main")]
    pub branch: Option<String>,
    /// The directory of the tree files in the repository; only files directly in it are read. Of a list, each is a
    /// layer over those before it.
    #[default(PathKey::One(".".to_owned()))]
    pub path: PathKey,
    /// The directory of the bare mirror.
    ///
    /// Not set: in the user's state directory, one for each repository.
    #[schemars(example = &"/var/lib/treekeeper/mirror")]
    pub mirror: Option<PathBuf>,
    /// "fast-forward" refuses a commit that does not descend from the deployed one, "any" accepts it.
    #[default(HistoryKey::FastForward)]
    pub history: HistoryKey,
    /// How often a failed fetch is repeated.
    #[default(git::RETRIES)]
    pub retries: u32,
    /// The pause before each retry.
    #[default(seconds(git::RETRY_PAUSE))]
    pub retry_pause: String,
    /// Variables that git gets beside the usual ones, such as ["GIT_TRACE"]; -v lists what it doesn't get.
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

/// Bytes, counts and times. The defaults fit most; what goes over a limit is refused before anything is written.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct LimitKeys {
    /// Of one tree file.
    #[default(ParseLimits::default().file_bytes)]
    pub file_bytes: usize,
    /// Of all tree files of a commit, and of what git may store.
    #[default(ReadLimits::default().total_bytes_max)]
    pub repository_bytes: u64,
    /// Of one line.
    #[default(ParseLimits::default().line_bytes)]
    pub line_bytes: usize,
    /// Of one tree.
    #[default(ParseLimits::default().znodes)]
    pub znodes: usize,
    /// Levels of a tree.
    #[default(ParseLimits::default().depth)]
    pub depth: usize,
    /// Of one path.
    #[default(ParseLimits::default().path_bytes)]
    pub path_bytes: usize,
    /// Of one znode's data; the default fits a server with the default jute.maxbuffer.
    #[default(ParseLimits::default().node_data_bytes)]
    pub node_data_bytes: usize,
    /// Of the names of one znode's children.
    #[default(ParseLimits::default().child_names_bytes)]
    pub child_names_bytes: usize,
    /// Of one transaction; a larger plan is applied in batches.
    #[default(BatchLimits::default().transaction_bytes_max)]
    pub transaction_bytes: usize,
    /// Of one transaction.
    #[default(BatchLimits::default().transaction_operations_max)]
    pub transaction_operations: usize,
    /// Of one batch.
    #[default(BatchLimits::default().batch_bytes_max)]
    pub batch_bytes: usize,
    /// How many errors are shown for each file.
    #[default(ParseLimits::default().diagnostics)]
    pub diagnostics: usize,
    /// How long to try to connect.
    #[default(seconds(SessionOptions::default().connect_timeout))]
    pub connect_timeout: String,
    /// Of one request to ZooKeeper.
    #[default(seconds(SessionOptions::default().request_timeout))]
    pub request_timeout: String,
    /// The session timeout to request from the servers.
    #[default(seconds(SessionOptions::default().session_timeout))]
    pub session_timeout: String,
    /// Of one git command.
    #[default(seconds(ProcessLimits::default().wall_max.unwrap_or_default()))]
    pub git_timeout: String,
    /// The memory that one git command or credential helper may write to; 0 is no limit.
    #[default(ProcessLimits::default().memory_bytes_max.unwrap_or_default())]
    pub git_memory_bytes: u64,
}

/// The delete budget: a plan that deletes more is refused until it is allowed once, with --allow-delete.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DeleteKeys {
    /// How many znodes one plan may delete.
    #[default(DeleteBudget::default().znodes_max)]
    pub znodes_max: usize,
    /// How much of one top-level znode a plan may delete, in percent, where that is more than 20 znodes; the same holds
    /// for properties.
    #[default(DeleteBudget::default().percent_max)]
    pub percent_max: usize,
    /// Top-level znodes, such as ["/kafka"], that may lose at their first sync what no file names.
    pub take_over: Vec<String>,
    /// Globs of znodes that are never deleted, such as ["/roles/**"]: * is within one name, ** is any number of names,
    /// also none. A repository can protect its own in its treekeeper.toml, and the list of the deployed commit holds
    /// too.
    pub protect: Vec<String>,
    /// Makes every sync delete the top-level znodes that an earlier commit defined and no file does now.
    pub prune_roots: bool,
}

/// Znodes that belong to applications. A repository can list its own in its treekeeper.toml.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct OwnershipKeys {
    /// Globs of znodes that, with all below them, are never read, created, changed, deleted or reported.
    pub ignore: Vec<String>,
    /// Globs of znodes that are created from git if they are absent, and never changed or deleted.
    pub create_only: Vec<String>,
}

/// Copies of overwritten znodes that git cannot give back, for `treekeeper restore`.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct BackupKeys {
    /// The size of all backups together; the oldest are deleted first, and 0 turns backups off.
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
}
