//! String literals: prefixes, quotes and escapes.

use std::borrow::Cow;

use treekeeper_model::Text;
use treekeeper_model::code::Code;

use super::error::{EvalResult, ExpressionError};
use super::value::PyValue;

/// Returns the string literal at the start of `text` and its length in bytes, or `None` if none begins there.
///
/// # Errors
/// A missing end quote and broken escapes; positions count from `at`.
pub(crate) fn literal(text: &str, at: usize) -> EvalResult<Option<(PyValue, usize)>> {
    let bytes = text.as_bytes();
    // A prefix has at most two letters, so three are enough to rule one out.
    let letters = bytes
        .iter()
        .take(3)
        .take_while(|byte| byte.is_ascii_alphabetic())
        .count();
    let (is_unicode, is_raw) = match text[..letters].to_ascii_lowercase().as_str() {
        "" | "b" => (false, false),
        "r" | "br" => (false, true),
        "u" => (true, false),
        "ur" => (true, true),
        _ => return Ok(None),
    };

    let quote = match bytes.get(letters) {
        Some(quote @ (b'\'' | b'"')) => *quote,
        _ => return Ok(None),
    };
    let is_triple = bytes.get(letters + 1) == Some(&quote) && bytes.get(letters + 2) == Some(&quote);
    let quotes = if is_triple { 3 } else { 1 };
    let start = letters + quotes;
    let Some(length) = body_length(&bytes[start..], quote, quotes) else {
        return Err(
            ExpressionError::new(Code::BAD_STRING, "the string has no closing quote")
                .with_help(format!(
                    "add {} at the end",
                    char::from(quote).to_string().repeat(quotes)
                ))
                .at(at..at + text.len()),
        );
    };

    let body = &text[start..start + length];
    if !is_triple && body.contains('\r') {
        return Err(ExpressionError::new(
            Code::BAD_STRING,
            "the string contains a carriage return, which ends the line",
        )
        .with_help("write \\r")
        .at(at..at + start + length));
    }

    let end = start + length + quotes;
    // A multi-line string has the same value whether the file's lines end in LF or in CRLF.
    let body = &*if is_triple && body.contains("\r\n") {
        Cow::Owned(body.replace("\r\n", "\n"))
    } else {
        Cow::Borrowed(body)
    };
    let value = match (is_unicode, is_raw) {
        (false, true) => Ok(PyValue::Bytes(body.as_bytes().to_vec())),
        (false, false) => byte_string(body).map(PyValue::Bytes),
        (true, true) => raw_unicode(body).map(PyValue::Text),
        (true, false) => unicode(body).map(PyValue::Text),
    };
    let value = value.map_err(|error| error.at(at..at + end))?;
    Ok(Some((value, end)))
}

/// Returns the length of the literal at the start of `text`, with its prefix, if one begins there and ends.
pub(crate) fn literal_length(text: &str) -> Option<usize> {
    let letters = text.bytes().take_while(u8::is_ascii_alphabetic).take(3).count();
    let is_prefix = matches!(
        text[..letters].to_ascii_lowercase().as_str(),
        "" | "b" | "r" | "br" | "u" | "ur"
    );
    let is_text = is_prefix && text[letters..].starts_with(['\'', '"']);
    if !is_text {
        return None;
    }
    Some(letters + length(&text[letters..])?)
}

/// Returns the length of the literal that begins with the quote at the start of `text`, if it ends.
pub(crate) fn length(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let quote = *bytes.first()?;
    let is_triple = bytes.starts_with(&[quote; 3]);
    let quotes = if is_triple { 3 } else { 1 };
    Some(body_length(&bytes[quotes..], quote, quotes)? + 2 * quotes)
}

/// Returns where the expression at the start of `bytes` ends: at the first line end outside of triple quotes; `None` if
/// triple quotes are never closed.
pub(crate) fn expression_end(bytes: &[u8]) -> Option<usize> {
    let line_end = |at: usize| memchr::memchr(b'\n', &bytes[at..]).map_or(bytes.len(), |length| at + length);
    let mut at = 0;
    while at < bytes.len() {
        match bytes[at] {
            b'\n' => return Some(at),
            b'#' => return Some(line_end(at)),
            quote @ (b'\'' | b'"') if bytes[at..].starts_with(&[quote; 3]) => {
                at += body_length(&bytes[at + 3..], quote, 3)? + 6;
            }
            quote @ (b'\'' | b'"') => match body_length(&bytes[at + 1..line_end(at)], quote, 1) {
                Some(length) => at += length + 2,
                None => return Some(line_end(at)),
            },
            _ => at += 1,
        }
    }
    Some(bytes.len())
}

/// Returns the bytes before the end quote; a backslash also consumes the next byte.
fn body_length(bytes: &[u8], quote: u8, quotes: usize) -> Option<usize> {
    let mut at = 0;
    loop {
        at += memchr::memchr2(b'\\', quote, bytes.get(at..)?)?;
        if bytes[at] == b'\\' {
            at += 2;
        } else if bytes[at..]
            .iter()
            .take_while(|byte| **byte == quote)
            .take(quotes)
            .count()
            == quotes
        {
            return Some(at);
        } else {
            at += 1;
        }
    }
}

fn bad_escape(escape: &str, digits: usize) -> ExpressionError {
    ExpressionError::new(
        Code::BAD_STRING,
        format!("\\{escape} must be followed by {digits} hexadecimal digits"),
    )
    .with_help("for a literal backslash, write \\\\")
}

