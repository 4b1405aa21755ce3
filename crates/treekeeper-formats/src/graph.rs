//! Nested maps and lists, from YAML or JSON, with aliases and merge keys resolved.
//!
//! An alias shares its node, and its size is counted before anything is expanded.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

/// The maximum nesting depth of maps and lists, also through aliases.
const DEPTH_MAX: usize = 256;
/// The most keys and values that all aliases of a file may stand for: a few lines could otherwise fill the memory.
const ALIASED_NODES_MAX: usize = 200_000;
const ALIASED_BYTES_MAX: usize = 16 << 20;

/// The documents of a file. Nodes refer to each other by index.
#[derive(Default)]
pub struct Graph {
    pub nodes: Vec<GraphNode>,
    /// The top node of each document.
    pub documents: Vec<usize>,
    /// Keys that are spelled like an earlier key of their map.
    pub duplicates: Vec<usize>,
}

/// A key, a value, a map or a list.
pub struct GraphNode {
    pub value: Value,
    /// The node's byte range in the file; for a map or a list, only its start.
    pub at: Range<usize>,
    size: Size,
}

/// The content of a node.
pub enum Value {
    /// Written without quotes, so it may be null, a number or the merge key.
    Plain(String),
    Quoted(String),
    List(Vec<usize>),
    /// Keys and their values, those of merged maps included.
    Map(Vec<(usize, usize)>),
}

/// Why a file cannot be read as a graph.
#[derive(Debug)]
pub struct GraphError {
    pub message: String,
    pub at: Range<usize>,
    pub help: Option<&'static str>,
    /// Whether aliases expand without end or beyond the limit.
    pub is_expansion: bool,
}

/// Builds a graph from the nodes of a file, in order. Anchors are numbered from 1; 0 means none.
#[derive(Default)]
pub struct Builder {
    graph: Graph,
    anchors: HashMap<usize, usize>,
    open: Vec<Open>,
    aliased: Size,
}

/// The size of a node with its aliases expanded.
#[derive(Clone, Copy, Default)]
struct Size {
    nodes: usize,
    bytes: usize,
    depth: usize,
}

/// The kind of a node that has children.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CollectionKind {
    /// Keys with their values.
    Map,
    /// Items in order.
    List,
}

/// A map or a list that is still open.
struct Open {
    kind: CollectionKind,
    /// The items, or keys and values in turn.
    children: Vec<usize>,
    anchor: usize,
    at: Range<usize>,
}

impl GraphError {
    pub(super) fn syntax(message: impl Into<String>, at: Range<usize>) -> GraphError {
        GraphError {
            message: message.into(),
            at,
            help: None,
            is_expansion: false,
        }
    }

    fn with_help(self, help: &'static str) -> GraphError {
        GraphError {
            help: Some(help),
            ..self
        }
    }

    fn expansion(message: String, at: Range<usize>) -> GraphError {
        GraphError {
            is_expansion: true,
            ..GraphError::syntax(message, at).with_help("use fewer aliases, and avoid recursive aliases")
        }
    }

    fn too_deep(at: Range<usize>) -> GraphError {
        GraphError::syntax(
            format!("the document is nested more than {DEPTH_MAX} levels deep"),
            at,
        )
    }
}

impl Size {
    fn plus(self, other: Size) -> Size {
        Size {
            nodes: self.nodes + other.nodes,
            bytes: self.bytes + other.bytes,
            depth: self.depth.max(other.depth),
        }
    }
}

impl GraphNode {
    /// Returns the text of a scalar as it is written.
    pub fn spelling(&self) -> Option<&str> {
        match &self.value {
            Value::Plain(text) | Value::Quoted(text) => Some(text),
            Value::List(_) | Value::Map(_) => None,
        }
    }

    /// Returns whether the value is one of YAML's spellings of null.
    pub fn is_null(&self) -> bool {
        self.is_plain(&["", "~", "null", "Null", "NULL"])
    }

    fn is_plain(&self, words: &[&str]) -> bool {
        matches!(&self.value, Value::Plain(text) if words.contains(&text.as_str()))
    }
}

impl Builder {
    /// Returns the complete documents.
    pub fn finish(self) -> Graph {
        self.graph
    }

    /// Adds a key or a value.
    pub fn scalar(&mut self, value: Value, anchor: usize, at: Range<usize>) {
        let mut node = GraphNode {
            value,
            at,
            size: Size::default(),
        };
        node.size.nodes = 1;
        node.size.bytes = node.spelling().map_or(0, str::len);
        self.add(node, anchor);
    }

