//! The keys about Solr.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::SecretPlace;

/// Reloads the Solr collections whose configset has changed, and rolls back a commit that Solr refuses.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct SolrKeys {
    /// The base URL of a Solr node, or a list of URLs. List every node: treekeeper detects and recovers
    /// failed cores only on the listed nodes.
    ///
    /// Not set: the [solr] section is invalid.
    #[schemars(example = &"https://solr-1:8983/solr")]
    pub url: Option<UrlKey>,
    /// The file or environment variable with user:password for Basic authentication.
    ///
    /// Not set: `token` is used, or else no authentication.
    #[schemars(example = serde_json::json!({"file": "/etc/treekeeper/solr"}))]
    pub credentials: Option<SecretPlace>,
    /// The file or environment variable with a bearer token.
    ///
    /// Not set: `credentials` is used, or else no authentication.
    #[schemars(example = serde_json::json!({"env": "SOLR_TOKEN"}))]
    pub token: Option<SecretPlace>,
    /// A PEM file with the CA that signed the nodes' certificates.
    ///
    /// Not set: the system's certificate authorities.
    #[schemars(example = &"/etc/ssl/solr-ca.pem")]
    pub ca: Option<PathBuf>,
    /// A PEM file with the client's certificate chain, for nodes that require one.
    ///
    /// Not set: no client certificate.
    #[schemars(example = &"/etc/treekeeper/solr-client.pem")]
    pub certificate: Option<PathBuf>,
    /// A PEM file with the certificate's private key.
    ///
    /// Not set: no client certificate.
    #[schemars(example = &"/etc/treekeeper/solr-client.key")]
    pub key: Option<PathBuf>,
    /// The maximum number of collections to reload in parallel.
    #[default = 4]
    pub parallel: usize,
    /// The timeout for reloading one collection. After a timeout, the reload stays owed and is retried.
    #[default = "10m"]
    pub timeout: String,
    /// Tests the search handlers after a change to `solrconfig.xml` or the schema. The commit fails if the
    /// change breaks a handler.
    #[default = true]
    pub check_handlers: bool,
}

/// The base URL of a Solr node, or a list of URLs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum UrlKey {
    One(String),
    Several(Vec<String>),
}
