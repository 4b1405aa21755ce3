//! The keys of the configuration file.

use std::path::PathBuf;

use super::sync_keys::{BackupKeys, DeleteKeys, HookKeys, OwnershipKeys};
use serde::Deserialize;
use treekeeper_core::model::cluster::LockStyle;
use treekeeper_core::model::{Bump, Layers, Mount, OnDrift, Overlay};
use treekeeper_core::notification::{Event, Until};

/// The configuration file.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// `HOST:PORT[,...][/chroot]`.
    pub zookeeper: Option<String>,
    pub overlay: Option<Overlay>,
    pub lock: Option<LockStyle>,
    /// Such as `30s`.
    pub lock_wait: Option<String>,
    /// Which commits change the version in `/hosts`.
    pub bump: Option<Bump>,
    /// Makes every sync run as with `--repair`.
    pub repair: bool,
    /// What a sync does with drift.
    pub on_drift: Option<OnDrift>,
    pub git: GitKeys,
    pub hosts: HostsKeys,
    /// What is mounted beside the repository's own mounts.
    pub mount: Vec<Mount>,
    /// Commands that run after syncs.
    pub after_sync: Vec<HookKeys>,
    /// Commands that may refuse a sync.
    pub before_sync: Vec<HookKeys>,
    pub ownership: OwnershipKeys,
    pub backup: BackupKeys,
    pub roots: RootKeys,
    /// The delete budget.
    pub delete: DeleteKeys,
    pub secrets: SecretKeys,
    pub limits: LimitKeys,
    /// Identity and credentials.
    pub auth: AuthKeys,
    /// The daemon.
    pub serve: ServeKeys,
    pub agent: AgentKeys,
    pub webhook: WebhookKeys,
    /// The cluster's name in notifications, statuses and metrics.
    pub cluster: Option<String>,
    /// Who is notified.
    pub notify: Vec<NotifyKeys>,
    pub commit_status: CommitStatusKeys,
}

impl Config {
    /// Returns every place where a secret is stored.
    pub fn secret_places(&self) -> impl Iterator<Item = &SecretPlace> {
        let notify = self.notify.iter().flat_map(|keys| [&keys.secret, &keys.slack]);
        let others = [
            &self.auth.digest,
            &self.auth.sasl,
            &self.webhook.secret,
            &self.webhook.previous,
            &self.commit_status.token,
        ];
        others.into_iter().chain(notify).flatten()
    }
}

/// `[roots]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RootKeys {
    /// Top-level znodes that tree files may define although running systems are known to write there.
    pub allow: Vec<String>,
}

/// `[hosts]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HostsKeys {
    /// The top-level znode whose `version` hosts follow.
    pub path: Option<String>,
    /// Which hosts a sync waits for.
    pub gate: Option<GateKey>,
    /// How long a sync waits for a missing host, such as `24h`.
    pub missing_after: Option<String>,
    /// The fewest hosts that must be there.
    pub min: Option<usize>,
    /// The hosts, for `gate = "listed"`.
    pub list: Vec<String>,
    /// The hosts that deploy a version first: names or roles.
    pub canary: Vec<String>,
    /// How long they must run it before the others deploy it, such as `10m`.
    pub soak: Option<String>,
}

/// `gate` of `[hosts]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GateKey {
    /// Those that are there.
    Live,
    /// Those that were ever there.
    Seen,
    /// Those in the list.
    Listed,
}

/// `[serve]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ServeKeys {
    /// Where to listen, such as `127.0.0.1:7070`.
    pub listen: Option<String>,
    /// How often git is asked, such as `60s`.
    pub poll: Option<String>,
    /// How often the tree is compared with the deployed commit, such as `15m`.
    pub rescan: Option<String>,
    /// How long git may be silent before nothing is healed any more, such as `15m`.
    pub stale_max: Option<String>,
    /// The session timeout to request from the servers, such as `10s`.
    pub session_timeout: Option<String>,
    pub sync: Option<SyncKey>,
    pub drift: Option<DriftKey>,
    /// The file that says whose requests are answered: lines of `name role sha256`.
    pub tokens: Option<PathBuf>,
    /// Names by which browsers and programs reach it, beside its address.
    pub hosts: Vec<String>,
    /// Allows an address that other machines can reach without TLS: behind a proxy that has it.
    pub allow_plaintext: bool,
    pub metrics: Option<MetricsKey>,
    /// Its certificate: without one it speaks plain HTTP.
    pub tls: ServeTlsKeys,
}

