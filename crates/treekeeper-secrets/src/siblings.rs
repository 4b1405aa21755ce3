//! Finds values that are secret because of a sibling: `{"name": "API_KEY", "value": "x"}`, `["--password", "x"]`.

use treekeeper_model::{Text, Value};

use super::keys::NAMES;
use super::{SecretNames, looks_secret, secrets_in};

/// Keys of the value that another key beside them names, and of the secrets in a manifest of the kind `Secret`.
pub(super) const VALUES: [&str; 8] = [
    "binaryData",
    "content",
    "data",
    "default",
    "string",
    "stringData",
    "val",
    "value",
];

/// Returns the keys among `entries` whose values are secrets because of another entry; keys are case-insensitive.
pub fn secret_sibling_keys(entries: &[(Text, Value)], extra: &SecretNames) -> &'static [&'static str] {
    let text = |value: &Value| match value {
        Value::String(text) => Some(text.to_str_lossy().into_owned()),
        Value::Bytes(bytes) => std::str::from_utf8(bytes).ok().map(str::to_owned),
        _ => None,
    };
    let names_secret = |(key, value): &(Text, Value)| match key.as_str() {
        Some("kind") => text(value).is_some_and(|kind| kind == "Secret"),
        Some(key) => is_one_of(key, &NAMES) && text(value).is_some_and(|name| looks_secret(&name, extra)),
        None => false,
    };
    if entries.iter().any(names_secret) {
        &VALUES
    } else {
        &[]
    }
}

/// Returns whether the value of a key can mark its siblings as secret.
pub fn can_mark_siblings(key: &Text) -> bool {
    key.as_str()
        .is_some_and(|key| key == "kind" || is_one_of(key, &NAMES))
}

/// Returns whether `key` is one of `keys`, ignoring case.
pub fn is_one_of(key: &str, keys: &[&str]) -> bool {
    keys.iter().any(|it| key.eq_ignore_ascii_case(it))
}

/// Returns the indexes, in order, of the items that are secrets because of the options before them.
pub fn secret_argument_indexes(items: &[Value], extra: &SecretNames) -> Vec<usize> {
    let text = |item: &Value| match item {
        Value::String(text) => text.to_str_lossy().into_owned(),
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        // Any other value only needs a stand-in that keeps its position in the command line.
        _ => "0".to_owned(),
    };
    let is_option = |item: &Value| match item {
        Value::String(text) => text.as_bytes().starts_with(b"-"),
        Value::Bytes(bytes) => bytes.starts_with(b"-"),
        _ => false,
    };
    if !items.iter().any(is_option) {
        return Vec::new();
    }

    // Join the items into a command line as in a file, and record where each item ends.
    let mut command = String::new();
    let mut ends = Vec::with_capacity(items.len());
    for item in items {
        let word = text(item).replace(['"', '\'', '\\', '\n'], "_");
        command.push_str(&format!("\"{word}\", "));
        ends.push(command.len());
    }

    let found = secrets_in(&command, extra);
    let places = found
        .iter()
        .map(|secret| ends.partition_point(|end| *end <= secret.start));
    // An item that looks secret by itself is masked within the item.
    places
        .filter(|place| {
            items
                .get(*place)
                .is_some_and(|item| secrets_in(&text(item), extra).is_empty())
        })
        .collect()
}
