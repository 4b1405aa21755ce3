//! Merging of several sources' definitions of one znode, as `join` and `mount` do for whole files.

use std::collections::BTreeMap;

use treekeeper_model::{Overlay, Part, Properties, SharedBytes, Text, Value, decode, encode};

/// The kind of a source: a tree file or a mount.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    File {
        rank: usize,
        is_zkx: bool,
    },
    /// The mounts of one group are layers at the same znode.
    Mount {
        group: usize,
    },
}

/// The origin of files that are not overlays.
pub(super) const BASE: Origin = Origin::File {
    rank: 0,
    is_zkx: false,
};

/// Returns the data of a znode from its parts, in the order of their sources; `None` if they may conflict.
pub(super) fn data<'a>(
    parts: impl Iterator<Item = (Origin, &'a Part)> + Clone,
    overlay: Overlay,
) -> Option<SharedBytes> {
    // `last` is the last definition in a tree file, and `mounted` has the group and the data of a mount.
    let mut last = None;
    let mut mounted = None;
    let mut needs_definition = false;
    for (origin, part) in parts.clone() {
        match (origin, part) {
            // A tree file that writes `/a/b` needs a definition of `/a`; a mount creates its ancestors.
            (Origin::File { .. }, Part::AncestorOnly) => needs_definition = true,
            (Origin::Mount { .. }, Part::AncestorOnly) => {}
            // Only an overlay may define a znode again.
            (BASE, _) if last.is_some() => return None,
            (Origin::File { .. }, part) => last = Some(part),
            (Origin::Mount { group }, part) => {
                let (first, data) = mounted.get_or_insert((group, SharedBytes::default()));
                // Mounts may override each other only as layers at the same mount point, which form a group.
                if *first != group {
                    return None;
                }
                if let Part::File(own) | Part::Directory(Some(own)) = part {
                    *data = own.clone();
                }
            }
        }
    }

    let Some(last) = last else {
        if needs_definition {
            return None;
        }
        return Some(mounted.map(|(_, data)| data).unwrap_or_default());
    };
    // A tree file and a mount must not define the same znode.
    if mounted.is_some() {
        return None;
    }

    let is_blank = |part: &Part| matches!(part, Part::Properties(data) if **data == *b"{}");
    let contributes = |(_, part): &(Origin, &Part)| match overlay {
        Overlay::Merge => part.is_defined() && !is_blank(part),
        Overlay::Replace => std::ptr::eq(*part, last),
    };
    // If only one part contributes, its data need not be decoded and encoded again.
    let contributing = parts.filter(contributes);
    let mut others = contributing.clone().map(|(_, part)| part);
    match (others.next().unwrap_or(last), others.next()) {
        (Part::Properties(data) | Part::Bytes(data), None) => Some(data.clone()),
        _ => merged(contributing),
    }
}

/// Returns the merged properties of all parts; `None` if two overlays of one layer may disagree on a property.
fn merged<'a>(parts: impl Iterator<Item = (Origin, &'a Part)>) -> Option<SharedBytes> {
    let mut all: BTreeMap<Text, (Value, Option<usize>)> = BTreeMap::new();
    for (origin, part) in parts {
        let layer = match origin {
            Origin::File { rank, .. } if origin != BASE => Some(rank),
            _ => None,
        };
        for (key, value) in entries(part)? {
            // JSON does not tell a byte string from a text.
            let is_ambiguous = key == "string_value" && matches!(value, Value::String(_));
            let conflicts = |(other, of): &(Value, _)| *of == layer && (is_ambiguous || *other != value);
            if all.get(&key).is_some_and(conflicts) {
                return None;
            }
            all.insert(key, (value, layer));
        }
    }
    let entries = all.into_iter().map(|(key, (value, _))| (key, value));
    Some(encode(&Properties::from_entries(entries.collect())).ok()?.into())
}

/// Returns the properties of a part; `None` if decoding loses anything.
fn entries(part: &Part) -> Option<Vec<(Text, Value)>> {
    match part {
        Part::Bytes(bytes) => Some(vec![(Text::from("string_value"), Value::Bytes(bytes[..].into()))]),
        Part::Properties(json) | Part::Lone(json) => {
            let entries = decode(json).into_properties().into_entries();
            let again = Value::Object(entries.clone()).to_json();
            (again == **json).then_some(entries)
        }
        Part::AncestorOnly | Part::Directory(_) | Part::File(_) => None,
    }
}
