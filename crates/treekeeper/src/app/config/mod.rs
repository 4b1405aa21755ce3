//! The configuration: the keys of `treekeeper.toml`, their defaults, and where each value comes from.
//!
//! Unknown keys are errors. The file never holds secrets: it names a file or an environment variable that
//! does. The working directory is never searched.

mod about;
mod catalogue;
mod defaults;
mod environment;
mod fault;
mod files;
mod keys;
mod layer;
mod origins;
mod overrides;
mod sync_keys;

pub use catalogue::{KeyEntry, Section, sections};
pub use defaults::{AGENT_RETRY_PAUSE, AGENT_SESSION_TIMEOUT, LISTEN};
pub use environment::{all_set as variables_set, unknown as variables_unknown};
pub use files::{ACL_HINT, auth, read, read_text, searched};
pub use keys::{
    AclKey, AclWord, AgentKeys, AuthKeys, CommitStatusKeys, Config, CountKey, DriftKey, FileKeys, ForgeKey,
    FormatKey, GateKey, GitKeys, HistoryKey, HostsKeys, LimitKeys, MetricsKey, NotifyKeys, OnFailureKey,
    PathKey, RootKeys, SecretKeys, SecretPlace, ServeKeys, ServeTlsKeys, SyncKey, TlsKeys, WebhookKeys,
};
pub use origins::{ConfigReport, FileReport, Origin, ValueReport, report};
pub use overrides::{Environment, Overrides};
pub use sync_keys::{HookKeys, OwnershipKeys};
