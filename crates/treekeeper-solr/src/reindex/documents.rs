//! The queries that count a collection's documents by their `_version_`, one shard at a time.
//!
//! A handler's own parameters can hide documents, and an alias can hide the collection. So a response counts only if
//! it echoes the parameters that were sent, and comes from a core of the collection.

use std::time::Duration;

use serde_json::Value;
use treekeeper_model::printable;
use treekeeper_model::reindex::Marks;

use crate::api::Nodes;
use crate::cloud::Collection;
use crate::handlers::DICTIONARY_PARAMETERS;
use crate::probe::Probe;

/// How long one query may take.
const QUERY_MAX: Duration = Duration::from_secs(30);
/// The most handlers that are tried.
const HANDLERS_MAX: usize = 5;

const ALL: &str = "*:*";

/// The largest `minExactCount`, which is its default.
const EXACT_COUNT: &str = "2147483647";

/// The parameters that replace a handler's defaults, which may use a field that old documents break.
const PARAMETERS: [(&str, &str); 7] = [
    ("q", ALL),
    ("defType", "lucene"),
    ("start", "0"),
    ("fl", "_version_"),
    ("group", "false"),
    ("echoParams", "all"),
    ("omitHeader", "false"),
];
/// The components that are switched off, unless the handler insists on them.
const COMPONENTS: [&str; 7] = [
    "facet",
    "stats",
    "hl",
    "mlt",
    "expand",
    "spellcheck",
    "enableElevation",
];
/// Only a leader is sure to have every document.
const ROUTING: [(&str, &str); 5] = [
    ("distrib", "true"),
    ("shards.preference", "replica.leader:true"),
    ("shards.tolerant", "false"),
    ("shards.info", "true"),
    ("shortCircuit", "false"),
];

/// The reason why documents were not counted; the text is safe to print.
pub(super) enum Uncounted {
    /// No node has responded, so no other request is worth its time.
    Silent(String),
    Refused(String),
}

/// The documents of a collection, as one handler returns them.
pub(super) struct Documents<'a, N> {
    pub solr: &'a N,
    pub collection: &'a Collection,
    pub handler: String,
}

impl<'a, N: Nodes> Documents<'a, N> {
    /// Returns the documents through the first handler that hides none, and the highest version of each shard.
    pub async fn find(
        solr: &'a N,
        collection: &'a Collection,
        handlers: &[String],
    ) -> Result<(Documents<'a, N>, Marks), Uncounted> {
        let mut first_refusal = None;
        for handler in handlers.iter().take(HANDLERS_MAX) {
            let documents = Documents {
                solr,
                collection,
                handler: handler.clone(),
            };
            match documents.marks().await {
                Err(Uncounted::Refused(why)) => first_refusal = first_refusal.or(Some(why)),
                marks => return Ok((documents, marks?)),
            }
        }
        let why = first_refusal.unwrap_or_else(|| "the collection has no search handler".to_owned());
        Err(Uncounted::Refused(why))
    }

    /// Returns the highest version of each shard.
    pub async fn marks(&self) -> Result<Marks, Uncounted> {
        let mut marks = Marks::new();
        for shard in self.shards()? {
            let found = self.query(shard, ALL, true).await?;
            let mark = match found["docs"][0]["_version_"].as_u64() {
                Some(version) => version,
                None if found["numFound"] == 0 => 0,
                None => return Err(self.refused("returns no _version_")),
            };
            marks.insert(shard.clone(), mark);
        }
        Ok(marks)
    }

    /// Counts all documents.
    pub async fn total(&self) -> Result<u64, Uncounted> {
        let mut total = 0;
        for shard in self.shards()? {
            total += self.count(shard, ALL).await?;
        }
        Ok(total)
    }

    /// Counts the documents whose versions are above one set of marks, and not above another.
    pub async fn between(&self, after: &Marks, until: &Marks) -> Result<u64, Uncounted> {
        let mut total = 0;
        for shard in self.shards()? {
            let [after, until] = [after, until].map(|marks| mark_of(marks, shard));
            if after < until {
                let filter = format!("_version_:[{} TO {until}]", after + 1);
                total += self.count(shard, &filter).await?;
            }
        }
        Ok(total)
    }

