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

mod agent;
mod auth;
mod serve;
mod sync;

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_core::model::cluster::LockStyle;
use treekeeper_core::model::{Bump, Mount, OnDrift, Overlay};

use crate::zk::SessionOptions;

pub use agent::*;
pub use auth::*;
pub use serve::*;
pub use sync::*;

/// The cluster, and how it is synced.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// The servers, and a chroot if there is one: "zk1:2181,zk2:2181/prod".
    #[default(SessionOptions::default().connect)]
    pub zookeeper: String,
    /// How .zkx files overlay .zk files: "merge" keeps the properties that an overlay doesn't name, "replace" replaces
    /// entire znodes, as zc.zkdeployment does.
    pub overlay: Overlay,
    /// Which other syncers the lock excludes: "zktools" (zc.zkdeployment up to 0.14), "kazoo" (from 0.14.1) or "both".
    pub lock: LockStyle,
    /// How long a sync waits for the lock.
    #[default = "0s"]
    pub lock_wait: String,
    /// Which commits move the hosts: "commit" is each, "tree" only those that change the tree, so that no host deploys
    /// when a README is edited.
    pub bump: Bump,
    /// Makes every sync compare the tree, also when the newest commit is deployed already.
    pub repair: bool,
    /// What a sync does with drift: "overwrite" reverts it, "keep" writes only what the commit changed, and "refuse"
    /// stops instead of overwriting it.
    ///
    /// Not set: "overwrite", and "keep" for a daemon that reports drift.
    #[schemars(example = &"keep")]
    pub on_drift: Option<OnDrift>,
    /// Directories and files of the repository that are znodes as they are, beside those that its own treekeeper.toml
    /// mounts.
    pub mount: Vec<Mount>,
    /// Commands that run after syncs, each with `run` and the `paths` whose changes it is for.
    pub after_sync: Vec<HookKeys>,
    /// Commands that get the plan as JSON before the first write and may refuse it, each with `run` and optional
    /// `paths`.
    pub before_sync: Vec<HookKeys>,
    /// The cluster's name in notifications, statuses and metrics.
    ///
    /// Not set: the connection string.
    #[schemars(example = &"production")]
    pub cluster: Option<String>,
    /// Who is notified of deployments, refusals, drift and failures: each has a `command`, a `url` or `slack`.
    pub notify: Vec<NotifyKeys>,
    pub git: GitKeys,
    pub hosts: HostsKeys,
    pub roots: RootKeys,
    pub delete: DeleteKeys,
    pub ownership: OwnershipKeys,
    pub backup: BackupKeys,
    pub secrets: SecretKeys,
    pub limits: LimitKeys,
    pub auth: AuthKeys,
    pub serve: ServeKeys,
    pub agent: AgentKeys,
    pub commit_status: CommitStatusKeys,
    pub webhook: WebhookKeys,
}

impl Config {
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
            .chain(of_zookeeper.chain(of_serve).flatten())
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
        others.into_iter().chain(notify).flatten()
    }
}
