//! The fast path of parsing: evaluates a single file directly into a tree of encoded nodes, without intermediate
//! properties and values.
//!
//! This module reports no errors: `parse` produces the diagnostics for a file that is refused here.

use std::sync::Arc;

use treekeeper_model::{
    ChunkBuilder, Part, SharedBytes, SourceFile, Span, Tree, Value, json, text_file, write_json,
};

use super::budget::Budget;
use super::file_values::directory_of;
use super::sink::{Expressions, Key, Sink};
use super::{FileValues, ParseLimits, parser};
use crate::expression::{self, ExpressionError};

/// Returns a file's definition of each znode; `None` if the file has any error, or returns to a node that it has left.
pub fn encode_file(
    file: &SourceFile,
    limits: &ParseLimits,
    values: &FileValues,
    budget: &Budget,
) -> Option<Tree<Part>> {
    // Only the presence of errors matters here, so the parser gets no source text to quote.
    let unreported = Arc::new(SourceFile {
        name: String::new(),
        bytes: Vec::new(),
    });
    let limits = ParseLimits {
        diagnostics: 0,
        ..limits.clone()
    };

    let bytes = text_file::readable(&file.bytes);
    let expressions = Expressions::new(file.bytes.len(), budget);
    let encoder = Encoder {
        file: &file.name,
        values,
        node_data_bytes: limits.node_data_bytes,
        nodes: vec![EncoderNode::new("", 0)],
        open: Vec::new(),
        properties: Vec::new(),
        entries: Vec::new(),
        data: ChunkBuilder::with_capacity(bytes.len()),
        is_storable: true,
    };

    let (mut encoder, report) = parser::read(&unreported, &bytes, &limits, expressions, encoder);
    // Encode the nodes that are still open at the end of the file; node 0 is the root.
    encoder.close_below(0);
    if !report.is_empty() || !encoder.is_storable {
        return None;
    }
    encoder.finish()
}

/// Offsets in the encoded data have 32 bits.
const DATA_BYTES_MAX: usize = 1 << 31;

struct Encoder<'a> {
    file: &'a str,
    values: &'a FileValues,
    node_data_bytes: usize,
    /// The nodes in the order of the file, after its root.
    nodes: Vec<EncoderNode<'a>>,
    /// The nodes that may still get properties, outermost first.
    open: Vec<Open>,
    /// The properties of those nodes, in the same order.
    properties: Vec<(Key<'a>, Entry)>,
    /// Their keys and values as JSON.
    entries: Vec<u8>,
    data: ChunkBuilder,
    is_storable: bool,
}

struct EncoderNode<'a> {
    name: &'a str,
    parent: u32,
    data: Span,
    part: fn(SharedBytes) -> Part,
}

/// A node, and where its properties and their entries begin.
struct Open {
    node: u32,
    properties: usize,
    entries: usize,
}

struct Entry {
    /// The entry's range in [`Encoder::entries`].
    json: (usize, usize),
    /// The value, if the key is `string_value`, which is stored differently when it is the only property.
    string_value: Option<Box<Value>>,
}

impl EncoderNode<'_> {
    fn new(name: &str, parent: u32) -> EncoderNode<'_> {
        EncoderNode {
            name,
            parent,
            data: Span::default(),
            part: Part::Properties,
        }
    }
}

