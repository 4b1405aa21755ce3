//! Formats values like Python 2's `repr`, the format of exports.
//!
//! This module only writes; `expression` parses Python's literals.

use std::fmt::Write;

use crate::{Text, Value, unprintable};

/// Whether values are spelled with Python 2's letters: `u` before Unicode text, `L` after long integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prefix {
    /// `u'...'`, as the original writes it.
    Unicode,
    /// `'...'`, without the letters.
    Plain,
}

/// Returns `repr` of a Python 2 float: the shortest digits that read back, `1e+16`, `1e-05`, `1.0`, `inf`, `nan`.
pub fn repr_float(number: f64) -> String {
    let mut out = String::new();
    write_repr_float(number, &mut out);
    out
}

/// Returns `repr` of a Python 2 unicode string, prefix included.
pub fn repr_text(text: &Text) -> String {
    let mut out = String::new();
    write_repr_text(text, Prefix::Unicode, &mut out);
    out
}

/// Returns `repr` of a Python 2 byte string.
pub fn repr_bytes(bytes: &[u8]) -> String {
    let mut out = String::new();
    write_repr_bytes(bytes, &mut out);
    out
}

/// Appends `repr` of `value` as Python 2 would have it after reading it from JSON.
pub fn write_repr(value: &Value, prefix: Prefix, out: &mut String) {
    match value {
        Value::Null => out.push_str("None"),
        Value::Bool(true) => out.push_str("True"),
        Value::Bool(false) => out.push_str("False"),
        Value::Int(number) => out.push_str(&number.to_string()),
        Value::BigInt(digits) => {
            out.push_str(digits);
            if prefix == Prefix::Unicode {
                out.push('L');
            }
        }
        Value::Float(number) => write_repr_float(*number, out),
        Value::String(text) => write_repr_text(text, prefix, out),
        Value::Bytes(bytes) => write_repr_bytes(bytes, out),
        Value::Array(items) => {
            out.push('[');
            for (place, item) in items.iter().enumerate() {
                out.push_str(if place > 0 { ", " } else { "" });
                write_repr(item, prefix, out);
            }
            out.push(']');
        }
        Value::Object(entries) => {
            out.push('{');
            for (place, (key, item)) in entries.iter().enumerate() {
                out.push_str(if place > 0 { ", " } else { "" });
                write_repr_text(key, prefix, out);
                out.push_str(": ");
                write_repr(item, prefix, out);
            }
            out.push('}');
        }
    }
}

/// Appends `repr` of a Python 2 float.
pub(crate) fn write_repr_float(number: f64, out: &mut String) {
    if number.is_nan() {
        return out.push_str("nan");
    }
    if number.is_infinite() {
        return out.push_str(if number > 0.0 { "inf" } else { "-inf" });
    }
    // Rust's own shortest digits are those of Python 2.7; only their arrangement differs.
    if number == 0.0 || (1e-4..1e16).contains(&number.abs()) {
        let start = out.len();
        // Writing to a String cannot fail.
        let _ = write!(out, "{number}");
        if !out[start..].contains('.') {
            out.push_str(".0");
        }
        return;
    }
    let scientific = format!("{number:e}");
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let sign = if exponent < 0 { '-' } else { '+' };
    out.push_str(&format!("{mantissa}e{sign}{:02}", exponent.unsigned_abs()));
}

/// Appends `repr` of a Python 2 unicode string.
///
/// With [`Prefix::Plain`] visible characters are written as they are, so that the text reads back without the
/// prefix; text with any other character outside of ASCII keeps prefix and escapes.
pub fn write_repr_text(text: &Text, prefix: Prefix, out: &mut String) {
    if prefix == Prefix::Plain
        && let Some(text) = text
            .as_str()
            .filter(|text| text.chars().all(|it| it.is_ascii() || visible(it)))
    {
        let quote = quote(text.as_bytes());
        out.push(quote);
        for character in text.chars() {
            match u8::try_from(character).ok().filter(u8::is_ascii) {
                Some(byte) => write_ascii(byte, quote, out),
                None => out.push(character),
            }
        }
        return out.push(quote);
    }

    let quote = quote(text.as_bytes());
    out.push('u');
    out.push(quote);
    for code_point in text.code_points() {
        match code_point {
            0..=0x7E => write_ascii(code_point as u8, quote, out),
            0x7F..=0xFF => out.push_str(&format!("\\x{code_point:02x}")),
            0x100..=0xFFFF => out.push_str(&format!("\\u{code_point:04x}")),
            _ => out.push_str(&format!("\\U{code_point:08x}")),
        }
    }
    out.push(quote);
}

