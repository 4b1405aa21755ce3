//! The printer of live trees: produces the human-readable view, which may show content that no tree file can hold, and
//! the lines of an export (`export`).

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::iter;

use treekeeper_model::python::{Prefix, write_lines, write_repr, write_repr_text};
use treekeeper_model::{
    KeyOrder, LiveTree, NodeId, Properties, Text, Value, ZnodePath, decode, file_path, unprintable,
};

use super::closed::MARK;
use super::diagnostic::escape;
use super::filed::ValueFiles;
use super::lines::{self, Line};

/// The top-level nodes that are left out when the root is printed.
const HIDDEN_ROOTS: [&str; 3] = ["zookeeper", "keeper", "treekeeper"];

/// The options for printing a live tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrintOptions {
    pub ephemeral: bool,
    /// The name to print for the start node; for the root, its children are put below it.
    pub name: Option<String>,
    /// Prints `/zookeeper`, `/keeper` and `/treekeeper` too when the root is printed.
    pub all: bool,
    /// Spells values as zc.zk does: `u'...'` and `3L`.
    pub python2: bool,
    /// The directory, relative to the tree file, for long texts and binary data.
    pub values: Option<String>,
    /// Exports JSON as a text unless it survives as properties; `None` always writes properties, as zc.zk does.
    /// The order never counts in a tree of zc.zk.
    pub lossless: Option<KeyOrder>,
    /// The znodes to mark as closed.
    pub closed: BTreeSet<ZnodePath>,
}

/// Returns whether a top-level node is left out when the root is printed.
pub(super) fn is_hidden(name: &str) -> bool {
    HIDDEN_ROOTS.contains(&name)
}

/// Returns the tree below `start` in human-readable form, ending in a newline; unread znodes are marked.
pub fn print(tree: &LiveTree, start: NodeId, options: &PrintOptions) -> String {
    Printer::new(tree, options, PrintPurpose::Display, &SpecialNodes::default())
        .print(start)
        .text
}

/// The printer's output.
#[derive(Default)]
pub(super) struct PrinterOutput {
    pub text: String,
    /// The printed nodes, in order.
    pub nodes: Vec<NodeId>,
    /// For each line, the node that it belongs to.
    pub lines: Vec<NodeId>,
    /// Nodes whose names would be misparsed in a file.
    pub misread: Vec<NodeId>,
    /// Values in files of their own.
    pub values: ValueFiles,
}

/// Nodes that the printer treats specially.
#[derive(Debug, Default)]
pub(super) struct SpecialNodes {
    /// The nodes that are omitted with their descendants.
    pub left_out: BTreeSet<NodeId>,
    /// The nodes whose data are printed as one text, because no properties are equivalent.
    pub raw: BTreeSet<NodeId>,
}

/// The use of the printer's output.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PrintPurpose {
    /// A view for people.
    Display,
    /// A tree file that is to be imported.
    File,
}

pub(super) struct Printer<'a> {
    tree: &'a LiveTree,
    options: &'a PrintOptions,
    /// Whether the output is to be imported: text is then not escaped, and a file cannot hold every text.
    is_file: bool,
    unusual: &'a SpecialNodes,
    printed: PrinterOutput,
}

