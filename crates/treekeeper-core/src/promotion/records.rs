//! The records that a ledger stores beside its verdicts and approvals.

use std::fmt;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::subjects::Subjects;
use treekeeper_model::{Revision, printable};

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
}

/// The commits behind a failure: those since the last good commit that have changed the cluster's tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FailedChange {
    /// The last good commit.
    pub since: Revision,
    /// The commit whose deployment has failed.
    pub failed: Revision,
    /// Oldest first; empty if git could not be read.
    pub commits: Vec<Revision>,
    /// How many further commits are not listed.
    pub omitted: usize,
    /// The subjects of the first commits.
    pub subjects: Subjects,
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
    /// The commit has the whole of a failed change that was rolled back, and changes nothing near it.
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

impl FailedChange {
    /// How many commits a message names.
    pub const NAMED_MAX: usize = 3;

    /// Returns the change that these commits have made.
    pub fn new(since: &Revision, failed: &Revision, commits: Vec<Revision>) -> FailedChange {
        FailedChange {
            since: since.clone(),
            failed: failed.clone(),
            commits,
            omitted: 0,
            subjects: Subjects::default(),
        }
    }

    /// Names the first commits and counts the others, unless the failed commit is the only one; safe to print.
    pub fn origin(&self) -> Option<String> {
        if self.commits.iter().all(|commit| *commit == self.failed) {
            return None;
        }

        let named: Vec<String> = self
            .commits
            .iter()
            .take(Self::NAMED_MAX)
            .map(|commit| self.subjects.name(commit.as_str()))
            .collect();
        Some(match self.commits.len() + self.omitted - named.len() {
            0 => named.join(", "),
            more => format!("{} and {more} more", named.join(", ")),
        })
    }

    /// Returns the end of a sentence about the failure, which is empty if there is no [`FailedChange::origin`].
    pub fn clause(&self) -> String {
        self.origin()
            .map(|origin| format!("; the change comes from {origin}"))
            .unwrap_or_default()
    }

    pub(super) fn truncate(&mut self, commits_max: usize) {
        self.omitted += self.commits.len().saturating_sub(commits_max);
        self.commits.truncate(commits_max);
    }
}

impl fmt::Display for Rejection {
    /// Writes a sentence without its subject, the commit.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cluster = printable(&self.cluster);
        match &self.cause {
            Cause::Failed => write!(formatter, "failed in {cluster}"),
            Cause::RolledBack => write!(formatter, "was rolled back in {cluster}"),
            Cause::Invalid { reason, .. } => write!(formatter, "failed in {cluster}: {}", printable(reason)),
            Cause::SameTree { failed } => write!(
                formatter,
                "has the same tree as {failed:.12}, which failed in {cluster}"
            ),
            Cause::SameChange { description } => write!(
                formatter,
                "still has {}, which failed in {cluster}",
                printable(description)
            ),
            Cause::Withdrawn { by, reason } => {
                let reason = reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
                write!(
                    formatter,
                    "was rejected by {}",
                    printable(&format!("{by}{reason}"))
                )
            }
            Cause::SameAsWithdrawn { withdrawn } => write!(
                formatter,
                "has the same tree for {cluster} as {withdrawn:.12}, which was rejected"
            ),
            Cause::Reverted { by } => write!(
                formatter,
                "was reverted by {by:.12} before it passed in {cluster}"
            ),
        }
    }
}

/// Returns the part of a tree's digest that is compared.
pub fn short_digest(digest: &str) -> String {
    format!("{digest:.DIGEST_DIGITS$}")
}
