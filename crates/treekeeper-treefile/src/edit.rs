//! Edits of single statements in the text of a valid tree file; all other lines and all comments are preserved.
//!
//! Offsets are the `at` fields of parsed nodes and properties. Every line ends in LF, including the last.

use std::ops::Range;

use treekeeper_model::Value;
use treekeeper_model::python::{Prefix, write_lines, write_repr};

use super::lines::{self, Line, is_blank};
use super::statements::first_statements;
use crate::expression::literal_length;

/// The indentation of a level in a file that has none yet.
const INDENT: &str = "  ";

/// A statement that is not blank and not a comment.
struct Statement<'a> {
    indent: &'a str,
    content: &'a str,
    /// The statement's lines, including the indent and the line ending.
    lines: Range<usize>,
}

/// Returns a value as an expression.
pub fn expression(value: &Value) -> String {
    let mut text = String::new();
    if !write_lines(value, &mut text) {
        write_repr(value, Prefix::Plain, &mut text);
    }
    text
}

/// Returns the statement at an offset.
pub fn statement_at(text: &str, at: usize) -> &str {
    from(text, at).next().map_or("", |statement| statement.content)
}

/// Returns the lines of the statement at an offset and of the statements nested below it.
pub fn lines_at(text: &str, at: usize) -> Range<usize> {
    let lines = block(text, at).map(|it| it.lines);
    lines
        .reduce(|first, last| first.start..last.end)
        .unwrap_or(at..at)
}

/// Returns whether the statement at an offset is a node; a property at that offset is the node's type.
pub fn is_node(text: &str, at: usize) -> bool {
    from(text, at).next().is_some_and(|statement| statement.is_node())
}

/// Sets the value of the property at an offset; `whole` is its complete new statement, used if the line can't be edited
/// in place.
pub fn set_property(text: &str, at: usize, value: &Value, whole: &str) -> String {
    let content = statement_at(text, at);
    let (old, new) = match lines::read_back(content) {
        Some(Line::Property { expression: old, .. } | Line::QuotedProperty { expression: old, .. }) => {
            let start = content.len() - old.len();
            (start..start + without_comment(old).len(), expression(value))
        }
        // The property is the `type` in `/name : type`. A new value stays on that line if it parses back
        // unchanged, and otherwise moves to a line of its own.
        Some(Line::Node { kind: Some(old), .. }) => {
            let start = content.len() - old.len();
            let kind = if let Value::String(kind) = value {
                kind.as_str()
            } else {
                None
            };
            let fits = |kind: &&str| {
                let line = format!("{}{kind}", &content[..start]);
                !kind.contains(char::is_control)
                    && matches!(lines::read_back(&line), Some(Line::Node { kind: Some(read), .. }) if read == *kind)
            };
            match kind.filter(fits) {
                Some(kind) => (start..content.len(), kind.to_owned()),
                None => return add_property(&remove_property(text, at), at, whole),
            }
        }
        // Any other statement, such as a link, is replaced as a whole.
        _ => (0..content.len(), whole.to_owned()),
    };
    [&text[..at + old.start], &new, &text[at + old.end..]].concat()
}

/// Adds a statement after the leading properties of the node at an offset.
pub fn add_property(text: &str, node: usize, statement: &str) -> String {
    let properties = block(text, node)
        .enumerate()
        .take_while(|(number, it)| *number == 0 || !it.is_node());
    let end = properties.last().map_or(text.len(), |(_, it)| it.lines.end);
    format!(
        "{}{}{statement}\n{}",
        &text[..end],
        inner_indent(text, node),
        &text[end..]
    )
}

/// Adds an exported node after all statements nested below the node at an offset.
pub fn add_node(text: &str, parent: usize, exported: &str) -> String {
    let end = block(text, parent).last().map_or(text.len(), |it| it.lines.end);
    let indent = inner_indent(text, parent);
    let step = step(text);
    let line = |statement: Statement<'_>| {
        format!(
            "{indent}{}{}\n",
            if statement.is_node() { "" } else { step },
            statement.content
        )
    };
    [
        &text[..end],
        &from(exported, 0).map(line).collect::<String>(),
        &text[end..],
    ]
    .concat()
}

/// Removes the property at an offset.
pub fn remove_property(text: &str, at: usize) -> String {
    let content = statement_at(text, at);
    if let Some(Line::Node { kind: Some(kind), .. }) = lines::read_back(content) {
        let head = content[..content.len() - kind.len()].trim_end();
        let head = head.strip_suffix(':').unwrap_or(head).trim_end();
        return [&text[..at], head, &text[at + content.len()..]].concat();
    }
    without(text, from(text, at).take(1))
}

/// Removes the node at an offset, with its properties and descendants.
pub fn remove_node(text: &str, at: usize) -> String {
    without(text, block(text, at))
}

impl Statement<'_> {
    fn is_node(&self) -> bool {
        matches!(lines::read(self.content), Line::Node { .. })
    }
}

/// Returns the statements, starting with the line at an offset.
fn from(text: &str, at: usize) -> impl Iterator<Item = Statement<'_>> {
    let first = text[..at].rfind('\n').map_or(0, |end| end + 1);
    first_statements(&text[first..]).filter_map(move |(start, line)| {
        let content = line.trim_matches(is_blank);
        (!content.is_empty() && !content.starts_with('#')).then(|| Statement {
            indent: &line[..line.len() - line.trim_start_matches(is_blank).len()],
            content,
            lines: first + start..(first + start + line.len() + 1).min(text.len()),
        })
    })
}

/// Returns the node at an offset and the statements below it.
fn block(text: &str, at: usize) -> impl Iterator<Item = Statement<'_>> {
    let mut all = from(text, at);
    let node = all.next();
    let width = node.as_ref().map_or(0, |node| node.indent.len());
    node.into_iter()
        .chain(all.take_while(move |it| it.indent.len() > width))
}

/// Returns the indent of the statements directly below the node at an offset.
fn inner_indent(text: &str, node: usize) -> String {
    let mut indents = block(text, node).map(|it| it.indent);
    let own = indents.next().unwrap_or_default();
    indents
        .next()
        .map_or_else(|| format!("{own}{}", step(text)), str::to_owned)
}

/// Returns how the file indents a level.
fn step(text: &str) -> &str {
    let mut indents = from(text, 0).map(|it| it.indent);
    let top = indents.next().unwrap_or_default();
    indents
        .find_map(|it| it.strip_prefix(top).filter(|step| !step.is_empty()))
        .unwrap_or(INDENT)
}

/// Removes statements; a comment after a value stays, in a line of its own.
fn without<'a>(text: &str, removed: impl Iterator<Item = Statement<'a>>) -> String {
    let mut out = String::new();
    let mut end = 0;
    for statement in removed {
        out.push_str(&text[end..statement.lines.start]);
        end = statement.lines.end;
        if let Line::Property { expression, .. } | Line::QuotedProperty { expression, .. } =
            lines::read(statement.content)
            && let comment = expression[without_comment(expression).len()..].trim_start()
            && !comment.is_empty()
        {
            out.push_str(&format!("{}{comment}\n", statement.indent));
        }
    }
    out + &text[end..]
}

fn without_comment(expression: &str) -> &str {
    let mut at = 0;
    while let Some(length) = expression[at..].find(['#', '\'', '"']) {
        at += length;
        match literal_length(&expression[at..]) {
            Some(length) => at += length,
            None => return expression[..at].trim_end(),
        }
    }
    expression
}
