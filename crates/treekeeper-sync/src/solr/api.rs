//! The sequence of requests to Solr's Collections and CoreAdmin APIs that reloads collections.
//!
//! Requests go only to the configured URLs, never to an address from a znode or a response.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};

use super::cloud::Collection;
use super::judge::{Evidence, LOAD_FAILED};
use super::response::{Reloaded, Request, Response};
use crate::model::follow_up::Reload;
use crate::model::printable;

/// The timeout of the request that is sent under the cluster lock.
const BEFORE_WRITE_MAX: Duration = Duration::from_secs(5);
/// The timeout of a request that loads no core.
const REQUEST_MAX: Duration = Duration::from_secs(15);
/// How long a synchronous reload is awaited. It is tried first because Solr checks an asynchronous one only once a
/// second, which is several times as long as a small collection takes.
const SYNCHRONOUS_MAX: Duration = Duration::from_secs(10);
/// A collection with more replicas is reloaded asynchronously at once.
const SYNCHRONOUS_REPLICAS_MAX: usize = 16;
/// How often a request for one core is sent to fewer URLs than this, any of which can be a load balancer.
const BALANCED_TRIES: usize = 16;
const POLL: Duration = Duration::from_millis(250);

pub(super) const COLLECTIONS: &str = "/admin/collections";
const CORES: &str = "/admin/cores";

/// The configured nodes of a SolrCloud, over HTTP or in the simulator.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Nodes {
    /// The base URL of a node; `Display` is safe to print.
    type Url: Display + 'static;

    /// Returns the configured URLs.
    fn urls(&self) -> &[Self::Url];
    /// Returns how many collections are reloaded at a time.
    fn parallel(&self) -> usize;
    /// Returns how long the reload of one collection may take.
    fn timeout(&self) -> Duration;

    /// Returns whether the search handlers are tried before and after a reload.
    fn checks_handlers(&self) -> bool;

    /// Sends a GET to one node.
    async fn get(
        &self,
        node: &Self::Url,
        path: &str,
        parameters: &[(&str, &str)],
        deadline: Duration,
    ) -> Result<Response, Unanswered>;

    /// Returns the time by a monotonic clock.
    fn now(&self) -> Duration;
    /// Sleeps for `span`.
    async fn sleep(&self, span: Duration);
    /// Returns an id that no other asynchronous request has.
    fn unique_id(&self) -> String;
}

/// The reason why a request has no response; the text is safe to print.
pub enum Unanswered {
    Late(String),
    Failed(String),
}

/// The cores that each responding node cannot load.
type FailedCores<'a, N> = Vec<(&'a <N as Nodes>::Url, BTreeMap<String, String>)>;

/// Returns the nodes that respond before a write, and the cores that fail to load on them.
pub(super) async fn failed_before<N: Nodes>(solr: &N) -> (Vec<&N::Url>, BTreeSet<String>) {
    let (failed, _) = failed_cores(solr, solr.urls().iter(), BEFORE_WRITE_MAX).await;
    let nodes = failed.iter().map(|(node, _)| *node).collect();
    (
        nodes,
        failed
            .into_iter()
            .flat_map(|(_, cores)| cores.into_keys())
            .collect(),
    )
}

/// Returns the cores that one node cannot load, each with its error.
///
/// # Errors
/// Fails if the node does not respond as Solr does. The message is safe to print.
pub async fn core_status<N: Nodes>(
    solr: &N,
    node: &N::Url,
    deadline: Duration,
) -> Result<BTreeMap<String, String>, String> {
    let parameters = [("action", "STATUS"), ("indexInfo", "false")];
    let response = solr.get(node, CORES, &parameters, deadline).await?;
    response.failed_cores().map_err(|why| format!("{node} {why}"))
}

/// Returns the nodes that respond, and why the others do not.
///
/// # Errors
/// Fails if no node responds. The message is safe to print.
pub(super) async fn responding<N: Nodes>(solr: &N) -> Result<(Vec<&N::Url>, Vec<String>), String> {
    let (nodes, silent) = failed_cores(solr, solr.urls().iter(), REQUEST_MAX).await;
    if nodes.is_empty() {
        return Err(silent.join("; "));
    }
    Ok((nodes.into_iter().map(|(node, _)| node).collect(), silent))
}