    fn shards(&self) -> Result<impl Iterator<Item = &String>, Uncounted> {
        if self.collection.shards.is_empty() {
            return Err(Uncounted::Refused(
                "the collection has no active shard".to_owned(),
            ));
        }
        Ok(self.collection.shards.keys())
    }

    async fn count(&self, shard: &str, filter: &str) -> Result<u64, Uncounted> {
        let found = self.query(shard, filter, false).await?;
        let count = found["numFound"].as_u64();
        count.ok_or_else(|| self.refused("returns no count"))
    }

    /// Returns the `response` to a query of one shard, with its newest document if that is wanted.
    async fn query(&self, shard: &str, filter: &str, wants_newest: bool) -> Result<Value, Uncounted> {
        let probe = Probe {
            collection: self.collection.name.clone(),
            handler: self.handler.clone(),
        };
        if !probe.is_plain() {
            return Err(self.refused("has an unusual name"));
        }

        let mut checked = [&PARAMETERS[..], &[("fq", filter), ("shards", shard)]].concat();
        let mut others = ROUTING.to_vec();
        others.extend(
            COMPONENTS
                .iter()
                .chain(&DICTIONARY_PARAMETERS)
                .map(|name| (*name, "false")),
        );
        if wants_newest {
            checked.extend([("rows", "1"), ("sort", "_version_ desc")]);
        } else {
            others.extend([
                ("rows", "0"),
                ("sort", "score desc"),
                ("minExactCount", EXACT_COUNT),
            ]);
        }

        let body = self.get(&[&checked[..], &others].concat()).await?;
        let header = &body["responseHeader"];
        if let Some((name, _)) = checked
            .iter()
            .find(|(name, value)| header["params"][name] != *value)
        {
            return Err(self.refused(&format!("sets its own {name}")));
        }
        if header.get("partialResults").is_some() || body["response"]["numFoundExact"] == false {
            return Err(self.refused("returns partial results"));
        }
        // An alias of this name can also lead to the collection and to others.
        let is_own = |responder: String| {
            let mut cores = self.collection.replicas.iter();
            cores.any(|replica| responder.contains(&format!("/{}", replica.core)))
        };
        let shards = body["shards.info"].as_object().into_iter().flatten();
        let responders = Vec::from_iter(shards.map(|(address, info)| format!("{address} {info}")));
        if responders.is_empty() || !responders.into_iter().all(is_own) {
            return Err(self.refused("reached another collection, so the name may also be an alias"));
        }
        Ok(body["response"].clone())
    }

    /// Returns the first successful response of any node.
    async fn get(&self, parameters: &[(&str, &str)]) -> Result<Value, Uncounted> {
        let path = format!("/{}{}", self.collection.name, self.handler);
        let deadline = QUERY_MAX.min(self.solr.timeout());
        let mut failure = Uncounted::Silent("no node is configured".to_owned());
        for node in self.solr.urls_to_try() {
            match self.solr.get(node, &path, parameters, deadline).await {
                Ok(response) => match response.body() {
                    Ok(body) => return Ok(body.clone()),
                    // Solr's message can quote a secret of the configset.
                    Err(_) => failure = self.refused(&format!("responded with {}", response.status())),
                },
                Err(why) if matches!(failure, Uncounted::Silent(_)) => {
                    failure = Uncounted::Silent(why.into())
                }
                Err(_) => {}
            }
        }
        Err(failure)
    }

    fn refused(&self, why: &str) -> Uncounted {
        Uncounted::Refused(format!("{} {why}", printable(&self.handler)))
    }
}

/// Returns a shard's mark. A split passes the documents of `shard1` on to `shard1_0`, and any other new shard has none.
fn mark_of(marks: &Marks, shard: &str) -> u64 {
    let mut ancestors = std::iter::successors(Some(shard), |name| Some(name.rsplit_once('_')?.0));
    ancestors.find_map(|name| marks.get(name).copied()).unwrap_or(0)
}
