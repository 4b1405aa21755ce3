//! One znode, and one level of the live tree: what a person sees who goes through it step by step.

use schemars::JsonSchema;
use serde::Serialize;

/// A znode, beside its properties.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ZnodeReport {
    pub path: String,
    /// The length of its data.
    pub bytes: usize,
    /// The beginning of its properties as JSON, where all of them would be too long.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub excerpt: Option<String>,
    /// The data version.
    pub version: i32,
    /// When it was created, in milliseconds since 1970.
    pub ctime: i64,
    /// When its data was last set, in milliseconds since 1970.
    pub mtime: i64,
    /// The transaction that created it.
    pub czxid: i64,
    /// The transaction that last set its data.
    pub mzxid: i64,
    /// The session that it ends with, if it is ephemeral.
    pub session: Option<String>,
    /// How many it has.
    pub children: usize,
    /// Its ACL, without hashes of passwords, if that may be read.
    pub acl: Option<Vec<String>>,
}

/// Some children of a znode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LevelReport {
    pub path: String,
    /// How many it has.
    pub total: usize,
    /// Sorted by name.
    pub children: Vec<ChildReport>,
    /// The name after which the next ones come, if there are more.
    pub next: Option<String>,
}

/// A child of a znode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ChildReport {
    pub name: String,
    /// How many children it has itself.
    pub children: usize,
    pub ephemeral: bool,
    /// Whether the deployed files decide about it, or earlier ones did.
    pub managed: bool,
    /// Whether it is never deleted.
    pub protected: bool,
    /// Whether its ACL hides it, so that `children` and `ephemeral` are unknown.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unread: bool,
}

/// The managed znodes whose path or properties have a text in them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SearchReport {
    pub text: String,
    /// How many znodes were searched.
    pub searched: usize,
    /// In the order of the tree.
    pub hits: Vec<Hit>,
    /// Whether there are more than these.
    pub has_more: bool,
}

/// A znode that was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Hit {
    pub path: String,
    /// The first property that has the text, secrets masked; none if only the path has it.
    pub property: Option<String>,
}
