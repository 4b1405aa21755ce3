//! The edits of one znode that undo each other, even with other edits between them.

use std::collections::{BTreeMap, BTreeSet};

/// One line or property of a znode.
type Entry = Vec<u8>;

/// The entries that an edit has added or removed, each with the change of its count.
pub(super) struct Edit(BTreeMap<Entry, isize>);

impl Edit {
    /// Returns the edit between two versions of a znode; `None` stands for an absent one.
    pub(super) fn between(before: Option<Vec<Entry>>, after: Option<Vec<Entry>>) -> Edit {
        let mut counts = BTreeMap::new();
        for (entries, change) in [(before, -1), (after, 1)] {
            // No line consists of a line break, so that entry can stand for the znode itself.
            let with_znode = entries
                .into_iter()
                .flat_map(|all| all.into_iter().chain([b"\n".to_vec()]));
            for entry in with_znode {
                *counts.entry(entry).or_default() += change;
            }
        }
        counts.retain(|_, count| *count != 0);
        Edit(counts)
    }
}

/// Returns the positions of the edits that together change nothing: reverted commits and their reverts.
pub(super) fn cancelling(edits: &[Edit]) -> BTreeSet<usize> {
    // Pair each change of an entry with the last opposite one.
    let mut unpaired: BTreeMap<&Entry, Vec<(usize, isize)>> = BTreeMap::new();
    let mut pairs = BTreeSet::new();
    for (position, edit) in edits.iter().enumerate() {
        for (entry, count) in &edit.0 {
            let earlier = unpaired.entry(entry).or_default();
            for _ in 0..count.unsigned_abs() {
                match earlier.pop_if(|(_, sign)| *sign != count.signum()) {
                    Some((other, _)) => drop(pairs.insert([other, position])),
                    None => earlier.push((position, count.signum())),
                }
            }
        }
    }

    // An edit lasts if a part of it has no pair, or if it builds on or undoes a part of one that lasts.
    let mut cancelled: BTreeSet<usize> = pairs.iter().flatten().copied().collect();
    for (position, _) in unpaired.values().flatten() {
        cancelled.remove(position);
    }
    while let Some(pair) = pairs
        .iter()
        .find(|[one, other]| cancelled.contains(one) != cancelled.contains(other))
    {
        cancelled.retain(|position| !pair.contains(position));
    }
    cancelled
}
