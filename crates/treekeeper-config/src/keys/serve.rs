//! The keys of `treekeeper serve`, its webhooks and its notifications.

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_reconciler::{Drift, Schedule, Syncing};
use treekeeper_report::notification::{Event, Until};
use treekeeper_sync::action::Role;

use super::auth::SecretPlace;
use crate::duration::seconds;

/// The daemon, `treekeeper serve`.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ServeKeys {
    /// The address to listen on; port 0 picks a free one.
    #[default = "127.0.0.1:7070"]
    pub listen: String,
    /// How often to fetch from git; a webhook triggers a fetch immediately.
    #[default(seconds(Schedule::default().poll))]
    pub poll: String,
    /// How often the tree is compared with the deployed commit.
    #[default(seconds(Schedule::default().rescan))]
    pub rescan: String,
    /// How long git may be unreachable before self-healing is suspended.
    #[default(seconds(Schedule::default().stale_max))]
    pub stale_max: String,
    /// The ZooKeeper session timeout, which is also the failover time between replicas.
    #[default = "10s"]
    pub session_timeout: String,
    /// The sync policy: "auto" deploys each new commit, and "manual" plans it and waits for a sync action.
    pub sync: Syncing,
    /// How to handle drift: "off" disables drift detection, "report" reports drift, and "heal" reverts it.
    pub drift: Drift,
    /// The file of access tokens; `treekeeper token new` creates its lines.
    ///
    /// Not set: the dashboard and API are read-only and local.
    #[schemars(example = &"/etc/treekeeper/tokens")]
    pub tokens: Option<PathBuf>,
    /// Host names to accept in requests, in addition to the listen address: ["treekeeper.example.com"].
    pub hosts: Vec<String>,
    /// Allows plain HTTP on a non-loopback address, when a proxy terminates TLS.
    pub allow_plaintext: bool,
    /// The path prefix of the dashboard behind a reverse proxy.
    ///
    /// Not set: the X-Forwarded-Prefix header is used.
    #[schemars(example = &"/treekeeper")]
    pub base_path: Option<String>,
    /// The daemon's external URL, used in the commands that notifications and the dashboard suggest.
    ///
    /// Not set: notifications omit the server, and the dashboard uses the URL in the browser.
    #[schemars(example = &"https://treekeeper.example.com")]
    pub url: Option<String>,
    /// Who can read /metrics: "token" requires a token, and "open" allows anyone.
    #[default(MetricsKey::Token)]
    pub metrics: MetricsKey,
    pub tls: ServeTlsKeys,
    pub oidc: Option<OidcKeys>,
}

/// Single sign-on with OpenID Connect, for the dashboard and the API.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct OidcKeys {
    /// The provider's issuer URL, exactly as in its tokens.
    ///
    /// Not set: no single sign-on.
    #[schemars(example = &"https://login.example.com/realms/ops")]
    pub issuer: Option<String>,
    /// The client ID that is registered with the provider.
    ///
    /// Not set: no single sign-on.
    #[schemars(example = &"treekeeper")]
    pub client_id: Option<String>,
    /// The file or environment variable with the client's secret.
    ///
    /// Not set: a public client.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/oidc-client".into()))]
    pub client_secret: Option<SecretPlace>,
    /// The file or environment variable with the session secret, which must be at least 32 bytes long. Use
    /// the same secret on every replica.
    ///
    /// Not set: no single sign-on.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/oidc-session".into()))]
    pub session_secret: Option<SecretPlace>,
    /// The redirect URL that is registered with the provider.
    ///
    /// Not set: /login/callback at the address that the browser uses.
    #[schemars(example = &"https://treekeeper.example.com/login/callback")]
    pub redirect_url: Option<String>,
    /// The scopes to request in addition to openid; Okta and Dex need "groups" to send groups.
    #[default(vec!["profile".to_owned(), "email".to_owned()])]
    pub scopes: Vec<String>,
    /// The claim that identifies a user in the audit log.
    ///
    /// Not set: the first of email, preferred_username and sub.
    #[schemars(example = &"upn")]
    pub name_claim: Option<String>,
    /// Rules that grant roles. Each [[serve.oidc.rule]] section has `claims` and `role`; a rule for CI also
    /// has `issuer` and `audience`. Without a matching rule, access is denied.
    pub rule: Vec<OidcRuleKeys>,
}

