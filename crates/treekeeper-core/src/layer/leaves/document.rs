//! Nested maps and lists, from YAML or JSON, as leaves: resolves aliases and merge keys, then flattens.
//!
//! An alias shares its node, and its size is counted before anything is expanded.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::{Fault, Leaf, Reading, has_slash_in_brackets, slash_in_key};
use crate::code::Code;
use crate::layer::LayerLimits;
use crate::model::Separator;

/// Maps and lists within each other.
const DEPTH_MAX: usize = 256;
/// The most that all aliases of a file may stand for: a few lines could otherwise fill the memory.
const ALIASED_MAX: Size = Size {
    nodes: 200_000,
    bytes: 16 << 20,
};

/// A key or a value.
pub(super) enum Scalar {
    /// Written without quotes, so it may be null or the merge key.
    Plain(String),
    Quoted(String),
}

/// Takes the nodes of a file in order. Anchors are numbered from 1; 0 means none.
pub(super) struct Builder<'a> {
    separator: Separator,
    limits: &'a LayerLimits,
    /// The complete nodes of the current document; they refer to each other by index.
    nodes: Vec<Node>,
    anchors: HashMap<usize, usize>,
    open: Vec<Open>,
    aliased: Size,
    reading: Reading,
}

struct Node {
    value: Value,
    at: Range<usize>,
    size: Size,
}

enum Value {
    Scalar(Scalar),
    List(Vec<usize>),
    /// Keys and their values.
    Map(Vec<(usize, usize)>),
}

/// The size of a node with its aliases expanded.
#[derive(Clone, Copy, Default)]
struct Size {
    /// Keys, values, maps and lists.
    nodes: usize,
    bytes: usize,
}

/// A map or a list that has begun.
struct Open {
    is_map: bool,
    /// The items, or keys and values in turn.
    children: Vec<usize>,
    /// The bytes of all keys.
    key_bytes: usize,
    anchor: usize,
    at: Range<usize>,
}

impl Size {
    fn plus(self, other: Size) -> Size {
        Size {
            nodes: self.nodes + other.nodes,
            bytes: self.bytes + other.bytes,
        }
    }
}

impl Node {
    /// Returns the text of a scalar as it is written; maps and lists have none.
    fn spelling(&self) -> &str {
        match &self.value {
            Value::Scalar(Scalar::Plain(text) | Scalar::Quoted(text)) => text,
            Value::List(_) | Value::Map(_) => "",
        }
    }

    fn is_plain(&self, words: &[&str]) -> bool {
        matches!(&self.value, Value::Scalar(Scalar::Plain(text)) if words.contains(&text.as_str()))
    }

    fn is_null(&self) -> bool {
        self.is_plain(&["", "~", "null", "Null", "NULL"])
    }
}

