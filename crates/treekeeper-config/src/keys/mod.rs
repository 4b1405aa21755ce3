//! The keys of the configuration file. A key is one field.
//!
//! Its doc comment, its default and its example are the only source of its environment variable, `config example`,
//! `config show`, treekeeper.toml(5), the reference and the JSON Schema. A key without a default is an `Option` with an
//! example; a second paragraph says what holds while it is not set.
#![allow(
    rustdoc::broken_intra_doc_links,
    rustdoc::bare_urls,
    reason = "the comments are written for users, not for rustdoc"
)]

mod access;
mod agent;
mod auth;
mod fleet;
mod serve;
mod solr;
mod sync;

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_model::cluster::LockStyle;
use treekeeper_model::{AllowKind, Bump, Mount, OnDrift, Overlay};
use treekeeper_secrets::SecretNames;
use treekeeper_session::SessionOptions;

pub use access::*;
pub use agent::*;
pub use auth::*;
pub use fleet::*;
pub use serve::*;
pub use solr::*;
pub use sync::*;

/// Cluster and sync settings.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// The ZooKeeper connection string, with an optional chroot, such as "zk1:2181,zk2:2181/prod".
    #[default(SessionOptions::default().connect)]
    pub zookeeper: String,
    /// How .zkx files overlay .zk files: "merge" keeps the properties that an overlay does not set, and "replace"
    /// replaces whole znodes.
    pub overlay: Overlay,
    /// The lock style: "zktools", "kazoo" or "both". This key matters only alongside a legacy syncer; see
    /// docs/adopt/migration.md.
    pub lock: LockStyle,
    /// How long a sync waits for the lock.
    #[default = "0s"]
    pub lock_wait: String,
    /// Which commits change the cluster version: "commit" means every commit, and "tree" means only commits
    /// that change the tree. With "tree", editing a README triggers no deploy.
    pub bump: Bump,
    /// Makes every sync compare the tree, even if the newest commit is already deployed.
    pub repair: bool,
    /// How a sync handles drift: "keep" writes only the commit's changes, "overwrite" reverts the drift, "refuse"
    /// blocks a sync that would overwrite it, and "never-overwrite" is like "keep" but blocks a sync with a
    /// conflict.
    ///
    /// Not set: `on_drift` in the repository file, or else "keep".
    #[schemars(example = &"keep")]
    pub on_drift: Option<OnDrift>,
    /// The kinds of `[[allow]]` entries that this cluster accepts from commits: "reindex", "prune" and "delete".
    pub allow_from_git: Vec<AllowKind>,
    /// Mounts in addition to those in the repository file.
    pub mount: Vec<Mount>,
    /// Commands that run after a sync. Each entry has a command in `run`, and the `paths` whose changes
    /// trigger it. With `required = true`, the commit passes only if the command succeeds.
    pub after_sync: Vec<HookKeys>,
    /// Commands that receive the plan as JSON before the first write and can block the sync. Each entry has
    /// `run` and optional `paths`.
    pub before_sync: Vec<HookKeys>,
    /// The cluster's name in notifications, statuses and metrics.
    ///
    /// Not set: the connection string.
    #[schemars(example = &"production")]
    pub cluster: Option<String>,
    /// Recipients of notifications about deployments, blockers, drift and failures, each with a `command`, a `url`
    /// or `slack`.
    pub notify: Vec<NotifyKeys>,
    /// The programs that decrypt the [[encrypted]] files in the repository. Each [decrypt.NAME] section has
    /// `run`, and the `paths` that may hold the plaintext.
    pub decrypt: BTreeMap<String, DecryptKeys>,
    /// The promotion stages, in order. Each [[stage]] section has a `name`, and optionally `soak`, `timeout`,
    /// `approve`, `max_parallel`, `rollback_all`, `windows` and `freezes`.
    pub stage: Vec<StageKeys>,
    /// The clusters of a fleet. Each [clusters.NAME] section sets the cluster's `stage`, and overrides keys
    /// from the rest of this file.
    #[schemars(with = "BTreeMap<String, serde_json::Map<String, serde_json::Value>>")]
    pub clusters: BTreeMap<String, toml::Table>,
    pub git: GitKeys,
    pub hosts: HostsKeys,
    pub health: Option<HealthKeys>,
    pub solr: Option<SolrKeys>,
    pub roots: RootKeys,
    pub delete: DeleteKeys,
    pub ownership: OwnershipKeys,
    pub backup: BackupKeys,
    pub secrets: SecretNames,
    pub limits: LimitKeys,
    pub auth: AuthKeys,
    pub acl: AclKeys,
    pub serve: ServeKeys,
    pub agent: AgentKeys,
    pub commit_status: CommitStatusKeys,
    pub webhook: WebhookKeys,
}

impl Config {
    /// Parses a table of keys. It goes through text, so that the large deserializer of this type is compiled only once.
    pub(super) fn from_table(table: &toml::Table) -> Result<Config, toml::de::Error> {
        toml::from_str(&table.to_string())
    }

    /// Returns the files with tokens, secrets and certificates that it names.
    pub fn credential_files(&self) -> Vec<PathBuf> {
        let secrets = self.secret_places().filter_map(|place| match place {
            SecretPlace::File(file) => Some(file),
            SecretPlace::Env(_) => None,
        });
        let of_zookeeper = self
            .auth
            .tls
            .iter()
            .flat_map(|tls| [&tls.ca, &tls.certificate, &tls.key]);
        let of_serve = [
            &self.serve.tokens,
            &self.serve.tls.certificate,
            &self.serve.tls.key,
        ];
        secrets
            .chain(
                of_zookeeper
                    .chain(of_serve)
                    .chain(self.solr.iter().flat_map(|it| [&it.ca, &it.certificate, &it.key]))
                    .flatten(),
            )
            .cloned()
            .collect()
    }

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
        let oidc = self
            .serve
            .oidc
            .iter()
            .flat_map(|keys| [&keys.client_secret, &keys.session_secret]);
        let principals = self.acl.principals.values().flat_map(PrincipalKey::all);
        let principals = principals.filter_map(|identity| match identity {
            IdentityKey::Stored(place) => Some(place),
            IdentityKey::Written(_) => None,
        });

        others
            .into_iter()
            .chain(notify)
            .chain(oidc)
            .chain(self.solr.iter().flat_map(|keys| [&keys.credentials, &keys.token]))
            .flatten()
            .chain(principals)
    }
}
