//! YAML as data: scalars typed by the core schema of YAML 1.2, aliases and merge keys expanded.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Number, Value};

use super::SyntaxError;
use super::outline::{DEPTH_MAX, Entry, Kind, Node, ScalarStyle};

/// The size of a text's data after its aliases are expanded.
const EXPANDED_BYTES_MAX: usize = 32 << 20;
/// The size that each node counts for, besides its text.
const NODE_BYTES: usize = 32;

/// Checks that no map has a key twice, which YAML forbids.
pub(super) fn check_keys(node: &Node) -> Result<(), SyntaxError> {
    let mut known = BTreeSet::new();
    for entry in node.collection().map_or(&[][..], |it| &it.entries) {
        let key = entry.key.as_ref().filter(|_| !is_merge(entry)).and_then(scalar);
        if key.is_some_and(|key| !known.insert(key.to_string())) {
            let key = entry.key_text().unwrap_or_default();
            return Err(SyntaxError::new(entry.start, format!("duplicate key '{key}'")));
        }
        check_keys(&entry.value)?;
    }
    Ok(())
}

/// Returns the documents that are not empty, as one after a final `---` is.
pub(super) fn with_content(documents: &[Node]) -> impl Iterator<Item = &Node> {
    documents.iter().filter(|node| !node.span.is_empty())
}

/// Returns the data of each document with content; null if there is none.
pub(super) fn values(documents: &[Node]) -> Result<Vec<Value>, SyntaxError> {
    let mut expander = Expander {
        anchors: BTreeMap::new(),
        room: EXPANDED_BYTES_MAX,
    };
    let values = with_content(documents).map(|node| expander.value(node, 0));
    let values: Vec<Value> = values.collect::<Result<_, _>>()?;
    Ok(if values.is_empty() {
        vec![Value::Null]
    } else {
        values
    })
}

struct Expander<'a> {
    anchors: BTreeMap<usize, &'a Node>,
    room: usize,
}

impl<'a> Expander<'a> {
    fn value(&mut self, node: &'a Node, depth: usize) -> Result<Value, SyntaxError> {
        let too_large = || SyntaxError::new(node.span.start, "its aliases expand to too much data");
        let bytes = match &node.kind {
            Kind::Scalar(text, _) => NODE_BYTES + text.len(),
            _ => NODE_BYTES,
        };
        let room = self.room.checked_sub(bytes).filter(|_| depth <= DEPTH_MAX);
        self.room = room.ok_or_else(too_large)?;
        self.anchors.insert(node.anchor, node);
        match &node.kind {
            Kind::Scalar(..) => Ok(scalar(node).unwrap_or_default()),
            Kind::Alias(anchor) => match self.anchors.get(anchor) {
                Some(node) => self.value(node, depth + 1),
                None => Ok(Value::Null),
            },
            Kind::List(list) => list
                .entries
                .iter()
                .map(|it| self.value(&it.value, depth + 1))
                .collect(),
            Kind::Map(map) => self.object(&map.entries, depth + 1).map(Value::Object),
        }
    }

    fn object(&mut self, entries: &'a [Entry], depth: usize) -> Result<Map<String, Value>, SyntaxError> {
        let mut object = Map::new();
        for entry in entries {
            let key = entry.key.as_ref().map(|key| self.value(key, depth)).transpose()?;
            let merged = match (self.value(&entry.value, depth)?, key.unwrap_or_default()) {
                (Value::Array(maps), _) if is_merge(entry) => maps,
                (map, _) if is_merge(entry) => vec![map],
                (value, key) => {
                    object.insert(key.as_str().map_or_else(|| key.to_string(), str::to_owned), value);
                    continue;
                }
            };
            for map in merged {
                let Value::Object(map) = map else {
                    return Err(SyntaxError::new(entry.start, "a merge key accepts only maps"));
                };
                for (key, value) in map {
                    object.entry(key).or_insert(value);
                }
            }
        }
        Ok(object)
    }
}

fn is_merge(entry: &Entry) -> bool {
    matches!(&entry.key, Some(Node { kind: Kind::Scalar(text, ScalarStyle::Plain), .. }) if text == "<<")
}

fn scalar(node: &Node) -> Option<Value> {
    let Kind::Scalar(text, style) = &node.kind else {
        return None;
    };
    Some(match text.as_str() {
        text if *style != ScalarStyle::Plain || node.is_string => text.into(),
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => true.into(),
        "false" | "False" | "FALSE" => false.into(),
        text => number(text).map_or_else(|| text.into(), Value::Number),
    })
}

fn number(text: &str) -> Option<Number> {
    let integer = match text.split_at_checked(2) {
        Some(("0x", digits)) => i64::from_str_radix(digits, 16),
        Some(("0o", digits)) => i64::from_str_radix(digits, 8),
        _ => text.parse(),
    };
    // Rust also reads `inf` and `nan`, which `from_f64` refuses.
    (integer.ok().map(Number::from)).or_else(|| Number::from_f64(text.parse().ok()?))
}
