//! The description of the merge base that a plan was made against, in place of a cluster.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::subjects::named_commit;
use treekeeper_model::{Phrase, Revision, SpanKind};
use treekeeper_sync::operation::{Outcome, Receipt};

/// The merge base of a pull request, as reported with a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BaseReport {
    pub commit: Revision,
    /// Safe to print.
    pub subject: Option<String>,
    /// Why its files are invalid, so that there is no plan.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// The encrypted files that the commit adds, changes or removes.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub encrypted_changes: BTreeSet<String>,
}

/// The commits of a pull request.
#[derive(Clone, Debug)]
pub struct ReviewedCommits {
    pub base: BaseReport,
    pub head: Revision,
    /// The subject of the head; safe to print.
    pub subject: Option<String>,
    /// The working tree that is planned instead of the head.
    pub directory: Option<String>,
    /// The ids of the copies of the base and of the head, which the plan reads.
    pub copies: [String; 2],
}

impl BaseReport {
    /// Returns whether the commit differs in a way that the plan cannot show.
    pub(crate) fn has_unplanned_changes(&self) -> bool {
        self.fault.is_some() || !self.encrypted_changes.is_empty()
    }

    /// Returns the short id with the subject; safe to print.
    pub fn name(&self) -> String {
        named_commit(self.commit.as_str(), self.subject.as_deref())
    }
}

impl ReviewedCommits {
    /// Returns whether a commit is compared with itself.
    pub fn is_own_base(&self) -> bool {
        self.head == self.base.commit && self.directory.is_none()
    }

    /// Replaces the copies in a receipt by the commits that they stand for.
    pub fn rename(&self, receipt: &mut Receipt) {
        receipt.revision = Some(self.head.clone());
        receipt.fetched.subject.clone_from(&self.subject);
        receipt.fetched.branch = None;
        if let Outcome::Failed(failure) = &mut receipt.outcome {
            failure.message = self.with_real_ids(&failure.message);
        }
    }

    /// Returns a message about the copies as one about the commits.
    pub fn with_real_ids(&self, message: &Phrase) -> Phrase {
        let real = [&self.base.commit, &self.head];
        message.replacing(|text, kind| {
            let place = self
                .copies
                .iter()
                .position(|copy| *kind == SpanKind::Commit(copy.clone()))?;
            let digits = text.len();
            Some(format!("{:.digits$}", real[place]).into())
        })
    }
}
