//! The keys about ACL rules and encrypted files.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use treekeeper_model::acl_rules::{AclMode, SELF};

use super::SecretPlace;

/// How the [[acl.rule]] sections of the repository file apply to this cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AclKeys {
    /// "report" only shows existing ACLs that differ from their rules, and "enforce" also changes them. New znodes get
    /// their rule's ACL in both modes.
    pub mode: AclMode,
    /// Globs of znodes, such as ["/hbase/**"], that rules may reach although the commit does not define them, and
    /// where they may give `anyone` more permissions.
    pub scope: Vec<String>,
    /// The identities that the principals in the rules stand for, usually written as the section [acl.principals]:
    /// solr = "sasl:solr", { file = "..." }, { env = "NAME" }, or a list of those; a file can have one on each
    /// line. `self` defaults to the identity of this process.
    pub principals: BTreeMap<String, PrincipalKey>,
    pub hardening: Option<HardeningKeys>,
}

/// The clients that `treekeeper acl harden` admits to treekeeper's own znodes, the hosts' znode and the locks. Each
/// key lists names from [acl.principals].
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HardeningKeys {
    /// The principals of daemons, CI jobs and operators that sync, stop or resume the cluster.
    #[default(vec![SELF.to_owned()])]
    pub syncers: Vec<String>,
    /// The principals of the hosts' agents.
    pub agents: Vec<String>,
    /// The principals that only read, such as for `status`, `plan` and monitoring; "anyone" is every client.
    pub readers: Vec<String>,
}

/// The identities of a principal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected \"SCHEME:ID\", { file = \"...\" }, { env = \"NAME\" }, or a list of those"
)]
pub enum PrincipalKey {
    One(IdentityKey),
    Several(Vec<IdentityKey>),
}

/// An identity, or where it is stored.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum IdentityKey {
    /// Such as `sasl:solr`.
    Written(String),
    Stored(SecretPlace),
}

impl PrincipalKey {
    /// Returns its identities.
    pub fn all(&self) -> &[IdentityKey] {
        match self {
            PrincipalKey::One(one) => std::slice::from_ref(one),
            PrincipalKey::Several(all) => all,
        }
    }
}

/// `[decrypt.NAME]`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DecryptKeys {
    /// The program and its arguments; it decrypts standard input to standard output.
    pub run: Vec<String>,
    /// Globs of the znodes that may hold the plaintext.
    pub paths: Vec<String>,
    /// Allows the plaintext in znodes that anyone can read.
    #[serde(default)]
    pub allow_world_readable: bool,
    /// The timeout for one file; 30s if it is not set.
    pub timeout: Option<String>,
    /// Additional environment variables to pass to the program.
    #[serde(default)]
    pub environment: Vec<String>,
}
