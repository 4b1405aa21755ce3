//! The keys about credentials and secrets.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

/// Credentials for ZooKeeper. This file never contains a secret, only a reference: { file =
/// "/etc/treekeeper/digest" } or { env = "NAME" }.
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AuthKeys {
    /// The file or environment variable with user:password for the digest scheme.
    ///
    /// Not set: no credentials.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/digest".into()))]
    pub digest: Option<SecretPlace>,
    /// The file or environment variable with user:password for SASL DIGEST-MD5.
    ///
    /// Not set: no credentials.
    #[schemars(example = SecretPlace::File("/etc/treekeeper/sasl".into()))]
    pub sasl: Option<SecretPlace>,
    /// Allows sending credentials to other machines without TLS.
    pub allow_plaintext: bool,
    /// The ACL of new znodes: "inherit" copies the parent's, "open" gives anyone all permissions, "creator" gives
    /// them only to treekeeper, and a list such as ["world:anyone:r", "auth::cdrwa"] is used as written. An
    /// [[acl.rule]] in the repository file takes precedence.
    #[default(AclKey::Word(AclWord::Inherit))]
    pub acl: AclKey,
    pub tls: Option<TlsKeys>,
    pub kerberos: Option<KerberosKeys>,
}

/// Kerberos (SASL GSSAPI); an empty section uses the ticket cache.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct KerberosKeys {
    /// The principal to authenticate as.
    ///
    /// Not set: the first principal in the keytab or the ticket cache.
    #[schemars(example = &"treekeeper/ops-1@EXAMPLE.COM")]
    pub principal: Option<String>,
    /// The keytab from which tickets are obtained and renewed.
    ///
    /// Not set: the ticket cache of `kinit`.
    #[schemars(example = &"/etc/treekeeper/keytab")]
    pub keytab: Option<PathBuf>,
    /// The service name of the servers, whose principals are SERVICE/HOST.
    ///
    /// Not set: zookeeper.
    #[schemars(example = &"zookeeper")]
    pub service: Option<String>,
    /// The servers' principal, instead of `service`; _HOST stands for the host name in the connection string.
    ///
    /// Not set: derived from `service`.
    #[schemars(example = &"zookeeper/_HOST@EXAMPLE.COM")]
    pub server_principal: Option<String>,
}

/// TLS to ZooKeeper, with PEM files; an empty section uses the system's certificate authorities.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct TlsKeys {
    /// The CA file for the servers' certificates.
    ///
    /// Not set: the system's certificate authorities, if TLS is enabled.
    #[schemars(example = &"/etc/treekeeper/ca.pem")]
    pub ca: Option<PathBuf>,
    /// The client's certificate chain.
    ///
    /// Not set: no client certificate.
    #[schemars(example = &"/etc/treekeeper/client.pem")]
    pub certificate: Option<PathBuf>,
    /// The client's private key.
    ///
    /// Not set: no client certificate.
    #[schemars(example = &"/etc/treekeeper/client.key")]
    pub key: Option<PathBuf>,
}

/// A reference to a secret: a file or an environment variable.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum SecretPlace {
    File(PathBuf),
    /// An environment variable.
    Env(String),
}

/// The ACL of new znodes: a keyword or a list of entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum AclKey {
    Word(AclWord),
    /// Entries such as `world:anyone:r`.
    Entries(Vec<String>),
}

/// A keyword for the ACL of new znodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum AclWord {
    /// The ACL of the parent.
    Inherit,
    /// Anyone has all permissions.
    Open,
    /// Only treekeeper's own identity has permissions.
    Creator,
}
