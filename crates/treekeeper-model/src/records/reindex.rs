//! The record of the Solr collections whose documents were indexed under a schema that they no longer have.
//!
//! A document's `_version_` grows with time, so the highest version of each shard at a reload separates the documents
//! of one schema from those of the next. Unlike an owed reload, this record never blocks a commit.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::history::Kind;
use super::record::{self, Declaration, Record};
use crate::{Phrase, Revision, Withhold, ZnodePath, phrase, printable, thousands};

/// The znode of [`Reindexes`].
pub const REINDEX_PATH: &str = record::REINDEXES.path;

/// The steps of a reindex in place.
pub const HOW_TO_REINDEX: &str = "delete all documents, reload the collection, and index them again";

/// A digest of how a schema indexes each of some fields; it is empty for a field that the schema lacks.
pub type Formats = BTreeMap<String, String>;

/// The highest `_version_` of each shard.
pub type Marks = BTreeMap<String, u64>;

/// A write that changes fields which some collections hold, or may hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BreakingChange {
    pub collections: BTreeSet<String>,
    /// Those that seem to hold no such field. Only the reload shows their uncommitted documents.
    pub unconfirmed: BTreeSet<String>,
    /// The formats before the write.
    pub formats: Formats,
    pub kind: Kind,
    /// The commit that the write deploys.
    pub commit: Option<Revision>,
}

/// The reindexes of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, Withhold)]
pub struct Reindexes {
    /// Sorted by collection.
    pub collections: Vec<Reindex>,
}

/// The reindex of one collection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Withhold)]
pub struct Reindex {
    #[public]
    pub collection: String,
    pub configset: ZnodePath,
    /// The kind and the commit of the last breaking change.
    #[public]
    pub kind: Kind,
    pub commit: Option<Revision>,
    /// The formats of the documents after the last batch.
    pub formats: Formats,
    /// Oldest first.
    #[public]
    pub batches: Vec<Batch>,
    #[serde(default)]
    #[public]
    pub trail: Trail,
    /// When the last breaking change was written.
    #[serde(default)]
    pub broken_at: Option<Timestamp>,
    /// For some shards, a version above which every document has the schema of that change; empty once marked.
    #[serde(default)]
    #[public]
    pub bounds: Marks,
    /// Whether the last marks were taken so late that they may include documents of the new schema.
    #[serde(default)]
    pub is_marked_late: bool,
    /// The reloads since the schema was last compared with `formats`.
    pub reloads: u32,
    /// Whether the index was seen to hold a field in an old format, or may have, so that it needs a last reload.
    pub is_confirmed: bool,
    /// The search handler that counts the documents.
    #[public]
    pub handler: Option<String>,
    #[public]
    pub count: Option<DocumentCount>,
    /// When that count was made, or confirmed; at most a minute before the last count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted_at: Option<Timestamp>,
    /// The most documents that were counted.
    pub documents_max: u64,
    /// Why the last attempt could not count the documents or end the reindex; safe to print.
    pub obstacle: Option<String>,
    /// Set once nothing is owed, while the emptied collection of a watched commit fills again: when it last grew.
    pub refilled_at: Option<Timestamp>,
}

/// The documents that were indexed under one schema: those after the batch before, up to the marks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    pub formats: Formats,
    pub marks: Marks,
    /// For each shard, a time in milliseconds by its clock: the segments until then hold no later document.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub segments_until: Marks,
}

/// The evidence of earlier counts.
///
/// An in-place update raises the version of an old document, and a merge moves it into a new segment. After both, Solr
/// has no trace of its age.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trail {
    pub checkpoint: Option<Checkpoint>,
    /// The old documents that only their segments showed, in a collection with in-place updates.
    pub unversioned: u64,
    /// The most documents that a merge may have taken from those segments.
    pub doubtful: u64,
}

/// The documents of a collection at rest, all of which were old except for a known number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    pub marks: Marks,
    /// The time of each shard's newest segment, in milliseconds by its clock.
    pub segments_until: Marks,
    /// The documents that were not old.
    pub current: u64,
}

/// The progress of a reindex.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DocumentCount {
    /// The documents that were indexed under another schema.
    pub old: u64,
    pub total: u64,
}

impl DocumentCount {
    /// Returns the number of documents that were indexed under the current schema.
    pub fn current(self) -> u64 {
        self.total.saturating_sub(self.old)
    }
}

