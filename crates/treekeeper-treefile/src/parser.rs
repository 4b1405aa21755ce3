//! The parser of tree files: builds a [`FileTree`] by nesting lines by their indent, and reports all errors
//! (docs/reference/tree-format.md).
//!
//! After an error the parser continues with the most likely meaning of the line, and suppresses errors that follow from
//! a line that it could not parse. Parsing a line is up to `lines`, evaluating a value to `expression`, and building
//! the result to a sink.

mod indents;

use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::text_file::{BYTE_ORDER_MARK, text_start};
use treekeeper_model::{SourceFile, check_name, json, unprintable};

use self::indents::{Indents, Item, Misplaced};
use super::budget::{Budget, path_cost};
use super::file_values::directory_of;
use super::leftovers::{GitFilterOutput, is_conflict_marker};
use super::lines::{self, Line};
use super::report::{self, Report};
use super::siblings::Siblings;
use super::sink::{Expressions, FileNodes, Key, Kind, Sink};
use super::statements::{self, Length};
use super::tree::{is_path, levels};
use super::{Diagnostic, FileTree, FileValues, ParseLimits, stored};
use crate::expression::{self, ExpressionError};

/// Parses `source` and returns the tree and all diagnostics, in line order.
///
/// Without diagnostics the tree can be stored; otherwise it holds the parts that could be parsed.
pub fn parse(source: Arc<SourceFile>, limits: &ParseLimits) -> (FileTree, Vec<Diagnostic>) {
    parse_with(source, limits, &FileValues::Unread)
}

/// Like `parse`, with the files that values may name.
pub fn parse_with(
    source: Arc<SourceFile>,
    limits: &ParseLimits,
    files: &FileValues,
) -> (FileTree, Vec<Diagnostic>) {
    parse_within(source, limits, files, &Budget::new(limits.expanded_bytes))
}

/// Like `parse_with`, for one of several files that share a budget. Parsing ends where the budget does.
pub fn parse_within(
    source: Arc<SourceFile>,
    limits: &ParseLimits,
    files: &FileValues,
    budget: &Budget,
) -> (FileTree, Vec<Diagnostic>) {
    let expressions = Expressions::new(source.bytes.len(), budget);
    let source = source.readable();
    let nodes = FileNodes::new(files, directory_of(&source.name));
    let (FileNodes { nodes, .. }, mut report) = read(&source, &source.bytes, limits, expressions, nodes);
    stored::check(&nodes, limits, &mut report);
    let diagnostics = report.finish();
    (FileTree { source, nodes }, diagnostics)
}

/// Parses `bytes` into `sink`; returns the sink and the diagnostics, which refer to `source`.
pub(super) fn read<'a, S: Sink<'a>>(
    source: &'a Arc<SourceFile>,
    bytes: &'a [u8],
    limits: &'a ParseLimits,
    expressions: Expressions<'a>,
    sink: S,
) -> (S, Report<'a>) {
    let mut parser = Parser {
        bytes,
        text: std::str::from_utf8(bytes).ok(),
        expressions,
        previous: (0, ""),
        limits,
        nodes: 0,
        indents: Indents::new(),
        unclosed: None,
        report: Report::new(source, limits),
        sink,
    };
    parser.file();
    (parser.sink, parser.report)
}

/// Whether to continue with the next line.
#[derive(PartialEq, Eq)]
enum Flow {
    GoOn,
    Stop,
}

/// A line's content and its position.
#[derive(Clone, Copy)]
struct Content<'a> {
    text: &'a str,
    indent: usize,
    at: usize,
}

impl Content<'_> {
    fn end(&self) -> usize {
        self.at + self.text.len()
    }
}

struct Parser<'a, S> {
    bytes: &'a [u8],
    /// `bytes` as text, if all of it is UTF-8.
    text: Option<&'a str>,
    limits: &'a ParseLimits,
    expressions: Expressions<'a>,
    /// The parent and the name of the last node.
    previous: (u32, &'a str),
    /// The number of nodes that the sink was given.
    nodes: u32,
    indents: Indents<'a>,
    /// The indent of a value with unclosed brackets: lines indented below it most likely continue the value.
    unclosed: Option<usize>,
    report: Report<'a>,
    sink: S,
}

