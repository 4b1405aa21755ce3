//! Secrets in XML or JSON that is embedded in XML, with its markup written as entities.

use std::ops::Range;

use super::leads::Leads;
use super::{SecretNames, keys};

const ENTITIES: [(&str, char); 10] = [
    ("&lt;", '<'),
    ("&gt;", '>'),
    ("&quot;", '"'),
    ("&apos;", '\''),
    ("&#60;", '<'),
    ("&#62;", '>'),
    ("&#34;", '"'),
    ("&#39;", '\''),
    ("&#x3C;", '<'),
    ("&#x3E;", '>'),
];

/// Adds the secrets that appear once the entities of a text are replaced.
pub(super) fn find(text: &str, extra: &SecretNames, found: &mut Vec<Range<usize>>) {
    let mut plain = String::new();
    // For each entity, its end in `plain` and the bytes that were dropped up to there.
    let mut shifts = Vec::new();
    let mut copied = 0;
    for place in memchr::memchr_iter(b'&', text.as_bytes()) {
        if let Some((entity, character)) = ENTITIES
            .iter()
            .find(|(entity, _)| text[place..].starts_with(entity))
        {
            plain.push_str(&text[copied..place]);
            plain.push(*character);
            copied = place + entity.len();
            shifts.push((plain.len(), copied - plain.len()));
        }
    }
    if shifts.is_empty() {
        return;
    }
    plain.push_str(&text[copied..]);

    let original = |place: usize| {
        let before = &shifts[..shifts.partition_point(|(end, _)| *end <= place)];
        place + before.last().map_or(0, |(_, dropped)| *dropped)
    };
    let mut in_plain = Vec::new();
    keys::find(&plain, &Leads::of(&plain), extra, &mut in_plain);
    found.extend(
        in_plain
            .into_iter()
            .map(|range| original(range.start)..original(range.end)),
    );
}
