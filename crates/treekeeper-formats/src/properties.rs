//! Parses a Java properties file into entries with their source positions.

use std::borrow::Cow;

use super::SyntaxError;

/// The only characters that Java takes for white space.
pub const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

/// Stands for an invalid byte in a comment. It takes one byte too, so the offsets of the file stay valid.
const SUBSTITUTE: char = '\u{1a}';

/// The text of a properties file.
pub struct Decoded<'a> {
    pub text: Cow<'a, str>,
    /// Whether a key or a value is not UTF-8, so that each byte of the file is one character.
    pub is_latin1: bool,
}

/// A key and its value, unescaped; positions are byte offsets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    pub key: String,
    pub value: String,
    pub start: usize,
    pub key_end: usize,
    pub value_start: usize,
    /// The offset of the line end of the entry's last line.
    pub end: usize,
    /// Whether a `\u` escape is half of a character. Java accepts that, but UTF-8 cannot hold it.
    pub has_lone_surrogate: bool,
}

impl Entry {
    /// Returns the value as a list whose items are separated by commas that no backslash escapes.
    pub fn items(&self, text: &str) -> Vec<String> {
        let mut rest = &text[self.value_start..self.end];
        let mut items = Vec::new();
        loop {
            rest = skip_blanks(rest);
            items.push(String::from_utf16_lossy(
                &take(&mut rest, |it| it == ',').unwrap_or_default(),
            ));
            match rest.strip_prefix(',') {
                Some(after) if !skip_continuations(after).is_empty() => rest = after,
                _ => return items,
            }
        }
    }
}

/// Decodes a file without a byte order mark as UTF-8; invalid bytes in comments do not matter.
///
/// With one in a key or a value, the file is read as Latin-1, because deployed commits must keep their values.
pub fn decode(bytes: &[u8]) -> Decoded<'_> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return Decoded {
            text: text.into(),
            is_latin1: false,
        };
    }

    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| SUBSTITUTE));
    }

    let is_invalid = |entry: &Entry| std::str::from_utf8(&bytes[entry.start..entry.end]).is_err();
    let is_latin1 = entries(&text).is_ok_and(|entries| entries.iter().any(is_invalid));
    let text = if is_latin1 {
        encoding_rs::mem::decode_latin1(bytes)
    } else {
        text.into()
    };
    Decoded { text, is_latin1 }
}

/// Returns the entries in the order of the text.
///
/// # Errors
/// A malformed `\u` escape: `java.util.Properties` accepts everything else.
pub fn entries(text: &str) -> Result<Vec<Entry>, SyntaxError> {
    let mut found = Vec::new();
    let mut rest = text;
    let place = |rest: &str| text.len() - rest.len();
    loop {
        rest = rest.trim_start_matches(|it| BLANKS.contains(&it) || is_line_end(it));
        // A line that is only a backslash continues nothing.
        if let Some(next) = continued(rest) {
            rest = next;
            continue;
        }
        if rest.is_empty() || rest == "\\" {
            return Ok(found);
        }
        if rest.starts_with(['#', '!']) {
            rest = rest.trim_start_matches(|it| !is_line_end(it));
            continue;
        }

        let malformed =
            |rest| SyntaxError::new(place(rest), "\\u must be followed by four hexadecimal digits");
        let start = place(rest);
        let key = take(&mut rest, |it| BLANKS.contains(&it) || matches!(it, '=' | ':')).map_err(malformed)?;
        let key_end = place(rest);
        rest = skip_blanks(rest);
        rest = skip_blanks(rest.strip_prefix(['=', ':']).unwrap_or(rest));
        let value_start = place(rest);
        let value = take(&mut rest, |_| false).map_err(malformed)?;

        found.push(Entry {
            has_lone_surrogate: [&key, &value]
                .iter()
                .any(|units| char::decode_utf16(units.iter().copied()).any(|it| it.is_err())),
            key: String::from_utf16_lossy(&key),
            value: String::from_utf16_lossy(&value),
            start,
            key_end,
            value_start,
            end: place(rest),
        });
    }
}

fn is_line_end(character: char) -> bool {
    matches!(character, '\n' | '\r')
}

/// Returns the text after a backslash that continues the line, if it begins with one.
fn continued(text: &str) -> Option<&str> {
    let rest = text.strip_prefix('\\')?;
    let rest = rest.strip_prefix("\r\n").or(rest.strip_prefix(is_line_end))?;
    Some(rest.trim_start_matches(BLANKS))
}

fn skip_blanks(text: &str) -> &str {
    skip_continuations(text.trim_start_matches(BLANKS))
}

fn skip_continuations(mut text: &str) -> &str {
    while let Some(next) = continued(text) {
        text = next;
    }
    // A backslash at the end of the file is dropped.
    if text == "\\" { &text[1..] } else { text }
}

/// Takes and unescapes text up to the end of the logical line or a character that `ends` it; an error is the rest.
fn take<'a>(rest: &mut &'a str, ends: fn(char) -> bool) -> Result<Vec<u16>, &'a str> {
    let next = |rest: &mut &str| {
        *rest = skip_continuations(rest);
        rest.chars().next()
    };

    // A `\u` escape is one UTF-16 code unit, so two of them may form one character.
    let mut units: Vec<u16> = Vec::new();
    while let Some(character) = next(rest).filter(|it| !is_line_end(*it) && !ends(*it)) {
        let escape = *rest;
        let mut after = rest.chars();
        after.next();
        let escaped = (character == '\\').then(|| after.next());
        *rest = after.as_str();

        let character = match escaped {
            None => character,
            // A backslash at the end of the file is dropped.
            Some(None) => break,
            Some(Some('u')) => {
                let mut unit = 0;
                for _ in 0..4 {
                    let digit = next(rest).and_then(|it| it.to_digit(16)).ok_or(escape)?;
                    unit = unit * 16 + digit as u16;
                    *rest = &rest[1..];
                }
                units.push(unit);
                continue;
            }
            Some(Some('n')) => '\n',
            Some(Some('r')) => '\r',
            Some(Some('t')) => '\t',
            Some(Some('f')) => '\u{c}',
            Some(Some(other)) => other,
        };
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    Ok(units)
}