    /// Adds the node with this anchor again, if the bound on expansion allows it.
    pub(super) fn alias(&mut self, anchor: usize, at: Range<usize>) -> Result<(), GraphError> {
        let Some(&node) = self.anchors.get(&anchor) else {
            if self.open.iter().any(|open| open.anchor == anchor) {
                let message = "recursive aliases are not supported";
                return Err(GraphError::expansion(message.to_owned(), at));
            }
            let error = GraphError::syntax("the alias refers to an anchor of an earlier document", at);
            return Err(error
                .with_help("anchors are local to their document: define the anchor again in this document"));
        };
        let size = self.graph.nodes[node].size;
        self.aliased = self.aliased.plus(size);
        if self.aliased.nodes > ALIASED_NODES_MAX || self.aliased.bytes > ALIASED_BYTES_MAX {
            let message = format!(
                "the aliases up to this point expand to more than {ALIASED_NODES_MAX} keys and values or {} \
                 MiB",
                ALIASED_BYTES_MAX >> 20
            );
            return Err(GraphError::expansion(message, at));
        }
        if self.open.len() + size.depth > DEPTH_MAX {
            return Err(GraphError::too_deep(at));
        }
        self.attach(node);
        Ok(())
    }

    /// Begins a map, whose keys and values follow in turn, or a list.
    ///
    /// # Errors
    /// Too many levels.
    pub fn begin(&mut self, kind: CollectionKind, anchor: usize, at: Range<usize>) -> Result<(), GraphError> {
        if self.open.len() == DEPTH_MAX {
            return Err(GraphError::too_deep(at));
        }
        self.open.push(Open {
            kind,
            children: Vec::new(),
            anchor,
            at,
        });
        Ok(())
    }

    /// Ends the innermost map or list.
    ///
    /// # Errors
    /// A merge key with anything but maps.
    pub fn end(&mut self) -> Result<(), GraphError> {
        let Some(open) = self.open.pop() else {
            return Ok(());
        };
        let sizes = open.children.iter().map(|child| self.graph.nodes[*child].size);
        let mut size = sizes.fold(Size::default(), Size::plus);
        size.nodes += 1;
        size.depth += 1;

        let value = match open.kind {
            CollectionKind::Map => Value::Map(self.entries(&open.children)?),
            CollectionKind::List => Value::List(open.children),
        };
        let at = open.at;
        self.add(GraphNode { value, at, size }, open.anchor);
        Ok(())
    }

    fn add(&mut self, node: GraphNode, anchor: usize) {
        let index = self.graph.nodes.len();
        if anchor > 0 {
            self.anchors.insert(anchor, index);
        }
        self.graph.nodes.push(node);
        self.attach(index);
    }

    /// Puts a complete node into the open map or list; without one, the node is a document.
    fn attach(&mut self, index: usize) {
        match self.open.last_mut() {
            Some(open) => open.children.push(index),
            None => {
                self.graph.documents.push(index);
                self.anchors.clear();
            }
        }
    }

    /// Returns a map's own entries, then those of the maps under its merge keys; the first entry with a key wins.
    fn entries(&mut self, children: &[usize]) -> Result<Vec<(usize, usize)>, GraphError> {
        let nodes = &self.graph.nodes;
        let mut entries = Vec::new();
        let mut merges = Vec::new();
        let mut known = HashSet::new();
        let mut is_new = |key: usize| nodes[key].spelling().is_none_or(|text| known.insert(text));

        // `children` holds the node indexes of keys and values in turn. An unquoted `<<` is YAML's merge key.
        for &[key, value] in children.as_chunks::<2>().0 {
            if nodes[key].is_plain(&["<<"]) {
                merges.push((key, value));
                continue;
            }
            entries.push((key, value));
            if !is_new(key) {
                self.graph.duplicates.push(key);
            }
        }

        for (key, value) in merges {
            let maps = match &nodes[value].value {
                Value::List(items) => items.as_slice(),
                _ => &[value],
            };
            for map in maps {
                let Value::Map(others) = &nodes[*map].value else {
                    let message = "the merge key << requires a map or a list of maps";
                    let error = GraphError::syntax(message, nodes[key].at.clone());
                    return Err(error.with_help("write `<<: *name`, or put << in quotes to use it as a key"));
                };
                entries.extend(others.iter().filter(|(key, _)| is_new(*key)));
            }
        }
        Ok(entries)
    }
}
