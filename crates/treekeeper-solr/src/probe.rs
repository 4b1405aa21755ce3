//! The queries that show whether the search handlers still answer after a reload.
//!
//! Solr loads a handler with a misspelled `qf` or lazy class without an error. Only a handler that answered before the
//! write can fail a commit.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use treekeeper_model::follow_up::{Reload, StepResult};
use treekeeper_model::{NAMED_REVIEW_MAX, listed, printable};

use super::api::{Nodes, failed_before};
use super::cloud::Collection;
use super::error::{SolrError, SolrErrorKind};
use super::handlers::{DICTIONARY_PARAMETERS, PING};
use super::judge::Evidence;
use super::response::Response;

/// The error of a query that the login may not send.
const QUERY_DENIED: &str = "the login lacks the permission `read`";
/// A term that is unlikely to match, and that a numeric default field accepts too.
const TERM: &str = "2147480917";
/// How long one query may take, and after how long no more are sent under the cluster lock.
const QUERY_MAX: Duration = Duration::from_secs(5);
/// The most documents that a query may return.
const DOCUMENTS_MAX: u64 = 100;

/// How often a handler must fail in a row.
const TRIES: usize = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// The errors of a suggester that only lacks its dictionary.
const NOT_BUILT: [&str; 2] = ["suggester was not built", "Lookup not supported at this time"];

/// The errors of a request that no index could answer. A ping and a lazy handler report them as server errors.
const INVALID: [&str; 9] = [
    "undefined field",
    "can't be found",
    "SyntaxError",
    "Invalid Number",
    "Invalid Date",
    "no field name specified",
    "can not sort on",
    "Can't determine a Sort Order",
    "Error loading class",
];

/// The errors of a handler that works if its clients send another parameter.
const NEEDS_PARAMETER: [&str; 3] = [
    "no field name specified",
    "Missing required parameter",
    "Neither qf nor df are present",
];

/// Why it is unknown whether a handler works; safe to print.
#[derive(Debug, thiserror::Error)]
pub(super) enum Untried {
    #[error("no replica has loaded the files")]
    NoReplica,
    #[error("a suggester has not been built yet")]
    NotBuilt,
    /// A timeout, or a status that does not tell whether the handler is at fault, such as 429.
    #[error("{0}")]
    Silent(SolrError),
    #[error("the query failed, and then {0}")]
    AfterFailure(SolrError),
}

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
    /// The handlers that Solr does not have.
    pub absent: Vec<Probe>,
    /// The handlers that are not tried after the reload.
    pub skipped: Vec<Probe>,
    /// Why other handlers will not be checked; safe to print.
    pub notes: BTreeSet<String>,
}

