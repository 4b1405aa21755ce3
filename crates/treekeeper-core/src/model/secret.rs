//! What is taken for a secret: by its name, by its shape, or by a key inside a text.
//!
//! This is the one matcher (docs/secrets.md); how a secret is shown is up to the output.

pub mod first_release;
mod keys;
mod masked;
mod names;
mod shapes;
mod siblings;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::ops::Range;

pub use masked::{has_secrets, mask_tree, masked_data};
pub use names::{holds_secrets, looks_secret};
pub use siblings::{is_one_of, items_behind_options, keys_beside, names_others};

use super::ZnodePath;

/// Shown in place of a secret.
pub const MASK: &str = "•••";

/// Returns whether all data of a znode are taken for secrets: its own name looks secret, or a znode above is a place of
/// secrets, such as `/secrets`. A part of a backup may hold any.
pub fn is_secret_place(path: &ZnodePath, extra: &[String]) -> bool {
    if super::backup::is_backup(path) {
        return true;
    }
    let mut names = path.names().rev();
    names.next().is_some_and(|own| looks_secret(own, extra)) || names.any(|above| holds_secrets(above, extra))
}

/// Returns where `text` holds secrets, in order and apart: values of keys that look secret, user information of URLs,
/// PEM blocks and tokens of well-known shapes.
pub fn secrets_in(text: &str, extra: &[String]) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    shapes::find(text, &mut found);
    keys::find(text, extra, &mut found);
    found.retain(|range| !range.is_empty());
    apart(found)
}

/// Returns ranges in order, with those that touch or overlap as one.
pub(crate) fn apart(mut found: Vec<Range<usize>>) -> Vec<Range<usize>> {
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

/// Returns `text` with `substitute` of each secret in its place.
pub fn without_secrets<'a>(
    text: &'a str,
    extra: &[String],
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
