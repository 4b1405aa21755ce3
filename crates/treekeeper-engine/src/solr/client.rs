//! The HTTP client for the configured Solr nodes.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use hyper::Method;
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use treekeeper_controller::Runtime;
use treekeeper_http::{Address, Authorities, Call, Client, HttpError, Identity, with_query};
use treekeeper_model::Failure;
use treekeeper_model::code::Code;
use treekeeper_session::runtime::Tokio;
use treekeeper_solr::{self as solr, Baseline, IndexQuery, Indexes, Nodes, Probe, Response, Unanswered};

/// How long polls repeat a complete answer about indexes, and an incomplete one.
const COMPLETE_AGE_MAX: Duration = Duration::from_secs(10 * 60);
const INCOMPLETE_AGE_MAX: Duration = Duration::from_secs(30);

/// The configured nodes of a SolrCloud.
#[derive(Clone)]
pub struct Solr {
    pub urls: Vec<Address>,
    /// The URL of `[health]`, if it is on one of these nodes and so gets their login.
    pub health_url: Option<Address>,
    /// An error is reported only when Solr is needed, so that a machine without the credentials can plan.
    pub login: Result<SolrLogin, String>,
    /// How many collections are reloaded at a time.
    pub parallel: usize,
    /// How long the reload of one collection may take.
    pub timeout: Duration,
    pub checks_handlers: bool,
    /// The last answer to a daemon's poll.
    pub polled: Arc<Mutex<Option<PolledIndexes>>>,
    /// The URLs whose last request timed out.
    pub late: Arc<Mutex<BTreeSet<String>>>,
}

/// An answer about indexes that later polls of the same commit repeat.
pub struct PolledIndexes {
    query: IndexQuery,
    indexes: Indexes,
    until: Instant,
}

/// The credentials for requests, and the certificate authorities that verify the servers.
#[derive(Clone)]
pub struct SolrLogin {
    pub authorization: Option<HeaderValue>,
    pub authorities: Authorities,
    /// The client certificate with its key.
    pub identity: Option<Identity>,
}

impl Solr {
    /// Sends a GET with the login to an address on one of the nodes.
    ///
    /// # Errors
    /// Fails if the credentials cannot be read, or if no response arrives.
    pub async fn send(
        &self,
        address: Address,
        deadline: Duration,
    ) -> Result<hyper::Response<Bytes>, HttpError> {
        let login = self.login.clone().map_err(HttpError::Setup)?;
        let call = Call {
            method: Method::GET,
            address,
            headers: HeaderMap::from_iter(login.authorization.map(|value| (AUTHORIZATION, value))),
            body: Bytes::new(),
        };
        Client::new(login.authorities, deadline)
            .with_identity(login.identity)
            .send(call)
            .await
    }

    /// Returns the fields that the segments of collections hold.
    pub(crate) async fn indexes(&self, query: IndexQuery) -> Indexes {
        // A daemon repeats the query at every poll of a blocked commit, so the last answer is cached.
        let polled = || self.polled.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(last) = &*polled()
            && last.query == query
            && Instant::now() < last.until
        {
            return last.indexes.clone();
        }

        let indexes = solr::read_indexes(self, &query).await;
        let mut repeated = indexes.clone();
        // An answer with this mark can keep a sync blocked, but never permits a write.
        repeated.is_repeated = true;
        let until = Instant::now()
            + if indexes.is_complete() && !query.reads_limits {
                COMPLETE_AGE_MAX
            } else {
                INCOMPLETE_AGE_MAX
            };
        // Any query but a poll's clears the cache, so that polls do not contradict an operator's plan.
        *polled() = query.polled.is_some().then_some(PolledIndexes {
            query,
            indexes: repeated,
            until,
        });
        indexes
    }

    /// Returns the cores that fail to load, and those of the handlers that answer.
    ///
    /// # Errors
    /// Fails if the credentials cannot be read, since no reload could succeed then.
    pub async fn baseline(&self, probes: Vec<Probe>) -> Result<Baseline, Failure> {
        if let Err(why) = &self.login {
            return Err(Failure::new(why).with_code(Code::CONFIGURATION));
        }
        Ok(solr::baseline(self, probes).await)
    }
}

impl Nodes for Solr {
    type Url = Address;

    fn urls(&self) -> &[Address] {
        &self.urls
    }

    fn urls_to_try(&self) -> Vec<&Address> {
        let late = self.late.lock().unwrap_or_else(PoisonError::into_inner);
        let mut urls = Vec::from_iter(&self.urls);
        urls.sort_by_key(|url| late.contains(&url.to_string()));
        urls
    }

    fn parallel(&self) -> usize {
        self.parallel
    }

    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn checks_handlers(&self) -> bool {
        self.checks_handlers
    }

    async fn get(
        &self,
        node: &Address,
        path: &str,
        parameters: &[(&str, &str)],
        deadline: Duration,
    ) -> Result<Response, Unanswered> {
        let address = node.below(&with_query(path, &[parameters, &[("wt", "json")]].concat()));
        let sent = self.send(address, deadline).await;
        let mut late = self.late.lock().unwrap_or_else(PoisonError::into_inner);
        if !matches!(sent, Err(HttpError::Late { .. })) {
            late.remove(&node.to_string());
        } else if !deadline.is_zero() {
            // A request gets no time if another node has used up a shared limit, which says nothing about this one.
            late.insert(node.to_string());
        }

        match sent {
            Ok(reply) => Ok(Response::new(reply.status().as_u16(), reply.body())),
            Err(late @ HttpError::Late { .. }) => Err(Unanswered::Late(late.to_string())),
            Err(error) => Err(Unanswered::Failed(error.to_string())),
        }
    }

    fn now(&self) -> Duration {
        Tokio.now()
    }

    async fn sleep(&self, span: Duration) {
        tokio::time::sleep(span).await;
    }

    fn unique_id(&self) -> String {
        uuid::Uuid::new_v4().simple().to_string()
    }
}