fn hex(text: &str, escape: &str, digits: usize) -> EvalResult<u32> {
    let found = text
        .get(..digits)
        .filter(|found| found.bytes().all(|byte| byte.is_ascii_hexdigit()));
    found
        .and_then(|found| u32::from_str_radix(found, 16).ok())
        .ok_or_else(|| bad_escape(escape, digits))
}

/// Returns the value of up to three octal digits and how many there are.
fn octal(text: &str) -> (u32, usize) {
    let count = text
        .bytes()
        .take(3)
        .take_while(|byte| matches!(byte, b'0'..=b'7'))
        .count();
    (
        text[..count]
            .bytes()
            .fold(0, |value, byte| value * 8 + u32::from(byte - b'0')),
        count,
    )
}

/// Returns the value of a one-letter escape.
fn simple(letter: u8) -> Option<u8> {
    Some(match letter {
        b'\\' | b'\'' | b'"' => letter,
        b'a' => 0x07,
        b'b' => 0x08,
        b'f' => 0x0C,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'v' => 0x0B,
        _ => return None,
    })
}

/// Resolves the escapes of a byte string; an unknown escape keeps its backslash.
fn byte_string(body: &str) -> EvalResult<Vec<u8>> {
    if !body.contains('\\') {
        return Ok(body.as_bytes().to_vec());
    }

    let mut out = Vec::with_capacity(body.len());
    let mut rest = body;
    while let Some(place) = rest.find('\\') {
        out.extend_from_slice(&rest.as_bytes()[..place]);
        rest = &rest[place + 1..];
        let letter = rest.bytes().next().unwrap_or(b'\\');
        if let Some(byte) = simple(letter) {
            out.push(byte);
            rest = &rest[1..];
        } else if letter == b'\n' {
            // A line continuation.
            rest = &rest[1..];
        } else if letter == b'x' {
            out.push(hex(&rest[1..], "x", 2)? as u8);
            rest = &rest[3..];
        } else if matches!(letter, b'0'..=b'7') {
            let (value, count) = octal(rest);
            // An octal escape above \377 wraps around, as in Python 2.
            out.push((value & 0xFF) as u8);
            rest = &rest[count..];
        } else {
            out.push(b'\\');
        }
    }
    out.extend_from_slice(rest.as_bytes());
    Ok(out)
}

/// Resolves the escapes of a unicode string; an unknown escape keeps its backslash.
fn unicode(body: &str) -> EvalResult<Text> {
    if !body.contains('\\') {
        return Ok(Text::from(body));
    }

    let mut out: Vec<u32> = Vec::with_capacity(body.len());
    let mut rest = body;
    while let Some(place) = rest.find('\\') {
        out.extend(rest[..place].chars().map(u32::from));
        rest = &rest[place + 1..];
        let letter = rest.bytes().next().unwrap_or(b'\\');
        if let Some(byte) = simple(letter) {
            out.push(u32::from(byte));
            rest = &rest[1..];
            continue;
        }
        match letter {
            // A line continuation.
            b'\n' => rest = &rest[1..],
            b'x' | b'u' | b'U' => {
                let (code_point, used) = hexadecimal(rest, letter)?;
                out.push(code_point);
                rest = &rest[used..];
            }
            b'0'..=b'7' => {
                let (value, count) = octal(rest);
                out.push(value);
                rest = &rest[count..];
            }
            b'N' => {
                return Err(ExpressionError::new(
                    Code::UNSUPPORTED_PYTHON,
                    "\\N{...} escapes are not supported",
                )
                .with_help("write the character itself, or its \\u escape"));
            }
            _ => out.push(u32::from(b'\\')),
        }
    }
    out.extend(rest.chars().map(u32::from));
    Ok(Text::from_code_points(out))
}

/// Reads `xhh`, `uhhhh` or `Uhhhhhhhh` and returns the code point and the bytes consumed.
fn hexadecimal(rest: &str, letter: u8) -> EvalResult<(u32, usize)> {
    let (escape, digits) = match letter {
        b'x' => ("x", 2),
        b'u' => ("u", 4),
        _ => ("U", 8),
    };
    let code_point = hex(&rest[1..], escape, digits)?;
    if code_point > 0x10_FFFF {
        return Err(ExpressionError::new(
            Code::BAD_STRING,
            "the largest \\U escape is \\U0010ffff",
        ));
    }
    Ok((code_point, 1 + digits))
}

/// In raw Unicode strings only `\u` and `\U` are escapes, and only after an odd number of backslashes.
fn raw_unicode(body: &str) -> EvalResult<Text> {
    let mut out: Vec<u32> = Vec::with_capacity(body.len());
    let mut rest = body;
    while let Some(place) = rest.find('\\') {
        out.extend(rest[..place].chars().map(u32::from));
        rest = &rest[place..];
        let run = rest.bytes().take_while(|byte| *byte == b'\\').count();
        let letter = rest.as_bytes().get(run).copied();
        match letter {
            Some(letter @ (b'u' | b'U')) if run % 2 == 1 => {
                out.extend(std::iter::repeat_n(u32::from(b'\\'), run - 1));
                let (code_point, used) = hexadecimal(&rest[run..], letter)?;
                out.push(code_point);
                rest = &rest[run + used..];
            }
            _ => {
                out.extend(std::iter::repeat_n(u32::from(b'\\'), run));
                rest = &rest[run..];
            }
        }
    }
    out.extend(rest.chars().map(u32::from));
    Ok(Text::from_code_points(out))
}
