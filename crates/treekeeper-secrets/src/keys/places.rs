//! Finds keys that are secret by their location: below `[credentials]`, and in a manifest of the kind `Secret`.

use std::ops::Range;

use memchr::memmem;

use super::super::names::holds_secrets;
use super::{Key, Scan};

/// The kind of manifest that holds secrets.
const KIND: &str = "Secret";
const DATA: [&str; 3] = ["data", "stringData", "binaryData"];

/// Returns the documents of the kind `Secret` in a text, in order; the kind may follow the data.
pub(super) fn manifests(text: &str) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for place in memmem::find_iter(text.as_bytes(), KIND) {
        let done = found.last().map_or(0, |last| last.end);
        let behind = text[place + KIND.len()..].chars().next();
        let is_word = behind.is_none_or(|next| !next.is_alphanumeric() || next == 'L');
        if place < done || !is_word || !is_of_kind(&text[done..place]) {
            continue;
        }
        let start = text[done..place]
            .rfind("\n---")
            .map_or(done, |start| done + start);
        let end = text[place..]
            .find("\n---")
            .map_or(text.len(), |length| place + length);
        found.push(start..end);
    }
    found
}

/// Returns whether a text ends in the key `kind` and its sign.
fn is_of_kind(before: &str) -> bool {
    let noise = [' ', '\t', '"', '\'', '\\'];
    let before = before.trim_end_matches(noise);
    let before = before
        .strip_suffix([':', '='])
        .map(|key| key.trim_end_matches(noise));
    before.is_some_and(|before| before.ends_with("kind"))
}

impl Scan<'_> {
    /// Returns whether the key is in a section or manifest in which every value is secret.
    pub(super) fn is_in_secret_place(&mut self, key: &Key<'_>) -> bool {
        if DATA.contains(&key.name) {
            let next = self
                .manifests
                .partition_point(|manifest| manifest.end <= key.start);
            return self
                .manifests
                .get(next)
                .is_some_and(|manifest| manifest.contains(&key.start));
        }
        self.is_section_secret && {
            let line = self.line_of(key.start);
            self.text[line..key.start]
                .trim_matches([' ', '\t', '"', '\'', '#', ';'])
                .is_empty()
        }
    }

    /// Records the new section if the line is a section header: `[name]`.
    pub(super) fn section(&mut self, line: &str) {
        let name = line
            .trim()
            .strip_prefix('[')
            .and_then(|line| line.strip_suffix(']'));
        let is_name = |name: &&str| !name.contains([',', '{', '=']);
        if let Some(name) = name.filter(is_name) {
            let mut parts = name
                .split('.')
                .map(|part| part.trim_matches(['[', ']', '"', '\'', ' ']));
            // Shiro and Subversion list `user = password` below `[users]`.
            self.is_section_secret = name == "users" || parts.any(|part| holds_secrets(part, self.extra));
        }
    }
}
