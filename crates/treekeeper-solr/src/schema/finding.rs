//! The findings about a schema change, and their wording.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::{Phrase, ZnodePath, listed, phrase, printable};

use crate::xml::Element;

/// The most fields and collections that a message names.
pub(super) const FINDING_NAMES_MAX: usize = 8;
/// The most findings of a configset that are printed.
pub(super) const FINDINGS_SHOWN_MAX: usize = 20;
/// The `change` of the finding that names what no rule covers.
pub(super) const NOT_CHECKED: &str = "not checked";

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
    /// Whether the reason for that is that this machine has no `[solr]`.
    #[serde(skip)]
    pub is_solr_unconfigured: bool,
    /// The whole finding in words.
    pub message: String,
    /// The end of the message, which says what would happen. Its only name is that of the configset.
    #[serde(skip)]
    pub harm: Phrase,
    /// Why matching `[[allow]]` entries do not count.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unused_allowances: Vec<String>,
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
    /// Whether the effect rests on a guess about a property or about the schema in use, and so never blocks.
    pub is_assumed: bool,
}

/// A fault of one version of a configset. Its cause continues the sentence "SUBJECT is".
pub(super) struct Contradiction<'a> {
    pub element: &'a Element,
    pub fault: SchemaChange,
}

/// The consequence of a change, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    Duplicates,
    RefusesAndFails,
    Refuses,
    Misreads,
    DropsDocuments,
    FailsToLoad,
    MisreadsFile,
    RefusesUpdates,
    ErasesValues,
    NeedsReindex,
    LacksCopies,
    StopsCopying,
    BreaksRequests,
    RequiresValue,
    RefusesSeveralValues,
    RefusesOwnValues,
    RefusesText,
    BreaksSorting,
    Contradicts,
    Unknown,
}

/// The evidence of the indexes on one change.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Holders {
    /// The collections that have the changed schema, or may.
    pub users: BTreeSet<String>,
    /// The collections with values that the change affects.
    pub known: BTreeSet<String>,
    /// The collections that may have such values, each with the reason why that is unknown.
    pub possible: BTreeMap<String, String>,
}

impl SchemaFinding {
    /// Returns a finding that blocks nothing and names no collection yet.
    pub(super) fn new(
        configset: &ZnodePath,
        effect: Effect,
        fields: Vec<String>,
        change: String,
        harm: Phrase,
    ) -> SchemaFinding {
        let message = format!("{}: {change}. {harm}.", listed(&fields, FINDING_NAMES_MAX));
        SchemaFinding {
            configset: configset.as_str().to_owned(),
            kind: effect.kind(),
            fields,
            change,
            collections: Vec::new(),
            blocks: false,
            is_unconfirmed: false,
            is_solr_unconfigured: false,
            message: printable(&message).into_owned(),
            harm,
            unused_allowances: Vec::new(),
        }
    }

    /// Returns the name of the configset.
    pub fn configset_name(&self) -> &str {
        self.configset.rsplit('/').next().unwrap_or_default()
    }

    /// Returns whether the finding blocks, and a reindex would resolve it.
    pub fn breaks_index(&self) -> bool {
        self.blocks && self.kind == FindingKind::Index
    }

    /// Returns whether the finding blocks for a fault of the file at this znode.
    pub fn blocks_file(&self, path: &ZnodePath) -> bool {
        let configset = &self.configset;
        self.blocks
            && self
                .fields
                .iter()
                .any(|file| path.as_str() == format!("{configset}/{file}"))
    }

    /// Returns whether this is the note that names the changes which no rule covers.
    pub fn is_note(&self) -> bool {
        self.change == NOT_CHECKED
    }
}

/// Returns the first findings of each configset; the message of the last one counts those that are left out.
pub fn abridged<'a>(findings: impl Iterator<Item = &'a SchemaFinding>) -> Vec<SchemaFinding> {
    let mut shown = Vec::new();
    for all in Vec::from_iter(findings).chunk_by(|one, next| one.configset == next.configset) {
        shown.extend(all.iter().take(FINDINGS_SHOWN_MAX).copied().cloned());
        if let Some(last) = shown.last_mut()
            && all.len() > FINDINGS_SHOWN_MAX
        {
            last.message += &format!(
                " The JSON output has {} more in `schema_findings`.",
                all.len() - FINDINGS_SHOWN_MAX
            );
        }
    }
    shown
}

impl SchemaChange {
    /// Returns a change.
    pub fn new(effect: Effect, subject: &str, cause: impl Into<String>) -> SchemaChange {
        SchemaChange {
            effect,
            subject: subject.to_owned(),
            cause: cause.into(),
            is_assumed: false,
        }
    }
}

