//! Sinks, which receive the nodes and properties from the parser and build either a file's nodes or the encoded data.
//!
//! A sink takes valid input only; reporting errors is up to the parser.

use std::cmp::Ordering;

use treekeeper_model::code::Code;
use treekeeper_model::{Text, Value, json};

use super::budget::{Budget, OverBudget, stored_bytes};
use super::tree::USUAL_PROPERTIES;
use super::{FileNode, FileProperty, FileValues};
use crate::expression::limits::{BYTES_A_STEP, FILE_STEPS_MAX};
use crate::expression::{self, ExpressionError};

/// How a property is written; a name may occur once in each way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Value,
    Symlink,
    PropertyLink,
    /// A value whose name is written in quotes: they are a part of [`Key::name`].
    Quoted,
}

impl Kind {
    /// Returns the suffix of the stored key.
    pub(super) fn suffix(self) -> &'static str {
        match self {
            Kind::Value | Kind::Quoted => "",
            Kind::Symlink => " ->",
            Kind::PropertyLink => " =>",
        }
    }
}

/// A property's name and how it is written, ordered by the stored keys.
#[derive(Clone, Copy, Debug)]
pub(super) struct Key<'a> {
    /// The first bytes of the stored key as a number, zero-padded: most keys already differ in them, and
    /// numbers compare faster than bytes.
    start: u64,
    pub(super) name: &'a str,
    pub(super) kind: Kind,
}

impl<'a> Key<'a> {
    /// Returns the key of a property of this kind.
    #[inline]
    pub(super) fn new(name: &'a str, kind: Kind) -> Key<'a> {
        let start = match (kind, name.as_bytes().first_chunk()) {
            (Kind::Value, None) => start_of(name.as_bytes()),
            (Kind::Quoted, _) | (_, None) => Key { start: 0, name, kind }.stored_start(),
            (_, Some(start)) => u64::from_be_bytes(*start),
        };
        Key { start, name, kind }
    }

    #[cold]
    fn stored_start(self) -> u64 {
        start_of(self.text().as_bytes())
    }

    /// Compares all bytes of the stored keys.
    #[inline(never)]
    fn cmp_stored(&self, other: &Key<'_>) -> Ordering {
        match (self.kind, other.kind) {
            (Kind::Value, Kind::Value) => self.name.cmp(other.name),
            (Kind::Quoted, _) | (_, Kind::Quoted) => self.text().cmp(&other.text()),
            _ => {
                let stored = self.name.bytes().chain(self.kind.suffix().bytes());
                stored.cmp(other.name.bytes().chain(other.kind.suffix().bytes()))
            }
        }
    }

    /// Returns the stored key.
    pub(super) fn text(self) -> Text {
        if self.kind == Kind::Quoted {
            return unquoted(self.name);
        }
        let suffix = self.kind.suffix();
        if suffix.is_empty() {
            return Text::from(self.name);
        }
        let mut key = String::with_capacity(self.name.len() + suffix.len());
        key.push_str(self.name);
        key.push_str(suffix);
        Text::from(key)
    }

    /// Appends the stored key as canonical JSON.
    #[inline]
    pub(super) fn write_json(self, out: &mut Vec<u8>) {
        if self.kind == Kind::Quoted {
            return json::write_text(unquoted(self.name).as_bytes(), out);
        }
        json::write_text(self.name.as_bytes(), out);
        let suffix = self.kind.suffix();
        if !suffix.is_empty() {
            out.pop();
            out.extend_from_slice(suffix.as_bytes());
            out.push(b'"');
        }
    }
}

/// Returns the first eight bytes as a number.
fn start_of(stored: &[u8]) -> u64 {
    let first = stored[..stored.len().min(8)].iter();
    first.rfold(0, |start, byte| start >> 8 | u64::from(*byte) << 56)
}

/// Returns the text of a quoted name; the parser accepts only names that evaluate to a text.
fn unquoted(literals: &str) -> Text {
    expression::text(literals).unwrap_or_else(|_| Text::from(literals))
}

impl Ord for Key<'_> {
    #[inline]
    fn cmp(&self, other: &Key<'_>) -> Ordering {
        self.start.cmp(&other.start).then_with(|| self.cmp_stored(other))
    }
}

