//! Masking of secret values in a plan.
//!
//! `treekeeper_secrets` decides which values count as secrets.

use std::borrow::Cow;

use treekeeper_model::{Text, Value, ZnodePath};
use treekeeper_secrets::{
    HashKey, MASK, Neighbors, SecretNames, bytes_without_secrets, is_one_of, is_secret, is_secret_data,
    is_secret_if_named, secret_argument_indexes, secret_sibling_keys, secrets_in, without_secrets,
};

/// The number of digits shown of a hash.
pub(super) const DIGITS: usize = 8;

/// Whether values that look secret are shown.
#[derive(Clone, Copy, Debug)]
pub enum Secrets<'a> {
    /// Secrets are masked; these names look secret besides the built-in names.
    Masked(&'a SecretNames),
    /// Secrets are masked, and keyed hashes distinguish the old from the new value of a changed secret.
    Hashed(&'a SecretNames, &'a HashKey),
    /// Like `Masked` or `Hashed`, and the values of these keys are masked too, because sibling keys mark them as
    /// secret.
    Beside(&'a SecretNames, Option<&'a HashKey>, &'static [&'static str]),
    /// Every value is masked, with a hash if there is a key: the whole znode counts as a secret.
    All(Option<&'a HashKey>),
    /// Secrets are shown, because an operator at a terminal asked for it.
    Shown,
}

impl<'a> Secrets<'a> {
    /// Returns the masking policy for the znode at `path`, given each version of its data that is shown.
    pub fn at(self, path: &ZnodePath, versions: &[&[u8]]) -> Secrets<'a> {
        let is_secret = |extra| versions.iter().any(|data| is_secret_data(path, data, extra));
        match self {
            Secrets::Masked(extra) if is_secret(extra) => Secrets::All(None),
            Secrets::Hashed(extra, key) if is_secret(extra) => Secrets::All(Some(key)),
            Secrets::Masked(extra) => Secrets::Masked(extra.at(path)),
            Secrets::Hashed(extra, key) => Secrets::Hashed(extra.at(path), key),
            other => other,
        }
    }

    /// Returns the masking policy for these versions of the data of a znode with these neighbors.
    pub fn beside(self, neighbors: Option<&Neighbors>, versions: &[&[u8]]) -> Secrets<'a> {
        let is_secret = |extra| neighbors.is_some_and(|neighbors| neighbors.make_secret(versions, extra));
        match self {
            Secrets::Masked(extra) if is_secret(extra) => Secrets::All(None),
            Secrets::Hashed(extra, key) if is_secret(extra) => Secrets::All(Some(key)),
            other => other,
        }
    }

    /// Returns bytes, which need not be text, with the secrets in them masked.
    pub(super) fn bytes<'b>(&self, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        let masked = |secret: &[u8]| self.masked(&Value::Bytes(secret.into()));
        match self {
            Secrets::Shown => Cow::Borrowed(bytes),
            Secrets::All(_) => masked(bytes).into_bytes().into(),
            Secrets::Masked(extra) | Secrets::Hashed(extra, _) | Secrets::Beside(extra, ..) => {
                bytes_without_secrets(bytes, extra, masked)
            }
        }
    }

    /// Returns the masking policy for the values of an object, or of a znode with these properties. A changed object or
    /// znode has two lists of entries.
    pub(super) fn among(self, lists: &[&[(Text, Value)]]) -> Secrets<'a> {
        let (extra, key) = match self {
            Secrets::Masked(extra) => (extra, None),
            Secrets::Hashed(extra, key) => (extra, Some(key)),
            Secrets::Beside(extra, key, _) => (extra, key),
            other => return other,
        };
        let mut keys = lists.iter().map(|entries| secret_sibling_keys(entries, extra));
        match (keys.find(|keys| !keys.is_empty()), key) {
            (Some(keys), _) => Secrets::Beside(extra, key, keys),
            (None, Some(key)) => Secrets::Hashed(extra, key),
            (None, None) => Secrets::Masked(extra),
        }
    }

    /// Returns the indexes of the list items that must be masked.
    pub(super) fn masked_items(&self, items: &[Value]) -> Vec<usize> {
        match self {
            Secrets::Shown | Secrets::All(_) => Vec::new(),
            Secrets::Masked(extra) | Secrets::Hashed(extra, _) | Secrets::Beside(extra, ..) => {
                secret_argument_indexes(items, extra)
            }
        }
    }

    /// Returns whether a value of the property called `key` is to be masked; the target of a link never is.
    pub(super) fn mask(&self, key: &Text, value: &Value) -> bool {
        let name = key.to_str_lossy();
        link(key).is_none()
            && match self {
                Secrets::Shown => false,
                Secrets::All(_) => true,
                Secrets::Beside(extra, _, keys) if is_one_of(&name, keys) => {
                    is_secret_if_named(&name, value, extra)
                }
                Secrets::Masked(extra) | Secrets::Hashed(extra, _) | Secrets::Beside(extra, ..) => {
                    is_secret(&name, value, extra)
                }
            }
    }

    /// Returns the placeholder for a secret that is nested in a value.
    pub(super) fn masked(&self, value: &Value) -> String {
        format!("{MASK}{}", self.hash(value).unwrap_or_default())
    }

    /// Returns a text with the secrets in it masked.
    pub(super) fn text<'t>(&self, text: &'t str) -> Cow<'t, str> {
        match self {
            Secrets::Shown => Cow::Borrowed(text),
            Secrets::All(_) => self.masked(&Value::String(Text::from(text))).into(),
            Secrets::Masked(extra) | Secrets::Hashed(extra, _) | Secrets::Beside(extra, ..) => {
                without_secrets(text, extra, |secret| {
                    self.masked(&Value::String(Text::from(secret)))
                })
            }
        }
    }

    /// Calls `take` with each part of a text in order, and with the part's replacement if it is a secret.
    pub(super) fn parts(&self, text: &str, mut take: impl FnMut(&str, Option<String>)) {
        let found = match self {
            Secrets::Shown => Vec::new(),
            Secrets::All(_) => std::iter::once(0..text.len()).collect(),
            Secrets::Masked(extra) | Secrets::Hashed(extra, _) | Secrets::Beside(extra, ..) => {
                secrets_in(text, extra)
            }
        };
        let mut end = 0;
        for range in found {
            take(&text[end..range.start], None);
            let secret = &text[range.clone()];
            take(secret, Some(self.masked(&Value::String(Text::from(secret)))));
            end = range.end;
        }
        take(&text[end..], None);
    }

    /// Returns a secret's short keyed hash, if there is a key.
    pub(super) fn hash(&self, value: &Value) -> Option<String> {
        match self {
            Secrets::Masked(_) | Secrets::All(None) | Secrets::Beside(_, None, _) | Secrets::Shown => None,
            Secrets::Hashed(_, key) | Secrets::All(Some(key)) | Secrets::Beside(_, Some(key), _) => {
                Some(key.short(&value.to_json())[..DIGITS].to_owned())
            }
        }
    }

    /// Returns this policy without hashes, for a value that is not compared with another.
    pub(super) fn without_hashes(self) -> Self {
        match self {
            Secrets::Hashed(extra, _) => Secrets::Masked(extra),
            Secrets::Beside(extra, _, keys) => Secrets::Beside(extra, None, keys),
            Secrets::All(_) => Secrets::All(None),
            other => other,
        }
    }
}