impl<'a> Contradiction<'a> {
    /// Returns a fault at an element.
    pub fn new(
        element: &'a Element,
        effect: Effect,
        subject: &str,
        cause: impl Into<String>,
    ) -> Contradiction<'a> {
        Contradiction {
            element,
            fault: SchemaChange::new(effect, subject, cause),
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
            | Effect::RefusesOwnValues
            | Effect::RefusesText
            | Effect::ErasesValues
            | Effect::BreaksSorting => FindingKind::Clients,
            Effect::DropsDocuments
            | Effect::FailsToLoad
            | Effect::MisreadsFile
            | Effect::RefusesUpdates
            | Effect::Contradicts => FindingKind::Contradiction,
            Effect::Unknown => FindingKind::Unknown,
        }
    }

    /// Returns whether the harm depends on the fields that an index holds.
    pub(crate) fn depends_on_index(self) -> bool {
        self.kind() == FindingKind::Index || self == Effect::NeedsReindex
    }

    /// Says what will happen to this many subjects. `holders` is `None` if Solr was not asked, and `users` names the
    /// collections of the configset.
    pub fn sentence(self, subjects: usize, holders: Option<&Holders>, users: &[Phrase]) -> Phrase {
        let them = if subjects == 1 { "it" } else { "them" };
        let collections = holders.map(Holders::all).filter(|all| !all.is_empty());
        let names = match (collections, users) {
            (Some(collections), _) => listed(&collections, FINDING_NAMES_MAX).into(),
            (None, [only]) => only.clone(),
            (None, users) => listed(users, FINDING_NAMES_MAX).into(),
        };
        // The first four effects depend on the data in the index, so their sentence is completed below.
        let harm = match self {
            Effect::Duplicates => {
                "Solr could duplicate old documents on update and fail to delete them".into()
            }
            Effect::RefusesAndFails => {
                phrase!("Solr would refuse new documents and fail queries on {}", them)
            }
            Effect::Refuses => phrase!("Solr would refuse new documents with {}", them),
            Effect::Misreads => "Solr would misread the old values and return wrong results".into(),
            Effect::NeedsReindex | Effect::LacksCopies => {
                return phrase!(
                    "Searches in {} can miss old documents until you reindex them",
                    names
                );
            }
            Effect::StopsCopying => return phrase!("Searches in {} can miss new documents", names),
            Effect::BreaksRequests => return phrase!("Clients of {} that use {} would break", names, them),
            Effect::RequiresValue => return phrase!("{} would refuse documents without {}", names, them),
            Effect::RefusesSeveralValues => {
                return phrase!("{} would refuse documents with multiple values", names);
            }
            Effect::RefusesOwnValues => {
                return phrase!("{} would refuse documents that also set {}", names, them);
            }
            Effect::RefusesText => {
                return phrase!("{} would refuse documents whose text cannot be parsed", names);
            }
            Effect::ErasesValues => {
                return phrase!(
                    "Searches in {} would not return {}, and atomic updates would erase {}",
                    names,
                    them,
                    them
                );
            }
            Effect::DropsDocuments => {
                return phrase!(
                    "{} would accept updates through {} and store nothing",
                    names,
                    them
                );
            }
            Effect::RefusesUpdates => return phrase!("{} would refuse documents", names),
            Effect::FailsToLoad => return phrase!("Solr would fail to load {}", names),
            Effect::MisreadsFile => return phrase!("Solr would misread {} in {}", them, names),
            Effect::BreaksSorting => {
                return phrase!("Sorting and faceting on {} would fail in {}", them, names);
            }
            Effect::Contradicts => return phrase!("Requests to {} that rely on {} would fail", names, them),
            Effect::Unknown => return phrase!("treekeeper cannot determine the effect on {}", names),
        };

        let data = match (self, subjects) {
            (Effect::Duplicates, _) => "documents",
            (_, 1) => "this field",
            _ => "these fields",
        };
        let hold = |count| if count == 1 { "holds" } else { "hold" };
        let Some(Holders { known, possible, .. }) = holders else {
            return phrase!("If {} {} {}, {}", names, hold(users.len()), data, harm);
        };
        let mut sentences = Vec::new();
        if !known.is_empty() {
            sentences.push(phrase!(
                "{} {} {}, so {}",
                listed(&Vec::from_iter(known), FINDING_NAMES_MAX),
                hold(known.len()),
                data,
                harm
            ));
        }
        if let Some(why) = possible.values().next() {
            let names = listed(&Vec::from_iter(possible.keys()), FINDING_NAMES_MAX);
            sentences.push(phrase!(
                "If {} {} {}, {}. The index cannot be checked: {}",
                names,
                hold(possible.len()),
                data,
                harm,
                why
            ));
        }
        if sentences.is_empty() {
            return phrase!(
                "No committed data in {} conflicts with this change; in an index with older data, {}",
                names,
                harm
            );
        }
        Phrase::joined(&sentences, ". ")
    }
}

impl Holders {
    /// Returns whether no index has affected values.
    pub fn is_empty(&self) -> bool {
        self.known.is_empty() && self.possible.is_empty()
    }

    /// Adds the holders of the same change in another schema.
    pub fn add(&mut self, other: Holders) {
        self.users.extend(other.users);
        self.known.extend(other.known);
        self.possible.extend(other.possible);
        self.possible.retain(|name, _| !self.known.contains(name));
    }

    /// Returns the collections that are affected, or may be.
    pub fn all(&self) -> Vec<String> {
        self.known.iter().chain(self.possible.keys()).cloned().collect()
    }
}
