//! The fields that the segments of a collection hold, from Solr's COLSTATUS.
//!
//! A field counts if a segment lists it, even without a live document: Lucene still refuses another form then.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;
use treekeeper_model::{Revision, printable};

use super::form::Form;
use crate::api::{COLLECTIONS, Nodes};
use crate::large_files::{NodeLimit, read_limits};

/// How long one request may take if its answer can block the sync.
const REQUEST_MAX: Duration = Duration::from_secs(30);
/// How long all requests may take if they can only cause warnings, as in a rollback.
const ADVISORY_MAX: Duration = Duration::from_secs(5);

/// How long a collection is asked again while segments are omitted, and how long all collections are.
const RETRY_MAX: Duration = Duration::from_secs(5);
const RETRIES_MAX: Duration = Duration::from_secs(20);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A request for the fields of collections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexQuery {
    pub collections: BTreeSet<String>,
    /// Whether the answer cannot block the operation.
    pub is_advisory: bool,
    /// Whether the nodes' limits for the size of a file are needed too.
    pub reads_limits: bool,
    /// The commit of a daemon's poll. A recent answer to an equal query may then be repeated.
    pub polled: Option<Revision>,
}

/// The answer to an [`IndexQuery`].
#[derive(Clone, Debug, Default)]
pub struct Indexes {
    pub(super) by_collection: BTreeMap<String, Index>,
    pub limits: Vec<NodeLimit>,
    /// Whether an earlier answer is repeated. That can keep a sync blocked, but never permits a write.
    pub is_repeated: bool,
    /// Whether Solr was not asked, because this machine has no `[solr]`.
    pub(super) is_solr_unconfigured: bool,
}

/// The segments of the leaders of one collection.
#[derive(Clone, Debug, Default)]
pub(crate) struct Index {
    /// The forms of each field; `None` stands for flags that are not understood.
    pub fields: BTreeMap<String, BTreeSet<Option<Form>>>,
    pub has_segments: bool,
    /// The segments of each shard, as far as Solr has dated them.
    pub segments: BTreeMap<String, Vec<Segment>>,
    /// The time of the hard commit that has listed each shard's segments, in milliseconds by the node's clock.
    pub committed_at: BTreeMap<String, u64>,
    /// Why the collection may have more segments; safe to print.
    pub gap: Option<String>,
    /// The shards of which one response has listed every segment.
    complete_shards: BTreeSet<String>,
}

/// One segment of a leader.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    /// The time of its creation by the node's clock, in milliseconds.
    pub created: u64,
    pub live_documents: u64,
    /// Whether it was merged from earlier segments, and so can hold documents of any age.
    pub is_merged: bool,
    /// Whether documents were updated in place since its creation.
    pub has_updates: bool,
}

impl Segment {
    fn of(status: &Value) -> Option<Segment> {
        let created: Timestamp = status["age"].as_str()?.parse().ok()?;
        Some(Segment {
            created: created.as_millisecond().try_into().ok()?,
            live_documents: status["size"]
                .as_u64()?
                .saturating_sub(status["delCount"].as_u64()?),
            is_merged: status["source"] != "flush",
            has_updates: status["hasFieldUpdates"] == true,
        })
    }
}

/// Asks for the segments of one collection at a time, since each response can have megabytes.
pub async fn read_indexes(solr: &impl Nodes, query: &IndexQuery) -> Indexes {
    let began = solr.now();
    let mut responsive = solr.urls_to_try();
    let mut failure = String::new();
    let mut indexes = Indexes::default();

    for collection in &query.collections {
        let parameters = [
            ("action", "COLSTATUS"),
            ("collection", collection),
            ("fieldInfo", "true"),
        ];
        let mut index = None;
        for node in responsive.clone() {
            // An advisory query cannot block the operation, so all its requests share one time limit.
            let deadline = if query.is_advisory {
                ADVISORY_MAX.saturating_sub(solr.now().saturating_sub(began))
            } else {
                REQUEST_MAX.min(solr.timeout())
            };
            match solr.get(node, COLLECTIONS, &parameters, deadline).await {
                Ok(response) => match response.body() {
                    Ok(body) => {
                        let index = index.insert(Index::of(&body[collection]));
                        // During indexing, a response often has a segment that no searcher has opened yet.
                        let until = (solr.now() + RETRY_MAX).min(began + RETRIES_MAX);
                        while index.gap.is_some() && !query.is_advisory && solr.now() < until {
                            solr.sleep(RETRY_PAUSE).await;
                            if let Ok(again) = solr.get(node, COLLECTIONS, &parameters, RETRY_MAX).await
                                && let Ok(body) = again.body()
                            {
                                index.add(&body[collection]);
                            }
                        }
                        break;
                    }
                    // The error of a failed core can quote a secret of its configset.
                    Err(error) => failure = error.of(node).summary,
                },
                // A node that does not answer is not asked about the remaining collections.
                Err(unanswered) => {
                    failure = unanswered.into();
                    responsive.retain(|other| !std::ptr::eq(*other, node));
                }
            }
        }
        indexes.by_collection.insert(
            collection.clone(),
            index.unwrap_or_else(|| Index::unknown(failure.clone())),
        );
    }
    if query.reads_limits {
        indexes.limits = read_limits(solr).await;
    }
    indexes
}

