//! Detection of secrets in the text of a tree file, so that excerpts can be shown without them.
//!
//! It works on any text, including files that can't be parsed; in case of doubt, text is treated as secret.

use std::borrow::Cow;
use std::ops::Range;

use treekeeper_model::text_file::text_start;
use treekeeper_secrets::{SecretNames, apart, holds_secrets, looks_secret, secrets_in};

use super::lines::{self, Line, is_blank};
use super::statements;
use crate::expression;

/// The number of bytes before a line that are searched for the start of a multi-line text.
const BEFORE_BYTES_MAX: usize = 4 << 10;

/// The number of bytes before a line that are searched for its enclosing znodes.
const ABOVE_BYTES_MAX: usize = 1 << 20;

/// Returns the ranges of the secrets in the tree file `text`, in order; these names look secret, too.
pub(super) fn secrets_in_file(text: &str, names: &SecretNames) -> Vec<Range<usize>> {
    Search::new(Vec::new(), names).find(text)
}

/// Returns the ranges of the secrets in a line, in order, given all of the file `before` it.
pub(super) fn secrets_in_line(before: &[u8], line: &str, names: &SecretNames) -> Vec<Range<usize>> {
    let first = before.len().saturating_sub(BEFORE_BYTES_MAX);
    let first = match first {
        0 => text_start(before),
        _ => memchr::memchr(b'\n', &before[first..]).map_or(before.len(), |end| first + end + 1),
    };
    let mut text = String::from_utf8_lossy(&before[first..]).into_owned();
    let start = text.len();
    text.push_str(line);
    let found = Search::new(znodes_above(&before[..first], names), names).find(&text);
    let in_line = found.into_iter().filter(|secret| secret.end > start);
    in_line
        .map(|secret| secret.start.max(start) - start..secret.end - start)
        .collect()
}

/// A znode whose lines are being read.
#[derive(Clone, Copy)]
struct Znode {
    indent: usize,
    /// Whether the znode's own data are secret.
    is_secret: bool,
    /// Whether all of its descendants are secret.
    holds_secrets: bool,
}

impl Znode {
    fn new(name: &str, indent: usize, above: Option<&Znode>, names: &SecretNames) -> Znode {
        let (above_name, own_name) = name.rsplit_once('/').unwrap_or(("", name));
        let is_below = above.is_some_and(|above| above.holds_secrets)
            || above_name.split('/').any(|name| holds_secrets(name, names));
        Znode {
            indent,
            is_secret: is_below || looks_secret(own_name, names),
            holds_secrets: is_below || holds_secrets(own_name, names),
        }
    }
}

/// Returns the znodes that enclose the end of `bytes`, the outermost first.
fn znodes_above(bytes: &[u8], names: &SecretNames) -> Vec<Znode> {
    let mut found: Vec<(usize, String)> = Vec::new();
    let mut end = bytes.len();
    let first = bytes.len().saturating_sub(ABOVE_BYTES_MAX);
    while end > first && found.last().is_none_or(|(indent, _)| *indent > 0) {
        let start = memchr::memrchr(b'\n', &bytes[..end - 1]).map_or(0, |end| end + 1);
        let line = &bytes[start..end];
        let line = &line[text_start(line)..];
        let indent = line.iter().take_while(|byte| lines::blank(**byte)).count();
        let is_outer = found.last().is_none_or(|(inner, _)| indent < *inner);
        if is_outer && line.get(indent) == Some(&b'/') {
            let line = String::from_utf8_lossy(line);
            if let Line::Node { name, .. } = lines::read(line.trim_matches(is_blank)) {
                found.push((indent, name.to_owned()));
            }
        }
        end = start;
    }
    let mut znodes: Vec<Znode> = Vec::new();
    for (indent, name) in found.iter().rev() {
        znodes.push(Znode::new(name, *indent, znodes.last(), names));
    }
    znodes
}

struct Search<'a> {
    names: &'a SecretNames,
    /// The znodes that enclose the current line, the outermost first.
    znodes: Vec<Znode>,
    found: Vec<Range<usize>>,
}

