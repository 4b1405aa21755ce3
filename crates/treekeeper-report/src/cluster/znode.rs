//! The reports for browsing the live tree: one znode, a page of its children, and search results.

use schemars::JsonSchema;
use serde::Serialize;

/// The metadata of a znode.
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
    /// The session that owns the znode, if it is ephemeral.
    pub session: Option<String>,
    /// The number of children.
    pub children: usize,
    /// Its ACL, without hashes of passwords, if that may be read.
    pub acl: Option<Vec<String>>,
}

/// A page of a znode's children.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LevelReport {
    pub path: String,
    /// The total number of children.
    pub total: usize,
    /// Sorted by name.
    pub children: Vec<ChildReport>,
    /// The name after which the next page starts, if there is one.
    pub next: Option<String>,
}

/// A child of a znode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ChildReport {
    pub name: String,
    /// The number of the child's own children.
    pub children: usize,
    pub ephemeral: bool,
    /// Whether the deployed files manage the znode, or earlier files did.
    pub managed: bool,
    /// Whether the znode is protected from deletion.
    pub protected: bool,
    /// Whether an ACL hides the znode, so that `children` and `ephemeral` are unknown.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unread: bool,
}

/// The managed znodes whose path or properties contain a search text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SearchReport {
    pub text: String,
    /// How many znodes were searched.
    pub searched: usize,
    /// In the order of the tree.
    pub hits: Vec<Hit>,
    /// Whether there are more hits.
    pub has_more: bool,
}

/// A znode that matches a search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Hit {
    pub path: String,
    /// The first property or line that contains the text, secrets masked; none if only the path contains it.
    pub property: Option<String>,
    /// The other properties that contain the text.
    #[serde(skip)]
    pub other_properties: Vec<String>,
    /// The first lines that contain the text, if the value has several.
    pub lines: Vec<HitLine>,
    /// The number of all such lines.
    pub line_count: usize,
}

/// A line that matches a search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct HitLine {
    /// The line number, starting at 1.
    pub number: usize,
    /// The line with its secrets masked, or the part of a long one around the hit.
    pub text: String,
}
