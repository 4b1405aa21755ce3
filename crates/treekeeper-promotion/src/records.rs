//! The records that a ledger stores beside its verdicts and approvals.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use treekeeper_model::{Fragment, Phrase, Revision, ZnodePath, phrase};
use treekeeper_sync::gate::ADDITION_NEEDS_RETRY;

/// The number of digits of a tree's digest that are compared and stored.
const DIGEST_DIGITS: usize = 32;

/// The record that a commit is not promoted further because of one cluster; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    pub commit: Revision,
    pub cluster: String,
    pub cause: Cause,
    /// The digest of the commit's tree for that cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tree: Option<String>,
    /// The start of the commit's failed change, while that change must stay out of the stage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Revision>,
    /// The configsets of the commit whose reload Solr has refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_configsets: Vec<ZnodePath>,
    /// The commit that the whole stage was rolled back to, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stage_target: Option<Revision>,
}

/// The cause of a rejection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Cause {
    RolledBack,
    /// The commit's files have an error, so it was never deployed there.
    Invalid {
        reason: String,
        at: Timestamp,
    },
    /// The commit has the same tree as a failed commit.
    SameTree {
        failed: Revision,
    },
    /// The commit has every edit of a failed change that was rolled back.
    SameChange {
        description: String,
    },
    /// An operator has rejected the commit.
    Withdrawn {
        by: String,
        reason: Option<String>,
    },
    /// The commit has the same tree as a commit that an operator has rejected.
    SameAsWithdrawn {
        withdrawn: Revision,
    },
    /// A newer commit restored the previous tree during the watch.
    Reverted {
        by: Revision,
    },
    #[serde(other)]
    Failed,
}

/// A cluster's claim that it is about to deploy a commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    pub commit: Revision,
    pub cluster: String,
}

impl Fragment for Rejection {
    /// Appends a sentence without its subject, the commit.
    fn append_to(&self, start: Phrase) -> Phrase {
        let cluster = Phrase::clusters(&[&self.cluster]);
        let predicate = match &self.cause {
            Cause::Failed => phrase!("failed in {}", cluster),
            Cause::RolledBack => phrase!("was rolled back in {}", cluster),
            Cause::Invalid { reason, .. } => phrase!("failed in {}: {}", cluster, reason),
            Cause::SameTree { failed } => {
                phrase!("has the same tree as {}, which failed in {}", failed, cluster)
            }
            Cause::SameChange { description } => {
                phrase!(
                    "still contains {}, which failed in {}; {}",
                    description,
                    cluster,
                    ADDITION_NEEDS_RETRY
                )
            }
            Cause::Withdrawn { by, reason: None } => phrase!("was rejected by {}", by),
            Cause::Withdrawn {
                by,
                reason: Some(reason),
            } => phrase!("was rejected by {}: {}", by, reason),
            Cause::SameAsWithdrawn { withdrawn } => {
                phrase!(
                    "has the same tree for {} as {}, which was rejected",
                    cluster,
                    withdrawn
                )
            }
            Cause::Reverted { by } => phrase!("was reverted by {} before it passed in {}", by, cluster),
        };
        start.then(&predicate.printable())
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&phrase!("{}", self))
    }
}

/// Returns the part of a tree's digest that is compared.
pub fn short_digest(digest: &str) -> String {
    format!("{digest:.DIGEST_DIGITS$}")
}