impl Reindexes {
    /// Records an attempt at the reload of a configset, which loads these changes, and has found these bounds for the
    /// marks of each collection. A repetition does no harm.
    pub fn note_reload(
        &mut self,
        configset: &ZnodePath,
        changes: &[BreakingChange],
        broken_at: Option<Timestamp>,
        bounds: &BTreeMap<String, Marks>,
    ) {
        for change in changes {
            for name in &change.collections {
                self.open(configset, name, change, broken_at);
            }
        }
        for reindex in &mut self.collections {
            reindex.note_reload(configset, bounds);
        }
    }

    fn open(
        &mut self,
        configset: &ZnodePath,
        collection: &str,
        change: &BreakingChange,
        broken_at: Option<Timestamp>,
    ) {
        let older = self
            .collections
            .extract_if(.., |it| it.is_of(configset, collection))
            .last();
        let (mut formats, mut batches, was_confirmed) = older
            .filter(Reindex::is_owed)
            .map(|older| (older.formats, older.batches, older.is_confirmed))
            .unwrap_or_default();

        // A field that is new to the record had its old format in every batch.
        for known in batches.iter_mut().map(|it| &mut it.formats).chain([&mut formats]) {
            for (field, format) in &change.formats {
                known.entry(field.clone()).or_insert_with(|| format.clone());
            }
        }
        self.collections.push(Reindex {
            formats,
            batches,
            is_confirmed: was_confirmed || !change.unconfirmed.contains(collection),
            ..Reindex::new(configset, collection, change, broken_at)
        });
        self.collections
            .sort_by(|one, other| one.collection.cmp(&other.collection));
    }
}

impl Reindex {
    /// Returns the reindex of one change, before any count.
    pub(super) fn new(
        configset: &ZnodePath,
        collection: &str,
        change: &BreakingChange,
        broken_at: Option<Timestamp>,
    ) -> Reindex {
        Reindex {
            collection: collection.to_owned(),
            configset: configset.clone(),
            kind: change.kind,
            commit: change.commit.clone(),
            formats: change.formats.clone(),
            batches: Vec::new(),
            trail: Trail::default(),
            broken_at,
            bounds: Marks::new(),
            is_marked_late: false,
            reloads: 0,
            is_confirmed: false,
            handler: None,
            count: None,
            counted_at: None,
            documents_max: 0,
            obstacle: None,
            refilled_at: None,
        }
    }

    /// Returns whether this is about a collection of the Solr that has a configset.
    pub(super) fn is_of(&self, configset: &ZnodePath, collection: &str) -> bool {
        self.collection == collection && self.configset.parent() == configset.parent()
    }

    /// Records an attempt at the reload of a configset, after which the schema may be another one.
    pub(super) fn note_reload(&mut self, configset: &ZnodePath, bounds: &BTreeMap<String, Marks>) {
        if self.configset != *configset {
            return;
        }
        self.reloads = self.reloads.saturating_add(1);
        self.obstacle = None;
        for (shard, bound) in bounds.get(&self.collection).into_iter().flatten() {
            // An earlier attempt has the lower bound.
            self.bounds.entry(shard.clone()).or_insert(*bound);
        }
    }

    /// Returns whether the collection is not known to be free of old documents.
    pub fn is_owed(&self) -> bool {
        self.refilled_at.is_none()
    }

    /// Returns whether the last attempt has counted old documents.
    pub fn has_old_documents(&self) -> bool {
        self.obstacle.is_none() && self.count.is_some_and(|count| count.old > 0)
    }

    /// Describes the progress, such as `products: 12,400 of 50,000 documents predate COMMIT`; safe to print.
    pub fn sentence(&self) -> Phrase {
        let change = match (&self.commit, self.kind) {
            (Some(commit), Kind::Sync | Kind::Forced) => phrase!("{}", commit),
            (Some(commit), Kind::Rollback) => phrase!("the rollback to {}", commit),
            (_, Kind::Restore) => "the restore of its schema".into(),
            _ => "the last change of its schema".into(),
        };
        let progress = match self.count {
            Some(DocumentCount { old, total }) => {
                phrase!(
                    "{}{} of {} documents predate {}",
                    if (self.is_marked_late || self.trail.doubtful > 0) && old > 0 {
                        "up to "
                    } else {
                        ""
                    },
                    thousands(old),
                    thousands(total),
                    change
                )
            }
            None => phrase!("documents may predate {}", change),
        };
        let obstacle = self
            .obstacle
            .as_ref()
            .map(|why| phrase!("; {}", Phrase::quotation(why)));
        let name = printable(&self.collection);
        phrase!("{}: {}{}", name, progress, obstacle.unwrap_or_default())
    }
}

impl Record for Reindexes {
    const DECLARED: Declaration = record::REINDEXES;
}