/// `[serve.tls]`: PEM files.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ServeTlsKeys {
    /// The certificate, and those that it is signed by.
    pub certificate: Option<PathBuf>,
    pub key: Option<PathBuf>,
}

/// `metrics` of `[serve]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MetricsKey {
    /// For whoever has a token.
    Token,
    /// For everybody.
    Open,
}

/// `sync` of `[serve]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SyncKey {
    Auto,
    Manual,
}

/// `drift` of `[serve]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DriftKey {
    Off,
    Report,
    Heal,
}

/// `[agent]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AgentKeys {
    /// The name of the host's node; the machine's by default.
    pub host: Option<String>,
    pub role: Option<String>,
    /// Where the agent keeps the deployed version and its status.
    pub run_directory: Option<PathBuf>,
    /// The program that deploys a version, and its arguments.
    pub deploy: Vec<String>,
    /// What runs after it.
    pub after: Vec<String>,
    /// Such as `10m`.
    pub timeout: Option<String>,
    /// Hosts with the same lock deploy one at a time, such as `/shop`.
    pub lock: Option<String>,
    /// How often a failed deploy is tried again; 0 by default.
    pub retries: Option<u32>,
    /// The pause before the first retry, doubled before each further one.
    pub retry_pause: Option<String>,
    pub on_failure: Option<OnFailureKey>,
    /// How many hosts may deploy at once: a number, or a percentage of all.
    pub max_parallel: Option<CountKey>,
    /// The session timeout to request from the servers: how long a dead host counts as alive.
    pub session_timeout: Option<String>,
    /// Where Prometheus is answered, such as `127.0.0.1:9110`.
    pub metrics: Option<String>,
    /// Files that are made of the tree.
    pub file: Vec<FileKeys>,
}

/// A number, or a text such as `25%`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum CountKey {
    Number(usize),
    Text(String),
}

/// `[[agent.file]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileKeys {
    /// The file to write.
    pub path: PathBuf,
    /// The znode that it is made of.
    pub from: String,
    pub format: Option<FormatKey>,
    /// The template, for the format `template`.
    pub template: Option<PathBuf>,
    /// What accepts or refuses a new file before it takes its place: `{path}` is where it is.
    #[serde(default)]
    pub check: Vec<String>,
    /// What runs after the file has changed.
    #[serde(default)]
    pub reload: Vec<String>,
    /// Permissions in octal, such as `0640`; by default a file keeps those that it has.
    pub mode: Option<String>,
}

/// `format` of `[[agent.file]]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FormatKey {
    Json,
    Properties,
    Env,
    Template,
}

/// `on_failure` of `[agent]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnFailureKey {
    Stop,
    Report,
}

/// `[webhook]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct WebhookKeys {
    /// Where the secret is stored.
    pub secret: Option<SecretPlace>,
    /// The one before it, while it is being replaced.
    pub previous: Option<SecretPlace>,
}

/// One of `[[notify]]`: a command, an address or Slack.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NotifyKeys {
    /// Its name in logs and metrics.
    pub name: Option<String>,
    /// A program and its arguments: it reads JSON on standard input.
    pub command: Vec<String>,
    /// Where JSON is posted to.
    pub url: Option<String>,
    /// What requests to `url` are signed with.
    pub secret: Option<SecretPlace>,
    /// Where the address of a webhook of Slack, or of a program that takes the same, is stored.
    pub slack: Option<SecretPlace>,
    /// What it is notified of; everything by default.
    pub events: Option<Vec<Event>>,
}

