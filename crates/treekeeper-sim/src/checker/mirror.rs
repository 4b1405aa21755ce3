//! The tree as the recorded transactions build it, with what the checker must remember about each node.

use std::collections::BTreeMap;

use memkeeper::database::{Applied, Data, Transaction};
use serde_json::Value;

use crate::commit::{Properties, STRING_VALUE};

/// The decoded data of a znode (docs/reference/tree-format.md, "Storage format").
#[derive(Clone, Debug, PartialEq)]
pub enum Content {
    /// A JSON object, or nothing.
    Properties(Properties),
    Raw(Vec<u8>),
}

impl Content {
    /// Returns what `data` means.
    pub fn of(data: &[u8]) -> Content {
        let text = data.trim_ascii();
        if text.is_empty() || text == b"null" {
            return Content::Properties(Properties::new());
        }
        match serde_json::from_slice(text) {
            Ok(Value::Object(properties)) => Content::Properties(properties),
            _ => Content::Raw(data.to_vec()),
        }
    }

    /// Returns what a sync makes of a live node where only overlays say what is wanted: its other properties stay.
    pub fn added_to(&self, live: &Content) -> Content {
        match (live, self) {
            (Content::Properties(live), Content::Properties(wanted)) => {
                let all = live.clone().into_iter().chain(wanted.clone());
                Content::Properties(all.collect())
            }
            _ => self.clone(),
        }
    }

    /// Returns whether this has each key as `wanted` has it, or else one that `may_stay` with its value here.
    pub(super) fn is_merge_of(
        &self,
        wanted: &Content,
        may_stay: impl Fn(&str, Option<&Value>) -> bool,
    ) -> bool {
        let (Content::Properties(merged), Content::Properties(wanted)) = (self, wanted) else {
            return false;
        };
        let mut keys = merged.keys().chain(wanted.keys());
        keys.all(|key| merged.get(key) == wanted.get(key) || may_stay(key, merged.get(key)))
    }

    /// Returns a property; raw data have none.
    pub(super) fn get(&self, key: &str) -> Option<&Value> {
        match self {
            Content::Properties(properties) => properties.get(key),
            Content::Raw(_) => None,
        }
    }

    /// Returns how a file's properties are stored.
    pub fn stored(properties: &Properties) -> Content {
        match (properties.len(), properties.get(STRING_VALUE)) {
            (1, Some(Value::String(text))) => Content::Raw(text.as_bytes().to_vec()),
            _ => Content::Properties(properties.clone()),
        }
    }
}

/// Counts transactions; unlike their ids it never goes back when servers do.
pub type Moment = i64;

/// One node.
#[derive(Clone, Debug)]
pub struct Node {
    pub data: Data,
    pub content: Content,
    /// The owning session, 0 if none.
    pub owner: i64,
    pub version: i32,
    /// When it was created.
    pub created: Moment,
}

/// The tree after the transactions seen so far.
#[derive(Clone, Debug, Default)]
pub struct Mirror {
    /// Every node except the root and `/zookeeper`.
    pub nodes: BTreeMap<String, Node>,
    /// The last transaction, as the server numbers them.
    pub zxid: i64,
    pub now: Moment,
    /// When the servers were last restored from a backup.
    pub restored: Moment,
    /// By path, the last write by anything but a sync.
    written: BTreeMap<String, Moment>,
}

impl Mirror {
    /// Applies a transaction.
    pub fn apply(&mut self, transaction: &Transaction) {
        self.zxid = transaction.zxid;
        self.now += 1;
        for change in &transaction.changes {
            match change {
                Applied::Created(path, data, owner) => {
                    self.nodes.insert(path.clone(), node(data, *owner, self.now));
                }
                Applied::Set(path, data) => {
                    if let Some(node) = self.nodes.get_mut(path) {
                        (node.data, node.content) = (data.clone(), Content::of(data));
                        node.version += 1;
                    }
                }
                Applied::AclSet(_) => {}
                Applied::Deleted(path) => {
                    self.nodes.remove(path);
                }
            }
        }
    }

    /// Records that something other than a sync wrote these paths with the transaction that was applied last.
    pub fn last_write(&mut self, transaction: &Transaction) {
        for change in &transaction.changes {
            self.written.insert(path_of(change).to_owned(), self.now);
        }
    }

    /// Counts these paths as written by others just now.
    pub fn leave_to_others(&mut self, paths: Vec<String>) {
        self.written
            .extend(paths.into_iter().map(|path| (path, self.now)));
    }

    /// Goes back to an earlier tree: it counts as a write by others to whatever that changes.
    pub fn restore(&mut self, past: &Mirror) {
        let now = self.now + 1;
        let nodes = std::mem::replace(&mut self.nodes, past.nodes.clone());
        let content =
            |nodes: &BTreeMap<String, Node>, path| nodes.get(path).map(|node: &Node| node.content.clone());
        let all = nodes.keys().chain(past.nodes.keys());
        let changed = all.filter(|path| content(&nodes, *path) != content(&past.nodes, *path));
        self.written = past.written.clone();
        self.written.extend(changed.map(|path| (path.clone(), now)));
        (self.now, self.restored, self.zxid) = (now, now, past.zxid);
    }

    /// Returns when anything but a sync last wrote exactly this path.
    pub fn written_at(&self, path: &str) -> Moment {
        self.written.get(path).copied().unwrap_or(0)
    }

    /// Returns whether anything but a sync wrote the path, or one below it, after a moment.
    pub fn is_written(&self, path: &str, after: Moment) -> bool {
        self.written_at(path) > after || below(&self.written, path).any(|(_, written)| *written > after)
    }

    /// Returns the nodes below a path.
    pub fn below<'a>(&'a self, path: &str) -> impl Iterator<Item = (&'a String, &'a Node)> {
        below(&self.nodes, path)
    }

    /// Returns the names and nodes of the direct children.
    pub fn children<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a str, &'a Node)> {
        self.below(path).filter_map(move |(child, node)| {
            let name = &child[path.len() + 1..];
            (!name.contains('/')).then_some((name, node))
        })
    }

    /// Returns the session that a node goes with.
    pub fn owner(&self, path: &str) -> Option<i64> {
        let owner = self.nodes.get(path)?.owner;
        (owner != 0).then_some(owner)
    }

    /// Returns a property of a node.
    pub fn property(&self, path: &str, name: &str) -> Option<&Value> {
        match &self.nodes.get(path)?.content {
            Content::Properties(properties) => properties.get(name),
            Content::Raw(_) => None,
        }
    }

    /// Returns the properties of a node.
    pub fn properties(&self, path: &str) -> Option<&Properties> {
        match &self.nodes.get(path)?.content {
            Content::Properties(properties) => Some(properties),
            Content::Raw(_) => None,
        }
    }
}

fn node(data: &Data, owner: i64, created: Moment) -> Node {
    Node {
        data: data.clone(),
        content: Content::of(data),
        owner,
        version: 0,
        created,
    }
}

fn below<'a, T>(map: &'a BTreeMap<String, T>, path: &str) -> impl Iterator<Item = (&'a String, &'a T)> {
    let (start, end) = (format!("{path}/"), format!("{path}0"));
    map.range(start..end)
}

/// Returns the path that a change is about.
pub fn path_of(change: &Applied) -> &str {
    match change {
        Applied::Created(path, ..)
        | Applied::Set(path, _)
        | Applied::AclSet(path)
        | Applied::Deleted(path) => path,
    }
}
