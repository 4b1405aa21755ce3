//! The tabs and the encodings that Dubbo's YAML parser accepts: SnakeYAML 2.4, on bytes that are read as UTF-8.
//!
//! SnakeYAML skips only spaces between tokens. It takes a tab only in a comment, in the text of a scalar, and after a
//! plain scalar on its line. The scanner here follows its `ScannerImpl` as far as needed to tell these places apart,
//! and judges nothing else.

use std::borrow::Cow;

use treekeeper_model::text_file;

use super::{Document, Format};

const LINE_BREAKS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// A reason why SnakeYAML refuses a rule; offsets refer to the decoded text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    Utf16,
    Unprintable(usize, char),
    Tab(usize),
}

/// Returns the first reason why SnakeYAML refuses a rule for its encoding or a tab.
pub fn refusal(bytes: &[u8]) -> Option<Refusal> {
    if text_file::is_utf16(bytes) {
        return Some(Refusal::Utf16);
    }

    // Java replaces invalid bytes with U+FFFD too, which is printable.
    let text = text_file::decode(bytes, None).text;
    if let Some((at, character)) = text.char_indices().find(|(_, it)| !is_printable(*it)) {
        return Some(Refusal::Unprintable(at, character));
    }
    Scanner::new(&text).scan().err().map(Refusal::Tab)
}

/// Returns a rule as a document without the faults that SnakeYAML overlooks.
///
/// These are invalid bytes in comments, and tabs that indent the later lines of a quoted scalar.
pub fn document(bytes: &[u8]) -> Document<'_> {
    let mut document = Document::new(bytes, Format::Yaml);
    let mut scanner = Scanner::new(&document.text);
    if text_file::is_utf16(bytes) || scanner.scan().is_err() {
        return document;
    }

    let Scanner {
        skipped_tabs,
        first_replacement,
        ..
    } = scanner;
    document.undecodable = document
        .undecodable
        .zip(first_replacement)
        .map(|(mut error, at)| {
            error.at = at;
            error
        });
    if !skipped_tabs.is_empty() {
        let is_skipped = |at: usize| skipped_tabs.binary_search(&at).is_ok();
        let characters = document.text.char_indices();
        document.text = Cow::Owned(
            characters
                .map(|(at, it)| if is_skipped(at) { ' ' } else { it })
                .collect(),
        );
    }
    document
}

fn is_printable(character: char) -> bool {
    match character {
        '\t' | '\n' | '\r' | '\u{85}' => true,
        '\u{fffe}' | '\u{ffff}' => false,
        other => !other.is_control(),
    }
}

/// Returns whether a text is empty, or begins with a space, a tab or a line break.
fn starts_blank(text: &str) -> bool {
    text.is_empty() || text.starts_with([' ', '\t']) || text.starts_with(LINE_BREAKS)
}

/// A position in a text, with the collections that are open there.
#[derive(Default)]
struct Scanner<'a> {
    text: &'a str,
    at: usize,
    column: usize,
    /// The columns of the open block collections.
    indents: Vec<usize>,
    /// The number of open brackets.
    flow_depth: usize,
    /// The column of the token that becomes a key if a colon follows on this line.
    key_column: Option<usize>,
    /// The offsets of the tabs that indent a line of a quoted scalar.
    skipped_tabs: Vec<usize>,
    /// The offset of the first U+FFFD outside a comment.
    first_replacement: Option<usize>,
}

