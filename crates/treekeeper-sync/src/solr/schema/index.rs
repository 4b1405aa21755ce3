//! The fields that the segments of a collection hold, from Solr's COLSTATUS.
//!
//! A field counts if a segment lists it, even without a live document: Lucene still refuses another form then.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use super::form::Form;
use crate::model::{Revision, printable};
use crate::solr::api::{COLLECTIONS, Nodes};
use crate::solr::response::before_quotation;

/// How long one request may take if its answer can block the sync.
const REQUEST_MAX: Duration = Duration::from_secs(30);
/// How long all requests may take if they can only cause warnings, as in a rollback.
const ADVISORY_MAX: Duration = Duration::from_secs(5);

/// A request for the fields of collections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexQuery {
    pub collections: BTreeSet<String>,
    /// Whether the answer cannot block the operation.
    pub is_advisory: bool,
    /// The commit of a daemon's poll. A recent answer to an equal query may then be repeated.
    pub polled: Option<Revision>,
}

/// The answer to an [`IndexQuery`].
#[derive(Clone, Debug, Default)]
pub struct Indexes {
    pub(super) by_collection: BTreeMap<String, Index>,
    /// Whether an earlier answer is repeated. That can keep a sync blocked, but never permits a write.
    pub is_repeated: bool,
}

/// The segments of the leaders of one collection.
#[derive(Clone, Debug, Default)]
pub(super) struct Index {
    /// The forms of each field; `None` stands for flags that are not understood.
    pub fields: BTreeMap<String, BTreeSet<Option<Form>>>,
    pub has_segments: bool,
    /// Why the collection may have more segments; safe to print.
    pub gap: Option<String>,
}

/// Asks for the segments of one collection at a time, since each response can have megabytes.
pub async fn read_indexes(solr: &impl Nodes, query: &IndexQuery) -> Indexes {
    let began = solr.now();
    let mut responsive: Vec<_> = solr.urls().iter().collect();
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
                        index = Some(Index::of(&body[collection]));
                        break;
                    }
                    // The error of a failed core can quote a secret of its configset.
                    Err(why) => failure = format!("{node} {}", before_quotation(&why).unwrap_or(&why)),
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
    indexes
}

impl Indexes {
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
        let Some(shards) = status["shards"].as_object().filter(|shards| !shards.is_empty()) else {
            return Index::unknown("Solr listed no shards".to_owned());
        };
        let mut index = Index::default();
        // A shard that was split serves no requests.
        for (name, shard) in shards.iter().filter(|(_, shard)| shard["state"] != "inactive") {
            if index.add_segments(&shard["leader"]["segInfos"]).is_none() {
                index.gap = Some(format!(
                    "Solr omitted segments of {}, whose leader may be inactive or committing",
                    printable(name)
                ));
            }
        }
        index
    }

    /// Adds the segments of a leader; `None` if the response lacks any.
    fn add_segments(&mut self, infos: &Value) -> Option<()> {
        let count = infos["info"]["numSegments"].as_u64();
        if count == Some(0) {
            return Some(());
        }
        let segments = infos["segments"].as_object()?;
        for segment in segments.values() {
            self.has_segments = true;
            for (name, field) in segment["fields"].as_object()? {
                let form = field["flags"].as_str().and_then(Form::of_flags);
                self.fields.entry(name.clone()).or_default().insert(form);
            }
        }
        if count.is_some_and(|count| count > segments.len() as u64) {
            return None;
        }
        Some(())
    }
}
