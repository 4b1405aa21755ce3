//! The names of the files that hold adopted subtrees.

use std::collections::BTreeSet;

/// The maximum length of a generated file name, without its extension.
const NAME_CHARACTERS_MAX: usize = 100;

/// Returns whether a znode's name can be the name of its file on every common file system.
pub(super) fn is_plain_name(name: &str) -> bool {
    file_name(name) == name
}

/// Returns a znode's name without the characters that a file name should not have.
pub(super) fn file_name(name: &str) -> String {
    let plain = |(at, character): (usize, char)| match character {
        '.' if at > 0 => character,
        _ if character.is_ascii_alphanumeric() || "_-,".contains(character) => character,
        _ => '_',
    };
    name.chars()
        .take(NAME_CHARACTERS_MAX)
        .enumerate()
        .map(plain)
        .collect()
}

/// Takes the first free path of those with this stem, a number if needed, and this ending.
pub(super) fn unique(stem: &str, ending: &str, taken: &mut BTreeSet<String>) -> String {
    let mut place = format!("{stem}{ending}");
    let mut number = 1;
    while !taken.insert(place.to_lowercase()) {
        number += 1;
        place = format!("{stem}-{number}{ending}");
    }
    place
}
