//! The owed reload of a Solr configset.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::history::Kind;
use super::reindex::{BreakingChange, Marks};
use crate::ZnodePath;

/// The reload of the Solr collections that use a configset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reload {
    pub configset: ZnodePath,
    /// The cores that Solr could not load before the write.
    #[serde(default)]
    pub failed_before: BTreeSet<String>,
    /// Whether a collection was down on live nodes before the write.
    #[serde(default)]
    pub was_down: bool,
    /// The collections that an earlier attempt has reloaded.
    #[serde(default)]
    pub done: BTreeSet<String>,
    /// The search handlers that must answer after the reload, each with the collection in which it answered before.
    /// `None` cancels the check of an older record.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub handlers: BTreeMap<String, Option<String>>,
    /// The handlers that could not be tried before the write, each with its collection.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub untried_handlers: BTreeMap<String, String>,
    /// Whether the files are those of a new commit, which gets no verdict while `/select` or a ping fails.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_of_new_commit: bool,
    /// The handlers that were seen to fail without proof against the commit, and have not answered since.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub doubted_handlers: BTreeSet<String>,
    /// Whether an override has let the schema break the index, so that old documents can cause server errors.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_reindex: bool,
    /// The changes that owe a reindex, until the first attempt has recorded them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub breaking: Vec<BreakingChange>,
    /// The changes after which searches can miss old documents, until the first attempt has recorded them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub advised: Vec<BreakingChange>,
    /// When the last of these changes was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken_at: Option<Timestamp>,
    /// The bounds for each collection's marks that an attempt has found, until they are recorded.
    #[serde(skip)]
    pub bounds: BTreeMap<String, Marks>,
    /// Whether Solr has refused the files, and no replica has loaded them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_loaded: bool,
    /// Whether an attempt has asked a live replica to load the files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_requested: bool,
}

impl Reload {
    /// Returns the plain reload for a configset.
    pub fn new(configset: ZnodePath) -> Reload {
        Reload {
            configset,
            failed_before: BTreeSet::new(),
            was_down: false,
            done: BTreeSet::new(),
            handlers: BTreeMap::new(),
            untried_handlers: BTreeMap::new(),
            is_of_new_commit: false,
            doubted_handlers: BTreeSet::new(),
            awaits_reindex: false,
            breaking: Vec::new(),
            advised: Vec::new(),
            broken_at: None,
            bounds: BTreeMap::new(),
            never_loaded: false,
            was_requested: false,
        }
    }

    /// Adds the reload that a later operation of this kind owes for the same configset.
    pub(super) fn add_newer(&mut self, newer: Reload, kind: Kind) {
        // Collections that were reloaded before the newer write must be reloaded again.
        self.done = newer.done;
        self.never_loaded = newer.never_loaded;
        self.was_requested = newer.was_requested;
        self.awaits_reindex |= newer.awaits_reindex;
        self.breaking.extend(newer.breaking);
        self.advised.extend(newer.advised);
        self.broken_at = newer.broken_at.or(self.broken_at);
        self.is_of_new_commit |= newer.is_of_new_commit;

        // A heal or a restore keeps the commit, and so the doubts about it.
        if kind == Kind::Rollback {
            self.is_of_new_commit = newer.is_of_new_commit;
            self.doubted_handlers.clear();
        } else if kind.is_deployment() {
            self.doubted_handlers
                .retain(|name| !newer.handlers.contains_key(name));
        }
        self.doubted_handlers.extend(newer.doubted_handlers);

        // For each handler, the newer record's entry wins.
        self.untried_handlers
            .retain(|name, _| !newer.handlers.contains_key(name));
        self.untried_handlers.extend(newer.untried_handlers);
        self.handlers.extend(newer.handlers);
    }
}