impl Builder<'_> {
    /// Returns a builder for one file.
    pub fn new(separator: Separator, limits: &LayerLimits) -> Builder<'_> {
        Builder {
            separator,
            limits,
            nodes: Vec::new(),
            anchors: HashMap::new(),
            open: Vec::new(),
            aliased: Size::default(),
            reading: Reading::default(),
        }
    }

    /// Returns the complete documents, and the faults that did not end the reading.
    pub fn finish(self) -> Reading {
        self.reading
    }

    /// Adds a key or a value.
    pub fn scalar(&mut self, scalar: Scalar, anchor: usize, at: Range<usize>) -> Result<(), Fault> {
        let (Scalar::Plain(text) | Scalar::Quoted(text)) = &scalar;
        let bytes = text.len();
        let (value, size) = (Value::Scalar(scalar), Size { nodes: 1, bytes });
        self.add(Node { value, at, size }, anchor)
    }

    /// Adds the node with this anchor again, if the bound on expansion allows it.
    pub fn alias(&mut self, anchor: usize, at: Range<usize>) -> Result<(), Fault> {
        let fault = |message: String| Fault {
            code: Code::ALIAS_EXPANSION,
            message,
            at: at.clone(),
            help: "use fewer aliases, and none inside the value that it refers to",
        };
        let Some(&node) = self.anchors.get(&anchor) else {
            if self.open.iter().any(|open| open.anchor == anchor) {
                return Err(fault("the alias refers to a value that contains it".to_owned()));
            }
            let fault = Fault::syntax("the alias refers to an anchor of an earlier document", at);
            return Err(fault.with_help("anchors are local to their document: define it again in this one"));
        };
        self.aliased = self.aliased.plus(self.nodes[node].size);
        let Size { nodes, bytes } = ALIASED_MAX;
        if self.aliased.nodes > nodes || self.aliased.bytes > bytes {
            return Err(fault(format!(
                "the aliases up to here expand to more than {nodes} keys and values or {} MiB",
                bytes >> 20
            )));
        }
        self.attach(node)
    }

    /// Begins a map; its keys and values follow in turn.
    pub fn begin_map(&mut self, anchor: usize, at: Range<usize>) -> Result<(), Fault> {
        self.begin(true, anchor, at)
    }

    /// Begins a list, which cannot be a whole document.
    pub fn begin_list(&mut self, anchor: usize, at: Range<usize>) -> Result<(), Fault> {
        if self.open.is_empty() {
            return Err(Fault::syntax("the file contains a list, not a map of keys", at));
        }
        self.begin(false, anchor, at)
    }

    /// Ends the innermost map or list.
    pub fn end(&mut self) -> Result<(), Fault> {
        let Some(open) = self.open.pop() else {
            return Ok(());
        };
        let sizes = open.children.iter().map(|child| self.nodes[*child].size);
        let size = sizes.fold(Size { nodes: 1, bytes: 0 }, Size::plus);
        let value = match open.is_map {
            true => Value::Map(self.entries(&open.children)?),
            false => Value::List(open.children),
        };
        let at = open.at;
        self.add(Node { value, at, size }, open.anchor)
    }

    fn begin(&mut self, is_map: bool, anchor: usize, at: Range<usize>) -> Result<(), Fault> {
        if self.open.len() == DEPTH_MAX {
            return Err(too_deep(at));
        }
        self.open.push(Open {
            is_map,
            children: Vec::new(),
            key_bytes: 0,
            anchor,
            at,
        });
        Ok(())
    }

    fn add(&mut self, node: Node, anchor: usize) -> Result<(), Fault> {
        if anchor > 0 {
            self.anchors.insert(anchor, self.nodes.len());
        }
        self.nodes.push(node);
        self.attach(self.nodes.len() - 1)
    }

    /// Puts a complete node into the open map or list; without one, the node is a document.
    fn attach(&mut self, index: usize) -> Result<(), Fault> {
        let node = &self.nodes[index];
        let Some(open) = self.open.last_mut() else {
            return self.document(index);
        };
        if open.is_map && open.children.len().is_multiple_of(2) {
            if !matches!(node.value, Value::Scalar(_)) {
                return Err(Fault::syntax(
                    "a key must be a string, not a map or a list",
                    node.at.clone(),
                ));
            }
            open.key_bytes += node.size.bytes;
            let (bytes, allowed) = (open.key_bytes, self.limits.child_names_bytes);
            if bytes > allowed {
                return Err(Fault {
                    code: Code::CHILD_NAMES_TOO_LONG,
                    message: format!("the keys up to here have {bytes} bytes; the limit is {allowed}"),
                    at: node.at.clone(),
                    help: "ZooKeeper lists all children in one reply, so nest the keys, or raise \
                         limits.child_names_bytes",
                });
            }
        }
        open.children.push(index);
        Ok(())
    }

    /// Returns a map's own entries, then those of the maps under its merge key; the first entry with a key wins.
    fn entries(&mut self, children: &[usize]) -> Result<Vec<(usize, usize)>, Fault> {
        let nodes = &self.nodes;
        let (mut entries, mut merged, mut known) = (Vec::new(), None, HashSet::new());
        for &[key, value] in children.as_chunks::<2>().0 {
            let is_new = if nodes[key].is_plain(&["<<"]) {
                merged.replace((key, value)).is_none()
            } else {
                entries.push((key, value));
                known.insert(nodes[key].spelling())
            };
            if !is_new {
                let message = format!("duplicate key {}", nodes[key].spelling());
                self.reading
                    .faults
                    .push(Fault::ambiguous(message, nodes[key].at.clone()));
            }
        }
        let Some((key, value)) = merged else {
            return Ok(entries);
        };
        let maps = match &nodes[value].value {
            Value::List(items) => items.as_slice(),
            Value::Scalar(_) | Value::Map(_) => &[value],
        };
        for map in maps {
            let Value::Map(others) = &nodes[*map].value else {
                let fault = Fault::syntax(
                    "the merge key << requires a map or a list of maps",
                    nodes[key].at.clone(),
                );
                return Err(fault.with_help("write `<<: *name`, or put << in quotes to use it as a key"));
            };
            entries.extend(
                others
                    .iter()
                    .filter(|(key, _)| known.insert(nodes[*key].spelling())),
            );
        }
        Ok(entries)
    }

    fn document(&mut self, root: usize) -> Result<(), Fault> {
        let (node, mut leaves) = (&self.nodes[root], Vec::new());
        match &node.value {
            Value::Map(entries) => self.flatten_map(entries, "", 0, &mut leaves)?,
            _ if node.is_null() => {}
            _ => {
                return Err(Fault::syntax(
                    "the file contains a single value, not a map of keys",
                    node.at.clone(),
                ));
            }
        }
        self.reading.documents.push(leaves);
        self.nodes.clear();
        self.anchors.clear();
        Ok(())
    }

    fn flatten_map(
        &self,
        entries: &[(usize, usize)],
        parent: &str,
        depth: usize,
        leaves: &mut Vec<Leaf>,
    ) -> Result<(), Fault> {
        for (key, value) in entries {
            let (name, at) = (self.nodes[*key].spelling(), &self.nodes[*key].at);
            if has_slash_in_brackets(name) || (self.separator == Separator::Slash && name.contains('/')) {
                return Err(slash_in_key(name, at.clone()));
            }
            let is_scalar = matches!(self.nodes[*value].value, Value::Scalar(_));
            let path = match (parent, name) {
                // The empty key holds the value of a key that also has children.
                (_, "") if is_scalar && !parent.is_empty() => parent.to_owned(),
                (_, "") => return Err(Fault::syntax("a key is empty", at.clone())),
                ("", name) => name.to_owned(),
                (parent, name) => format!("{parent}{}{name}", self.separator.sign()),
            };
            self.flatten(*value, (path, at), depth + 1, leaves)?;
        }
        Ok(())
    }

    /// Adds the leaves of the value at `path`; null and an empty map or list are an empty znode.
    fn flatten(
        &self,
        index: usize,
        (path, at): (String, &Range<usize>),
        depth: usize,
        leaves: &mut Vec<Leaf>,
    ) -> Result<(), Fault> {
        if depth > DEPTH_MAX {
            return Err(too_deep(at.clone()));
        }
        let (bytes, allowed) = (path.len(), self.limits.path_bytes);
        if bytes > allowed {
            return Err(Fault {
                code: Code::PATH_TOO_LONG,
                message: format!("the path of this key has {bytes} bytes; the limit is {allowed}"),
                at: at.clone(),
                help: "the limit is set by limits.path_bytes",
            });
        }
        let node = &self.nodes[index];
        match &node.value {
            Value::Map(entries) if !entries.is_empty() => self.flatten_map(entries, &path, depth, leaves)?,
            Value::List(items) if !items.is_empty() => {
                for (number, item) in items.iter().enumerate() {
                    let place = (format!("{path}[{number}]"), &self.nodes[*item].at);
                    self.flatten(*item, place, depth + 1, leaves)?;
                }
            }
            _ => {
                let text = if node.is_null() { "" } else { node.spelling() };
                let (text, at) = (text.to_owned(), at.clone());
                leaves.push(Leaf { path, text, at });
            }
        }
        Ok(())
    }
}

fn too_deep(at: Range<usize>) -> Fault {
    Fault::syntax(format!("it is nested more than {DEPTH_MAX} levels deep"), at)
}
