//! The drift of the live tree from the deployed commit, and the commit that serves as the baseline.

use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use treekeeper_model::cluster::{ClusterReading, Meaning};
use treekeeper_model::code::Code;
use treekeeper_model::{Fragment, Phrase, Revision, counted, phrase};
use treekeeper_plan::{Change, Counts};
use treekeeper_sync::operation::{OVERTAKEN, Outcome, Receipt};

/// The measured drift of the live tree from the deployed commit.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema)]
#[schemars(with = "Option<DriftCounts>")]
pub enum Drift {
    /// The number of znodes that differ.
    Known(Counts),
    Unknown(UnknownDrift),
}

/// Why the difference between the live tree and the deployed commit is unknown; it displays as the end of a sentence.
#[derive(Clone, Debug, PartialEq, Eq, strum::Display)]
pub enum UnknownDrift {
    /// No comparison has run yet.
    #[strum(to_string = "the tree has not been compared yet")]
    NotCompared,
    /// A sync has batches left.
    #[strum(to_string = "a sync is incomplete")]
    Incomplete,
    #[strum(to_string = "no commit is deployed")]
    NothingDeployed,
    /// There is no repository that could hold the commit.
    #[strum(to_string = "no repository is configured (--url)")]
    NoRepository,
    /// The commit would be refused.
    #[strum(to_string = "the deployed commit cannot be planned")]
    Unplannable,
    /// Reading failed for this reason; safe to print.
    #[strum(to_string = "{0}")]
    Failed(String),
    /// The repository does not have the commit, as after a force push; the message is safe to print.
    #[strum(to_string = "{0}")]
    Removed(String),
}

impl UnknownDrift {
    /// Returns the reason for a comparison that other syncs have overtaken.
    pub fn overtaken() -> UnknownDrift {
        UnknownDrift::Failed(OVERTAKEN.to_owned())
    }
}

impl Fragment for UnknownDrift {
    fn append_to(&self, phrase: Phrase) -> Phrase {
        match self {
            UnknownDrift::Failed(why) => phrase.then(&Phrase::quotation(why)),
            _ => phrase.words(&self.to_string()),
        }
    }
}

/// The drift counts in the JSON output.
#[derive(Serialize, JsonSchema)]
struct DriftCounts {
    changed: usize,
    missing: usize,
    extra: usize,
    /// The number of ACLs that differ from their rules, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    acls: Option<usize>,
}

impl Serialize for Drift {
    /// Writes the counts; nothing if they are unknown.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let counts = match self {
            Drift::Unknown(_) => None,
            Drift::Known(counts) => Some(DriftCounts {
                changed: counts.set,
                missing: counts.create,
                extra: counts.delete,
                acls: Some(counts.acl).filter(|count| *count > 0),
            }),
        };
        counts.serialize(serializer)
    }
}

impl Drift {
    /// Returns the drift that a plan of the deployed commit shows.
    pub fn measured(receipt: &Receipt) -> Drift {
        match (&receipt.outcome, &receipt.plan) {
            (Outcome::Planned, _) if receipt.is_overtaken => Drift::Unknown(UnknownDrift::overtaken()),
            (Outcome::Planned, Some(plan)) => Drift::of(&plan.changes, plan.acls.differing()),
            (Outcome::Failed(failure), _) if failure.code == Some(Code::NO_REVISION) => {
                Drift::Unknown(UnknownDrift::Removed(failure.message.to_string()))
            }
            (Outcome::Failed(failure), _) => {
                Drift::Unknown(UnknownDrift::Failed(failure.message.to_string()))
            }
            _ => Drift::Unknown(UnknownDrift::Unplannable),
        }
    }

    /// Returns the drift from `deployed`; `None` if syncs have overtaken the comparison, or made it one with another commit.
    pub fn measured_from(deployed: &Compared, receipt: &Receipt) -> Option<Drift> {
        let is_other = receipt
            .revision
            .as_ref()
            .is_some_and(|commit| *commit != deployed.source);
        let has_no_commit =
            matches!(&receipt.outcome, Outcome::Failed(it) if it.code == Some(Code::NOTHING_TO_COMPARE));
        (!is_other && !has_no_commit && !receipt.is_overtaken).then(|| Drift::measured(receipt))
    }

    /// Returns the drift that these changes and so many changes of ACLs would revert.
    pub fn of(changes: &[Change], acl: usize) -> Drift {
        Drift::Known(Counts {
            acl,
            ..Counts::of(changes)
        })
    }

    /// Returns whether the live tree differs.
    pub fn is_found(&self) -> bool {
        matches!(self, Drift::Known(counts) if *counts != Counts::default())
    }

    /// Returns how many znodes differ, in words.
    pub fn counted(&self) -> String {
        match self {
            Drift::Unknown(reason) => format!("unknown: {reason}"),
            Drift::Known(counts) => format!(
                "{} changed, {} missing, {} extra{}",
                counts.set,
                counts.create,
                counts.delete,
                and_acls(counts.acl)
            ),
        }
    }

    /// Returns the counts, or that there is no drift.
    pub fn reported(&self) -> Phrase {
        match self {
            Drift::Known(..) if self.is_found() => self.counted().into(),
            Drift::Known(..) => "none".into(),
            Drift::Unknown(reason) => phrase!("unknown: {}", reason),
        }
    }
}

/// The deployed commit that the live tree is compared with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compared {
    pub revision: Revision,
    /// The commit whose files are read. Under `bump = "tree"` it can be a later one with the same tree, which may ignore
    /// other znodes.
    pub source: Revision,
    /// The settings with which the commit's files were evaluated when it was deployed, if known.
    pub meaning: Option<Meaning>,
}

impl Compared {
    /// Returns the commit that a cluster's live tree is compared with.
    ///
    /// # Errors
    /// Fails if the cluster is between two commits, or has no commit.
    pub fn of(cluster: &ClusterReading) -> Result<Compared, UnknownDrift> {
        if cluster.state.is_applying() {
            return Err(UnknownDrift::Incomplete);
        }
        // Hosts run the version in `/hosts`, regardless of the commit that was deployed.
        let named = cluster.version().ok().and_then(|version| version.revision());
        let revision = named
            .or_else(|| cluster.deployed())
            .ok_or(UnknownDrift::NothingDeployed)?;
        Ok(Compared {
            source: cluster.compared_commit().ok_or(UnknownDrift::NothingDeployed)?,
            revision,
            meaning: cluster.state.state().and_then(|state| state.meaning.clone()),
        })
    }
}

/// Returns `, 2 ACLs`, to follow other counts; nothing if there are none.
pub fn and_acls(count: usize) -> String {
    match count {
        0 => String::new(),
        count => format!(", {}", counted(count, "ACL")),
    }
}