impl PartialOrd for Key<'_> {
    fn partial_cmp(&self, other: &Key<'_>) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Key<'_> {
    fn eq(&self, other: &Key<'_>) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Key<'_> {}

/// The evaluator of one file's expressions, with the work and the memory that they may still take.
pub(super) struct Expressions<'a> {
    steps_left: usize,
    pub(super) budget: &'a Budget,
}

impl<'a> Expressions<'a> {
    /// Returns the evaluator for a file of this size.
    pub(super) fn new(file_bytes: usize, budget: &'a Budget) -> Expressions<'a> {
        Expressions {
            steps_left: FILE_STEPS_MAX.saturating_add(file_bytes),
            budget,
        }
    }

    /// Returns the value of a property. The budget pays for all that is computed beyond the written text.
    pub(super) fn evaluate(&mut self, key: Key<'_>, expression: &str) -> Result<Value, ExpressionError> {
        let steps_before = self.steps_left;
        let value = expression::evaluate_property(expression, key.name, &mut self.steps_left);
        let steps = steps_before - self.steps_left;
        if steps == 0 {
            return value;
        }

        // The steps count a result twice: for its operator, and for the whole expression.
        let work = steps.saturating_sub(expression.len()) * BYTES_A_STEP / 2;
        let growth = value
            .as_ref()
            .map_or(0, stored_bytes)
            .saturating_sub(expression.len() as u64);
        self.budget.spend(growth.max(work as u64)).map_err(|over| {
            ExpressionError::new(Code::TREE_TOO_LARGE, over.to_string())
                .with_help(OverBudget::HELP)
                .at(0..expression.len())
        })?;
        value
    }
}

/// A receiver of a file's nodes and properties, in the order of the file.
pub(super) trait Sink<'a> {
    /// The sink's representation of a property's value.
    type Value;

    /// Whether the sink detects duplicate names below a node itself, in which case the parser doesn't check.
    const SEES_REPEATS: bool = false;

    /// Evaluates the expression of a property.
    fn evaluate(
        &mut self,
        key: Key<'a>,
        expression: &str,
        expressions: &mut Expressions<'_>,
    ) -> Result<Self::Value, ExpressionError>;

    /// Returns the value of a link's target or a node's type.
    fn text(&mut self, key: Key<'a>, text: &str) -> Self::Value;

    /// Takes a node that begins at `at`, below the `parent`-th node taken, 0 being the file's root; returns
    /// whether it wants more.
    fn node(&mut self, parent: u32, name: &'a str, at: u32) -> bool;

    /// Takes a property of the `node`-th node taken.
    fn property(&mut self, node: u32, key: Key<'a>, value: Self::Value, at: u32);
}

/// A sink that builds the nodes as the file writes them.
pub(super) struct FileNodes<'f> {
    /// The root is the first.
    pub(super) nodes: Vec<FileNode>,
    /// The files that values may name.
    files: &'f FileValues,
    /// The directory of the tree file, which their paths are relative to.
    directory: &'f str,
}

impl<'f> FileNodes<'f> {
    /// Returns a sink with only the root, for a file in `directory`.
    pub(super) fn new(files: &'f FileValues, directory: &'f str) -> FileNodes<'f> {
        FileNodes {
            nodes: vec![node("", 0)],
            files,
            directory,
        }
    }
}

fn node(name: &str, at: u32) -> FileNode {
    FileNode {
        name: name.into(),
        properties: Vec::new(),
        children: Vec::new(),
        at,
    }
}

impl<'a> Sink<'a> for FileNodes<'_> {
    type Value = Value;

    fn evaluate(
        &mut self,
        key: Key<'a>,
        expression: &str,
        expressions: &mut Expressions<'_>,
    ) -> Result<Value, ExpressionError> {
        if expression.starts_with('@') {
            self.files.value(self.directory, expression, key.name)
        } else {
            expressions.evaluate(key, expression)
        }
    }

    fn text(&mut self, _key: Key<'a>, text: &str) -> Value {
        Value::String(Text::from(text))
    }

    fn node(&mut self, parent: u32, name: &'a str, at: u32) -> bool {
        let index = self.nodes.len() as u32;
        self.nodes[parent as usize].children.push(index);
        self.nodes.push(node(name, at));
        true
    }

    fn property(&mut self, node: u32, key: Key<'a>, value: Value, at: u32) {
        let properties = &mut self.nodes[node as usize].properties;
        if properties.is_empty() {
            properties.reserve_exact(USUAL_PROPERTIES);
        }
        let key = key.text();
        properties.push(FileProperty { key, value, at });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_in_the_order_of_their_encoded_text() {
        let names = [
            "",
            "a",
            "a\u{1f}",
            "a!",
            "a-",
            "ab",
            "abcdef",
            "abcdefg",
            "abcdefgh",
            "abcdefghi",
            "\u{e9}",
        ];
        let kinds = [Kind::Value, Kind::Symlink, Kind::PropertyLink];
        let keys = names.map(|name| kinds.map(|kind| Key::new(name, kind)));
        for left in keys.as_flattened() {
            for right in keys.as_flattened() {
                assert_eq!(
                    left.cmp(right),
                    left.text().cmp(&right.text()),
                    "{left:?} {right:?}"
                );
                assert_eq!(left == right, left.cmp(right).is_eq(), "{left:?} {right:?}");
            }
        }
    }
}