impl Encoder<'_> {
    /// Begins an entry and returns its offset.
    fn begin(&mut self, key: Key<'_>) -> usize {
        let start = self.entries.len();
        key.write_json(&mut self.entries);
        self.entries.push(b':');
        start
    }

    fn end(&self, start: usize, string_value: Option<Box<Value>>) -> Entry {
        let json = (start, self.entries.len());
        Entry { json, string_value }
    }

    /// Encodes the open nodes below `parent`; returns where the entries of the outermost one began.
    fn close_below(&mut self, parent: u32) -> Option<usize> {
        let mut entries = None;
        while let Some(open) = self.open.pop_if(|open| open.node != parent) {
            self.is_storable = self.is_storable && self.close(&open).is_some();
            self.properties.truncate(open.properties);
            entries = Some(open.entries);
        }
        // A line that is indented below a property belongs to the node before that property, which is closed already.
        self.is_storable &= parent == 0 || !self.open.is_empty();
        entries
    }

    /// Encodes a node; `None` if a key repeats, or if the data cannot be stored.
    fn close(&mut self, open: &Open) -> Option<()> {
        let node = &mut self.nodes[open.node as usize];
        let properties = &mut self.properties[open.properties..];
        properties.sort_unstable_by(|left, right| left.0.cmp(&right.0));
        if properties.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return None;
        }

        // A `string_value` that is the only property is stored as raw data, and not as JSON.
        let string_value = properties
            .iter()
            .find_map(|(_, entry)| entry.string_value.as_deref());
        let mut raw = None;
        match (string_value, properties.len()) {
            (Some(Value::Bytes(bytes)), 1) => {
                node.part = Part::Bytes;
                raw = Some(bytes);
            }
            // Beside other properties it becomes a JSON string, so it must be UTF-8.
            (Some(Value::Bytes(bytes)), _) => drop(std::str::from_utf8(bytes).ok()?),
            // In an overlay the property may be merged with properties of the tree below.
            (Some(value), 1) if *value == Value::Null || self.file.ends_with(".zkx") => {
                node.part = Part::Lone
            }
            (Some(_), 1) => return None,
            _ => {}
        }

        // Each property is already encoded in `entries`, so the object only joins them in key order.
        let object = |out: &mut Vec<u8>| {
            out.push(b'{');
            for (place, (_, Entry { json, .. })) in properties.iter().enumerate() {
                if place > 0 {
                    out.push(b',');
                }
                out.extend_from_slice(&self.entries[json.0..json.1]);
            }
            out.push(b'}');
            if out.len() < DATA_BYTES_MAX {
                Ok(())
            } else {
                Err(())
            }
        };
        node.data = match raw {
            Some(bytes) => self.data.push(bytes),
            None => self.data.add(object).ok()?,
        };

        let start = node.data.0 as usize;
        let end = node.data.1 as usize;
        let fits = properties.is_empty() || end - start <= self.node_data_bytes;
        if !fits || end >= DATA_BYTES_MAX {
            return None;
        }
        Some(())
    }

    /// Returns the tree of the nodes, whose names may be paths; `None` if two of them are one znode.
    fn finish(self) -> Option<Tree<Part>> {
        let nodes = self.nodes;
        let data = self.data.finish();
        // The first child and the next sibling of each node; 0 is none.
        let mut first = vec![0_u32; nodes.len()];
        let mut next = vec![0_u32; nodes.len()];
        for (number, node) in nodes.iter().enumerate().skip(1).rev() {
            next[number] = std::mem::replace(&mut first[node.parent as usize], number as u32);
        }
        let children = |parent: usize| {
            let all = std::iter::successors(Some(first[parent]), |it| Some(next[*it as usize]));
            let all = all.take_while(|number| *number > 0);
            all.map(|number| step(nodes[number as usize].name, number as usize))
        };

        // A step is the next name of a node's path, the rest of that path, and the node's number. Sorting the
        // steps groups those that lead to the same child.
        let mut tree = Tree::new(Part::AncestorOnly);
        let mut stack = vec![(tree.root(), Vec::from_iter(children(0)))];
        while let Some((parent, mut steps)) = stack.pop() {
            steps.sort_unstable();
            for same in steps.chunk_by(|one, other| one.0 == other.0) {
                // A node whose path ends here defines the znode; the others only pass through it.
                let (own, through) = same.split_at(same.partition_point(|(_, rest, _)| rest.is_empty()));
                let mut below: Vec<_> = through.iter().map(|(_, rest, node)| step(rest, *node)).collect();
                let part = match own {
                    [] => Part::AncestorOnly,
                    [(.., node)] => {
                        below.extend(children(*node));
                        (nodes[*node].part)(data.part(nodes[*node].data))
                    }
                    _ => return None,
                };
                let id = tree.add(parent, same[0].0, part);
                if !below.is_empty() {
                    stack.push((id, below));
                }
            }
        }
        Some(tree)
    }
}

/// Returns the first name of a node's path, the rest of it, and the node.
fn step(path: &str, node: usize) -> (&str, &str, usize) {
    let path = path.trim_start_matches('/');
    // Names are too short for a vectorized search to pay.
    let (name, rest) = path.split_at(path.bytes().position(|byte| byte == b'/').unwrap_or(path.len()));
    (name, rest.trim_start_matches('/'), node)
}

impl<'a> Sink<'a> for Encoder<'a> {
    type Value = Entry;

    const SEES_REPEATS: bool = true;

    fn evaluate(
        &mut self,
        key: Key<'a>,
        expression: &str,
        expressions: &mut Expressions<'_>,
    ) -> Result<Entry, ExpressionError> {
        let start = self.begin(key);
        let is_string_value = key.name == "string_value";
        let value = if expression.starts_with('@') {
            self.values.value(directory_of(self.file), expression, key.name)?
        } else if !is_string_value && expression::write_plain(expression, &mut self.entries) {
            return Ok(self.end(start, None));
        } else {
            expressions.evaluate(key, expression)?
        };
        write_json(&value, &mut self.entries);
        Ok(self.end(start, is_string_value.then(|| Box::new(value))))
    }

    fn text(&mut self, key: Key<'a>, text: &str) -> Entry {
        let start = self.begin(key);
        json::write_text(text.as_bytes(), &mut self.entries);
        self.end(start, None)
    }

    fn node(&mut self, parent: u32, name: &'a str, _at: u32) -> bool {
        if let Some(closed) = self.close_below(parent) {
            self.entries.truncate(closed);
        }
        self.open.push(Open {
            node: self.nodes.len() as u32,
            properties: self.properties.len(),
            entries: self.entries.len(),
        });
        self.nodes.push(EncoderNode::new(name, parent));
        self.is_storable
    }

    fn property(&mut self, node: u32, key: Key<'a>, entry: Entry, _at: u32) {
        self.close_below(node);
        self.properties.push((key, entry));
    }
}
