//! The sequence of requests to Solr's Collections and CoreAdmin APIs that reloads collections.
//!
//! A collection's RELOAD that reaches a frozen node does not end for minutes, and later ones wait behind it.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use treekeeper_model::follow_up::Reload;
use treekeeper_model::printable;

use super::api::{COLLECTIONS, CORES, Configsets, FailedCores, Nodes, REQUEST_MAX, Unanswered, failed_cores};
use super::cloud::Collection;
use super::error::SolrError;
use super::judge::Evidence;
use super::response::{Reloaded, Request};

/// How long a synchronous reload is awaited. It is tried first because Solr checks an asynchronous one only once a
/// second, which is several times as long as a small collection takes.
const SYNCHRONOUS_MAX: Duration = Duration::from_secs(10);
/// A collection with more replicas is reloaded asynchronously at once.
const SYNCHRONOUS_REPLICAS_MAX: usize = 16;
/// How often a request for one core is sent to fewer URLs than this, any of which can be a load balancer.
const BALANCED_TRIES: usize = 16;
const POLL: Duration = Duration::from_millis(250);
/// How often the live nodes are read during a reload.
const LIVENESS_POLL: Duration = Duration::from_secs(2);

/// One attempt to reload some collections.
pub(super) struct ReloadRound<'a, N: Nodes, C> {
    solr: &'a N,
    configsets: &'a C,
    /// The nodes that have responded to every request for their status; never empty.
    nodes: RefCell<Vec<&'a N::Url>>,
    /// Why the other nodes are not asked; safe to print.
    silent: RefCell<Vec<String>>,
    /// Whether a synchronous request has timed out, after which the other collections skip theirs.
    is_slow: Cell<bool>,
}

impl<'a, N: Nodes, C: Configsets> ReloadRound<'a, N, C> {
    /// Finds the nodes that respond.
    ///
    /// # Errors
    /// Fails if none does. The message is safe to print.
    pub async fn begin(solr: &'a N, configsets: &'a C) -> Result<Self, String> {
        let round = ReloadRound {
            solr,
            configsets,
            nodes: RefCell::new(solr.urls().iter().collect()),
            silent: RefCell::default(),
            is_slow: Cell::new(false),
        };
        round.ask_nodes().await?;
        Ok(round)
    }