impl<'a> Printer<'a> {
    pub(super) fn new(
        tree: &'a LiveTree,
        options: &'a PrintOptions,
        purpose: PrintPurpose,
        unusual: &'a SpecialNodes,
    ) -> Printer<'a> {
        Printer {
            tree,
            options,
            is_file: purpose == PrintPurpose::File,
            unusual,
            printed: PrinterOutput::default(),
        }
    }

    /// Returns the tree below `start`.
    pub(super) fn print(mut self, start: NodeId) -> PrinterOutput {
        let mut waiting = vec![(start, 0)];
        while let Some((id, indent)) = waiting.pop() {
            let is_root = id == self.tree.root();
            if !is_root && !self.options.ephemeral && self.tree.content(id).ephemeral_owner.is_some() {
                continue;
            }
            if self.unusual.left_out.contains(&id) {
                continue;
            }

            let name = match &self.options.name {
                Some(name) if id == start => Some(name.as_str()),
                _ if is_root => None,
                _ => Some(self.tree.name(id)),
            };
            let below = if let Some(name) = name {
                self.node(id, name, indent);
                indent + 2
            } else {
                indent
            };

            // `/zookeeper`, `/keeper` and `/treekeeper` are printed only on request.
            let hidden = |child: &NodeId| is_root && !self.options.all && is_hidden(self.tree.name(*child));
            let children = self.tree.children(id).filter(|child| !hidden(child));
            waiting.extend(children.rev().map(|child| (child, below)));
        }

        if self.printed.text.is_empty() {
            self.printed.text.push('\n');
        }
        self.printed
    }

    /// Returns the properties to print for a node: the root's data are never printed.
    fn properties(&self, id: NodeId) -> Properties {
        if id == self.tree.root() {
            return Properties::default();
        }
        let data = &self.tree.content(id).data;
        if self.unusual.raw.contains(&id) {
            raw_properties(data)
        } else {
            decode(data).into_properties()
        }
    }

    /// Prints the line of a node, then its properties, then its symbolic links.
    fn node(&mut self, id: NodeId, name: &str, indent: usize) {
        let properties = self.properties(id);
        let name = self.shown(Cow::Borrowed(name));
        let mut line = self.head(&name);
        // The `type` property is written as `/name : type` if that line parses back unchanged.
        let kind = properties
            .get("type")
            .and_then(|kind| carried_type(&line, &name, kind));
        if let Some(kind) = kind {
            line.push_str(" : ");
            line.push_str(kind);
        }
        if self.tree.content(id).is_unread() && id != self.tree.root() {
            line.push_str("  (no read permission)");
        }

        // Record a name that would be parsed differently, so that the export can leave its znode out.
        if self.is_file
            && !matches!(lines::read_back(&line), Some(Line::Node { name: read, .. }) if read == name)
        {
            self.printed.misread.push(id);
        }
        if !self.options.closed.is_empty() && self.options.closed.contains(&self.tree.path(id)) {
            self.line(id, indent, MARK);
        }
        self.printed.nodes.push(id);
        self.line(id, indent, &line);

        if self.is_file
            && !self.options.python2
            && id != self.tree.root()
            && self.tree.content(id).data.is_empty()
        {
            // Without it, the znode would be created with `{}`.
            self.line(id, indent + 2, "string_value = ''");
        }

        let is_symlink = |key: &Text| key.as_bytes().ends_with(b" ->");
        for (key, value) in properties.iter().filter(|(key, _)| !is_symlink(key)) {
            if !(kind.is_some() && *key == "type") {
                // A long or binary value may move to a separate file, which the line then refers to.
                let line = match self.filed(id, key, value) {
                    Some(path) => self.line_of(key, &format!("@\"{path}\"")),
                    None => self.property(key, value),
                };
                self.line(id, indent + 2, &line);
            }
        }
        for (key, value) in properties.iter().filter(|(key, _)| is_symlink(key)) {
            let line = self.symlink(key, value);
            self.line(id, indent + 2, &line);
        }
    }

    /// Returns the beginning of a node's line: its name, quoted if it would otherwise be misparsed.
    fn head(&self, name: &str) -> String {
        let reads = |line: &str| matches!(lines::read_back(line), Some(Line::Node { name: read, kind: None }) if read == name);
        let plain = format!("/{name}");
        if !self.may_quote() || reads(&plain) {
            return plain;
        }
        let mut quoted = ["'", "\""]
            .map(|quote| format!("/ {quote}{name}{quote}"))
            .into_iter();
        quoted.find(|line| reads(line)).unwrap_or(plain)
    }

    fn line(&mut self, id: NodeId, indent: usize, line: &str) {
        let lines = 1 + memchr::memchr_iter(b'\n', line.as_bytes()).count();
        self.printed.lines.extend(iter::repeat_n(id, lines));
        let text = &mut self.printed.text;
        text.extend(iter::repeat_n(' ', indent));
        text.push_str(line);
        text.push('\n');
    }

    fn property(&self, key: &Text, value: &Value) -> String {
        let shown = self.shown(key.to_str_lossy());
        if key.as_bytes().ends_with(b" =>")
            && let Value::String(text) = value
        {
            let line = format!("{shown} {}", self.shown(text.to_str_lossy()));
            if !(self.may_quote() && line.starts_with('#'))
                && matches!(lines::read_back(line.trim()), Some(Line::PropertyLink { target, .. }) if *text == *target)
            {
                return line;
            }
        }
        self.line_of(key, &self.value(value))
    }

    /// Returns the line of a property, given its value as text.
    fn line_of(&self, key: &Text, value: &str) -> String {
        let line = format!("{} = {value}", self.shown(key.to_str_lossy()));
        if self.may_quote() && !reads_as_property(&line, key) {
            quoted_property(key, value)
        } else {
            line
        }
    }

    /// Moves a value to a separate file if it belongs in one, and returns the file's path.
    fn filed(&mut self, id: NodeId, key: &Text, value: &Value) -> Option<String> {
        let directory = self.options.values.as_deref()?;
        let has_children = !self.tree.children(id).is_empty();
        let path = self
            .printed
            .values
            .add(&self.tree.path(id), has_children, key, value)?;
        Some(file_path::below(directory, &path))
    }

    /// Returns whether keys may be quoted, which neither zc.zk's notation nor the human-readable view needs.
    fn may_quote(&self) -> bool {
        self.is_file && !self.options.python2
    }

    fn value(&self, value: &Value) -> String {
        let mut text = String::new();
        match self.options.python2 {
            true => write_repr(value, Prefix::Unicode, &mut text),
            false if write_lines(value, &mut text) => {}
            // The view is never parsed, so readable bytes need not be marked as a byte string.
            false
                if !self.is_file
                    && let Some(readable) = readable(value) =>
            {
                write_repr_text(&Text::from(readable), Prefix::Plain, &mut text);
            }
            false => write_repr(value, Prefix::Plain, &mut text),
        }
        text
    }

    /// Returns the line of a symbolic link.
    fn symlink(&self, key: &Text, value: &Value) -> String {
        let line = format!("{} {}", self.shown(key.to_str_lossy()), self.target(value));
        if self.may_quote() && !reads_as_symlink(&line, key, value) {
            quoted_property(key, &self.value(value))
        } else {
            line
        }
    }

    /// Returns a link's target as Python's `str` writes it.
    fn target(&self, value: &Value) -> String {
        match value {
            Value::String(text) => self.shown(text.to_str_lossy()).into_owned(),
            _ => {
                let mut text = String::new();
                write_repr(value, Prefix::Unicode, &mut text);
                text
            }
        }
    }

    /// Returns the text to print unquoted: escaped in the human-readable view, and unchanged in a file, where the
    /// export's verification finds any text that a file cannot hold.
    fn shown<'b>(&self, text: Cow<'b, str>) -> Cow<'b, str> {
        match text {
            _ if self.is_file => text,
            Cow::Borrowed(text) => escape(text),
            Cow::Owned(text) => Cow::Owned(escape(&text).into_owned()),
        }
    }
}