/// Returns a link's name and its arrow, if the key is that of a link.
pub(super) fn link(key: &Text) -> Option<(&[u8], &'static str)> {
    let bytes = key.as_bytes();
    let arrow = |arrow: &'static str| Some((bytes.strip_suffix(arrow.as_bytes())?, arrow));
    arrow(" ->").or_else(|| arrow(" =>"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_are_masked_by_name_except_for_links() {
        let secrets = Secrets::Masked(SecretNames::built_in());
        assert!(secrets.mask(&Text::from("DB_Password"), &Value::String(Text::from("x"))));
        assert!(!secrets.mask(&Text::from("password =>"), &Value::String(Text::from("x"))));
        assert!(!secrets.mask(&Text::from("house"), &Value::String(Text::from("x"))));
        assert!(
            Secrets::Masked(&SecretNames::with(&["House"]))
                .mask(&Text::from("house"), &Value::String(Text::from("x")))
        );
        assert!(!Secrets::Shown.mask(&Text::from("password"), &Value::String(Text::from("x"))));
    }

    #[test]
    fn values_of_a_znode_with_a_secret_name_are_masked() {
        let path = ZnodePath::parse("/app/db/password").unwrap();
        let secrets = Secrets::Masked(SecretNames::built_in()).at(&path, &[b"x"]);
        assert!(secrets.mask(&Text::from("string_value"), &Value::String(Text::from("x"))));
        assert!(!secrets.mask(&Text::from("x ->"), &Value::String(Text::from("x"))));
        assert!(
            !Secrets::Shown
                .at(&path, &[b"x"])
                .mask(&Text::from("string_value"), &Value::String(Text::from("x")))
        );
    }
}