impl<'a> Search<'a> {
    fn new(znodes: Vec<Znode>, names: &'a SecretNames) -> Search<'a> {
        Search {
            names,
            znodes,
            found: Vec::new(),
        }
    }

    /// Returns the ranges of the secrets in the text of a tree file.
    fn find(mut self, text: &str) -> Vec<Range<usize>> {
        // The lines between two znodes are searched as one text: a key without a value, or a PEM block, extends over
        // several.
        let mut block = 0;
        let mut is_in_pem = false;
        // Whether the last property is secret: a line without a name of its own belongs to that property.
        let mut is_after_secret = false;
        for (start, statement) in statements(text) {
            let content = statement.trim_matches(is_blank);
            let indent = statement.len() - statement.trim_start_matches(is_blank).len();
            // A line that looks like a znode may be part of a PEM key.
            is_in_pem = (is_in_pem || content.contains("-----BEGIN ")) && !content.contains("-----END ");
            if content.is_empty() || content.starts_with('#') || is_in_pem {
                continue;
            }

            match lines::read(content) {
                Line::Node { name, .. } => {
                    is_after_secret = false;
                    self.block(text, block..start);
                    block = start + statement.len();
                    // Keep only the ancestors of the new znode on the stack.
                    self.znodes.retain(|znode| znode.indent < indent);
                    let znode = Znode::new(name, indent, self.znodes.last(), self.names);
                    self.znodes.push(znode);
                }
                line => {
                    // A property may come after the children of its znode.
                    let owner = self.znodes.iter().rfind(|znode| znode.indent < indent);
                    let is_secret = owner.is_some_and(|znode| znode.is_secret);
                    let (name, value) = property(content, line);
                    let at = start + indent;
                    if matches!(line, Line::Property { .. } | Line::QuotedProperty { .. }) {
                        // A string may contain a secret even if its name is harmless, as in `'requirepass
                        // x'`.
                        self.literal(text, at + value..at + content.len());
                    }

                    let is_nameless = !content.starts_with(char::is_alphanumeric);
                    if is_nameless && is_after_secret {
                        self.found.push(at..at + content.len());
                        continue;
                    }
                    is_after_secret = is_secret || looks_secret(&name, self.names);
                    if is_after_secret && value < content.len() {
                        self.found.push(at + value..at + content.len());
                    }
                }
            }
        }

        self.block(text, block..text.len());
        // Sort the ranges, and merge those that touch or overlap.
        apart(self.found)
    }

    /// Searches the inside of a value that begins with a string literal: `requirepass x` may be its whole content.
    fn literal(&mut self, text: &str, value: Range<usize>) {
        let is_quote = ['\'', '"'];
        // Letters may be before the quote: `u'x'`.
        let quote = text[value.clone()].find(is_quote).filter(|place| *place <= 2);
        if let Some(quote) = quote {
            let inside = text[value.start + quote..value.end].trim_start_matches(is_quote);
            self.block(text, value.end - inside.len()..value.end);
        }
    }

    /// Searches lines that name no znode.
    fn block(&mut self, text: &str, block: Range<usize>) {
        // Escaped newlines are real newlines to the program that reads the value; the replacement keeps the length.
        let lines = text[block.clone()].replace("\\n", " \n").replace("\\t", "  ");
        let found = secrets_in(&lines, self.names);
        self.found.extend(
            found
                .into_iter()
                .map(|it| block.start + it.start..block.start + it.end),
        );
    }
}

/// Returns the name of the property that a line defines, and where its value begins.
fn property<'a>(content: &'a str, line: Line<'a>) -> (Cow<'a, str>, usize) {
    match line {
        Line::Property { name, expression } => (name.into(), content.len() - expression.len()),
        Line::QuotedProperty { key, expression } => {
            let name =
                expression::text(key).map_or(key.into(), |text| text.to_str_lossy().into_owned().into());
            (name, content.len() - expression.len())
        }
        Line::Symlink { name, target } => (name.into(), content.len() - target.len()),
        Line::PropertyLink { name, .. } => (name.into(), name.len()),
        // An invalid line may be a property that lacks its operator.
        Line::BadLink | Line::Unrecognized | Line::Node { .. } => {
            let word = content.find(is_blank);
            let name = content.split(" # ").next().unwrap_or_default();
            (name.into(), word.map_or(content.len(), |end| end + 1))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the file with `[..]` in place of each secret, found at once and found line by line.
    fn masked(text: &str) -> (String, String) {
        let mask = |text: &str, found: &[Range<usize>]| {
            found.iter().rev().fold(text.to_owned(), |mut text, secret| {
                text.replace_range(secret.clone(), "[..]");
                text
            })
        };
        let mut start = 0;
        let lines = text.split_inclusive('\n').map(|line| {
            let found = secrets_in_line(&text.as_bytes()[..start], line, SecretNames::built_in());
            start += line.len();
            mask(line, &found)
        });
        (
            lines.collect(),
            mask(text, &secrets_in_file(text, SecretNames::built_in())),
        )
    }

    #[test]
    fn secrets_in_tree_file_text_are_masked() {
        for (text, shown) in [
            (
                "/a\n  x = {'token': 'y', 'n': z}\n",
                "/a\n  x = {'token': '[..]', 'n': z}\n",
            ),
            ("/a\n  x = 'b=1;pwd=y'\n", "/a\n  x = 'b=1;pwd=[..]\n"),
            (
                "/a\n  x = 'b\\npwd=y\\nc=1'\n",
                "/a\n  x = 'b\\npwd=[..]\\nc=1'\n",
            ),
            (
                "/a\n  x = 'amqp://b:y@h' + 5\n",
                "/a\n  x = 'amqp://[..]@h' + 5\n",
            ),
            (
                "/a\n  x = u'masterauth y\\nport 1'\n",
                "/a\n  x = u'masterauth [..]\\nport 1'\n",
            ),
            // By the names of znodes.
            (
                "/db/api-key\n  string_value = 'y\n  n 'y'\n/b\n  string_value = 'z'\n",
                "/db/api-key\n  string_value = [..]\n  n [..]\n/b\n  string_value = 'z'\n",
            ),
            (
                "/secrets\n  /a\n    /b : token\n      x = 'y'\n/c\n  x = 'z'\n",
                "/secrets\n  /a\n    /b : token\n      x = [..]\n/c\n  x = 'z'\n",
            ),
            (
                "/a\n  /password\n    x = 'y'\n  port = 1\n",
                "/a\n  /password\n    x = [..]\n  port = 1\n",
            ),
            (
                "/token-service : app\n  /a\n    x = 1\n",
                "/token-service : app\n  /a\n    x = 1\n",
            ),
            // What goes on in the next line, though no value may.
            (
                "/a\n  password = 'x' \\\n    'y' z\n  port = 1\n  'z'\n",
                "/a\n  password = [..]\n    [..]\n  port = 1\n  'z'\n",
            ),
            (
                "/a\n  password\n    = 'y'\n    + 'z'\n  b = 1\n",
                "/a\n  password\n    [..]\n    [..]\n  b = 1\n",
            ),
        ] {
            assert_eq!(masked(text), (shown.to_owned(), shown.to_owned()));
        }
    }

    #[test]
    fn multiline_secrets_are_masked_on_every_line() {
        let pem = "/a\n  tls = \'\'\'-----BEGIN PRIVATE KEY-----\nx\n/y\n-----END PRIVATE KEY-----\n\'\'\'\n  b = 1\n";
        let (lines, whole) = masked(pem);
        for text in [lines, whole] {
            assert!(
                !text.contains('x') && !text.contains("/y") && text.contains("b = 1"),
                "{text}"
            );
        }
        let far = format!(
            "/password\n{}  string_value = 'y'\n",
            "  # far away\n".repeat(1_000)
        );
        assert!(!masked(&far).0.contains("'y'"));
    }
}
