//! The formatter behind `fmt`: rewrites a tree file with canonical indentation and spacing.
//!
//! Only whitespace changes. Names, values, types, targets and comments keep the author's text, statements keep their
//! order, and the text is returned only once it has parsed back to the same tree.

mod changes;

use std::iter;
use std::sync::Arc;

use treekeeper_model::SourceFile;

use super::lines::{self, Line, is_blank};
use super::{Diagnostic, FileNode, FileTree, FileValues, ParseLimits, parse_with, statements};

pub use changes::changes;

/// One level of indentation.
const LEVEL: &str = "  ";

/// Returns the canonical form of a tree file.
///
/// - Two blanks per level, one around `=`, `->`, `=>` and `:`, no trailing blanks, and no carriage returns
///   there.
/// - Comments keep their text and get the indent of the statement that they belong to.
/// - Blank lines between other lines are kept; those at the beginning and at the end of the file are removed.
///
/// # Errors
/// The errors in the file, or in its canonical form: a line can become longer than `limits.line_bytes`.
pub fn canonical(source: &Arc<SourceFile>, limits: &ParseLimits) -> Result<String, Vec<Diagnostic>> {
    let (tree, diagnostics) = parse_with(Arc::clone(source), limits, &FileValues::Names);
    if !diagnostics.is_empty() {
        return Err(diagnostics);
    }
    let text = Formatter::default().file(&String::from_utf8_lossy(&tree.source.bytes));
    if text.as_bytes() == source.bytes {
        return Ok(text);
    }
    let formatted = Arc::new(SourceFile {
        name: source.name.clone(),
        bytes: text.into_bytes(),
    });
    let (back, diagnostics) = parse_with(Arc::clone(&formatted), limits, &FileValues::Names);
    if !diagnostics.is_empty() {
        return Err(diagnostics);
    }
    if !same_meaning(&tree, &back) {
        unreachable!("formatting moves blanks between the words of a line, and words alone have a meaning");
    }
    Ok(String::from_utf8_lossy(&formatted.bytes).into_owned())
}

/// Returns whether two files have the same statements in the same order, ignoring positions.
fn same_meaning(one: &FileTree, other: &FileTree) -> bool {
    let same_node = |(one, other): (&FileNode, &FileNode)| {
        let mut pairs = one.properties.iter().zip(&other.properties);
        (&one.name, &one.children, one.properties.len())
            == (&other.name, &other.children, other.properties.len())
            && pairs.all(|(one, other)| one.key == other.key && one.value == other.value)
    };
    one.nodes.len() == other.nodes.len() && one.nodes.iter().zip(&other.nodes).all(same_node)
}

/// A line of the file, without leading and trailing blanks.
#[derive(Clone, Copy)]
struct Content<'a> {
    text: &'a str,
    indent: usize,
}

impl<'a> Content<'a> {
    fn new(line: &'a str) -> Content<'a> {
        let line = line.trim_end_matches(is_blank);
        let text = line.trim_start_matches(is_blank);
        Content {
            text,
            indent: line.len() - text.len(),
        }
    }

    /// Returns whether the line holds no statement: it is blank or a comment.
    fn is_blank_or_comment(&self) -> bool {
        self.text.is_empty() || self.text.starts_with('#')
    }
}

/// The formatter of a file that has no errors.
#[derive(Default)]
struct Formatter {
    /// The indents in use, from the left.
    open: Vec<usize>,
    /// Whether the last statement is a node, and so may have nodes and properties below it.
    holds: bool,
    out: String,
}

impl Formatter {
    fn file(mut self, text: &str) -> String {
        let all: Vec<Content<'_>> = statements(text).map(|(_, line)| Content::new(line)).collect();
        let is_blank = |content: &Content<'_>| content.text.is_empty();
        let start = all.iter().take_while(|content| is_blank(content)).count();
        let end = all.len() - all[start..].iter().rev().take_while(|it| is_blank(it)).count();
        let mut rest = &all[start..end];
        while let Some(silent) = rest.iter().position(|content| !content.is_blank_or_comment()) {
            let statement = rest[silent];
            self.silent(&rest[..silent], Some(statement.indent));
            let depth = self.place(statement.indent);
            self.line(depth, &spaced(statement.text));
            self.holds = matches!(lines::read(statement.text), Line::Node { .. });
            rest = &rest[silent + 1..];
        }
        self.silent(rest, None);
        self.out
    }

    /// Makes `indent` the innermost in use, and returns its level.
    fn place(&mut self, indent: usize) -> usize {
        while self.open.last().is_some_and(|last| *last > indent) {
            self.open.pop();
        }
        if self.open.last() != Some(&indent) {
            self.open.push(indent);
        }
        self.open.len() - 1
    }

    /// Writes the lines between two statements; `next` is the indent of the second.
    fn silent(&mut self, silent: &[Content<'_>], next: Option<usize>) {
        for content in silent {
            if content.text.is_empty() {
                self.out.push('\n');
            } else {
                self.line(self.level(content.indent, next), content.text);
            }
        }
    }

    /// Returns the level of a comment.
    ///
    /// A comment that is indented further than the next statement belongs to the lines above it, such as a property
    /// that was commented out; every other comment belongs to the next statement.
    fn level(&self, indent: usize, next: Option<usize>) -> usize {
        let within = |limit: usize| self.open.iter().filter(|open| **open <= limit).count();
        let deepest = self.open.len() - usize::from(!self.holds && !self.open.is_empty());
        let beyond = self.open.last().is_none_or(|last| indent > *last);
        let own = if beyond {
            deepest
        } else {
            within(indent).saturating_sub(1)
        };
        let opens = |next: usize| self.open.last().is_none_or(|last| next > *last);
        match next {
            // Nothing can end before a statement that opens a level: the comment belongs to that statement.
            Some(next) if opens(next) => self.open.len(),
            Some(next) if indent <= next => within(next).saturating_sub(1),
            _ => own,
        }
    }

    fn line(&mut self, level: usize, text: &str) {
        self.out.extend(iter::repeat_n(LEVEL, level));
        self.out.push_str(text);
        self.out.push('\n');
    }
}

/// Returns a statement with one space around its operator; the text after the operator is unchanged.
fn spaced(content: &str) -> String {
    let after = |name: &str, sign: &str| {
        let rest = content[name.len()..].trim_start_matches(is_blank);
        let rest = rest
            .strip_prefix(sign)
            .unwrap_or(rest)
            .trim_start_matches(is_blank);
        format!("{name} {sign} {rest}")
    };
    match lines::read(content) {
        Line::Property { name, .. } | Line::QuotedProperty { key: name, .. } => after(name, "="),
        Line::Symlink { name, .. } => after(name, "->"),
        Line::PropertyLink { name, .. } => after(name, "=>"),
        Line::Node {
            name,
            kind: Some(kind),
        } => {
            // A quoted name ends with a quote.
            let end = lines::offset(content, name) + name.len();
            let end = end + usize::from(content[1..].starts_with(is_blank));
            format!("{} : {kind}", &content[..end])
        }
        Line::Node { kind: None, .. } | Line::BadLink | Line::Unrecognized => content.to_owned(),
    }
}

#[cfg(test)]
mod tests;
