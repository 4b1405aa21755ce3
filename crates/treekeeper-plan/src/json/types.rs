//! The JSON form of a plan, from which its schema is generated. Fields are written in this order.

use schemars::JsonSchema;
use serde::Serialize;

use super::format::{LazyList, RawJson};

/// The changes of a plan.
#[derive(Serialize, JsonSchema)]
pub struct Changes<'a> {
    pub(super) counts: Counts,
    pub(super) transactions: usize,
    pub(super) bytes: usize,
    /// How many of the first changes the API has left out.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) left_out: usize,
    /// How many items of `kept` the API has left out; likewise for the other lists.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) kept_left_out: usize,
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) spared_left_out: usize,
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) orphans_left_out: usize,
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) protected_left_out: usize,
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) obstacles_left_out: usize,
    pub(super) changes: LazyList<'a, Change<'a>>,
    /// The ACLs of existing znodes that differ from their rules.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) acls: Vec<AclChange<'a>>,
    /// The znodes whose data is encrypted and was not compared; `PATH/**` stands for a subtree.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) not_compared: Vec<&'a str>,
    /// How many znodes keep their drift.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) drift_kept: usize,
    /// The znodes that keep their drift.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) kept: Vec<&'a str>,
    /// The znodes that stay although no file names them.
    pub(super) spared: Vec<Spared<'a>>,
    /// The top-level znodes that only earlier commits define.
    pub(super) orphans: Vec<Orphan<'a>>,
    /// The znodes that must not be deleted, and would be.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) protected: Vec<Protected<'a>>,
    pub(super) obstacles: Vec<Obstacle<'a>>,
}

/// Numbers of znodes.
#[derive(Serialize, JsonSchema)]
pub(super) struct Counts {
    pub created: usize,
    pub changed: usize,
    pub deleted: usize,
    /// The ACLs that the plan changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "usize")]
    pub acls_changed: Option<usize>,
    /// The ACLs that differ from their rules and are not changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "usize")]
    pub acls_reported: Option<usize>,
    pub unchanged: usize,
    pub managed: usize,
}

/// Entries are written as `SCHEME:ID:PERMISSIONS`, without the hashes of digests.
#[derive(Serialize, JsonSchema)]
pub(super) struct AclChange<'a> {
    pub path: &'a str,
    pub old: Vec<String>,
    pub new: Vec<String>,
    /// Whether the plan changes the ACL.
    pub enforced: bool,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Change<'a> {
    #[schemars(extend("enum" = ["create", "change", "delete"]))]
    pub action: &'static str,
    pub path: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Vec<PropertyChange>")]
    pub properties: Option<Vec<PropertyChange>>,
    /// How many properties stay.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "usize")]
    pub unchanged: Option<usize>,
    /// The data version that was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "i32")]
    pub version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "i64")]
    pub czxid: Option<i64>,
    /// For drift: when the znode was last written, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "i64")]
    pub mtime: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "i64")]
    pub mzxid: Option<i64>,
    /// Whether the znode holds decrypted data, or once did; its properties are then left out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub decrypted: bool,
    /// The ACL of a new znode, unless it is left to `auth.acl`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Vec<String>")]
    pub acl: Option<Vec<String>>,
    /// Both the commit and somebody else changed the znode; the commit wins.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub conflict: bool,
    /// The sync has overwritten drift in a znode that the commit does not change; a preview has `origin` instead.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reverts_drift: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", extend("enum" = ["commit", "drift", "commit-and-drift"]))]
    pub origin: Option<&'static str>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct PropertyChange {
    #[schemars(extend("enum" = ["add", "change", "remove"]))]
    pub action: &'static str,
    pub key: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub secret: bool,
    /// Any JSON value; a byte string is {"bytes": "text"}, or {"hex": "ff00"} where it is not UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "serde_json::Value")]
    pub old: Option<RawJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub old_hash: Option<String>,
    /// As `old`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "serde_json::Value")]
    pub new: Option<RawJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub new_hash: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Spared<'a> {
    pub path: &'a str,
    #[schemars(extend("enum" = ["ephemeral", "holds-ephemeral", "holds-role-locks", "protected", "holds-protected", "holds-owned"]))]
    pub reason: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub session: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Orphan<'a> {
    pub path: &'a str,
    pub znodes: usize,
    /// Why the orphan stays even when pruning is requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", extend("enum" = ["ephemeral", "denied", "protected", "mounts"]))]
    pub reason: Option<&'static str>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Protected<'a> {
    pub path: &'a str,
    pub glob: &'a str,
    #[schemars(extend("enum" = ["configuration", "repository", "cluster"]))]
    pub by: &'static str,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Obstacle<'a> {
    #[schemars(extend("enum" = ["below-ephemeral", "parent-missing"]))]
    pub reason: &'static str,
    pub path: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub ephemeral: Option<&'a str>,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}
