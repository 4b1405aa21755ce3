//! Verification of the properties in a plan saved by an earlier release, which may have masked different parts of them.

use serde_json::{Value as Json, json};
use treekeeper_model::{Text, Value, decode};
use treekeeper_secrets::{HashKey, MASK, SecretNames};

use crate::Secrets;
use crate::json::write_value;
use crate::secrets::DIGITS;

/// The maximum number of end positions tried for one mask, since each costs a hash.
const ENDS_MAX: usize = 256;

/// Returns whether `shown` holds the properties of `data`, with any parts replaced by their correct keyed hashes.
pub(super) fn matches_masked(shown: &Json, data: &[u8], key: &HashKey) -> bool {
    let properties = decode(data).into_properties().into_entries();
    matches_value(shown, &Value::Object(properties), key)
}

/// Returns whether `shown` is `value`, with any of its parts replaced by their keyed hashes.
fn matches_value(shown: &Json, value: &Value, key: &HashKey) -> bool {
    let mut clear = String::new();
    // Writing to a String cannot fail.
    let _ = write_value(&mut clear, value, Secrets::Shown);
    // A whole value is shown in the clear, as a mask with its hash, or as the object of a secret property.
    if serde_json::from_str(&clear).is_ok_and(|clear: Json| clear == *shown)
        || *shown == Secrets::Hashed(SecretNames::built_in(), key).masked(value)
        || *shown == json!({"secret": key.short(&value.to_json())})
    {
        return true;
    }

    // The value is neither entirely clear nor entirely masked, so compare its parts.
    match (shown, value) {
        (Json::String(shown), Value::String(text)) => matches_text(shown, &text.to_str_lossy(), key),
        (Json::Object(shown), Value::Bytes(bytes)) => {
            if shown.len() == 1
                && let Some(shown) = shown.get("bytes").and_then(Json::as_str)
                && let Ok(text) = std::str::from_utf8(bytes)
            {
                matches_text(shown, text, key)
            } else {
                false
            }
        }
        (Json::Array(shown), Value::Array(items)) => {
            shown.len() == items.len()
                && shown
                    .iter()
                    .zip(items)
                    .all(|(shown, item)| matches_value(shown, item, key))
        }
        (Json::Object(shown), Value::Object(entries)) => {
            let is_shown = |(name, item): &(Text, Value)| {
                let shown = shown.get(&*name.to_str_lossy());
                shown.is_some_and(|shown| matches_value(shown, item, key))
            };
            shown.len() == entries.len() && entries.iter().all(is_shown)
        }
        _ => false,
    }
}

/// Returns whether `shown` is `text`, with any of its parts replaced by a mask and their keyed hash.
fn matches_text(shown: &str, text: &str, key: &HashKey) -> bool {
    // Each part after a mask has the digits of a hash, and then clear text. `rest` is the end of `text` that
    // is still to be matched, or `None` after a mismatch.
    let mut parts = shown.split(MASK).peekable();
    let mut rest = text.strip_prefix(parts.next().unwrap_or_default());
    while let (Some(text), Some(part)) = (rest, parts.next()) {
        let Some((digits, after)) = part.split_at_checked(DIGITS) else {
            return false;
        };
        let is_masked = |end: &usize| {
            let secret = Value::String(Text::from(&text[..*end]));
            Secrets::Hashed(SecretNames::built_in(), key)
                .hash(&secret)
                .as_deref()
                == Some(digits)
        };

        // The secret's length is unknown: try the places where the clear text after the mask occurs.
        let end = match parts.peek() {
            Some(_) => text
                .match_indices(after)
                .map(|(end, _)| end)
                .take(ENDS_MAX)
                .find(is_masked),
            None => text.strip_suffix(after).map(str::len).filter(is_masked),
        };
        rest = end.map(|end| &text[end + after.len()..]);
    }
    rest == Some("")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masked_properties_match_only_if_every_hash_and_literal_is_correct() {
        let key = HashKey::parse(&"7".repeat(32)).unwrap();
        let mask = |text: &str| {
            Secrets::Hashed(SecretNames::built_in(), &key).masked(&Value::String(Text::from(text)))
        };
        let data = br#"{"rate": 1, "text": "<a>1</a><a>2</a> rest", "list": ["x", {"y": "z"}]}"#;
        let shown = |text: String| json!({"rate": {"secret": key.short(b"1")}, "text": text, "list": [mask("x"), {"y": "z"}]});
        let one = mask("1");
        let two = mask("2");
        for text in [
            format!("<a>{one}</a><a>{two}</a> rest"),
            format!("<a>{}", mask("1</a><a>2</a> rest")),
        ] {
            assert!(matches_masked(&shown(text.clone()), data, &key), "{text}");
        }
        for text in [
            format!("<a>{two}</a><a>{two}</a> rest"),
            format!("<a>{one}</a><a>{two}</a>"),
            format!("<a>{MASK}</a><a>2</a> rest"),
            "<a>1</a><a>3</a> rest".to_owned(),
        ] {
            assert!(!matches_masked(&shown(text.clone()), data, &key), "{text}");
        }
        assert!(!matches_masked(&json!({"rate": 1}), data, &key));
    }
}
