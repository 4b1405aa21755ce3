//! The SolrCloud interface that the shell and the simulator implement, and the status of Solr's cores.
//!
//! Requests go only to the configured URLs, never to an address from a znode or a response.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use treekeeper_model::ZnodePath;
use treekeeper_model::follow_up::Reload;

use super::cloud::SolrCloud;
use super::error::{SolrError, SolrMessage};
use super::response::Response;
use super::xml::FileSet;

/// The timeout of the request that is sent under the cluster lock.
const BEFORE_WRITE_MAX: Duration = Duration::from_secs(5);
/// The timeout of a request that loads no core.
pub(super) const REQUEST_MAX: Duration = Duration::from_secs(15);

pub(super) const COLLECTIONS: &str = "/admin/collections";
pub(super) const CORES: &str = "/admin/cores";
pub(super) const CORE_STATUS: [(&str, &str); 2] = [("action", "STATUS"), ("indexInfo", "false")];

/// The configured nodes of a SolrCloud, over HTTP or in the simulator.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Nodes {
    /// The base URL of a node; `Display` is safe to print.
    type Url: Display + 'static;

    /// Returns the configured URLs.
    fn urls(&self) -> &[Self::Url];
    /// Returns the same for a request that any node can answer. Those whose last request timed out come last.
    fn urls_to_try(&self) -> Vec<&Self::Url> {
        self.urls().iter().collect()
    }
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

/// The configsets of one cluster, in ZooKeeper or in the simulator.
#[expect(async_fn_in_trait, reason = "no caller needs a bound on the futures")]
pub trait Configsets {
    /// Reads the SolrCloud of each configset that still exists; the error is safe to print.
    async fn clouds(&self, reloads: &[&Reload]) -> Result<BTreeMap<ZnodePath, SolrCloud>, String>;
    /// Reads the live nodes and at least this collection again; `None` if that fails.
    async fn cloud_of(&self, configset: &ZnodePath, collection: &str) -> Option<SolrCloud>;
    /// Reads the files of a configset; `None` if that fails.
    async fn files(&self, configset: &ZnodePath) -> Option<FileSet>;
    /// Masks the secrets in Solr's errors: a parser's message can quote a file of the configset.
    async fn mask(&self, configset: &ZnodePath, messages: Vec<&mut SolrMessage>);
    /// Returns whether a commit that passes in this cluster is promoted.
    fn are_promoted(&self) -> bool;
    /// Returns the time by the clock that dates the writes.
    fn time(&self) -> Timestamp;

    /// Shows that the reload of this many collections begins.
    fn begin_progress(&self, _collections: usize) {}
    /// Shows that the reload of one collection has ended.
    fn advance_progress(&self) {}
    /// Logs that a reload is slow; the message is safe to print.
    fn report_wait(&self, _message: &str) {}
}

/// The reason why a request has no response; the text is safe to print.
pub enum Unanswered {
    Late(String),
    Failed(String),
}

/// The cores that each responding node cannot load.
pub(super) type FailedCores<'a, N> = Vec<(&'a <N as Nodes>::Url, BTreeMap<String, SolrMessage>)>;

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
) -> Result<BTreeMap<String, SolrMessage>, SolrError> {
    let response = solr.get(node, CORES, &CORE_STATUS, deadline).await?;
    response.failed_cores().map_err(|error| error.of(node))
}

/// Returns the failed cores of the nodes that respond, and why the others do not.
pub(super) async fn failed_cores<'a, N: Nodes>(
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
            Err(error) => silent.push(error.to_string()),
        }
    }
    (failed, silent)
}

impl From<Unanswered> for String {
    fn from(unanswered: Unanswered) -> String {
        match unanswered {
            Unanswered::Late(why) | Unanswered::Failed(why) => why,
        }
    }
}

impl From<Unanswered> for SolrError {
    fn from(unanswered: Unanswered) -> SolrError {
        String::from(unanswered).into()
    }
}
