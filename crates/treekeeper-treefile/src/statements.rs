//! The statements of a file: its lines, except that a text in triple quotes may extend over several.

use std::iter;

use treekeeper_model::text_file::text_start;

use super::lines::{self, Line, is_blank};
use crate::expression;

/// A statement's length, without its line end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Length {
    Whole(usize),
    /// The line opens a text in triple quotes that the file never closes.
    Unclosed(usize),
}

/// Returns whether any statement may span several lines, which is rare.
pub(super) fn may_be_long(bytes: &[u8]) -> bool {
    let has = |quotes: &[u8]| memchr::memmem::find(bytes, quotes).is_some();
    has(b"'''") || has(b"\"\"\"")
}

/// Returns the length of the first line. Most lines are so short that a vectorized search would be slower.
#[inline]
pub(super) fn line_length(bytes: &[u8]) -> usize {
    const EACH: u64 = u64::MAX / 255;
    let (eights, rest) = bytes.as_chunks::<8>();
    for (place, eight) in eights.iter().enumerate() {
        let zero_at_ends = u64::from_le_bytes(*eight) ^ (EACH * u64::from(b'\n'));
        // The first zero byte is the first whose high bit this sets.
        let ends = zero_at_ends.wrapping_sub(EACH) & !zero_at_ends & (EACH * 0x80);
        if ends != 0 {
            return place * 8 + ends.trailing_zeros() as usize / 8;
        }
    }
    eights.len() * 8 + rest.iter().take_while(|byte| **byte != b'\n').count()
}

/// Returns the length of the statement at the start of `bytes`.
pub(super) fn length(bytes: &[u8]) -> Length {
    let line = line_length(bytes);
    let Some(start) = expression_start(&bytes[..line]) else {
        return Length::Whole(line);
    };
    match expression::end(&bytes[start..]) {
        Some(length) => Length::Whole(start + length),
        None => Length::Unclosed(line),
    }
}

/// Returns where the value of a property begins in its line; `None` if it can't hold a long text.
fn expression_start(line: &[u8]) -> Option<usize> {
    if !may_be_long(line) {
        return None;
    }
    let text = std::str::from_utf8(line).ok()?;
    let content = text.trim_matches(is_blank);
    match lines::read(content) {
        Line::Property { expression, .. } | Line::QuotedProperty { expression, .. }
            if !content.starts_with('#') =>
        {
            Some(text.trim_end_matches(is_blank).len() - expression.len())
        }
        _ => None,
    }
}

/// Returns every statement of a text with its position, including blank lines and comments.
pub fn statements(text: &str) -> impl Iterator<Item = (usize, &str)> {
    split(text, may_be_long(text.as_bytes()))
}

/// Like `statements`, but without scanning the whole text first, for callers that take only a few.
pub(super) fn first_statements(text: &str) -> impl Iterator<Item = (usize, &str)> {
    split(text, true)
}

/// Splits a text into statements; `may_span_lines` is false only if each is known to be one line.
fn split(text: &str, may_span_lines: bool) -> impl Iterator<Item = (usize, &str)> {
    let mut next = Some(text_start(text.as_bytes()));
    iter::from_fn(move || {
        let start = next?;
        let rest = &text[start..];
        let length = if may_span_lines {
            match length(rest.as_bytes()) {
                Length::Whole(length) | Length::Unclosed(length) => length,
            }
        } else {
            line_length(rest.as_bytes())
        };
        next = (length < rest.len()).then_some(start + length + 1);
        Some((start, &rest[..length]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_triple_quotes_extend_a_statement() {
        let of = |text: &str| {
            statements(text)
                .map(|(_, line)| line.to_owned())
                .collect::<Vec<_>>()
        };
        assert_eq!(of("/a\n  b = 1\n"), ["/a", "  b = 1", ""]);
        assert_eq!(of("a = '''b\n/c\n''' + 'd'\ne"), ["a = '''b\n/c\n''' + 'd'", "e"]);
        assert_eq!(of("a = \"it's '''\"\nb"), ["a = \"it's '''\"", "b"]);
        assert_eq!(of("# a = '''\nb"), ["# a = '''", "b"]);
        assert_eq!(of("a = ''''''\nb"), ["a = ''''''", "b"]);
        assert_eq!(of("a = '''\\'''\n'''\nb"), ["a = '''\\'''\n'''", "b"]);
        assert_eq!(of("a = '''b\nc"), ["a = '''b", "c"]);
    }
}
