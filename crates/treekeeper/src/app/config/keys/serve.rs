//! The keys of `treekeeper serve`, its webhooks and its notifications.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_core::notification::{Event, Until};
use treekeeper_core::reconciler::{Drift, Schedule, Syncing};

use super::auth::SecretPlace;
use crate::app::duration::seconds;

/// The daemon, `treekeeper serve`.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ServeKeys {
    /// Where the daemon answers HTTP; port 0 takes a free one.
    #[default = "127.0.0.1:7070"]
    pub listen: String,
    /// How often git is asked for a new commit; a webhook makes a push live at once.
    #[default(seconds(Schedule::default().poll))]
    pub poll: String,
    /// How often the tree is compared with the deployed commit.
    #[default(seconds(Schedule::default().rescan))]
    pub rescan: String,
    /// How long git may be silent before nothing is healed any more.
    #[default(seconds(Schedule::default().stale_max))]
    pub stale_max: String,
    /// The session timeout to request from the servers: a replica that dies is replaced after it.
    #[default = "10s"]
    pub session_timeout: String,
    /// "auto" deploys each new commit, "manual" plans it and waits for a sync.
    pub sync: Syncing,
    /// What is done about changes that others make: "off", "report", or "heal", which reverts them.
    pub drift: Drift,
    /// The file that says whose requests are answered; `treekeeper token new` makes its lines.
    ///
    /// Not set: this machine may read, and nobody may do more.
    #[schemars(example = &"/etc/treekeeper/tokens")]
    pub tokens: Option<PathBuf>,
    /// Names by which browsers and programs reach the daemon, beside its address: ["treekeeper.example.com"].
    pub hosts: Vec<String>,
    /// Allows an address that other machines can reach without TLS: behind a proxy that has it.
    pub allow_plaintext: bool,
    /// The path below which a reverse proxy shows the dashboard; without it, the header X-Forwarded-Prefix counts.
    #[schemars(example = &"/treekeeper")]
    pub base_path: Option<String>,
    /// Who may read /metrics: "token" is whoever has one, "open" everybody.
    #[default(MetricsKey::Token)]
    pub metrics: MetricsKey,
    pub tls: ServeTlsKeys,
}

/// TLS of the daemon, with PEM files; they are read again when they change.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ServeTlsKeys {
    /// The daemon's certificate, and those that it is signed by.
    ///
    /// Not set: plain HTTP.
    #[schemars(example = &"/etc/treekeeper/serve.pem")]
    pub certificate: Option<PathBuf>,
    /// Its private key.
    ///
    /// Not set: plain HTTP.
    #[schemars(example = &"/etc/treekeeper/serve.key")]
    pub key: Option<PathBuf>,
}

/// `metrics` of `[serve]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MetricsKey {
    /// Whoever has a token.
    Token,
    /// Everybody.
    Open,
}

/// Webhooks of the git server, which make a push live at once.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct WebhookKeys {
    /// Where the secret is that the git server signs its webhooks with; at least 16 bytes.
    ///
    /// Not set: no webhook is accepted.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/webhook".into()))]
    pub secret: Option<SecretPlace>,
    /// Where the secret before it is, while it is being replaced.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/webhook.old".into()))]
    pub previous: Option<SecretPlace>,
}

/// One of `[[notify]]`: a command, an address or Slack.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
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

/// What the code host shows beside a commit: whether it is deployed.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CommitStatusKeys {
    /// The kind of the code host: "github", "gitlab", "gitea", "forgejo" or "bitbucket".
    ///
    /// Not set: no statuses.
    #[schemars(example = &"github")]
    pub forge: Option<ForgeKey>,
    /// Where its API is.
    ///
    /// Not set: the forge's own address.
    #[schemars(example = &"https://git.example.com")]
    pub url: Option<String>,
    /// Where the token for it is.
    ///
    /// Not set: statuses need it.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/forge".into()))]
    pub token: Option<SecretPlace>,
    /// The repository's name there.
    ///
    /// Not set: the one that git.url names.
    #[schemars(example = &"ops/trees")]
    pub repository: Option<String>,
    /// When a commit is a success: once the hosts run it, or once the tree has it.
    pub success: Until,
    /// Where a click on the status leads.
    #[schemars(example = &"https://treekeeper.example.com")]
    pub link: Option<String>,
}

/// `forge` of `[commit_status]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ForgeKey {
    GitHub,
    GitLab,
    Gitea,
    Forgejo,
    Bitbucket,
}
