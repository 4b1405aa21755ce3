//! Masks and redacts secrets, and detects them: by name and value together, by their shape, or by a key inside a text.
//!
//! This is the only matcher (docs/secure/secrets.md). It is pure, and knows no output: each one decides how to display
//! a secret.
//!
//! Start with [`SecretNames`], which holds the configured names, [`is_secret`] for a value and [`secrets_in`] for a text.
//! [`Redaction`] replaces values with keyed hashes.

mod binary;
mod ciphertext;
mod credentials;
mod escaped;
pub mod first_release;
mod harmless;
mod keyed_hash;
mod keys;
mod leads;
#[cfg(test)]
mod lookalike_tests;
mod masked;
mod names;
mod neighbors;
mod packed;
mod prose;
mod redaction;
mod settings;
mod shapes;
mod siblings;
#[cfg(test)]
mod tests;
mod uncommittable;

use std::borrow::Cow;
use std::ops::Range;

pub use ciphertext::Ciphertext;
pub use keyed_hash::{HashKey, hmac};
pub use masked::{first_secret, has_secrets, mask_tree, masked_data, secret_member, without_hashes};
pub use names::{holds_secrets, looks_secret};
pub use neighbors::Neighbors;
pub use packed::is_unsearchable;
pub use redaction::{Redaction, is_redacted};
pub use settings::SecretNames;
pub use siblings::{can_mark_siblings, is_one_of, secret_argument_indexes, secret_sibling_keys};
pub use uncommittable::{is_secret_znode, secret_values};

use treekeeper_model::{NodeData, Reason, Value, ZnodePath, decode};

use self::credentials::is_credential;
use self::leads::Leads;

/// Shown in place of a secret.
pub const MASK: &str = "•••";

/// Returns whether an entire value is a secret, judging by its name and its content.
pub fn is_secret(name: &str, value: &Value, extra: &SecretNames) -> bool {
    let is_credential =
        matches!(value, Value::String(text) if is_credential(name, &text.to_str_lossy(), extra));
    is_credential
        || (!extra.is_word_list && looks_secret(name, extra) && is_secret_if_named(name, value, extra))
}

/// Returns whether a value is a secret, given that its name or its context says so.
pub fn is_secret_if_named(name: &str, value: &Value, extra: &SecretNames) -> bool {
    names::is_configured(name, extra) || !harmless::is_harmless_value(name, value)
}

/// Returns whether a znode's path marks it as secret: its own name looks secret, or an ancestor is a directory of
/// secrets, such as `/secrets`. A part of a backup may hold any secret.
pub fn is_secret_place(path: &ZnodePath, extra: &SecretNames) -> bool {
    if treekeeper_model::backup::is_backup(path) {
        return true;
    }
    let own = path.name();
    let mut above = path.names().rev().skip(1);
    // `api.key` may be stored as `api/key`.
    let joined = match path.names().nth_back(1) {
        Some(parent) if own.eq_ignore_ascii_case("key") => Some(format!("{parent}.key")),
        _ => None,
    };
    let own = joined.as_deref().unwrap_or(own);

    // A rule of Dubbo is named after its service, such as `TokenService`.
    let is_rule = || {
        treekeeper_model::dubbo::RuleKind::of_name(own)
            .is_some_and(|kind| path.names().nth_back(1) == Some(kind.group))
    };
    let is_named = looks_secret(own, extra)
        && (!(harmless::is_descriptive_file(own) || is_rule()) || names::is_configured(own, extra));
    (is_named || above.any(|above| holds_secrets(above, extra))) && !names::is_exempt(path.as_str(), extra)
}

/// Returns whether a znode's entire data are a secret, judging by its path and their content.
pub fn is_secret_data(path: &ZnodePath, data: &[u8], extra: &SecretNames) -> bool {
    if data.is_empty() {
        return false;
    }
    if !is_secret_place(path, extra) {
        return credentials::may_name_credential(path.name())
            && std::str::from_utf8(data).is_ok_and(|text| is_credential(path.as_str(), text, extra));
    }
    let value = match decode(data) {
        NodeData::Properties(properties) => Value::Object(properties.into_entries()),
        _ => Value::Bytes(data.into()),
    };
    let is_reference = std::str::from_utf8(data).is_ok_and(harmless::is_placeholder);
    let is_configured = path.names().any(|name| names::is_configured(name, extra));
    treekeeper_model::backup::is_backup(path)
        || (!is_reference && (is_configured || !harmless::is_harmless_value(path.name(), &value)))
}

