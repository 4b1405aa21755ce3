//! Reloads Solr's collections over HTTP.
//!
//! Requests go only to the configured URLs, never to an address from a znode or a response.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use hyper::Method;
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use treekeeper_core::code::Code;
use treekeeper_core::model::solr::Collection;
use treekeeper_core::operation::Failure;
use treekeeper_core::solr::{Evidence, Reloaded, Request, Response};

use super::Updates;
use crate::http::{Address, Authorities, Call, Client, HttpError, with_query};
use crate::progress::Amount;

/// The timeout of the request that is sent under the cluster lock.
const BEFORE_WRITE_MAX: Duration = Duration::from_secs(5);
/// The timeout of a request that loads no core.
const REQUEST_MAX: Duration = Duration::from_secs(15);
/// How long a synchronous reload is awaited. It is tried first because Solr checks an asynchronous one only once a
/// second, which is several times as long as a small collection takes.
const SYNCHRONOUS_MAX: Duration = Duration::from_secs(10);
/// A collection with more replicas is reloaded asynchronously at once.
const SYNCHRONOUS_REPLICAS_MAX: usize = 16;
const POLL: Duration = Duration::from_millis(250);

const COLLECTIONS: &str = "/admin/collections";
const CORES: &str = "/admin/cores";

/// The configured nodes of a SolrCloud.
#[derive(Clone)]
pub struct Solr {
    pub urls: Vec<Address>,
    /// An error is reported only when Solr is needed, so that a machine without the credentials can plan.
    pub login: Result<SolrLogin, String>,
    /// How many collections are reloaded at a time.
    pub parallel: usize,
    /// How long the reload of one collection may take.
    pub timeout: Duration,
}

/// The credentials for requests, and the certificate authorities that verify the servers.
#[derive(Clone)]
pub struct SolrLogin {
    pub authorization: Option<HeaderValue>,
    pub authorities: Authorities,
}

/// Why a request has no response; the text is safe to print.
enum Unanswered {
    Late(String),
    Failed(String),
}

/// The cores that each responding node cannot load.
type FailedCores<'a> = Vec<(&'a Address, BTreeMap<String, String>)>;

impl Solr {
    /// Returns the cores that fail to load, on the nodes that respond.
    ///
    /// # Errors
    /// Fails if the credentials cannot be read, since no reload could succeed then.
    pub(super) async fn failed_before(&self) -> Result<BTreeSet<String>, Failure> {
        if let Err(why) = &self.login {
            return Err(Failure::new(why).with_code(Code::CONFIGURATION));
        }
        let (failed, _) = self.failed_cores(self.urls.iter(), BEFORE_WRITE_MAX).await;
        Ok(failed
            .into_iter()
            .flat_map(|(_, cores)| cores.into_keys())
            .collect())
    }

