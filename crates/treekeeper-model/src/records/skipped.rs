//! The record of the Solr replicas that a reload has skipped, and that may still run older files.
//!
//! A node that returns without a restart loads nothing. Unlike an owed reload, this record never blocks a commit.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::record::{self, Declaration, Record};
use crate::{NAMED_DETAILED_MAX, Phrase, Withhold, ZnodePath, listed, phrase};

/// The znode of [`SkippedReplicas`].
pub const SKIPPED_PATH: &str = record::SKIPPED.path;

/// The node of each core, by the name of the core.
pub type Cores = BTreeMap<String, String>;

/// The replicas that are not known to have loaded their configset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, Withhold)]
pub struct SkippedReplicas {
    #[public]
    pub configsets: BTreeMap<ZnodePath, Cores>,
    /// Counts the reloads that have skipped a replica, so that an older attempt never clears a newer entry.
    pub generation: u64,
    /// The last attempt, if it has left an active replica unloaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<CatchUpFailure>,
}

/// A failed attempt to reload the replicas that are active again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Withhold)]
pub struct CatchUpFailure {
    pub at: Timestamp,
    /// The number of consecutive failed attempts.
    pub count: u32,
    /// Safe to print.
    pub reason: String,
}

/// The effect of one attempt at a reload on [`SkippedReplicas`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaChanges {
    /// The cores that have loaded their configset, or no longer exist.
    pub ended: Vec<(ZnodePath, String)>,
    pub skipped: BTreeMap<ZnodePath, Cores>,
}

impl SkippedReplicas {
    /// Records the result of a reload.
    pub fn apply(&mut self, changes: &ReplicaChanges) {
        for (configset, core) in &changes.ended {
            if let Some(cores) = self.configsets.get_mut(configset) {
                cores.remove(core);
            }
        }
        for (configset, cores) in &changes.skipped {
            self.configsets
                .entry(configset.clone())
                .or_default()
                .extend(cores.clone());
            self.generation = self.generation.wrapping_add(1);
        }
        self.configsets.retain(|_, cores| !cores.is_empty());
        self.failure = None;
    }

    /// Returns a sentence for each configset; safe to print.
    pub fn sentences(&self) -> Vec<Phrase> {
        let outlook = match &self.failure {
            Some(failure) => phrase!("the last attempt failed: {}", Phrase::quotation(&failure.reason)),
            None => {
                "the daemon or the next sync will reload each replica once it is active and writable".into()
            }
        };
        let sentence = |(configset, cores): (&ZnodePath, &Cores)| {
            let names: Vec<String> = cores
                .iter()
                .map(|(core, node)| format!("{core} on {node}"))
                .collect();
            phrase!(
                "{} missed the reload for {}; {}",
                listed(&names, NAMED_DETAILED_MAX),
                configset.as_str(),
                outlook
            )
            .printable()
        };
        self.configsets.iter().map(sentence).collect()
    }
}

impl Record for SkippedReplicas {
    const DECLARED: Declaration = record::SKIPPED;
}
