//! Values, keys and paths in a form that is safe to print: in the notation of tree files, secrets masked,
//! with nothing that could deceive a reader or carry terminal escapes.
//!
//! All untrusted text in a plan passes through this module.

use std::borrow::Cow;
use std::fmt::Write;

use treekeeper_model::python::{Prefix, write_repr, write_repr_text};
use treekeeper_model::{Text, Value, unprintable};

use super::secrets::Secrets;

/// Returns `text` with every character escaped that is not plainly visible.
pub fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        let code = u32::from(character);
        // Writing to a String cannot fail.
        let _ = match character {
            '\\' => out.write_str("\\\\"),
            '\n' => out.write_str("\\n"),
            '\t' => out.write_str("\\t"),
            _ if !hidden(character) => out.write_char(character),
            _ if code <= 0xFF => write!(out, "\\x{code:02x}"),
            _ if code <= 0xFFFF => write!(out, "\\u{code:04x}"),
            _ => write!(out, "\\U{code:08x}"),
        };
    }
    out
}

/// Returns a value as a tree file writes it, with nested secrets masked.
pub(super) fn value_text(key: &Text, value: &Value, secrets: Secrets<'_>) -> String {
    let mut out = String::new();
    match value {
        // The only key where text and byte string mean different data: `u` distinguishes them.
        Value::String(text) if *key == *"string_value" => {
            write_repr_text(&masked(text, secrets), Prefix::Unicode, &mut out);
        }
        _ => write_value(value, secrets, &mut out),
    }
    out
}

/// Appends a value in the notation of tree files, and masks the secrets at any depth.
fn write_value(value: &Value, secrets: Secrets<'_>, out: &mut String) {
    match value {
        Value::Array(items) => {
            out.push('[');
            // A list can be a command line; these are the indexes of its secret arguments.
            let masked = secrets.masked_items(items);
            for (place, item) in items.iter().enumerate() {
                out.push_str(if place > 0 { ", " } else { "" });
                match masked.binary_search(&place) {
                    Ok(_) => out.push_str(&secrets.masked(item)),
                    Err(_) => write_value(item, secrets, out),
                }
            }
            out.push(']');
        }
        Value::Object(entries) => {
            // One entry of an object can mark its siblings as secret.
            let secrets = secrets.among(&[entries]);
            out.push('{');
            for (place, (key, item)) in entries.iter().enumerate() {
                out.push_str(if place > 0 { ", " } else { "" });
                write_text(key, out);
                out.push_str(": ");
                if secrets.mask(key, item) {
                    out.push_str(&secrets.masked(item))
                } else {
                    write_value(item, secrets, out)
                }
            }
            out.push('}');
        }
        Value::String(text) => write_text(&masked(text, secrets), out),
        Value::Bytes(bytes) => write_bytes(bytes, secrets, out),
        // `write_repr` would add Python 2's `L` suffix, which large integers in tree files do not need.
        Value::BigInt(digits) => out.push_str(digits),
        _ => write_repr(value, Prefix::Plain, out),
    }
}

/// Returns a text with its secrets masked.
fn masked<'a>(text: &'a Text, secrets: Secrets<'_>) -> Cow<'a, Text> {
    match secrets.text(&text.to_str_lossy()) {
        Cow::Borrowed(_) => Cow::Borrowed(text),
        Cow::Owned(masked) => Cow::Owned(Text::from(masked)),
    }
}

fn write_text(text: &Text, out: &mut String) {
    let clear = text
        .as_str()
        .is_some_and(|text| !text.chars().any(|it| !it.is_ascii() && hidden(it)));
    write_repr_text(text, if clear { Prefix::Plain } else { Prefix::Unicode }, out);
}

/// Appends a byte string: characters where it is readable text, escaped bytes otherwise.
fn write_bytes(bytes: &[u8], secrets: Secrets<'_>, out: &mut String) {
    let readable = std::str::from_utf8(bytes).ok().map(|text| secrets.text(text));
    let bytes = &*readable
        .as_ref()
        .map_or_else(|| secrets.bytes(bytes), |text| text.as_bytes().into());
    let readable = readable
        .as_deref()
        .filter(|text| !text.chars().any(|it| !it.is_ascii() && hidden(it)));
    match readable {
        Some(text) => write_repr_text(&Text::from(text), Prefix::Plain, out),
        None => write_repr(&Value::Bytes(bytes.into()), Prefix::Plain, out),
    }
}

/// Returns whether a character is invisible, reorders its neighbours, or is unassigned.
fn hidden(character: char) -> bool {
    if matches!(character, ' '..='~') {
        return false;
    }
    let code = u32::from(character);
    unprintable(character)
        || (character.is_whitespace() && character != ' ')
        || matches!(code, 0xE000..=0xF8FF | 0xFFFC | 0xFFFE | 0xFFFF | 0xE1000..)
}

#[cfg(test)]
mod tests {
    use treekeeper_secrets::SecretNames;

    use super::*;

    fn text(value: Value) -> String {
        value_text(&Text::from("x"), &value, Secrets::Masked(SecretNames::built_in()))
    }

    #[test]
    fn values_are_printed_in_tree_file_syntax() {
        let string = |text: &str| Value::String(Text::from(text));
        assert_eq!(text(string("caf\u{e9}")), "'caf\u{e9}'");
        assert_eq!(text(string("it's")), "\"it's\"");
        assert_eq!(
            text(Value::BigInt("9223372036854775808".into())),
            "9223372036854775808"
        );
        assert_eq!(text(Value::Bytes(Box::from(&b"caf\xc3\xa9"[..]))), "'caf\u{e9}'");
        assert_eq!(text(Value::Bytes(Box::from(&b"\xff"[..]))), "'\\xff'");
        assert_eq!(
            value_text(&Text::from("string_value"), &string("x"), Secrets::Shown),
            "u'x'"
        );
    }

    #[test]
    fn invisible_characters_are_always_escaped() {
        for character in (0..=0x10FFFF).filter_map(char::from_u32).filter(|it| hidden(*it)) {
            let inside = format!("a{character}b");
            let texts = [
                escaped(&inside),
                text(Value::String(Text::from(&*inside))),
                text(Value::Bytes(inside.as_bytes().into())),
                text(Value::Object(vec![(Text::from(&*inside), Value::Null)])),
            ];
            for text in texts {
                assert!(
                    !text.chars().any(hidden),
                    "U+{:04X} in {text:?}",
                    u32::from(character)
                );
            }
        }
    }
}