/// A rule that grants a role.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OidcRuleKeys {
    /// The claims that a token must have: { groups = "zk-admins" }.
    pub claims: BTreeMap<String, ClaimKey>,
    pub role: Role,
    /// An additional issuer. Its tokens are accepted only by the API.
    pub issuer: Option<String>,
    /// The audience of the tokens; `client_id` by default.
    pub audience: Option<String>,
    /// Limits the role to the clusters of these stages.
    pub stages: Option<Vec<String>>,
    /// Allows `email` to match even if the provider sends no `email_verified`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_unverified_email: bool,
}

/// The value that a claim must have.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a string, an integer or a boolean; use one rule for each alternative"
)]
pub enum ClaimKey {
    Text(String),
    Integer(i64),
    Boolean(bool),
}

impl ClaimKey {
    /// Returns it as the text that tokens are compared with.
    pub fn text(&self) -> String {
        match self {
            ClaimKey::Text(text) => text.clone(),
            ClaimKey::Integer(number) => number.to_string(),
            ClaimKey::Boolean(is_set) => is_set.to_string(),
        }
    }
}

/// TLS for the daemon, with PEM files that are reloaded when they change.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ServeTlsKeys {
    /// The daemon's certificate chain.
    ///
    /// Not set: plain HTTP.
    #[schemars(example = &"/etc/treekeeper/serve.pem")]
    pub certificate: Option<PathBuf>,
    /// The certificate's private key.
    ///
    /// Not set: plain HTTP.
    #[schemars(example = &"/etc/treekeeper/serve.key")]
    pub key: Option<PathBuf>,
}

/// The access policy for /metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MetricsKey {
    /// Requires a token.
    Token,
    /// Allows anyone.
    Open,
}

/// Webhooks from the git server, which trigger a fetch immediately.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct WebhookKeys {
    /// The file or environment variable with the webhook secret, which must be at least 16 bytes long.
    ///
    /// Not set: all webhooks are rejected.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/webhook".into()))]
    pub secret: Option<SecretPlace>,
    /// The previous webhook secret, which is still accepted during a rotation.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/webhook.old".into()))]
    pub previous: Option<SecretPlace>,
}

/// A recipient of notifications: a command, a URL or Slack.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct NotifyKeys {
    /// The recipient's name in logs and metrics.
    pub name: Option<String>,
    /// A program with its arguments, which receives JSON on standard input.
    pub command: Vec<String>,
    /// A URL that receives JSON in a POST request.
    pub url: Option<String>,
    /// The secret that signs requests to `url`.
    pub secret: Option<SecretPlace>,
    /// The file or environment variable with the URL of a Slack-compatible incoming webhook.
    pub slack: Option<SecretPlace>,
    /// The events to send; all by default.
    pub events: Option<Vec<Event>>,
}

/// Commit statuses, which show on the code host whether a commit is deployed.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CommitStatusKeys {
    /// The code host: "github", "gitlab", "gitea", "forgejo" or "bitbucket".
    ///
    /// Not set: no commit statuses.
    #[schemars(example = &"github")]
    pub forge: Option<ForgeKey>,
    /// The URL of the code host's API.
    ///
    /// Not set: the code host's public address.
    #[schemars(example = &"https://git.example.com")]
    pub url: Option<String>,
    /// The file or environment variable with the API token.
    ///
    /// Not set: commit statuses cannot be sent.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/forge".into()))]
    pub token: Option<SecretPlace>,
    /// The repository, as owner/name.
    ///
    /// Not set: taken from git.url.
    #[schemars(example = &"ops/trees")]
    pub repository: Option<String>,
    /// When a commit is marked successful: after the hosts converge, or as soon as the tree is synced.
    pub success: Until,
    /// The URL that the status links to.
    #[schemars(example = &"https://treekeeper.example.com")]
    pub link: Option<String>,
}

/// The code host that receives commit statuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ForgeKey {
    GitHub,
    GitLab,
    Gitea,
    Forgejo,
    Bitbucket,
}