/// Appends `repr` of a Python 2 byte string.
pub(crate) fn write_repr_bytes(bytes: &[u8], out: &mut String) {
    let quote = quote(bytes);
    out.push(quote);
    for byte in bytes {
        write_ascii(*byte, quote, out);
    }
    out.push(quote);
}

/// A text with line ends that is longer than this is written over several lines.
const LONG_BYTES_MIN: usize = 60;

/// Appends a long multi-line text in triple quotes; returns whether the value is such a text.
///
/// zc.zkdeployment reads one line for each value, so it cannot read this form.
pub fn write_lines(value: &Value, out: &mut String) -> bool {
    let is_long = |text: &&str| text.len() > LONG_BYTES_MIN && text.contains('\n');
    let is_plain = |text: &&str| text.is_ascii() || text.chars().all(|it| it.is_ascii() || visible(it));
    let Some(text) = value.as_text().filter(is_long).filter(is_plain) else {
        return false;
    };

    out.push_str("'''\\\n");
    // The bytes between two escapes are copied together.
    let bytes = text.as_bytes();
    let mut copied = 0;
    for (at, &byte) in bytes.iter().enumerate() {
        let is_escaped = match byte {
            b'\\' | 0x7F => true,
            // A quote at the end or before another quote could close the string early.
            b'\'' => matches!(bytes.get(at + 1), None | Some(b'\'')),
            b' '.. => continue,
            _ => byte != b'\n',
        };
        if is_escaped {
            out.push_str(&text[copied..at]);
            write_ascii(byte, '\'', out);
            copied = at + 1;
        } else if byte == b'\n' && bytes[..at].last() == Some(&b' ') {
            // Editors remove blanks at the end of a line.
            out.push_str(&text[copied..at - 1]);
            out.push_str("\\x20");
            copied = at;
        }
    }
    out.push_str(&text[copied..]);
    out.push_str("'''");
    true
}

/// Returns whether a character outside of ASCII is legible without an escape.
fn visible(character: char) -> bool {
    !character.is_whitespace() && !unprintable(character)
}

fn quote(bytes: &[u8]) -> char {
    if bytes.contains(&b'\'') && !bytes.contains(&b'"') {
        '"'
    } else {
        '\''
    }
}

fn write_ascii(byte: u8, quote: char, out: &mut String) {
    let character = char::from(byte);
    match byte {
        b'\\' => out.push_str("\\\\"),
        b'\n' => out.push_str("\\n"),
        b'\r' => out.push_str("\\r"),
        b'\t' => out.push_str("\\t"),
        b' '..=b'~' if character == quote => out.extend(['\\', quote]),
        b' '..=b'~' => out.push(character),
        _ => out.push_str(&format!("\\x{byte:02x}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn float_formatting_matches_python_2() {
        for (number, text) in [
            (1.0, "1.0"),
            (-0.0, "-0.0"),
            (0.1, "0.1"),
            (1e15, "1000000000000000.0"),
            (1e16, "1e+16"),
            (1.2345678901234567e19, "1.2345678901234567e+19"),
            (123_456_789.123_456_79, "123456789.12345679"),
            (1e-4, "0.0001"),
            (1e-5, "1e-05"),
            (1.5e-7, "1.5e-07"),
            (5e-324, "5e-324"),
            (1e300, "1e+300"),
            (f64::NEG_INFINITY, "-inf"),
            (f64::NAN, "nan"),
        ] {
            assert_eq!(repr_float(number), text);
        }
    }

    #[test]
    fn text_and_bytes_quoting_matches_python_2() {
        assert_eq!(repr_text(&Text::from("it's")), "u\"it's\"");
        assert_eq!(repr_text(&Text::from("both ' and \"")), "u'both \\' and \"'");
        assert_eq!(
            repr_text(&Text::from("\u{0}\u{7f}\u{e9}\u{20ac}\u{1F600}\t")),
            "u'\\x00\\x7f\\xe9\\u20ac\\U0001f600\\t'"
        );
        assert_eq!(repr_bytes(b"caf\xc3\xa9\\"), "'caf\\xc3\\xa9\\\\'");
        let plain = |text: &str| {
            let mut out = String::new();
            write_repr_text(&Text::from(text), Prefix::Plain, &mut out);
            out
        };
        assert_eq!(plain("caf\u{e9}"), "'caf\u{e9}'");
        assert_eq!(plain("\u{202e}"), "u'\\u202e'");
    }
}
