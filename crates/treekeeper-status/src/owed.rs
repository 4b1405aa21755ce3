//! The owed and failed reloads, reindexes and `[[after_sync]]` commands in the status of a cluster.

use crate::observation::DaemonPresence;
use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::follow_up::{FollowUps, StepFailure};
use treekeeper_model::reindex::{DocumentCount, Reindex};
use treekeeper_model::{NAMED_BRIEF_MAX, Phrase, RecordFault, Revision, Withhold, listed, phrase, printable};

/// The age from which no step deletes documents by a count. An unchanged count is stored once a minute.
const COUNT_AGE_MAX: SignedDuration = SignedDuration::from_secs(90);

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
    /// The schema changes after which searches can miss old documents, oldest first. They affect no state.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub advised_reindexes: Vec<ReindexReport>,
}

/// An owed or advised reindex.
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
    /// Whether a step may rest on that count.
    #[serde(skip)]
    pub is_count_recent: bool,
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
            is_count_recent: false,
            obstacle: reindex.obstacle.clone(),
            message: reindex.sentence().then(&age),
        }
    }

    /// Returns the report of an advised reindex. Even a daemon counts it rarely, so its count has its time.
    pub fn of_advised(reindex: &Reindex) -> ReindexReport {
        ReindexReport::of(reindex, DaemonPresence::None)
    }

    /// Returns the message of an advised reindex, with its fields; safe to print.
    pub fn advice(&self) -> Phrase {
        if self.fields.is_empty() {
            return self.message.clone();
        }
        let fields = listed(&self.fields, NAMED_BRIEF_MAX);
        phrase!("{} in {}", printable(&fields).into_owned(), self.message)
    }
}

impl FollowUpReport {
    /// Returns the report of a cluster that has the commit `current`.
    pub fn of(
        stored: &FollowUps,
        current: Option<&Revision>,
        daemon: DaemonPresence,
        now: Timestamp,
    ) -> FollowUpReport {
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
                .map(|it| ReindexReport {
                    is_count_recent: it
                        .counted_at
                        .is_some_and(|at| now.duration_since(at) < COUNT_AGE_MAX),
                    ..ReindexReport::of(it, daemon)
                })
                .collect(),
            advised_reindexes: stored
                .advice
                .changes
                .iter()
                .map(ReindexReport::of_advised)
                .collect(),
        }
    }

    /// Returns whether nothing is owed or advised, and nothing has failed.
    pub fn is_empty(&self) -> bool {
        *self == FollowUpReport::default()
    }

    /// Returns the same, apart from advice.
    pub fn is_settled(&self) -> bool {
        FollowUpReport {
            advised_reindexes: Vec::new(),
            ..self.clone()
        }
        .is_empty()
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