    /// Returns the nodes that respond.
    pub fn nodes(&self) -> Vec<&'a N::Url> {
        self.nodes.borrow().clone()
    }

    /// Returns why the other nodes were not checked; safe to print.
    pub(crate) fn silent(&self) -> Vec<String> {
        self.silent.borrow().clone()
    }

    /// Reloads collections, each given with its owed reload, and revives their dead cores.
    ///
    /// # Errors
    /// Fails if all nodes stop responding. The message is safe to print.
    pub(crate) async fn reload_all<'r>(
        &self,
        collections: &[(&Collection, &'r Reload)],
    ) -> Result<Vec<Evidence<'r>>, String> {
        let reloads = collections.iter().map(async |&(collection, owed)| {
            let mut evidence = Evidence::new(collection.clone(), owed);
            if let Err(why) = self.reload(owed, &mut evidence).await {
                evidence.reloaded = Err(why);
            }
            self.configsets.advance_progress();
            evidence
        });
        let mut all: Vec<Evidence<'r>> = stream::iter(reloads)
            .buffered(self.solr.parallel())
            .collect()
            .await;
        self.retry_failed_cores(&mut all).await?;
        Ok(all)
    }

    /// Returns the cores that each node cannot load, and stops using the nodes that do not respond.
    async fn ask_nodes(&self) -> Result<FailedCores<'a, N>, String> {
        let (failed, silent) = failed_cores(self.solr, self.nodes().into_iter(), REQUEST_MAX).await;
        if failed.is_empty() {
            return Err([self.silent(), silent].concat().join("; "));
        }
        self.nodes.replace(failed.iter().map(|(node, _)| *node).collect());
        self.silent.borrow_mut().extend(silent);
        Ok(failed)
    }

    /// Reads whether the collection has become read-only, and returns whether one of its nodes has left.
    async fn refresh(&self, owed: &Reload, collection: &mut Collection) -> bool {
        let Some(cloud) = self.configsets.cloud_of(&owed.configset, &collection.name).await else {
            return false;
        };
        collection.is_read_only |= cloud
            .collections
            .iter()
            .any(|it| it.name == collection.name && it.is_read_only);

        let mut has_left = false;
        for replica in &mut collection.replicas {
            if replica.is_live
                && cloud
                    .live_nodes
                    .as_ref()
                    .is_some_and(|live| !live.contains(&replica.node))
            {
                replica.is_live = false;
                has_left = true;
            }
        }
        has_left
    }

    async fn reload(&self, owed: &Reload, evidence: &mut Evidence<'_>) -> Result<(), SolrError> {
        self.refresh(owed, &mut evidence.collection).await;
        if evidence.collection.is_read_only {
            return Ok(());
        }
        match self.reload_synchronously(&evidence.collection).await? {
            Some(reloaded) => evidence.reloaded = Ok(reloaded),
            None => self.reload_slowly(owed, evidence).await?,
        }
        // A collection's RELOAD selects cores by the states in `state.json`, which are stale with `perReplicaState`.
        if evidence.collection.has_per_replica_state {
            self.reload_each_core(evidence).await?;
        }
        Ok(())
    }

    /// Reloads a collection through the first node that takes the request; `None` if that takes too long.
    async fn reload_synchronously(&self, collection: &Collection) -> Result<Option<Reloaded>, SolrError> {
        if self.is_slow.get() || collection.replicas.len() > SYNCHRONOUS_REPLICAS_MAX {
            return Ok(None);
        }
        let parameters = [("action", "RELOAD"), ("name", &collection.name)];
        let mut last_error = String::new();
        for node in self.nodes() {
            match self
                .solr
                .get(
                    node,
                    COLLECTIONS,
                    &parameters,
                    SYNCHRONOUS_MAX.min(self.solr.timeout()),
                )
                .await
            {
                Ok(response) if !response.is_timeout() => {
                    return response.reloaded().map(Some).map_err(|error| error.of(node));
                }
                Err(Unanswered::Failed(why)) => last_error = why,
                Ok(_) | Err(Unanswered::Late(_)) => {
                    self.is_slow.set(true);
                    self.configsets.report_wait(&format!(
                        "waiting for the reload of {}{}",
                        printable(&collection.name),
                        self.suspects()
                    ));
                    return Ok(None);
                }
            }
        }
        Err(last_error.into())
    }

    /// Reloads a large or slow collection asynchronously, or core by core if a node that is gone may hold it up.
    async fn reload_slowly(&self, owed: &Reload, evidence: &mut Evidence<'_>) -> Result<(), SolrError> {
        let has_left = self.refresh(owed, &mut evidence.collection).await;
        if evidence
            .collection
            .replicas
            .iter()
            .any(|replica| !replica.is_live)
        {
            self.ask_nodes().await?;
            self.reload_each_core(evidence).await?;
            // Only the collection's RELOAD reaches the nodes that are not configured.
            if has_left || evidence.unreached().is_empty() || !evidence.failed.is_empty() {
                return Ok(());
            }
        }
        if evidence.collection.is_read_only {
            return Ok(());
        }

        let id = self.submit(&evidence.collection.name).await?;
        if let Some(reloaded) = self.await_request(&id, owed, &mut evidence.collection).await? {
            evidence.reloaded = Ok(reloaded);
            return Ok(());
        }
        self.ask_nodes().await?;
        self.reload_each_core(evidence).await
    }

    /// Submits an asynchronous RELOAD, and returns its id.
    async fn submit(&self, name: &str) -> Result<String, SolrError> {
        let mut last_error = String::new();
        for node in self.nodes() {
            let id = format!("treekeeper-{}", self.solr.unique_id());
            let parameters = [("action", "RELOAD"), ("name", name), ("async", &id)];
            match self.solr.get(node, COLLECTIONS, &parameters, REQUEST_MAX).await {
                Ok(response) => {
                    response.body().map_err(|error| error.of(node))?;
                    return Ok(id);
                }
                Err(unanswered) => last_error = unanswered.into(),
            }
        }
        Err(last_error.into())
    }

    /// Waits for an asynchronous request, whose state every node knows; `None` if a node of the collection leaves.
    async fn await_request(
        &self,
        id: &str,
        owed: &Reload,
        collection: &mut Collection,
    ) -> Result<Option<Reloaded>, SolrError> {
        let solr = self.solr;
        let nodes = self.nodes();
        let deadline = solr.now() + solr.timeout();
        let mut next_refresh = solr.now() + LIVENESS_POLL;
        let mut failures = 0;
        while solr.now() < deadline {
            solr.sleep(POLL).await;
            if solr.now() >= next_refresh {
                if self.refresh(owed, collection).await {
                    return Ok(None);
                }
                next_refresh = solr.now() + LIVENESS_POLL;
            }

            // Each failure moves on to the next node.
            let node = nodes[failures % nodes.len()];
            let about = |action| [("action", action), ("requestid", id)];
            let response = solr
                .get(node, COLLECTIONS, &about("REQUESTSTATUS"), REQUEST_MAX)
                .await;
            let of_node = |error: SolrError| error.of(node);
            match response
                .map_err(SolrError::from)
                .and_then(|response| response.request().map_err(of_node))
            {
                Ok(Request::Running) => {}
                Ok(Request::Ended(reloaded)) => {
                    // Solr keeps the result in ZooKeeper until it is deleted, or until 10,000 newer ones replace it.
                    let _ = solr
                        .get(node, COLLECTIONS, &about("DELETESTATUS"), REQUEST_MAX)
                        .await;
                    return reloaded.map(Some).map_err(of_node);
                }
                Err(why) if failures >= nodes.len() => return Err(why),
                Err(_) => failures += 1,
            }
        }

        let name = printable(&collection.name);
        let seconds = solr.timeout().as_secs();
        Err(format!(
            "the reload of {name} timed out after {seconds} s{}",
            self.suspects()
        )
        .into())
    }

    /// Returns the end of a sentence about a slow reload, which names the nodes that do not respond.
    fn suspects(&self) -> String {
        self.silent().iter().map(|why| format!("; {why}")).collect()
    }

    /// Reloads the active cores that have neither loaded nor refused the files.
    async fn reload_each_core(&self, evidence: &mut Evidence<'_>) -> Result<(), SolrError> {
        let nodes = self.nodes();
        evidence.is_core_by_core = true;
        for core in evidence.unreached() {
            // Only the core's own node takes the request, and a load balancer may need several to reach it.
            for node in nodes.iter().cycle().take(nodes.len().max(BALANCED_TRIES)) {
                let parameters = [("action", "RELOAD"), ("core", &core)];
                let response = self
                    .solr
                    .get(node, CORES, &parameters, self.solr.timeout())
                    .await?;
                match response.body() {
                    Ok(_) => drop(evidence.revived.insert(core)),
                    Err(_) if response.lacks_core() => continue,
                    // A core that cannot load is evidence for the verdict; any other error leaves it open.
                    Err(SolrError {
                        message: Some(message),
                        ..
                    }) if message.is_load_failure() => {
                        evidence
                            .failed
                            .insert(core, response.root_cause().unwrap_or(message));
                    }
                    Err(error) => return Err(error.of(node)),
                }
                break;
            }
        }
        Ok(())
    }

    /// Reloads the failed cores of the collections one by one. That revives a dead core, which a collection's RELOAD
    /// skips, and otherwise gives the root cause, which `initFailures` lacks.
    async fn retry_failed_cores(&self, all: &mut [Evidence<'_>]) -> Result<(), String> {
        let solr = self.solr;
        let failed = self.ask_nodes().await?;

        let mut retries = Vec::new();
        for (node, cores) in failed {
            for (core, error) in cores {
                let owner = all
                    .iter()
                    .position(|evidence| !evidence.collection.is_read_only && evidence.has_core(&core));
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
                    all[owner].reloaded = Err(format!("the reload of {core} timed out").into())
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
}