/// Records which cores fail and which of these search handlers answer before a write, so that the commit is
/// not blamed for earlier failures.
pub async fn baseline(solr: &impl Nodes, probes: Vec<Probe>) -> Baseline {
    let (nodes, failed_cores) = failed_before(solr).await;
    let (probes, skipped): (Vec<_>, _) = probes
        .into_iter()
        .partition(|probe| solr.checks_handlers() && probe.is_plain());
    let mut baseline = Baseline {
        failed_cores,
        skipped,
        ..Baseline::default()
    };

    let began = solr.now();
    let tried = probes.into_iter().map(async |probe| {
        let response = match nodes.first() {
            Some(node) if solr.now().saturating_sub(began) < QUERY_MAX => probe.send(solr, node).await,
            _ => Err("Solr did not respond in time".to_owned().into()),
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
            Ok(response) if response.status() == 404 => baseline.absent.push(probe),
            // The handler needs more parameters, or is broken already.
            Ok(_) => baseline.skipped.push(probe),
            Err(why) => {
                baseline.notes.insert(probe.skipped(&why.summary));
                // Try the handler after the reload instead, unless the login may not send queries at all.
                if why.kind == SolrErrorKind::Forbidden {
                    baseline.skipped.push(probe);
                } else {
                    baseline.untried.push(probe);
                }
            }
        }
    }
    baseline
}

/// Tries the handlers on a replica that has loaded the files, and adds the results to the evidence.
pub(super) async fn check<N: Nodes>(solr: &N, nodes: &[&N::Url], owed: &Reload, evidence: &mut Evidence<'_>) {
    let collection = evidence.collection.name.clone();
    let answered: BTreeSet<&String> = owed
        .handlers
        .keys()
        .filter(|it| has_answered(owed, it, &collection))
        .collect();
    let untried: BTreeSet<&String> = owed
        .untried_handlers
        .keys()
        .filter(|it| owed.untried_handlers[*it] == collection)
        .collect();
    let result = evidence.judge().result;
    if !solr.checks_handlers() || matches!(result, Some(StepResult::Refused(_))) {
        return;
    }
    let targets = targets(evidence);

    let mut skipped: BTreeMap<String, Vec<&String>> = BTreeMap::new();
    for &handler in answered.iter().chain(untried.difference(&answered)) {
        let probe = Probe {
            collection: collection.clone(),
            handler: handler.clone(),
        };
        let must_answer = must_answer(owed, handler, &collection);
        let mut tried = probe.repeat(solr, nodes, &targets).await;
        // One hiccup must not cost the verdict. A second handler in doubt changes nothing, and is not worth the time.
        if answered.contains(handler)
            && evidence.doubted_handlers.is_empty()
            && matches!(tried, Err(Untried::Silent(_)))
        {
            solr.sleep(RETRY_PAUSE).await;
            tried = probe.repeat(solr, nodes, &targets).await;
        }

        let response = match tried {
            Ok(response) if response.status() == 200 => continue,
            Ok(response) => response,
            // The suggester itself answers, so this also ends an earlier doubt.
            Err(why @ Untried::NotBuilt) => {
                skipped.entry(why.to_string()).or_default().push(handler);
                continue;
            }
            Err(why)
                if owed.doubted_handlers.contains(handler)
                    || (must_answer && matches!(why, Untried::AfterFailure(_))) =>
            {
                evidence.doubted_handlers.insert(
                    handler.clone(),
                    format!("has not responded successfully since it failed: {why}"),
                );
                continue;
            }
            Err(Untried::Silent(why)) if answered.contains(handler) => {
                let doubt = format!("answered before the write, but no longer does: {why}");
                evidence.doubted_handlers.insert(handler.clone(), doubt);
                continue;
            }
            Err(why) => {
                skipped.entry(why.to_string()).or_default().push(handler);
                continue;
            }
        };
        if judge_failure(handler, &response, owed, evidence).is_break() {
            return;
        }
    }
    for (why, handlers) in skipped {
        let note = format!(
            "{}: handlers not tested in {collection}: {} ({why})",
            owed.configset.name(),
            listed(&handlers, NAMED_REVIEW_MAX)
        );
        evidence.notes.push(printable(&note).into_owned());
    }
}

/// Records a handler's error; breaks if it refuses the commit.
fn judge_failure(
    handler: &str,
    response: &Response,
    owed: &Reload,
    evidence: &mut Evidence<'_>,
) -> ControlFlow<()> {
    let collection = evidence.collection.name.clone();
    let status = response.status();
    if owed.awaits_reindex && status == 500 && !INVALID.iter().any(|words| response.mentions(words)) {
        evidence.warnings.push(format!(
            "{handler} of {collection} responded with 500 after the allowed schema change"
        ));
        return ControlFlow::Continue(());
    }

    // Only a handler that worked before the write counts against the commit.
    if has_answered(owed, handler, &collection) {
        let way_on = if NEEDS_PARAMETER.iter().any(|words| response.mentions(words)) {
            " (if the handler's clients always send the missing parameter, set `check_handlers = false` \
                 in [solr])"
        } else {
            ""
        };
        evidence.broken_handlers.insert(
            format!("{handler} now responds with {status}{way_on}"),
            response.error_message(),
        );
        return ControlFlow::Break(());
    }
    if must_answer(owed, handler, &collection) {
        evidence.doubted_handlers.insert(
            handler.to_owned(),
            format!("responds with {status} but may have been failing before the write"),
        );
        return ControlFlow::Continue(());
    }
    evidence.warnings.push(format!(
        "{handler} of {collection} responds with {status} and was not tested before the write; check the \
             handler"
    ));
    ControlFlow::Continue(())
}

/// Returns whether a handler answered in this collection before the write.
fn has_answered(owed: &Reload, handler: &str, collection: &str) -> bool {
    owed.handlers
        .get(handler)
        .is_some_and(|it| it.as_deref() == Some(collection))
}

/// Returns whether the commit cannot pass while a handler fails.
fn must_answer(owed: &Reload, handler: &str, collection: &str) -> bool {
    has_answered(owed, handler, collection)
        || (owed.is_of_new_commit && super::handlers::needs_no_parameters(handler))
}

/// Returns the cores or the collection to query, the best first.
fn targets(evidence: &Evidence<'_>) -> Vec<String> {
    let Collection { name, replicas, .. } = &evidence.collection;
    let loaded: Vec<_> = replicas
        .iter()
        .filter(|replica| evidence.has_loaded(replica))
        .collect();
    match loaded.first() {
        // Solr chooses any replica of a collection, so name one unless all have the new files.
        Some(replica) if loaded.len() < replicas.len() => vec![replica.core.clone(), name.clone()],
        None if evidence.judge().result != Some(StepResult::Done) => Vec::new(),
        Some(_) | None => vec![name.clone()],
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
        is_plain(&self.collection) && self.handler.starts_with('/') && self.path().split('/').all(is_plain)
    }

    /// Sends the query, and returns a response that shows whether the handler works.
    ///
    /// # Errors
    /// Returns why there is no such response; safe to print.
    pub async fn send<N: Nodes>(&self, solr: &N, node: &N::Url) -> Result<Response, SolrError> {
        if self.handler.ends_with(PING) {
            return self.query(solr, node, &[("action", "ping")]).await;
        }

        // `rows=0` keeps any query cheap, but hides an invalid default of `rows`.
        let counted = self.query(solr, node, &[("q", TERM), ("rows", "0")]).await?;
        if counted.status() == 200 && counted.matches().is_some_and(|matches| matches <= DOCUMENTS_MAX) {
            return self.query(solr, node, &[("q", TERM)]).await;
        }
        Ok(counted)
    }

    async fn query<N: Nodes>(
        &self,
        solr: &N,
        node: &N::Url,
        parameters: &[(&str, &str)],
    ) -> Result<Response, SolrError> {
        let mut parameters = parameters.to_vec();
        // One core suffices, and a shard that is down must not fail the commit.
        parameters.push(("distrib", "false"));
        parameters.extend(DICTIONARY_PARAMETERS.map(|name| (name, "false")));
        let response = solr
            .get(
                node,
                &format!("/{}{}", self.collection, self.path()),
                &parameters,
                QUERY_MAX,
            )
            .await?;
        match response.status() {
            200 | 400 | 404 | 500 if !response.is_timeout() => Ok(response),
            401 | 403 => Err(SolrError::new(SolrErrorKind::Forbidden, QUERY_DENIED)),
            status => Err(format!("{node} responded with {status}").into()),
        }
    }

    /// Sends the query until the handler answers, or has failed often enough.
    pub(super) async fn repeat<N: Nodes>(
        &self,
        solr: &N,
        nodes: &[&N::Url],
        targets: &[String],
    ) -> Result<Response, Untried> {
        if targets.is_empty() {
            return Err(Untried::NoReplica);
        }
        let mut response = self
            .send_to_any(solr, nodes, targets)
            .await
            .map_err(Untried::Silent)?;
        let mut nodes = nodes.to_vec();
        for _ in 1..TRIES {
            if response.status() == 200 {
                break;
            }
            if NOT_BUILT.iter().any(|words| response.mentions(words)) {
                return Err(Untried::NotBuilt);
            }
            solr.sleep(RETRY_PAUSE).await;
            nodes.rotate_left(1);
            response = self
                .send_to_any(solr, &nodes, targets)
                .await
                .map_err(Untried::AfterFailure)?;
        }
        Ok(response)
    }

    /// Returns the first response of a node that has one of the targets, or else the last one.
    async fn send_to_any<N: Nodes>(
        &self,
        solr: &N,
        nodes: &[&N::Url],
        targets: &[String],
    ) -> Result<Response, SolrError> {
        let mut last = Err("no node can be queried".to_owned().into());
        let probes = targets.iter().map(|target| Probe {
            collection: target.clone(),
            handler: self.handler.clone(),
        });
        for probe in probes.filter(Probe::is_plain) {
            for node in nodes {
                last = probe.send(solr, node).await;
                if last.as_ref().is_ok_and(|response| response.status() != 404) {
                    return last;
                }
            }
        }
        last
    }

    fn path(&self) -> &str {
        self.handler.strip_suffix(PING).unwrap_or(&self.handler)
    }

    fn skipped(&self, why: &str) -> String {
        format!(
            "not every search handler of {} was checked: {why}",
            self.collection
        )
    }
}
