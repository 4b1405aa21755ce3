//! The HTTP client for the configured Solr nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use hyper::Method;
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use treekeeper_core::code::Code;
use treekeeper_core::controller::Runtime;
use treekeeper_core::operation::Failure;
use treekeeper_core::solr::{self, Nodes, Response, Unanswered};

use crate::http::{Address, Authorities, Call, Client, HttpError, Identity, with_query};
use crate::runtime::Tokio;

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

    /// Returns the cores that fail to load, on the nodes that respond.
    ///
    /// # Errors
    /// Fails if the credentials cannot be read, since no reload could succeed then.
    pub async fn failed_before(&self) -> Result<BTreeSet<String>, Failure> {
        if let Err(why) = &self.login {
            return Err(Failure::new(why).with_code(Code::CONFIGURATION));
        }
        Ok(solr::failed_before(self).await)
    }
}

impl Nodes for Solr {
    type Url = Address;

    fn urls(&self) -> &[Address] {
        &self.urls
    }

    fn parallel(&self) -> usize {
        self.parallel
    }

    fn timeout(&self) -> Duration {
        self.timeout
    }

    async fn get(
        &self,
        node: &Address,
        path: &str,
        parameters: &[(&str, &str)],
        deadline: Duration,
    ) -> Result<Response, Unanswered> {
        let address = node.below(&with_query(path, &[parameters, &[("wt", "json")]].concat()));
        match self.send(address, deadline).await {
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