/// Reloads collections, each given with its owed reload, and revives their dead cores. Calls `advance` after each.
///
/// # Errors
/// Fails if a node stops responding. The message is safe to print.
pub(super) async fn reload_all<'a, N: Nodes>(
    solr: &N,
    nodes: &[&N::Url],
    collections: &[(&'a Collection, &'a Reload)],
    advance: impl Fn(),
) -> Result<Vec<Evidence<'a>>, String> {
    // The reloads share this flag: once a synchronous request times out, the others are asynchronous.
    let is_slow = Cell::new(false);
    let reloads = collections.iter().map(async |&(collection, owed)| {
        let reloaded = reload_collection(solr, nodes, collection, &is_slow).await;
        let mut evidence = Evidence {
            collection,
            failed_before: &owed.failed_before,
            was_down: owed.was_down,
            reloaded,
            failed: BTreeMap::new(),
            revived: BTreeSet::new(),
            broken_handlers: BTreeMap::new(),
            notes: Vec::new(),
            warnings: Vec::new(),
        };
        // With Solr's `perReplicaState`, a collection's RELOAD can miss active cores.
        if collection.has_per_replica_state
            && evidence.reloaded.is_ok()
            && let Err(why) = reload_each_core(solr, nodes, &mut evidence).await
        {
            evidence.reloaded = Err(why);
        }
        advance();
        evidence
    });
    let mut all: Vec<Evidence<'a>> = stream::iter(reloads).buffered(solr.parallel()).collect().await;

    retry_failed_cores(solr, nodes, &mut all).await?;
    Ok(all)
}

/// Returns the failed cores of the nodes that respond, and why the others do not.
async fn failed_cores<'a, N: Nodes>(
    solr: &N,
    nodes: impl Iterator<Item = &'a N::Url>,
    deadline: Duration,
) -> (FailedCores<'a, N>, Vec<String>) {
    let mut requests = Vec::new();
    for node in nodes {
        requests.push(async move { (node, core_status(solr, node, deadline).await) });
    }

    let mut failed = Vec::new();
    let mut silent = Vec::new();
    for (node, response) in join_all(requests).await {
        match response {
            Ok(cores) => failed.push((node, cores)),
            Err(why) => silent.push(why),
        }
    }
    (failed, silent)
}

/// Reloads the active cores that a collection's RELOAD has missed: it selects them by the states in `state.json`, which
/// are stale with `perReplicaState`.
async fn reload_each_core<N: Nodes>(
    solr: &N,
    nodes: &[&N::Url],
    evidence: &mut Evidence<'_>,
) -> Result<(), String> {
    let replicas = &evidence.collection.replicas;
    for replica in replicas {
        if !replica.is_active() || evidence.has_loaded(replica) || evidence.has_failed(replica) {
            continue;
        }

        // Only the core's own node takes the request, and a load balancer may need several to reach it.
        for node in nodes.iter().cycle().take(nodes.len().max(BALANCED_TRIES)) {
            let parameters = [("action", "RELOAD"), ("core", &replica.core)];
            let response = solr.get(node, CORES, &parameters, solr.timeout()).await?;
            match response.body() {
                Ok(_) => drop(evidence.revived.insert(replica.core.clone())),
                Err(_) if response.lacks_core() => continue,
                // A core that cannot load is evidence for the verdict; any other error leaves it open.
                Err(why) if LOAD_FAILED.iter().any(|words| why.contains(words)) => {
                    evidence
                        .failed
                        .insert(replica.core.clone(), response.root_cause().unwrap_or(why));
                }
                Err(why) => return Err(format!("{node} {why}")),
            }
            break;
        }
    }
    Ok(())
}