/// Returns the properties that are stored as exactly these bytes, for any bytes.
fn raw_properties(data: &[u8]) -> Properties {
    Properties::from_entries(vec![(Text::from("string_value"), Value::Bytes(data.into()))])
}

/// Returns whether a line of a file parses as a property with this key.
fn reads_as_property(line: &str, key: &Text) -> bool {
    !line.starts_with('#')
        && matches!(lines::read_back(line), Some(Line::Property { name, .. }) if *key == *name)
}

/// Returns whether a line of a file is this symbolic link.
fn reads_as_symlink(line: &str, key: &Text, value: &Value) -> bool {
    if line.starts_with('#') {
        return false;
    }
    let Some(Line::Symlink { name, target }) = lines::read_back(line) else {
        return false;
    };
    let is_target = matches!(value, Value::String(text) if *text == *target);
    is_target && key.to_str_lossy().strip_suffix(" ->") == Some(name)
}

/// Returns a property whose key is in quotes.
fn quoted_property(key: &Text, value: &str) -> String {
    let mut literal = String::new();
    write_repr_text(key, Prefix::Plain, &mut literal);
    let line = format!("{literal} = {value}");
    match lines::read_back(&line) {
        Some(Line::QuotedProperty { key, .. }) if key == literal => line,
        // Without a blank before the first sign that has a meaning, the quotes would be a part of the name.
        _ => format!("'' {line}"),
    }
}

/// Returns a byte string as text, if a person can read it as such.
fn readable(value: &Value) -> Option<&str> {
    let Value::Bytes(bytes) = value else { return None };
    let text = std::str::from_utf8(bytes).ok()?;
    let is_visible =
        |character: char| character.is_ascii() || (!character.is_whitespace() && !unprintable(character));
    text.chars().all(is_visible).then_some(text)
}

/// Returns the type, if the line of a node called `name`, which begins with `head`, can hold it after the name.
fn carried_type<'a>(head: &str, name: &str, kind: &'a Value) -> Option<&'a str> {
    let Value::String(kind) = kind else { return None };
    let kind = kind.as_str()?;
    let line = format!("{head} : {kind}");
    let whole = !kind.contains(['\n', '\0']) && escape(kind) == kind;
    let carried = matches!(lines::read_back(&line), Some(Line::Node { name: read, kind: Some(back) }) if read == name && back == kind);
    (whole && carried).then_some(kind)
}
