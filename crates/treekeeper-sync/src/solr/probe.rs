//! The queries that show whether the search handlers still answer after a reload.
//!
//! Solr loads a handler with a misspelled `qf` or lazy class without an error. Only a handler that answered before the
//! write can fail a commit.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};

use super::api::{Nodes, failed_before};
use super::config::DICTIONARY_PARAMETERS;
use super::judge::Evidence;
use super::response::Response;
use crate::model::follow_up::{Reload, StepResult};

/// The error of a query that the login may not send.
pub const QUERY_DENIED: &str = "the login lacks the permission `read`";
/// A term that is unlikely to match, and that a numeric default field accepts too.
const TERM: &str = "2147480917";
/// How long one query may take, and after how long no more are sent under the cluster lock.
const QUERY_MAX: Duration = Duration::from_secs(5);
/// How often a handler must fail in a row.
const TRIES: usize = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// One handler of one collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Probe {
    pub collection: String,
    pub handler: String,
}

/// The state of Solr before a write, for which the commit is not to blame.
#[derive(Clone, Debug, Default)]
pub struct Baseline {
    pub failed_cores: BTreeSet<String>,
    pub answered: Vec<Probe>,
    /// The handlers of which it is unknown whether they work.
    pub untried: Vec<Probe>,
    /// Why other handlers will not be checked; safe to print.
    pub notes: BTreeSet<String>,
}

/// Records which cores fail and which of these search handlers answer before a write, so that the commit is
/// not blamed for earlier failures.
pub async fn baseline(solr: &impl Nodes, probes: Vec<Probe>) -> Baseline {
    let (nodes, failed_cores) = failed_before(solr).await;
    let mut baseline = Baseline {
        failed_cores,
        ..Baseline::default()
    };

    // `is_plain` excludes handler names that could lead outside the collection's URL. No further query starts
    // once `QUERY_MAX` has passed.
    let began = solr.now();
    let tried = probes
        .into_iter()
        .filter(|probe| solr.checks_handlers() && probe.is_plain())
        .map(async |probe| {
            let response = match nodes.first() {
                Some(node) if solr.now().saturating_sub(began) < QUERY_MAX => probe.send(solr, node).await,
                _ => Err("Solr did not respond in time".to_owned()),
            };
            (probe, response)
        });
    for (probe, response) in stream::iter(tried)
        .buffered(solr.parallel())
        .collect::<Vec<_>>()
        .await
    {
        match response {
            Ok(response) if response.status() == 200 => baseline.answered.push(probe),
            // The handler needs more parameters, or is broken already.
            Ok(_) => {}
            Err(why) => {
                baseline.notes.insert(probe.skipped(&why));
                // Try the handler after the reload instead, unless the login may not send queries at all.
                if why != QUERY_DENIED {
                    baseline.untried.push(probe);
                }
            }
        }
    }
    baseline
}

/// Tries the handlers of a collection that has loaded its files, and adds the results to the evidence.
pub(super) async fn check<N: Nodes>(solr: &N, nodes: &[&N::Url], owed: &Reload, evidence: &mut Evidence<'_>) {
    let answered = owed
        .handlers
        .iter()
        .filter_map(|(handler, collection)| Some((handler, collection.as_ref()?, true)));
    let untried = owed
        .untried_handlers
        .iter()
        .map(|(handler, collection)| (handler, collection, false));
    for (handler, collection, has_answered) in answered.chain(untried) {
        let probe = Probe {
            collection: collection.clone(),
            handler: handler.clone(),
        };
        // Each handler is tested in one collection, and only while nothing else has failed there.
        let is_due =
            *collection == evidence.collection.name && evidence.judge().result == Some(StepResult::Done);
        if !is_due || !solr.checks_handlers() || !probe.is_plain() {
            continue;
        }
        match probe.repeat(solr, nodes).await {
Ok(response) if response.status() == 200 => {}
// Only a handler that worked before the write counts against the commit.
Ok(response) if has_answered => drop(evidence.broken_handlers.insert(format!("{handler} now responds with {}", response.status()), response.error_message())),
Ok(response) => evidence.warnings.push(format!("{handler} of {collection} responds with {}, and could not be tried before the write: check it", response.status())),
Err(why) => evidence.notes.push(probe.skipped(&why)),
}
    }
}

impl Probe {
    /// Returns whether the path stays within the collection. A committer chooses the handler's name.
    pub fn is_plain(&self) -> bool {
        let is_plain = |name: &str| {
            !name.starts_with('.')
                && name
                    .chars()
                    .all(|character| character.is_ascii_alphanumeric() || "-_.".contains(character))
        };
        is_plain(&self.collection) && self.handler.starts_with('/') && self.handler.split('/').all(is_plain)
    }

    /// Sends the query, and returns a response that shows whether the handler works.
    ///
    /// # Errors
    /// Returns why there is no such response; safe to print.
    pub async fn send<N: Nodes>(&self, solr: &N, node: &N::Url) -> Result<Response, String> {
        // One core suffices, and a shard that is down must not fail the commit.
        let mut parameters = vec![("q", TERM), ("rows", "0"), ("distrib", "false")];
        parameters.extend(DICTIONARY_PARAMETERS.map(|name| (name, "false")));
        let response = solr
            .get(
                node,
                &format!("/{}{}", self.collection, self.handler),
                &parameters,
                QUERY_MAX,
            )
            .await?;
        match response.status() {
            200 | 400 | 404 | 500 if !response.is_timeout() => Ok(response),
            401 | 403 => Err(QUERY_DENIED.to_owned()),
            status => Err(format!("{node} responded with {status}")),
        }
    }

    /// Sends the query until the handler answers, or has failed often enough.
    async fn repeat<N: Nodes>(&self, solr: &N, nodes: &[&N::Url]) -> Result<Response, String> {
        let mut response = self.send(solr, nodes[0]).await?;
        for tries in 1..TRIES {
            if response.status() == 200 {
                break;
            }
            solr.sleep(RETRY_PAUSE).await;
            response = self.send(solr, nodes[tries % nodes.len()]).await?;
        }
        Ok(response)
    }

    fn skipped(&self, why: &str) -> String {
        format!(
            "not every search handler of {} was checked: {why}",
            self.collection
        )
    }
}
