//! Finds the end of a key's value, preferring the later end in case of doubt.

use std::ops::Range;

use super::{Key, Scan};

/// After this many unclosed quotes and brackets, none is followed beyond its line: each costs a search of the rest.
const UNCLOSED_MAX: usize = 64;

impl Scan<'_> {
    /// Returns where the value of a key is.
    pub(super) fn value(&mut self, key: &Key<'_>, sign: usize) -> Range<usize> {
        let is_blank =
            |byte: &u8| matches!(byte, b' ' | b'\t') || (key.is_quoted && byte.is_ascii_whitespace());
        let mut start = sign + 1;
        // `=>` and `==` are signs too.
        if matches!(self.bytes.get(start), Some(b'>' | b'=')) {
            start += 1;
        }
        start += self.bytes[start..]
            .iter()
            .take_while(|byte| is_blank(byte))
            .count();

        let rest = &self.bytes[start..];
        // Python's prefixes of strings.
        let prefix = usize::from(matches!(rest, [b'u' | b'b' | b'r', b'"' | b'\'', ..]));
        // The opening quote is escaped if the text is itself inside a string, as with JSON in JSON.
        let slashes = rest[prefix..].iter().take_while(|byte| **byte == b'\\').count();
        match rest.get(prefix + slashes) {
            Some(quote @ (b'"' | b'\'' | b'`')) => {
                let inside = start + prefix + slashes + 1;
                let end = self.end_of_quoted(inside, *quote, slashes);
                inside..self.behind_quote(inside, end, slashes)
            }
            Some(b'{' | b'[' | b'(') if slashes == 0 => start..self.end_of_brackets(start),
            // The brace of a placeholder does not end the value.
            Some(b'$') if rest.starts_with(b"${") => {
                let end = self.end_of_brackets(start + 1);
                start..self.end_of_bare(key, start).max(end)
            }
            _ => start..self.end_of_bare(key, start),
        }
    }

    /// Returns the end of the quoted text that begins at `start`; its quotes are preceded by `slashes` backslashes.
    pub(super) fn end_of_quoted(&self, start: usize, quote: u8, slashes: usize) -> usize {
        let rest = self.searched(start);
        // Two more quotes make this a triple-quoted string, as in Python or TOML.
        if slashes == 0 && rest.starts_with(&[quote, quote]) {
            let end = memchr::memmem::find(&rest[2..], &[quote; 3]);
            return end.map_or_else(|| self.end_of_unclosed(start + 2), |length| start + 2 + length);
        }

        let mut run = 0;
        let mut is_first_line = true;
        for (length, byte) in rest.iter().enumerate() {
            match byte {
                b'\\' => run += 1,
                // Each level of quoting doubles the backslashes, so a literal one takes `2 * (slashes + 1)`.
                // A closing quote has exactly `slashes` left over; any other quote is part of the value.
                _ if *byte == quote && run % (2 * (slashes + 1)) == slashes => {
                    // On a later line, a quote before a word opens another value.
                    if !is_first_line && rest.get(length + 1).is_some_and(u8::is_ascii_alphanumeric) {
                        break;
                    }
                    return start + length - slashes;
                }
                _ => {
                    run = 0;
                    is_first_line &= *byte != b'\n';
                }
            }
        }
        self.end_of_unclosed(start)
    }

    /// Returns the text to search for the end of a value.
    fn searched(&self, start: usize) -> &[u8] {
        if self.unclosed.get() < UNCLOSED_MAX {
            &self.bytes[start..]
        } else {
            &self.bytes[start..self.end_of_line(start)]
        }
    }

    /// Returns the end of a value that is never closed: that of its first line with text, and of the lines below it that
    /// are indented further or are one encoded word.
    pub(super) fn end_of_unclosed(&self, start: usize) -> usize {
        const ENCODED_BYTES_MIN: usize = 16;
        self.unclosed.set(self.unclosed.get() + 1);
        let indent = |line: &str| line.len() - line.trim_start().len();
        let line = memchr::memrchr(b'\n', &self.bytes[..start]).map_or(0, |end| end + 1);
        let column = indent(&self.text[line..start]);
        let mut end = self.end_of_line(start + self.blanks(start));
        while end < self.bytes.len() {
            let next = &self.text[end + 1..self.end_of_line(end + 1)];
            let word = next.trim().trim_end_matches('=');
            let is_encoded = word.len() >= ENCODED_BYTES_MIN && !word.contains([' ', '=', ':', '<', ',']);
            if next.trim().is_empty() || (indent(next) <= column && !is_encoded) {
                break;
            }
            end += 1 + next.len();
        }
        end
    }

    /// Returns the end of a value that seems to continue after its closing quote, as `'it''s'` does.
    fn behind_quote(&self, start: usize, end: usize, slashes: usize) -> usize {
        let behind = self.bytes.get(end + slashes + 1);
        let goes_on = behind.is_some_and(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'"' | b'\''));
        if goes_on && slashes == 0 && end > start {
            self.end_of_line(end)
        } else {
            end
        }
    }

    /// Returns where the brackets close that open at `start`.
    fn end_of_brackets(&self, start: usize) -> usize {
        let mut depth = 0;
        let mut at = start;
        let searched = self.searched(start);
        while let Some(byte) = searched.get(at - start) {
            match byte {
                b'{' | b'[' | b'(' => depth += 1,
                b'}' | b']' | b')' if depth == 1 => return at + 1,
                b'}' | b']' | b')' => depth -= 1,
                b'"' | b'\'' => at = self.end_of_quoted(at + 1, *byte, 0),
                _ => {}
            }
            at += 1;
        }
        self.end_of_unclosed(start + 1)
    }

    /// Returns where the line of `place` begins.
    pub(super) fn line_of(&mut self, place: usize) -> usize {
        let (line, seen) = self.line;
        let from = if seen <= place { seen } else { 0 };
        let newer = memchr::memrchr(b'\n', &self.bytes[from..place]).map(|end| from + end + 1);
        let start = newer.unwrap_or(if from == 0 { 0 } else { line });
        self.line = (start, place);
        start
    }

    pub(super) fn end_of_line(&self, start: usize) -> usize {
        let length = memchr::memchr(b'\n', &self.bytes[start..]);
        length.map_or(self.bytes.len(), |length| start + length)
    }

    /// Returns where a value without quotes ends.
    fn end_of_bare(&mut self, key: &Key<'_>, start: usize) -> usize {
        let line = self.line_of(key.start);
        let before = self.text[line..key.start].trim_end_matches(['"', '\'', '`', '\\']);
        let until = |ends: &dyn Fn(u8) -> bool| {
            let rest = &self.bytes[start..];
            start
                + rest
                    .iter()
                    .position(|byte| *byte == b'\n' || ends(*byte))
                    .unwrap_or(rest.len())
        };
        let word = before.trim_end().bytes().next_back();

        // `-H 'Authorization: Bearer x'`
        if !key.is_quoted
            && let Some(quote @ (b'"' | b'\'' | b'`')) = self.bytes[line..key.start].last().copied()
        {
            let end = until(&|byte| byte == quote);
            return self.next_pair(start..end).unwrap_or(end);
        }

        // The separator before the key tells which syntax this is, and so which bytes end the value.
        let begins_line = before
            .trim_matches([' ', '\t', '-', '#', '/', '+', '*', '!'])
            .is_empty()
            || matches!(before.trim(), "export" | "set" | "ENV" | "env");
        match word {
            _ if begins_line => self.end_of_lines(start, line, key.start),
            Some(sign @ (b';' | b'|')) => until(&|byte| byte == sign),
            Some(b'&' | b'?') => until(&|byte| {
                byte == b'&' || byte.is_ascii_whitespace() || matches!(byte, b'"' | b'\'' | b'<')
            }),
            Some(b',' | b'{' | b'(' | b'[') => until(&|byte| matches!(byte, b',' | b'}' | b')' | b']')),
            Some(b'<') => until(&|byte| matches!(byte, b'<' | b'>')),
            _ => until(&|byte| byte.is_ascii_whitespace() || matches!(byte, b'"' | b'\'' | b'<')),
        }
    }

    /// Returns the end of a value that has its line for itself, and the lines below that are indented further.
    fn end_of_lines(&self, start: usize, line: usize, key: usize) -> usize {
        let mut end = self.end_of_line(start);
        let only_line = line == 0 && end == self.bytes.len();
        if only_line && let Some(next) = self.next_pair(start..end) {
            return next;
        }
        let is_open = self.text[start..end].trim().is_empty();
        let column = key - line;
        while end < self.bytes.len() {
            let next = &self.text[end + 1..self.end_of_line(end + 1)];
            let indent = next.len() - next.trim_start_matches([' ', '\t']).len();
            let is_item = is_open && indent == column && next[indent..].starts_with("- ");
            let goes_on = self.bytes[end - 1] == b'\\';
            if !goes_on && !is_item && indent <= column && !next.trim().is_empty() {
                break;
            }
            end += 1 + next.len();
        }
        start + self.text[start..end].trim_end().len()
    }

    /// Returns where the next pair begins in a text of one line, such as `password=x;host=y`.
    fn next_pair(&self, within: Range<usize>) -> Option<usize> {
        let start = within.start;
        let rest = &self.text[within];
        rest.match_indices([';', '&', ',', ' '])
            .map(|(place, _)| place)
            .find(|place| {
                let next = rest[place + 1..].trim_start();
                let name = next.len()
                    - next
                        .trim_start_matches(|it: char| it.is_alphanumeric() || "_-.".contains(it))
                        .len();
                name > 0
                    && next[name..].starts_with(['=', ':'])
                    && next.len() > name + 1
                    && !next[name + 1..].starts_with('=')
            })
            .map(|place| start + place)
    }
}