impl<'a, S: Sink<'a>> Parser<'a, S> {
    /// Parses the file statement by statement, until its end or a fatal error.
    fn file(&mut self) {
        if self.bytes.len() > self.limits.file_bytes.min(u32::MAX as usize) {
            return self.report.file_too_long(self.limits.file_bytes);
        }
        // Refuse a Git LFS pointer or git-crypt's ciphertext, which is not the real content.
        if let Some(filtered) = GitFilterOutput::of(self.bytes) {
            return self.report.filtered(filtered);
        }

        let mut start = text_start(self.bytes);
        // Scanning the file once spares most files these checks on every line.
        let file_has_nul = memchr::memchr(0, self.bytes).is_some();
        let has_long_texts = statements::may_be_long(self.bytes);
        while start < self.bytes.len() {
            let rest = &self.bytes[start..];
            // A statement is one line, unless it has a triple-quoted string that spans several.
            let length = if has_long_texts {
                statements::length(rest)
            } else {
                Length::Whole(statements::line_length(rest))
            };
            self.report.line = start;
            let (Length::Whole(bytes) | Length::Unclosed(bytes)) = length;
            // The rest of the file is inside the unclosed text, and may be secret.
            if self.line(start, &rest[..bytes], file_has_nul) == Flow::Stop
                || length == Length::Unclosed(bytes)
            {
                return;
            }
            start += bytes + 1;
        }
    }

    /// Parses the statement that begins at the offset `start`, and passes it to the sink.
    #[inline(always)]
    fn line(&mut self, start: usize, line: &'a [u8], file_has_nul: bool) -> Flow {
        let Some(indent) = line.iter().position(|byte| !lines::blank(*byte)) else {
            return Flow::GoOn;
        };
        let end = line
            .iter()
            .rposition(|byte| !lines::blank(*byte))
            .map_or(indent, |last| last + 1);
        let at = start + indent;
        let bytes = &line[indent..end];

        // After an error, `lost` marks the line as unusable, which suppresses follow-up errors below it.
        if line.len() > self.limits.line_bytes {
            self.report.line_too_long(at, line.len(), self.limits.line_bytes);
            return self.lost(indent);
        }
        // `self.text` is set if the whole file is UTF-8, in which case the line needs no check.
        let text = match self
            .text
            .map_or_else(|| std::str::from_utf8(bytes), |text| Ok(&text[at..start + end]))
        {
            Ok(text) => text,
            Err(error) => {
                let length = error.error_len().unwrap_or(bytes.len() - error.valid_up_to());
                self.report.not_utf8(at + error.valid_up_to(), length);
                return self.lost(indent);
            }
        };
        if file_has_nul && let Some(place) = text.find('\0') {
            self.report.nul(at + place);
            return self.lost(indent);
        }

        // Skip comments, and the continuation of an unclosed value that was already reported.
        if bytes[0] == b'#' || self.is_rest_of_value(indent, text) {
            return Flow::GoOn;
        }
        // A byte order mark is valid only at the start of the file. Testing its first byte is a shortcut.
        if bytes[0] == 0xef && text.starts_with(BYTE_ORDER_MARK) {
            self.report.byte_order_mark(at..at + BYTE_ORDER_MARK.len());
            return self.lost(indent);
        }

        let content = Content { text, indent, at };
        match lines::read(text) {
            Line::Node { name, kind } => return self.node(content, name, kind),
            Line::PropertyLink { name, target } => self.link(content, name, Kind::PropertyLink, target),
            Line::Symlink { name, target } => self.link(content, name, Kind::Symlink, target),
            Line::Property { name, expression } => {
                return self.property(content, Key::new(name, Kind::Value), expression);
            }
            Line::QuotedProperty { key, expression } => return self.quoted(content, key, expression),
            Line::BadLink | Line::Unrecognized if indent == 0 && is_conflict_marker(text) => {
                return self.conflict(content);
            }
            Line::BadLink => {
                self.report.bad_link(content.at..content.end());
                return self.lost(indent);
            }
            Line::Unrecognized => {
                self.report.unrecognized(content.at..content.end(), text);
                return self.lost(indent);
            }
        }
        Flow::GoOn
    }

    /// Returns whether the line most likely continues a value from an earlier line, an error that was already
    /// reported.
    fn is_rest_of_value(&mut self, indent: usize, text: &str) -> bool {
        let Some(unclosed) = self.unclosed else {
            return false;
        };
        if indent > unclosed {
            return true;
        }
        self.unclosed = None;
        indent == unclosed
            && text
                .bytes()
                .all(|byte| matches!(byte, b')' | b']' | b'}' | b',') || lines::blank(byte))
    }

    fn lost(&mut self, indent: usize) -> Flow {
        // The line's error was already reported: a wrong indent on top would be noise.
        let _ = self.indents.place(indent);
        self.indents.here().item = Item::Lost;
        Flow::GoOn
    }

    /// Reports a merge conflict and stops parsing: the following lines hold both sides of the conflict.
    fn conflict(&mut self, content: Content<'a>) -> Flow {
        self.report.conflict(content.at..content.end());
        Flow::Stop
    }

    /// Nests the line and returns its parent: a node, or `Lost` if an error was already reported.
    #[inline(always)]
    fn parent(&mut self, content: Content<'a>) -> Item {
        match self.indents.place(content.indent) {
            Ok(()) => {}
            Err(Misplaced::UnderProperty) => self.report.under_property(content.at..content.end()),
            Err(Misplaced::BetweenIndents) => {
                let margin = content.at - content.indent..content.at;
                self.report.between_indents(margin, self.indents.outer());
            }
        }
        match self.indents.parent().item {
            parent @ Item::Node { .. } => parent,
            Item::Property | Item::Lost | Item::Fresh => Item::Lost,
        }
    }

    /// Checks the name of a node and the limits, and adds the node below its parent.
    fn node(&mut self, content: Content<'a>, name: &'a str, kind: Option<&'a str>) -> Flow {
        let parent = self.parent(content);
        // The node counts as lost until it passes every check, which suppresses follow-up errors below it.
        self.indents.here().reset(Item::Lost);
        let start = content.at + lines::offset(content.text, name);
        let span = content.at..start + name.len();
        if !self.check_parts(start, name) {
            return Flow::GoOn;
        }
        let Item::Node {
            index: parent,
            depth,
            path_bytes,
        } = parent
        else {
            return Flow::GoOn;
        };

        let siblings = self.indents.parent();
        if siblings.child_names_bytes > self.limits.child_names_bytes {
            // The limit was already reported, and a million more children are not worth their memory.
            return Flow::GoOn;
        }
        let key = Key::new(name, Kind::Value);
        if let Err(first) = Self::add(&mut siblings.children, key, content.at) {
            self.report.duplicate_node(span, name, first as usize);
            return Flow::GoOn;
        }
        siblings.child_names_bytes += name.len();
        if siblings.child_names_bytes > self.limits.child_names_bytes {
            self.report
                .child_names_too_long(span, self.limits.child_names_bytes);
            return Flow::GoOn;
        }

        // A name may be a path such as `a/b`, which adds several levels.
        let (parts, part_bytes) = levels(name);
        let depth = depth + parts;
        let path_bytes = path_bytes + part_bytes;
        if depth > self.limits.depth {
            self.report.too_deep(span, self.limits.depth);
            return Flow::GoOn;
        }
        if path_bytes > self.limits.path_bytes {
            self.report
                .path_too_long(span, path_bytes, self.limits.path_bytes);
            return Flow::GoOn;
        }
        if self.nodes as usize >= self.limits.znodes {
            self.report.too_many_nodes(span, self.limits.znodes);
            return Flow::Stop;
        }

        let (previous_parent, previous) = std::mem::replace(&mut self.previous, (parent, name));
        let sibling = if previous_parent == parent { previous } else { "" };
        if let Err(over) = self.expressions.budget.spend(path_cost(sibling, name)) {
            self.report.over_budget(span, over);
            return Flow::Stop;
        }

        let at = content.at as u32;
        // The sink builds the result, and returns false if it wants no more nodes.
        if !self.sink.node(parent, name, at) {
            return Flow::Stop;
        }
        self.nodes += 1;
        let index = self.nodes;
        self.indents.here().item = Item::Node {
            index,
            depth,
            path_bytes,
        };

        // `/name : kind` is short for a property called `type`.
        if let Some(kind) = kind {
            let key = Key::new("type", Kind::Value);
            // The first key cannot be a duplicate, but recording it makes a later `type = ...` one.
            let _ = Self::add(&mut self.indents.here().properties, key, content.at);
            let value = self.sink.text(key, kind);
            self.sink.property(index, key, value, at);
        }
        Flow::GoOn
    }

    /// Adds a name at `at` to those of a node, as [`Siblings::add`] does, unless the sink detects repeats
    /// itself.
    fn add(names: &mut Siblings<Key<'a>>, name: Key<'a>, at: usize) -> Result<(), u32> {
        if S::SEES_REPEATS {
            return Ok(());
        }
        names.add(name, at as u32)
    }

    /// Returns whether a server accepts every part of `name`, which begins at `at`.
    fn check_parts(&mut self, at: usize, name: &str) -> bool {
        if !name.is_empty() && !is_path(name) {
            return match check_name(name) {
                Ok(()) => true,
                Err(error) => {
                    self.report.bad_name(at, name, &error);
                    false
                }
            };
        }

        let mut place = at;
        let mut parts = 0;
        let mut is_valid = true;
        for part in name.split('/') {
            if !part.is_empty() {
                parts += 1;
                if let Err(error) = check_name(part) {
                    self.report.bad_name(place, part, &error);
                    is_valid = false;
                }
            }
            place += part.len() + 1;
        }

        if parts == 0 {
            // The name has nothing but slashes. The span includes the slash that begins the line.
            self.report.no_name(at - 1..at + name.len());
        }
        is_valid && parts > 0
    }

    fn link(&mut self, content: Content<'a>, name: &'a str, kind: Kind, target: &'a str) {
        let is_plain = json::is_plain(target.as_bytes());
        if !is_plain && let Some(character) = target.chars().find(|character| unprintable(*character)) {
            let at = content.end() - target.len();
            self.report.bad_target(at..content.end(), character);
        }
        let key = Key::new(name, kind);
        if let Some(node) = self.owner(content, key) {
            let value = self.sink.text(key, target);
            self.sink.property(node, key, value, content.at as u32);
        }
    }

    /// Adds a property whose key is written in quotes.
    #[cold]
    fn quoted(&mut self, content: Content<'a>, literals: &'a str, expression: &'a str) -> Flow {
        let key = match expression::text(literals) {
            // This key determines how the value is stored, whether it is quoted or not.
            Ok(text) if text == *"string_value" => Key::new("string_value", Kind::Value),
            Ok(_) => Key::new(literals, Kind::Quoted),
            Err(ExpressionError {
                code, message, help, ..
            }) => {
                let span = content.at..content.at + literals.len();
                self.report.expression(code, span, message, help);
                return self.lost(content.indent);
            }
        };
        self.property(content, key, expression)
    }

    #[inline(always)]
    fn property(&mut self, content: Content<'a>, key: Key<'a>, expression: &'a str) -> Flow {
        let value = self.sink.evaluate(key, expression, &mut self.expressions);
        if value.is_err() && content.indent == 0 && is_conflict_marker(content.text) {
            return self.conflict(content);
        }
        let name = if key.kind == Kind::Quoted { "" } else { key.name };
        let is_last = value
            .as_ref()
            .is_err_and(|error| error.code == Code::TREE_TOO_LARGE);
        let value = value.map_err(|error| self.bad_expression(content, name, expression, error));
        if is_last {
            return Flow::Stop;
        }
        let owner = self.owner(content, key);
        match value {
            Ok(value) => {
                if let Some(node) = owner {
                    self.sink.property(node, key, value, content.at as u32);
                }
            }
            Err(()) => {
                if report::leaves_open(expression) {
                    self.unclosed = Some(content.indent);
                }
            }
        }
        Flow::GoOn
    }

    #[cold]
    fn bad_expression(&mut self, content: Content<'a>, name: &str, expression: &str, error: ExpressionError) {
        let start = content.end() - expression.len();
        // Later lines of a text are not shown: by themselves they don't look secret.
        let shown = expression.find('\n').unwrap_or(expression.len());
        let from = error.span.start.min(shown);
        let to = error.span.end.min(shown);
        let help = report::expression_help(name, expression, error.span.start).or(error.help);
        self.report.expression(
            error.code,
            start + from..start + to.max(from),
            error.message,
            help,
        );
    }

    /// Nests a property and returns its node, unless it has no node or the node already has this property.
    #[inline(always)]
    fn owner(&mut self, content: Content<'a>, key: Key<'a>) -> Option<u32> {
        let parent = self.parent(content);
        let fresh = matches!(self.indents.here().item, Item::Fresh);
        let span = content.at..content.at + key.name.len();
        match parent {
            Item::Node { index: 0, .. } => self.report.root_property(content.at..content.end()),
            Item::Node { index, .. } => {
                if fresh {
                    self.indents.here().item = Item::Property;
                }
                let added = Self::add(&mut self.indents.parent().properties, key, content.at);
                let Err(first) = added else { return Some(index) };
                self.report.duplicate_property(span, key.name, first as usize);
                return None;
            }
            Item::Property | Item::Lost | Item::Fresh => {}
        }
        if fresh {
            self.indents.here().item = Item::Lost;
        }
        None
    }
}

#[cfg(test)]
mod tests;
