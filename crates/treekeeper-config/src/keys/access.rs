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
    /// How to handle existing ACLs that differ from their rules: "report" only shows them, and "enforce" also
    /// changes them. New znodes get their rule's ACL in both modes.
    pub mode: AclMode,
    /// Globs of znodes, such as ["/hbase/**"], to which rules apply even if the commit does not define them.
    /// On these znodes, rules may also grant `anyone` more permissions.
    pub scope: Vec<String>,
    /// Maps each principal in the rules to its identities, usually in an [acl.principals] section, such as
    /// solr = "sasl:solr". A value can also be { file = "..." }, { env = "NAME" }, or a list. A file can
    /// contain one identity per line. `self` defaults to the identity of this process.
    pub principals: BTreeMap<String, PrincipalKey>,
    pub hardening: Option<HardeningKeys>,
}

/// The clients that `treekeeper acl harden` grants access to treekeeper's own znodes, the hosts znode and the
/// locks. Each key lists names from [acl.principals].
#[derive(Clone, Debug, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HardeningKeys {
    /// The principals of daemons, CI jobs and operators that sync, stop or resume the cluster.
    #[default(vec![SELF.to_owned()])]
    pub syncers: Vec<String>,
    /// The principals of the hosts' agents.
    pub agents: Vec<String>,
    /// The principals with read-only access, for example for `status`, `plan` and monitoring; "anyone" means
    /// every client.
    pub readers: Vec<String>,
}

/// The identities of a principal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected \"SCHEME:ID\", { file = \"...\" }, { env = \"NAME\" }, or a list of such values"
)]
pub enum PrincipalKey {
    One(IdentityKey),
    Several(Vec<IdentityKey>),
}

/// An identity, or a reference to a file or environment variable that contains it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum IdentityKey {
    /// An identity, such as `sasl:solr`.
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

/// A decryption program, in a `[decrypt.NAME]` section.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DecryptKeys {
    /// The program and its arguments. The program decrypts standard input to standard output.
    pub run: Vec<String>,
    /// Globs of the znodes that may hold the plaintext.
    pub paths: Vec<String>,
    /// Allows the plaintext in znodes that anyone can read.
    #[serde(default)]
    pub allow_world_readable: bool,
    /// The timeout for decrypting one file; 30s by default.
    pub timeout: Option<String>,
    /// Additional environment variables to pass to the program.
    #[serde(default)]
    pub environment: Vec<String>,
}