impl<'a> Scanner<'a> {
    fn new(text: &'a str) -> Scanner<'a> {
        Scanner {
            text,
            ..Scanner::default()
        }
    }

    /// Reads all tokens; an error is the offset of a tab that SnakeYAML refuses.
    fn scan(&mut self) -> Result<(), usize> {
        while let Some(first) = self.peek() {
            let start = self.at;
            match first {
                '\t' => return Err(start),
                '#' => self.skip_line(),
                _ if starts_blank(self.rest()) => self.advance(),
                _ => {
                    self.token(first)?;
                    let replacement = self.text[start..self.at].find(char::REPLACEMENT_CHARACTER);
                    self.first_replacement = self.first_replacement.or(replacement.map(|at| start + at));
                }
            }
        }
        Ok(())
    }

    fn token(&mut self, first: char) -> Result<(), usize> {
        let is_block = self.flow_depth == 0;
        while is_block && self.indents.last().is_some_and(|indent| *indent > self.column) {
            self.indents.pop();
        }

        if self.is_at_document_marker() {
            self.indents.clear();
            self.skip_while(|it| matches!(it, '-' | '.'));
            return Ok(());
        }
        if first == '%' && self.column == 0 {
            self.directive();
            return Ok(());
        }

        let is_alone = starts_blank(&self.rest()[first.len_utf8()..]);
        if (first == '-' && is_alone) || (matches!(first, '?' | ':') && (is_alone || !is_block)) {
            if is_block {
                self.open_block_collection();
            }
            self.advance();
            return Ok(());
        }

        self.key_column.get_or_insert(self.column);
        match first {
            '[' | '{' => {
                self.flow_depth += 1;
                self.advance();
            }
            ']' | '}' => {
                self.flow_depth = self.flow_depth.saturating_sub(1);
                self.advance();
            }
            ',' => self.advance(),
            '&' | '*' => self.skip_while(|it| !" \t:,[]{}".contains(it)),
            '!' => self.skip_while(|it| !matches!(it, ' ' | '\t')),
            '|' | '>' if is_block => self.block_scalar()?,
            '\'' | '"' => self.quoted_scalar(first)?,
            _ => self.plain_scalar(),
        }
        Ok(())
    }

    fn directive(&mut self) {
        let start = self.at;
        self.skip_while(|it| !matches!(it, ' ' | '\t'));
        if matches!(&self.text[start..self.at], "%YAML" | "%TAG") {
            self.skip_while(|it| !matches!(it, '\t' | '#'));
        } else if self.peek() == Some(' ') {
            self.skip_line();
        }
    }

    /// Opens a list or a map at the current key or indicator, unless it continues one.
    fn open_block_collection(&mut self) {
        let column = self.key_column.take().unwrap_or(self.column);
        if column >= self.content_column() {
            self.indents.push(column);
        }
    }

    /// Returns the first column that belongs to an entry of the innermost block collection.
    fn content_column(&self) -> usize {
        self.indents.last().map_or(0, |indent| indent + 1)
    }

    fn plain_scalar(&mut self) {
        loop {
            let start = self.at;
            while !self.is_at_end_of_word() {
                self.advance();
            }
            if self.at == start {
                return;
            }

            // A tab may follow a word, but may not indent the next line.
            self.skip_while(|it| matches!(it, ' ' | '\t'));
            self.skip_empty_lines(usize::MAX);
            let is_outdented = self.flow_depth == 0 && self.column < self.content_column();
            if is_outdented || self.peek() == Some('#') || self.is_at_document_marker() {
                return;
            }
        }
    }

    fn is_at_end_of_word(&self) -> bool {
        let rest = self.rest();
        let is_flow = self.flow_depth > 0;
        let ends_key =
            |after: &str| starts_blank(after) || (is_flow && after.starts_with([',', '[', ']', '{', '}']));
        starts_blank(rest)
            || rest.strip_prefix(':').is_some_and(ends_key)
            || (is_flow && rest.starts_with([',', '?', '[', ']', '{', '}']))
    }

    /// Reads up to the next quote. Two single quotes read like two scalars, which makes no difference here.
    fn quoted_scalar(&mut self, quote: char) -> Result<(), usize> {
        self.advance();
        let mut is_indentation = false;
        let mut is_escaped = false;
        while let Some(character) = self.peek() {
            if character == '\t' && is_escaped {
                return Err(self.at);
            }
            if character == '\t' && is_indentation {
                self.skipped_tabs.push(self.at);
            }
            self.advance();
            if character == quote && !is_escaped {
                break;
            }
            is_indentation = self.column == 0 || (is_indentation && matches!(character, ' ' | '\t'));
            is_escaped = quote == '"' && character == '\\' && !is_escaped;
        }
        Ok(())
    }

    fn block_scalar(&mut self) -> Result<(), usize> {
        let header_start = self.at;
        self.skip_while(|it| !matches!(it, '\t' | '#'));
        if self.peek() == Some('\t') {
            return Err(self.at);
        }
        let increment = self.text[header_start..self.at]
            .chars()
            .find_map(|it| it.to_digit(10));
        self.skip_line();

        // Without a number in the header, the first line of text gives the indentation.
        let indent_min = self.content_column().max(1);
        let indent = match increment {
            Some(increment) => indent_min + increment as usize - 1,
            None => {
                self.skip_empty_lines(usize::MAX);
                indent_min.max(self.column)
            }
        };

        self.skip_empty_lines(indent);
        while self.column == indent && self.peek().is_some() {
            self.skip_line();
            self.skip_empty_lines(indent);
        }
        Ok(())
    }

    fn is_at_document_marker(&self) -> bool {
        let is_marker = |marker| self.rest().strip_prefix(marker).is_some_and(starts_blank);
        self.column == 0 && (is_marker("---") || is_marker("..."))
    }

    /// Skips line breaks, and spaces before the column `indent_max`.
    fn skip_empty_lines(&mut self, indent_max: usize) {
        while self.rest().starts_with(LINE_BREAKS) || (self.peek() == Some(' ') && self.column < indent_max) {
            self.advance();
        }
    }

    fn skip_line(&mut self) {
        self.skip_while(|_| true);
    }

    /// Skips characters within the line.
    fn skip_while(&mut self, skips: impl Fn(char) -> bool) {
        while self
            .peek()
            .is_some_and(|it| skips(it) && !LINE_BREAKS.contains(&it))
        {
            self.advance();
        }
    }

    fn advance(&mut self) {
        let Some(character) = self.peek() else { return };
        self.at += character.len_utf8();
        self.column += 1;
        if LINE_BREAKS.contains(&character) {
            self.column = 0;
            self.key_column = None;
        }
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }
}
