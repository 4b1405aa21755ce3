//! Redaction of data: each value is replaced by its keyed hash, so that it can be compared and not read.
//!
//! Two trees under the same redaction differ exactly where the trees do.

use treekeeper_model::{
    DesiredTree, NodeData, Properties, Text, Tree, Value, decode, decode_verbatim, encode,
};

use super::{MASK, first_release};
use crate::HashKey;

/// A redaction's settings: the hash key, and the names that were configured as secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Redaction {
    key: HashKey,
    names: Vec<String>,
    reach: RedactionScope,
}

/// Which values a redaction hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RedactionScope {
    EveryValue,
    /// The values that release 0.1.0 treated as secrets.
    NamedSecrets,
    Nothing,
}

impl Redaction {
    /// Returns a redaction under `key`; `names` look secret besides the built-in ones where clear values are shown.
    pub fn new(key: HashKey, names: Vec<String>) -> Redaction {
        let reach = RedactionScope::EveryValue;
        Redaction { key, names, reach }
    }

    /// Returns the redaction of a snapshot of schema 1, which left all values but secrets in the clear.
    pub fn of_named_secrets(key: HashKey, names: Vec<String>) -> Redaction {
        let reach = RedactionScope::NamedSecrets;
        Redaction { key, names, reach }
    }

    /// Returns the redaction of a snapshot that is made from a commit, and never leaves memory.
    pub fn none() -> Redaction {
        Redaction {
            key: HashKey::new([0; 16]),
            names: Vec::new(),
            reach: RedactionScope::Nothing,
        }
    }

    /// Returns whether all data stay as they are.
    pub fn is_none(&self) -> bool {
        self.reach == RedactionScope::Nothing
    }

    /// Returns the key.
    pub fn key(&self) -> &HashKey {
        &self.key
    }

    /// Returns the names that look secret beside the built-in ones.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns data with the same properties, each value hashed; raw data are the property `string_value`.
    pub fn over(&self, data: &[u8]) -> Vec<u8> {
        if self.is_none() {
            return data.to_vec();
        }
        let meaning = decode(data);
        if matches!(meaning, NodeData::Raw(_)) && !self.hides(&Text::from("string_value")) {
            return data.to_vec();
        }
        let entries = meaning.into_properties().into_entries();
        if entries.is_empty() {
            return Vec::new();
        }
        let hashed = entries.into_iter().map(|(key, value)| {
            let value = self.redacted(&key, &value);
            (key, value)
        });
        Value::Object(hashed.collect()).to_json()
    }

    /// Prepares the redacted data `old` for a comparison with the unredacted data `new`: properties that are equal in
    /// both get their clear values.
    pub fn beside(&self, old: &[u8], new: &[u8]) -> Vec<u8> {
        if self.is_none() {
            return old.to_vec();
        }
        let verbatim = decode_verbatim(new).into_properties();
        let new: Properties = decode(new).into_properties();
        let clear = |(key, hash): (Text, Value)| {
            let same = new
                .get(&key.to_str_lossy())
                .filter(|value| self.redacted(&key, value) == hash);
            let value = same.and(verbatim.find(&key)).cloned().unwrap_or(hash);
            (key, value)
        };
        let entries = decode(old).into_properties().into_entries();
        let old = Properties::from_entries(entries.into_iter().map(clear).collect());
        // A lone `string_value` that is a hash can't be raw data.
        encode(&old).unwrap_or_else(|_| Value::Object(old.into_entries()).to_json())
    }

    /// Returns the redacted tree.
    pub fn redact_tree(&self, desired: &DesiredTree) -> DesiredTree {
        if self.is_none() {
            return desired.clone();
        }
        let mut tree: Tree<_> = desired.tree.clone();
        for id in desired.tree.walk() {
            let content = tree.content_mut(id);
            content.data = self.over(&content.data).into();
        }
        DesiredTree {
            tree,
            ..desired.clone()
        }
    }

    fn hides(&self, key: &Text) -> bool {
        self.reach == RedactionScope::EveryValue || first_release::is_secret(key, &self.names)
    }

    fn redacted(&self, key: &Text, value: &Value) -> Value {
        if self.hides(key) {
            return self.hashed(value);
        }
        first_release::without_nested(value, &self.names, &|secret| self.hashed(secret))
    }

    fn hashed(&self, value: &Value) -> Value {
        let bytes = match value {
            Value::Bytes(raw) if self.reach == RedactionScope::NamedSecrets => raw.to_vec(),
            // JSON has no byte strings; they are other data than the same text.
            Value::Bytes(raw) => [b"bytes ", &raw[..]].concat(),
            value => value.to_json(),
        };
        let hash = self.key.short(&bytes);
        Value::String(Text::from(format!("{MASK}{hash}").as_str()))
    }
}

/// Returns whether a text is a redacted value.
pub fn is_redacted(text: &Text) -> bool {
    let hash = text.as_bytes().strip_prefix(MASK.as_bytes());
    hash.is_some_and(|hash| hash.len() == 16 && hash.iter().all(u8::is_ascii_hexdigit))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redaction() -> Redaction {
        Redaction::new(HashKey::new([7; 16]), vec!["pin".to_owned()])
    }

    fn over(data: &str) -> String {
        String::from_utf8(redaction().over(data.as_bytes())).unwrap()
    }

    #[test]
    fn redaction_replaces_every_value_with_its_hash() {
        let hash = redaction().key().short(b"\"x\"");
        let hashed = |hash: &str| format!("\\u2022\\u2022\\u2022{hash}");
        assert_eq!(over(r#"{"a":"x"}"#), format!("{{\"a\":\"{}\"}}", hashed(&hash)));
        for data in [
            r#"{"a":["canary",{"b":"canary"}],"l ->":"/canary"}"#,
            "canary",
            "{\"canary",
            "\"canary\"",
        ] {
            assert!(!over(data).contains("canary"), "{data}");
        }
        assert_eq!((over(""), over("{}")), (String::new(), String::new()));
    }

    #[test]
    fn redacted_values_are_equal_only_if_the_originals_are_equal() {
        assert_eq!(over(r#"{"pin": 1}"#), over(r#"{"pin":1}"#));
        assert_ne!(over(r#"{"pin":1}"#), over(r#"{"pin":"1"}"#));
        assert_ne!(over("x"), over(r#"{"string_value":"x"}"#));
    }

    #[test]
    fn redacted_values_are_revealed_only_where_they_match_the_new_data() {
        let beside = |old: &str, new: &str| {
            let old = redaction().beside(&redaction().over(old.as_bytes()), new.as_bytes());
            String::from_utf8(old).unwrap()
        };
        let old = beside(r#"{"a":1,"b":[2],"c":"canary"}"#, r#"{"a":1,"b":[3]}"#);
        assert!(
            old.starts_with(r#"{"a":1,"b":"\u2022"#) && !old.contains("canary"),
            "{old}"
        );
        assert_eq!(beside("raw", "raw"), "raw");
        assert!(beside("raw", "other").starts_with(r#"{"string_value":"\u2022"#));
    }
}
