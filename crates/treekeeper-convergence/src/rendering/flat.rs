//! Formats without levels: one line for each property of a subtree.

use std::borrow::Cow;
use std::collections::BTreeMap;

use treekeeper_model::Value;

use super::{Content, RenderError, utf8};

/// Returns the subtree as Java's `Properties` read it, in ASCII.
pub(super) fn properties(content: &Content) -> Result<Vec<u8>, RenderError> {
    let lines = lines(content, |names| names.join("."))?;
    let mut out = String::new();
    for (key, value) in &lines {
        let key = escaped(key, |character| matches!(character, ' ' | ':' | '=' | '#' | '!'));
        let value = escaped(value, |_| false);
        // Blanks before a value would be skipped.
        let blank = if value.starts_with(' ') { "\\" } else { "" };
        out += &format!("{key}={blank}{value}\n");
    }
    Ok(out.into_bytes())
}

/// Escapes the characters that are special to Java's `Properties`.
fn escaped(text: &str, is_special: impl Fn(char) -> bool) -> String {
    let mut out = String::new();
    for character in text.chars() {
        match character {
            '\\' => out += "\\\\",
            '\n' => out += "\\n",
            '\r' => out += "\\r",
            '\t' => out += "\\t",
            ' '..='~' if is_special(character) => out.extend(['\\', character]),
            ' '..='~' => out.push(character),
            _ => {
                let mut units = [0; 2];
                let units = character.encode_utf16(&mut units).iter();
                out.extend(units.map(|unit| format!("\\u{unit:04x}")));
            }
        }
    }
    out
}

/// Returns the subtree as assignments that shells and systemd's `EnvironmentFile` read alike.
pub(super) fn environment(content: &Content) -> Result<Vec<u8>, RenderError> {
    let lines = lines(content, |names| variable(&names.join("_")))?;
    let mut out = String::new();
    for (name, value) in &lines {
        if value.contains('\0') {
            return Err(RenderError::Nul(name.clone()));
        }
        out += &format!("{name}=\"");
        for character in value.chars() {
            if matches!(character, '"' | '\\' | '$' | '`') {
                out.push('\\');
            }
            out.push(character);
        }
        out += "\"\n";
    }
    Ok(out.into_bytes())
}

/// Returns the name of an environment variable: `db.max-size` is `DB_MAX_SIZE`.
fn variable(name: &str) -> String {
    let letter = |character: char| {
        if character.is_ascii_alphanumeric() {
            character.to_ascii_uppercase()
        } else {
            '_'
        }
    };
    let name: String = name.chars().map(letter).collect();
    if name.starts_with(|first: char| first.is_ascii_digit()) {
        format!("_{name}")
    } else {
        name
    }
}

/// Returns every property of the subtree by the key that `key` makes of the names that lead to it.
fn lines(
    content: &Content,
    key: impl Fn(&[&str]) -> String,
) -> Result<BTreeMap<String, String>, RenderError> {
    let mut lines = BTreeMap::new();
    let mut waiting = vec![(Vec::new(), content)];
    while let Some((names, content)) = waiting.pop() {
        let below = |name| [&names[..], &[name]].concat();
        let values = match &content.text {
            // A leaf with plain text is one line, named by its path. The top znode has no path to name it by.
            Some(own) if !names.is_empty() => vec![(key(&names), Cow::Borrowed(&own[..]))],
            _ => {
                let properties = content.properties.iter();
                properties
                    .map(|(name, value)| (key(&below(name.as_str())), bytes(value)))
                    .collect()
            }
        };

        for (key, value) in values {
            if lines
                .insert(key.clone(), utf8(&key, &value)?.to_owned())
                .is_some()
            {
                return Err(RenderError::Twice(key));
            }
        }

        waiting.extend(
            content
                .children
                .iter()
                .map(|(name, child)| (below(name.as_str()), child)),
        );
    }
    Ok(lines)
}

/// Returns the bytes of a value's text: lists and objects are JSON, None is empty.
fn bytes(value: &Value) -> Cow<'_, [u8]> {
    match value {
        Value::Null => Cow::Borrowed(b""),
        Value::String(text) => Cow::Borrowed(text.as_bytes()),
        Value::Bytes(bytes) => Cow::Borrowed(bytes),
        value => Cow::Owned(value.to_json()),
    }
}
