//! The owed and failed reloads, reindexes and `[[after_sync]]` commands in the status of a cluster.

use crate::observation::DaemonPresence;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::follow_up::{FollowUps, StepFailure};
use treekeeper_model::reindex::{DocumentCount, Reindex};
use treekeeper_model::{Phrase, RecordFault, Revision, Withhold, phrase};

/// The owed and failed steps of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema, Withhold)]
pub struct FollowUpReport {
    /// The reloads and required commands that are owed, and why the last attempt had no verdict.
    pub owed: Option<Phrase>,
    /// Whether an attempt has ended without a verdict.
    pub is_delayed: bool,
    /// The reloads and commands whose last run failed.
    pub failures: Vec<StepFailure>,
    /// The Solr replicas that have missed a reload and may run older files, as one sentence for each configset.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<Phrase>,
    /// The Solr collections that hold documents from another schema, or may.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reindexes: Vec<ReindexReport>,
}

/// An owed reindex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, Withhold)]
pub struct ReindexReport {
    #[public]
    pub collection: String,
    /// The changed fields; empty for a reader who may not see data.
    pub fields: Vec<String>,
    /// The commit that has changed them; `None` after a restore or an edit.
    pub commit: Option<Revision>,
    /// The last count; `None` if there has been none.
    #[public]
    pub documents: Option<DocumentCount>,
    /// Why that count is not current, or why the reindex has not ended.
    pub obstacle: Option<String>,
    /// All of that in words.
    pub message: Phrase,
}

impl ReindexReport {
    /// Returns the report of a stored reindex.
    pub fn of(reindex: &Reindex, daemon: DaemonPresence) -> ReindexReport {
        // Only a daemon keeps the count current.
        let age = match reindex.counted_at {
            _ if daemon == DaemonPresence::Running || reindex.count.is_none() => Phrase::default(),
            Some(at) => phrase!(" (last counted {})", at),
            None => " (as of the last count)".into(),
        };

        ReindexReport {
            collection: reindex.collection.clone(),
            fields: reindex.formats.keys().cloned().collect(),
            commit: reindex.commit.clone(),
            documents: reindex.count,
            obstacle: reindex.obstacle.clone(),
            message: reindex.sentence().then(&age),
        }
    }
}

impl FollowUpReport {
    /// Returns the report of a cluster that has the commit `current`.
    pub fn of(stored: &FollowUps, current: Option<&Revision>, daemon: DaemonPresence) -> FollowUpReport {
        // The health names a denied record, which need not hold a step that is due.
        let is_denied = stored.owed.fault().is_some_and(RecordFault::is_denied);
        let owed = if is_denied { None } else { stored.due(current) };
        let is_tried = stored.known_owed().is_none_or(|it| it.attempt.is_some());
        let failures = stored.log.partial().into_iter().flat_map(|log| &log.failures);
        FollowUpReport {
            is_delayed: owed.is_some() && is_tried,
            owed,
            failures: failures.filter(|it| it.is_open).cloned().collect(),
            skipped: stored
                .known_skipped()
                .map(|skipped| skipped.sentences())
                .unwrap_or_default(),
            reindexes: stored
                .owed_reindexes()
                .map(|it| ReindexReport::of(it, daemon))
                .collect(),
        }
    }

    /// Returns whether nothing is owed and nothing has failed.
    pub fn is_empty(&self) -> bool {
        *self == FollowUpReport::default()
    }

    /// Returns the failure that has left an application with files that it refuses.
    pub fn refusal(&self) -> Option<&StepFailure> {
        self.failures.iter().find(|it| it.is_refusal)
    }

    /// Returns a sentence for each failure but [`FollowUpReport::refusal`], and those about skipped replicas; safe to print.
    pub fn other_failures(&self) -> impl Iterator<Item = Phrase> {
        let failed = self.failures.iter().filter(|it| Some(*it) != self.refusal());
        let failed = failed.map(|it| phrase!("{} (at {})", Phrase::quotation(&it.to_string()), it.at));
        failed.chain(self.skipped.iter().cloned())
    }
}