impl Indexes {
    /// Returns the answer for a machine without `[solr]`, where each index may hold any field.
    pub fn without_solr(query: &IndexQuery) -> Indexes {
        let unknown = Index::unknown("the machine configuration has no [solr]".to_owned());
        let collections = query.collections.iter();
        Indexes {
            by_collection: collections.map(|name| (name.clone(), unknown.clone())).collect(),
            is_solr_unconfigured: true,
            ..Indexes::default()
        }
    }

    /// Returns the index of one collection.
    pub(crate) fn take(mut self, collection: &str) -> Index {
        let unasked = || Index::unknown("Solr was not queried".to_owned());
        self.by_collection.remove(collection).unwrap_or_else(unasked)
    }

    /// Returns whether Solr has listed all segments.
    pub fn is_complete(&self) -> bool {
        self.by_collection.values().all(|index| index.gap.is_none())
    }
}

impl Index {
    /// Returns an index of which nothing is known.
    pub fn unknown(why: String) -> Index {
        Index {
            gap: Some(why),
            ..Index::default()
        }
    }

    /// Parses the status of one collection.
    pub fn of(status: &Value) -> Index {
        let mut index = Index::unknown("Solr listed no shards".to_owned());
        index.add(status);
        index
    }

    /// Adds the segments of the shards that earlier responses have not listed completely.
    pub fn add(&mut self, status: &Value) {
        let Some(shards) = status["shards"].as_object().filter(|shards| !shards.is_empty()) else {
            return;
        };
        self.gap = None;
        for (name, shard) in shards {
            // A shard that was split serves no requests.
            if shard["state"] == "inactive" || self.complete_shards.contains(name) {
                continue;
            }
            let infos = &shard["leader"]["segInfos"];
            let listed = infos["segments"]
                .as_object()
                .into_iter()
                .flat_map(|all| all.values());
            self.segments
                .insert(name.clone(), listed.filter_map(Segment::of).collect());
            // An index that Solr has never committed to has no time.
            if infos["info"].is_object() {
                let time = infos["info"]["userData"]["commitTimeMSec"].as_str();
                let time = time.and_then(|time| time.parse().ok());
                self.committed_at.insert(name.clone(), time.unwrap_or(0));
            }
            match self.add_segments(infos) {
                Ok(()) => drop(self.complete_shards.insert(name.clone())),
                Err(why) => self.gap = Some(format!("Solr omitted segments of {}{why}", printable(name))),
            }
        }
    }

    /// Adds the segments of a leader. If the response lacks any, the error ends a sentence about the shard.
    fn add_segments(&mut self, infos: &Value) -> Result<(), &'static str> {
        let count = infos["info"]["numSegments"].as_u64();
        if count == Some(0) {
            return Ok(());
        }
        let segments = infos["segments"]
            .as_object()
            .ok_or(", whose leader may be inactive")?;
        self.has_segments |= !segments.is_empty();
        let opened: Vec<_> = segments
            .values()
            .filter_map(|segment| segment["fields"].as_object())
            .collect();
        for (name, field) in opened.iter().copied().flatten() {
            let form = field["flags"].as_str().and_then(Form::of_flags);
            self.fields.entry(name.clone()).or_default().insert(form);
        }
        if opened.len() < segments.len() || count.is_some_and(|count| count > opened.len() as u64) {
            return Err("; the check requires a Solr commit that opens a searcher");
        }
        Ok(())
    }
}
