//! Property values as JSON, with secrets masked. Plans, saved plans and digests spell them in the same way.
//!
//! Serde cannot express these values: integers have no bounds, and text may hold lone surrogates.

use std::fmt::{self, Write};

use treekeeper_model::{Text, Value, ZnodePath, decode};

use crate::Secrets;

/// Writes the properties of one znode as an object of values.
pub fn write_data(out: &mut impl Write, path: &ZnodePath, data: &[u8], secrets: Secrets<'_>) -> fmt::Result {
    let properties = decode(data).into_properties().into_entries();
    write_value(out, &Value::Object(properties), secrets.at(path, &[data]))
}

/// Writes a value, with nested secrets masked.
pub(crate) fn write_value<W: Write>(out: &mut W, value: &Value, secrets: Secrets<'_>) -> fmt::Result {
    match value {
        Value::Null => out.write_str("null"),
        Value::Bool(value) => write!(out, "{value}"),
        Value::Int(number) => write!(out, "{number}"),
        Value::BigInt(digits) => out.write_str(digits),
        Value::Float(number) if number.is_finite() => write!(out, "{number:?}"),
        // JSON has no numbers for infinity and NaN, so they become strings.
        Value::Float(number) => write!(out, "\"{number}\""),
        Value::String(value) => string(out, &secrets.text(&value.to_str_lossy())),
        Value::Bytes(bytes) => write_bytes(out, bytes, secrets),
        Value::Array(items) => {
            // An item can be secret because of the command-line option before it.
            let masked = secrets.masked_items(items);
            out.write_str("[")?;
            for (place, item) in items.iter().enumerate() {
                out.write_str(if place > 0 { "," } else { "" })?;
                match masked.binary_search(&place) {
                    Ok(_) => string(out, &secrets.masked(item))?,
                    Err(_) => write_value(out, item, secrets)?,
                }
            }
            out.write_str("]")
        }
        Value::Object(entries) => {
            // An entry such as `name` can mark its sibling as secret.
            let secrets = secrets.among(&[entries]);
            let write_secret = |out: &mut W, secret: &Value| string(out, &secrets.masked(secret));
            write_object(out, entries, secrets, write_secret)
        }
    }
}

/// Writes entries as an object, and leaves the values that are secrets to `write_secret`.
pub(crate) fn write_object<'a, W: Write>(
    out: &mut W,
    entries: impl IntoIterator<Item = &'a (Text, Value)>,
    secrets: Secrets<'_>,
    write_secret: impl Fn(&mut W, &Value) -> fmt::Result,
) -> fmt::Result {
    out.write_str("{")?;
    for (place, (key, value)) in entries.into_iter().enumerate() {
        out.write_str(if place > 0 { "," } else { "" })?;
        // Lone surrogates, which strict readers refuse, become U+FFFD.
        string(out, &key.to_str_lossy())?;
        out.write_str(":")?;
        if secrets.mask(key, value) {
            write_secret(out, value)?;
        } else {
            write_value(out, value, secrets)?;
        }
    }
    out.write_str("}")
}

fn write_bytes(out: &mut impl Write, bytes: &[u8], secrets: Secrets<'_>) -> fmt::Result {
    if let Ok(text) = std::str::from_utf8(bytes) {
        out.write_str("{\"bytes\":")?;
        string(out, &secrets.text(text))?;
        return out.write_str("}");
    }
    write!(
        out,
        "{{\"hex\":\"{}\"}}",
        treekeeper_model::hex(&secrets.bytes(bytes))
    )
}

/// Writes a JSON string of plain ASCII.
pub(crate) fn string(out: &mut impl Write, text: &str) -> fmt::Result {
    out.write_str("\"")?;
    escaped(out, text)?;
    out.write_str("\"")
}

/// Writes the inside of a JSON string as plain ASCII.
pub(super) fn escaped(out: &mut impl Write, text: &str) -> fmt::Result {
    if treekeeper_model::json::is_plain(text.as_bytes()) {
        return out.write_str(text);
    }
    for character in text.chars() {
        match character {
            '"' => out.write_str("\\\"")?,
            '\\' => out.write_str("\\\\")?,
            ' '..='~' => out.write_char(character)?,
            _ => {
                for unit in character.encode_utf16(&mut [0; 2]) {
                    write!(out, "\\u{unit:04x}")?;
                }
            }
        }
    }
    Ok(())
}
