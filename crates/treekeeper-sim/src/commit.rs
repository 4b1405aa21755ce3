//! What a commit means, as the generator knows it: files as maps of paths to properties, and their sum.
//!
//! The checker relies on this alone. Nothing here parses a tree file or knows treekeeper's code.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

/// The properties of one node.
pub type Properties = Map<String, Value>;

/// The property that, if it is the only one, is a node's raw data.
pub const STRING_VALUE: &str = "string_value";

/// The property that makes the commit have an ACL rule for its znode: the address that may read it.
pub const READER: &str = "reader";
/// The addresses that it may name.
pub const READERS: [&str; 2] = ["10.0.0.1", "10.0.0.2"];

/// One tree file, before it is printed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FileModel {
    /// Ends in `.zk` or `.zkx`.
    pub name: String,
    /// Every ancestor is included.
    pub nodes: BTreeMap<String, Properties>,
}

/// One commit.
#[derive(Clone, Debug)]
pub struct Commit {
    /// 40 hexadecimal digits.
    pub revision: String,
    pub parent: Option<String>,
    pub files: Vec<FileModel>,
    /// Name and text of a broken file beside the others, if the commit is broken.
    pub broken: Option<(String, String)>,
    /// The sum of the files.
    pub desired: Desired,
}

/// The tree that a commit wants.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Desired {
    pub nodes: BTreeMap<String, Properties>,
    /// Names of the top-level nodes that are trimmed.
    pub trimmed: BTreeSet<String>,
}

impl Desired {
    /// Returns the sum of `files`: overlays add properties and nodes to those of the others.
    pub fn of(files: &[FileModel]) -> Desired {
        let mut desired = Desired::default();
        for file in files {
            for (path, properties) in &file.nodes {
                desired
                    .nodes
                    .entry(path.clone())
                    .or_default()
                    .extend(properties.clone());
                if file.name.ends_with(".zk") {
                    desired.trimmed.insert(root_of(path).to_owned());
                }
            }
        }
        desired
    }

    /// Returns whether a node that is not desired is to be deleted.
    pub fn is_trimmed(&self, path: &str) -> bool {
        self.trimmed.contains(root_of(path)) && !is_role_lock(path)
    }
}

/// Returns the name of the top-level node that contains `path`.
pub fn root_of(path: &str) -> &str {
    path[1..].split('/').next().unwrap_or_default()
}

/// Returns whether `path` is `root` or below it.
pub fn is_within(path: &str, root: &str) -> bool {
    let rest = path.strip_prefix(root.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns whether `path` is below a role's lock, where agents queue.
pub fn is_role_lock(path: &str) -> bool {
    path.starts_with("/role-locks/") && path[1..].split('/').count() > 2
}