/// Returns the sorted, disjoint ranges of the secrets in `text`: values of keys that look secret, user information of
/// URLs, PEM blocks and tokens of well-known shapes.
pub fn secrets_in(text: &str, extra: &SecretNames) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let leads = Leads::of(text);
    shapes::find(text, &leads, &mut found);
    keys::find(text, &leads, extra, &mut found);
    escaped::find(text, extra, &mut found);
    if text.contains('\0') {
        found.extend(in_wide_text(text, extra));
    }
    found.retain(|range| !text.get(range.clone()).is_some_and(harmless::is_placeholder));
    prose::remove(text, extra, &mut found);
    apart(found)
}

/// Returns the range of a line with a syntax error that may hold a secret: the text after the first secret-looking
/// name.
///
/// No separator or quote can be trusted in such a line.
pub fn secret_in_broken_line(line: &str, extra: &SecretNames) -> Option<Range<usize>> {
    let in_name = |it: char| it.is_alphanumeric() || "_-./".contains(it);
    let mut end = 0;
    let is_found = line.split_inclusive(|it| !in_name(it)).any(|part| {
        end += part.len();
        let name = part.trim_end_matches(|it| !in_name(it));
        !name.contains('/') && looks_secret(name, extra)
    });
    let rest = line[end..].trim_start_matches([' ', '\t', '\'', '"', '\\', ':', '=', '>', ',', ';', ']']);
    let has_value = is_found && rest.contains(|it: char| !it.is_whitespace() && !"'\"])}>".contains(it));
    has_value.then(|| line.len() - rest.len()..line.trim_end().len())
}

/// Returns the secrets of a text without its NUL characters, as in UTF-16 that is read byte by byte.
fn in_wide_text(text: &str, extra: &SecretNames) -> Vec<Range<usize>> {
    let places: Vec<usize> = (0..text.len())
        .filter(|place| text.as_bytes()[*place] != 0)
        .collect();
    let found = secrets_in(&text.replace('\0', ""), extra).into_iter();
    found
        .map(|range| places[range.start]..places[range.end - 1] + 1)
        .collect()
}

/// Returns `bytes`, which need not be UTF-8, with `substitute` of each secret in its place.
pub fn bytes_without_secrets<'a>(
    bytes: &'a [u8],
    extra: &SecretNames,
    substitute: impl Fn(&[u8]) -> String,
) -> Cow<'a, [u8]> {
    let text = std::str::from_utf8(bytes).map_or_else(|_| with_same_offsets(bytes).into(), Cow::Borrowed);

    // A byte order mark must not become part of the first key.
    let skipped = text.len() - text.trim_start_matches('_').len();
    let found = secrets_in(&text[skipped..], extra);
    if found.is_empty() {
        return Cow::Borrowed(bytes);
    }

    let mut out = Vec::with_capacity(bytes.len());
    let mut end = 0;
    for range in found
        .into_iter()
        .map(|range| range.start + skipped..range.end + skipped)
    {
        out.extend(&bytes[end..range.start]);
        end = range.end;
        out.extend(substitute(&bytes[range]).as_bytes());
    }
    out.extend(&bytes[end..]);
    Cow::Owned(out)
}

/// Returns bytes as a text that has one character for each invalid byte.
fn with_same_offsets(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| '_'));
    }
    text
}

/// Sorts ranges, and merges those that touch or overlap.
pub fn apart(mut found: Vec<Range<usize>>) -> Vec<Range<usize>> {
    found.sort_by_key(|range| (range.start, range.end));
    let mut apart: Vec<Range<usize>> = Vec::with_capacity(found.len());
    for range in found {
        match apart.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            _ => apart.push(range),
        }
    }
    apart
}

/// Returns a person's free text, such as a reason, as it may be stored and shown.
pub fn masked_text(text: &str) -> String {
    SecretNames::built_in().mask(text).into_owned()
}

/// Returns a person's or a program's text as it may be stored and shown.
pub fn masked_reason(text: &str) -> Reason {
    // Mask first: a secret that is cut might no longer be recognized.
    Reason::of_masked(masked_text(text))
}

impl SecretNames {
    /// Returns a text, such as the output of a program, with its secrets masked.
    pub fn mask<'a>(&self, text: &'a str) -> Cow<'a, str> {
        without_secrets(text, self, |_| MASK.to_owned())
    }
}

/// Returns `text` with `substitute` of each secret in its place.
pub fn without_secrets<'a>(
    text: &'a str,
    extra: &SecretNames,
    substitute: impl Fn(&str) -> String,
) -> Cow<'a, str> {
    let found = secrets_in(text, extra);
    if found.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut end = 0;
    for range in found {
        out.push_str(&text[end..range.start]);
        out.push_str(&substitute(&text[range.clone()]));
        end = range.end;
    }
    out.push_str(&text[end..]);
    Cow::Owned(out)
}