    /// Reloads collections, each given with the cores that had failed before the write, and revives their dead cores.
    ///
    /// Also returns why some of the nodes did not respond.
    ///
    /// # Errors
    /// Fails if no node responds. The message is safe to print.
    pub async fn reload<'a>(
        &self,
        collections: &[(&'a Collection, &'a BTreeSet<String>)],
        updates: &Updates,
    ) -> Result<(Vec<Evidence<'a>>, Vec<String>), String> {
        let progress = updates.progress();
        progress.begin("reloading collections", Amount::Known(collections.len()));
        let reloading = async {
            let (nodes, silent) = self.failed_cores(self.urls.iter(), REQUEST_MAX).await;
            let nodes: Vec<&Address> = nodes.into_iter().map(|(node, _)| node).collect();
            if nodes.is_empty() {
                return Err(silent.join("; "));
            }
            let is_slow = AtomicBool::new(false);
            let mut reloads = Vec::new();
            for &(collection, failed_before) in collections {
                let (nodes, is_slow) = (&nodes, &is_slow);
                reloads.push(async move {
                    let reloaded = self.reload_collection(nodes, collection, is_slow).await;
                    progress.advance(1);
                    Evidence {
                        collection,
                        failed_before,
                        reloaded,
                        failed: BTreeMap::new(),
                        revived: BTreeSet::new(),
                    }
                });
            }
            let mut all: Vec<Evidence<'a>> = stream::iter(reloads).buffered(self.parallel).collect().await;
            self.retry_failed_cores(&nodes, &mut all).await?;
            Ok((all, silent))
        };
        updates.during(reloading).await
    }

    /// Sends a GET to one node.
    ///
    /// # Errors
    /// Fails if the node does not respond. The message is safe to print.
    pub async fn ask(
        &self,
        node: &Address,
        path: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Response, String> {
        Ok(self.get(node, path, parameters, REQUEST_MAX).await?)
    }

    /// Reloads the failed cores of the collections one by one. That revives a dead core, which a collection's RELOAD
    /// skips, and otherwise gives the root cause, which `initFailures` lacks.
    async fn retry_failed_cores(&self, nodes: &[&Address], all: &mut [Evidence<'_>]) -> Result<(), String> {
        let (failed, silent) = self.failed_cores(nodes.iter().copied(), REQUEST_MAX).await;
        if !silent.is_empty() {
            return Err(silent.join("; "));
        }
        let mut retries = Vec::new();
        for (node, cores) in failed {
            for (core, error) in cores {
                let owner = all
                    .iter()
                    .position(|it| it.reloaded.is_ok() && it.has_core(&core));
                retries.extend(owner.map(|owner| async move {
                    let parameters = [("action", "RELOAD"), ("core", &core)];
                    let response = self.get(node, CORES, &parameters, self.timeout).await;
                    (owner, core, error, response)
                }));
            }
        }
        let retried: Vec<_> = stream::iter(retries).buffered(self.parallel).collect().await;
        for (owner, core, error, response) in retried {
            match response {
                Ok(response) if response.body().is_ok() => drop(all[owner].revived.insert(core)),
                Ok(response) if response.is_timeout() => {
                    all[owner].reloaded = Err(format!("the reload of {core} timed out"))
                }
                Ok(response) => drop(
                    all[owner]
                        .failed
                        .insert(core, response.root_cause().unwrap_or(error)),
                ),
                Err(unanswered) => all[owner].reloaded = Err(unanswered.into()),
            }
        }
        Ok(())
    }

    /// Returns the failed cores of the nodes that respond, and why the others do not.
    async fn failed_cores<'a>(
        &self,
        nodes: impl Iterator<Item = &'a Address>,
        deadline: Duration,
    ) -> (FailedCores<'a>, Vec<String>) {
        let mut requests = Vec::new();
        for node in nodes {
            requests.push(async move {
                let parameters = [("action", "STATUS"), ("indexInfo", "false")];
                let response = self.get(node, CORES, &parameters, deadline).await?;
                Ok((
                    node,
                    response.failed_cores().map_err(|why| format!("{node} {why}"))?,
                ))
            });
        }
        let (mut failed, mut silent) = (Vec::new(), Vec::new());
        for response in join_all(requests).await {
            match response {
                Ok(cores) => failed.push(cores),
                Err(why) => silent.push(why),
            }
        }
        (failed, silent)
    }

    /// Reloads a collection through the first node that takes the request.
    async fn reload_collection(
        &self,
        nodes: &[&Address],
        collection: &Collection,
        is_slow: &AtomicBool,
    ) -> Result<Reloaded, String> {
        let (began, mut last_error) = (Instant::now(), String::new());
        let reload = [("action", "RELOAD"), ("name", &collection.name)];
        for node in nodes {
            if !is_slow.load(Ordering::Relaxed) && collection.replicas.len() <= SYNCHRONOUS_REPLICAS_MAX {
                match self
                    .get(node, COLLECTIONS, &reload, SYNCHRONOUS_MAX.min(self.timeout))
                    .await
                {
                    Ok(response) if !response.is_timeout() => {
                        return response.reloaded().map_err(|why| format!("{node} {why}"));
                    }
                    Err(Unanswered::Failed(why)) => {
                        last_error = why;
                        continue;
                    }
                    Ok(_) | Err(Unanswered::Late(_)) => is_slow.store(true, Ordering::Relaxed),
                }
            }
            let id = format!("treekeeper-{}", uuid::Uuid::new_v4().simple());
            let submission = [reload[0], reload[1], ("async", &id)];
            match self.get(node, COLLECTIONS, &submission, REQUEST_MAX).await {
                Ok(response) => {
                    response.body().map_err(|why| format!("{node} {why}"))?;
                    return self.await_request(nodes, (&collection.name, &id), began).await;
                }
                Err(unanswered) => last_error = unanswered.into(),
            }
        }
        Err(last_error)
    }

    /// Waits for an asynchronous request, whose state every node knows.
    async fn await_request(
        &self,
        nodes: &[&Address],
        (name, id): (&str, &str),
        began: Instant,
    ) -> Result<Reloaded, String> {
        let mut failures = 0;
        while began.elapsed() < self.timeout {
            tokio::time::sleep(POLL).await;
            let node = nodes[failures % nodes.len()];
            let about = |action| [("action", action), ("requestid", id)];
            let response = self
                .get(node, COLLECTIONS, &about("REQUESTSTATUS"), REQUEST_MAX)
                .await;
            let of_node = |why| format!("{node} {why}");
            match response
                .map_err(String::from)
                .and_then(|it| it.request().map_err(of_node))
            {
                Ok(Request::Running) => {}
                Ok(Request::Ended(reloaded)) => {
                    // Solr keeps the result in ZooKeeper until it is deleted, or until 10,000 newer ones replace it.
                    let _ = self
                        .get(node, COLLECTIONS, &about("DELETESTATUS"), REQUEST_MAX)
                        .await;
                    return reloaded.map_err(of_node);
                }
                Err(why) if failures >= nodes.len() => return Err(why),
                Err(_) => failures += 1,
            }
        }
        let (name, seconds) = (treekeeper_core::model::printable(name), self.timeout.as_secs());
        Err(format!("the reload of {name} did not end within {seconds} s"))
    }

    async fn get(
        &self,
        node: &Address,
        path: &str,
        parameters: &[(&str, &str)],
        deadline: Duration,
    ) -> Result<Response, Unanswered> {
        let login = self.login.clone().map_err(Unanswered::Failed)?;
        let call = Call {
            method: Method::GET,
            address: node.below(&with_query(path, &[parameters, &[("wt", "json")]].concat())),
            headers: HeaderMap::from_iter(login.authorization.map(|value| (AUTHORIZATION, value))),
            body: Default::default(),
        };
        match Client::new(login.authorities, deadline).send(call).await {
            Ok(reply) => Ok(Response::new(reply.status().as_u16(), reply.body())),
            Err(late @ HttpError::Late { .. }) => Err(Unanswered::Late(late.to_string())),
            Err(error) => Err(Unanswered::Failed(error.to_string())),
        }
    }
}

impl From<Unanswered> for String {
    fn from((Unanswered::Late(why) | Unanswered::Failed(why)): Unanswered) -> String {
        why
    }
}