/// `[commit_status]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CommitStatusKeys {
    pub forge: Option<ForgeKey>,
    /// Where the forge's API is.
    pub url: Option<String>,
    /// Where the token is stored.
    pub token: Option<SecretPlace>,
    /// Such as `owner/name`.
    pub repository: Option<String>,
    /// When a commit is a success.
    pub success: Option<Until>,
    /// Where a click on the status leads.
    pub link: Option<String>,
}

/// `forge` of `[commit_status]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ForgeKey {
    GitHub,
    GitLab,
    Gitea,
    Forgejo,
    Bitbucket,
}

/// `[git]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct GitKeys {
    pub url: Option<String>,
    pub branch: Option<String>,
    /// The directory of the tree files in the repository, or several, each a layer over those before it.
    pub path: Option<PathKey>,
    pub mirror: Option<PathBuf>,
    /// `fast-forward` or `any`.
    pub history: Option<HistoryKey>,
    /// Retries of a failed fetch; 3 by default.
    pub retries: Option<u32>,
    /// The pause before each retry; `3s` by default.
    pub retry_pause: Option<String>,
    /// Environment variables for git that it doesn't get otherwise, such as `GIT_TRACE`.
    pub environment: Vec<String>,
}

/// `path` of `[git]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HistoryKey {
    /// A commit must descend from the deployed one.
    FastForward,
    /// Any commit is accepted.
    Any,
}

/// `[secrets]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SecretKeys {
    /// Substrings of property names, added to the built-in list.
    pub names: Vec<String>,
}

/// `[limits]`: bytes and counts.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LimitKeys {
    /// Per tree file.
    pub file_bytes: Option<usize>,
    /// All tree files of a commit together; also what git may store.
    pub repository_bytes: Option<u64>,
    /// Per line.
    pub line_bytes: Option<usize>,
    /// Per tree.
    pub znodes: Option<usize>,
    /// Levels of a tree.
    pub depth: Option<usize>,
    pub path_bytes: Option<usize>,
    /// Per znode.
    pub node_data_bytes: Option<usize>,
    /// Names of one znode's children, together.
    pub child_names_bytes: Option<usize>,
    pub transaction_bytes: Option<usize>,
    pub transaction_operations: Option<usize>,
    /// Per batch, for a plan that does not fit into one transaction.
    pub batch_bytes: Option<usize>,
    /// Diagnostics shown per file.
    pub diagnostics: Option<usize>,
    /// How long to try to connect, such as `30s`.
    pub connect_timeout: Option<String>,
    /// Per ZooKeeper request.
    pub request_timeout: Option<String>,
    /// The session timeout to request from the servers.
    pub session_timeout: Option<String>,
    /// Per git command.
    pub git_timeout: Option<String>,
    /// Address space of one git command; 0 for no limit.
    pub git_memory_bytes: Option<u64>,
}

/// `[auth]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AuthKeys {
    pub tls: Option<TlsKeys>,
    /// The `digest` scheme: where `user:password` is stored.
    pub digest: Option<SecretPlace>,
    /// SASL DIGEST-MD5: where `user:password` is stored.
    pub sasl: Option<SecretPlace>,
    /// Allows sending credentials in the clear to other machines.
    pub allow_plaintext: bool,
    /// The ACL of new znodes; by default that of their parent.
    pub acl: Option<AclKey>,
}

/// `[auth.tls]`: PEM files.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsKeys {
    /// Authorities that sign the servers' certificates.
    pub ca: Option<PathBuf>,
    /// The client's certificate chain.
    pub certificate: Option<PathBuf>,
    /// The client's private key.
    pub key: Option<PathBuf>,
}

/// Where a secret is stored.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum SecretPlace {
    File(PathBuf),
    /// An environment variable.
    Env(String),
}

/// `acl`: a word or a list of entries.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum AclKey {
    Word(AclWord),
    /// Entries such as `world:anyone:r`.
    Entries(Vec<String>),
}

/// `acl`, if it is a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AclWord {
    /// The ACL of the parent.
    Inherit,
    /// Everyone may do everything, as with the original.
    Open,
    /// Only treekeeper's own identity.
    Creator,
}
