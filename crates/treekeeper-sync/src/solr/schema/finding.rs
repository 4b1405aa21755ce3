//! The findings about a schema change, and their wording.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::listed;

/// The most fields and collections that a message names.
pub(super) const FINDING_NAMES_MAX: usize = 8;

/// A change of a Solr configset that can do harm although Solr loads it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SchemaFinding {
    pub configset: String,
    pub kind: FindingKind,
    /// The fields, patterns of dynamic fields, or handlers.
    pub fields: Vec<String>,
    /// Such as `pint -> plong`.
    pub change: String,
    /// The collections that are affected, or may be.
    pub collections: Vec<String>,
    /// Whether a sync is refused.
    pub blocks: bool,
    /// Whether the collections are only listed because their indexes cannot be checked.
    pub is_unconfirmed: bool,
    /// The whole finding in words.
    pub message: String,
}

/// The kind of harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FindingKind {
    /// An index would refuse documents, or misread them.
    Index,
    /// Old documents need reindexing.
    Reindex,
    /// Clients may break.
    Clients,
    /// The configset contradicts itself.
    Contradiction,
    /// The change cannot be judged.
    Unknown,
}

/// The change of one field or handler.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SchemaChange {
    pub effect: Effect,
    pub cause: String,
    pub subject: String,
}

/// The consequence of a change, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    Duplicates,
    RefusesAndFails,
    Refuses,
    Misreads,
    NeedsReindex,
    LacksCopies,
    StopsCopying,
    BreaksRequests,
    RequiresValue,
    RefusesSeveralValues,
    BreaksSorting,
    Contradicts,
    Unknown,
}

/// The evidence of the indexes on one change.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Holders {
    /// The collections with values that the change affects.
    pub known: BTreeSet<String>,
    /// The collections that may have such values, each with the reason why that is unknown.
    pub possible: BTreeMap<String, String>,
}

impl SchemaChange {
    /// Returns a change.
    pub fn new(effect: Effect, subject: &str, cause: impl Into<String>) -> SchemaChange {
        SchemaChange {
            effect,
            subject: subject.to_owned(),
            cause: cause.into(),
        }
    }
}

impl Effect {
    /// Returns the kind of a finding with this effect.
    pub fn kind(self) -> FindingKind {
        match self {
            Effect::Duplicates | Effect::RefusesAndFails | Effect::Refuses | Effect::Misreads => {
                FindingKind::Index
            }
            Effect::NeedsReindex | Effect::LacksCopies => FindingKind::Reindex,
            Effect::StopsCopying
            | Effect::BreaksRequests
            | Effect::RequiresValue
            | Effect::RefusesSeveralValues
            | Effect::BreaksSorting => FindingKind::Clients,
            Effect::Contradicts => FindingKind::Contradiction,
            Effect::Unknown => FindingKind::Unknown,
        }
    }

    /// Returns whether the harm depends on the fields that an index holds.
    pub fn depends_on_index(self) -> bool {
        self.kind() == FindingKind::Index || self == Effect::NeedsReindex
    }

    /// Says what will happen to this many subjects. `holders` is `None` if Solr was not asked, and `users` names the
    /// collections of the configset.
    pub fn sentence(self, subjects: usize, holders: Option<&Holders>, users: &[String]) -> String {
        let them = if subjects == 1 { "it" } else { "them" };
        let collections = holders.map(Holders::all).filter(|all| !all.is_empty());
        let names = listed(collections.as_deref().unwrap_or(users), FINDING_NAMES_MAX);
        // The first four effects depend on the data in the index, so their sentence is completed below.
        let harm = match self {
            Effect::Duplicates => {
                "Solr could duplicate old documents instead of updating them, and fail to delete them"
                    .to_owned()
            }
            Effect::RefusesAndFails => format!("Solr would refuse new documents and fail queries on {them}"),
            Effect::Refuses => format!("Solr would refuse new documents with {them}"),
            Effect::Misreads => "Solr would misread the old values, and return wrong results".to_owned(),
            Effect::NeedsReindex | Effect::LacksCopies => {
                return format!("Searches in {names} can miss old documents until you reindex them");
            }
            Effect::StopsCopying => return format!("Searches in {names} can miss new documents"),
            Effect::BreaksRequests => return format!("Clients of {names} that use {them} would break"),
            Effect::RequiresValue => return format!("{names} would refuse documents without {them}"),
            Effect::RefusesSeveralValues => {
                return format!("{names} would refuse documents with several values");
            }
            Effect::BreaksSorting => return format!("Sorting and faceting on {them} would fail in {names}"),
            Effect::Contradicts => return format!("Requests to {names} that rely on {them} would fail"),
            Effect::Unknown => return format!("treekeeper cannot judge the effect on {names}"),
        };

        let data = match (self, subjects) {
            (Effect::Duplicates, _) => "documents",
            (_, 1) => "this field",
            _ => "these fields",
        };
        let hold = |count| if count == 1 { "holds" } else { "hold" };
        let Some(Holders { known, possible }) = holders else {
            return format!("If {names} {} {data}, {harm}", hold(users.len()));
        };
        let mut sentences = Vec::new();
        if !known.is_empty() {
            sentences.push(format!(
                "{} {} {data}, so {harm}",
                listed(&Vec::from_iter(known), FINDING_NAMES_MAX),
                hold(known.len())
            ));
        }
        if let Some(why) = possible.values().next() {
            let names = listed(&Vec::from_iter(possible.keys()), FINDING_NAMES_MAX);
            sentences.push(format!(
                "If {names} {} {data}, {harm}, and the index cannot be checked: {why}",
                hold(possible.len())
            ));
        }
        if sentences.is_empty() {
            return format!(
                "No committed data in {names} conflicts with this; in an index with older data, {harm}"
            );
        }
        sentences.join(". ")
    }
}

impl Holders {
    /// Returns the collections that are affected, or may be.
    pub fn all(&self) -> Vec<String> {
        self.known.iter().chain(self.possible.keys()).cloned().collect()
    }
}
