//! The rule by which release 0.1.0 found secrets: by the name of a property and nothing else.
//!
//! Its snapshots and saved plans were written under this rule, so reading them needs it. It must never change,
//! and must never be used to mask output.

use treekeeper_model::{Text, Value};

const NAMES: [&str; 8] = [
    "password",
    "passwd",
    "pwd",
    "secret",
    "token",
    "credential",
    "private_key",
    "api_key",
];

/// Returns whether 0.1.0 took the value of `key` for a secret; `extra` are the configured names.
pub fn is_secret(key: &Text, extra: &[String]) -> bool {
    let key = key.to_str_lossy();
    let is_built_in = |name: &&str| key.to_ascii_lowercase().contains(name);
    let is_configured = |name: &String| !name.is_empty() && key.to_lowercase().contains(&name.to_lowercase());
    let is_link = key.ends_with(" ->") || key.ends_with(" =>");
    !is_link && (NAMES.iter().any(is_built_in) || extra.iter().any(is_configured))
}

/// Returns `value` with each secret that is nested in it replaced by its `substitute`.
pub fn without_nested(value: &Value, extra: &[String], substitute: &dyn Fn(&Value) -> Value) -> Value {
    let inner = |item: &Value| without_nested(item, extra, substitute);
    let entry = |(key, item): &(Text, Value)| {
        let item = if is_secret(key, extra) {
            substitute(item)
        } else {
            inner(item)
        };
        (key.clone(), item)
    };
    match value {
        Value::Array(items) => Value::Array(items.iter().map(inner).collect()),
        Value::Object(entries) => Value::Object(entries.iter().map(entry).collect()),
        plain => plain.clone(),
    }
}