/// Reloads the failed cores of the collections one by one. That revives a dead core, which a collection's RELOAD
/// skips, and otherwise gives the root cause, which `initFailures` lacks.
async fn retry_failed_cores<N: Nodes>(
    solr: &N,
    nodes: &[&N::Url],
    all: &mut [Evidence<'_>],
) -> Result<(), String> {
    // `silent` has an error for each node that did not answer, and so may hide failed cores.
    let (failed, silent) = failed_cores(solr, nodes.iter().copied(), REQUEST_MAX).await;
    if !silent.is_empty() {
        return Err(silent.join("; "));
    }

    let mut retries = Vec::new();
    for (node, cores) in failed {
        for (core, error) in cores {
            // Find the core's collection. Cores of other collections, or of a RELOAD without a result, are
            // skipped.
            let owner = all
                .iter()
                .position(|evidence| evidence.reloaded.is_ok() && evidence.has_core(&core));
            let Some(owner) = owner else { continue };
            retries.push(async move {
                let parameters = [("action", "RELOAD"), ("core", &core)];
                let response = solr.get(node, CORES, &parameters, solr.timeout()).await;
                (owner, core, error, response)
            });
        }
    }

    let retried: Vec<_> = stream::iter(retries).buffered(solr.parallel()).collect().await;
    for (owner, core, error, response) in retried {
        match response {
            Ok(response) if response.body().is_ok() => {
                all[owner].failed.remove(&core);
                all[owner].revived.insert(core);
            }
            Ok(response) if response.is_timeout() => {
                all[owner].reloaded = Err(format!("the reload of {core} timed out"))
            }
            Ok(response) => {
                let cause = response.root_cause().unwrap_or(error);
                all[owner].failed.insert(core, cause);
            }
            Err(unanswered) => all[owner].reloaded = Err(unanswered.into()),
        }
    }
    Ok(())
}

/// Reloads a collection through the first node that takes the request.
async fn reload_collection<N: Nodes>(
    solr: &N,
    nodes: &[&N::Url],
    collection: &Collection,
    is_slow: &Cell<bool>,
) -> Result<Reloaded, String> {
    let began = solr.now();
    let mut last_error = String::new();
    let reload = [("action", "RELOAD"), ("name", &collection.name)];
    for node in nodes {
        // A synchronous request needs no polling. After one has timed out, the other collections skip it.
        if !is_slow.get() && collection.replicas.len() <= SYNCHRONOUS_REPLICAS_MAX {
            match solr
                .get(node, COLLECTIONS, &reload, SYNCHRONOUS_MAX.min(solr.timeout()))
                .await
            {
                Ok(response) if !response.is_timeout() => {
                    return response.reloaded().map_err(|why| format!("{node} {why}"));
                }
                Err(Unanswered::Failed(why)) => {
                    last_error = why;
                    continue;
                }
                Ok(_) | Err(Unanswered::Late(_)) => is_slow.set(true),
            }
        }

        // For a large or slow collection, submit the same request asynchronously and poll for its result.
        let id = format!("treekeeper-{}", solr.unique_id());
        let submission = [reload[0], reload[1], ("async", &id)];
        match solr.get(node, COLLECTIONS, &submission, REQUEST_MAX).await {
            Ok(response) => {
                response.body().map_err(|why| format!("{node} {why}"))?;
                return await_request(solr, nodes, &collection.name, &id, began).await;
            }
            Err(unanswered) => last_error = unanswered.into(),
        }
    }
    Err(last_error)
}

/// Waits for an asynchronous request, whose state every node knows.
async fn await_request<N: Nodes>(
    solr: &N,
    nodes: &[&N::Url],
    name: &str,
    id: &str,
    began: Duration,
) -> Result<Reloaded, String> {
    let mut failures = 0;
    while solr.now().saturating_sub(began) < solr.timeout() {
        solr.sleep(POLL).await;
        // Each failure moves on to the next node.
        let node = nodes[failures % nodes.len()];
        let about = |action| [("action", action), ("requestid", id)];
        let response = solr
            .get(node, COLLECTIONS, &about("REQUESTSTATUS"), REQUEST_MAX)
            .await;

        let of_node = |why| format!("{node} {why}");
        match response
            .map_err(String::from)
            .and_then(|response| response.request().map_err(of_node))
        {
            Ok(Request::Running) => {}
            Ok(Request::Ended(reloaded)) => {
                // Solr keeps the result in ZooKeeper until it is deleted, or until 10,000 newer ones replace it.
                let _ = solr
                    .get(node, COLLECTIONS, &about("DELETESTATUS"), REQUEST_MAX)
                    .await;
                return reloaded.map_err(of_node);
            }
            Err(why) if failures >= nodes.len() => return Err(why),
            Err(_) => failures += 1,
        }
    }

    let name = printable(name);
    let seconds = solr.timeout().as_secs();
    Err(format!("the reload of {name} did not end within {seconds} s"))
}

impl From<Unanswered> for String {
    fn from(unanswered: Unanswered) -> String {
        match unanswered {
            Unanswered::Late(why) | Unanswered::Failed(why) => why,
        }
    }
}
