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
    /// The base URL of a Solr node, or a list of them. List every node, so that treekeeper sees and revives their
    /// failed cores.
    ///
    /// Not set: required in this section.
    #[schemars(example = &"https://solr-1:8983/solr")]
    pub url: Option<UrlKey>,
    /// Where user:password for Basic authentication is stored.
    ///
    /// Not set: `token` is used, or else no authentication.
    #[schemars(example = serde_json::json!({"file": "/etc/treekeeper/solr"}))]
    pub credentials: Option<SecretPlace>,
    /// Where a bearer token is stored.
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
    /// How many collections are reloaded at a time.
    #[default = 4]
    pub parallel: usize,
    /// How long the reload of one collection may take; after that it stays owed.
    #[default = "10m"]
    pub timeout: String,
    /// Whether a change of `solrconfig.xml` or the schema fails if a search handler no longer answers after it.
    #[default = true]
    pub check_handlers: bool,
}

/// `url` of `[solr]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum UrlKey {
    One(String),
    Several(Vec<String>),
}
