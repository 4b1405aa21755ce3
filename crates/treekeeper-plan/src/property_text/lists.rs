//! The diff of two lists.
//!
//! Items are aligned like the lines of a text: an insertion does not change the items after it.

use std::collections::{BTreeMap, HashMap, VecDeque};

use similar::DiffOp;
use treekeeper_model::Value;

use super::PAIR_MAX;
use crate::alignment::align;

/// Lists that differ in more items than this are compared index by index, which needs no search.
const ALIGNED_MAX: usize = 10_000;
/// The maximum number of item pairs that are compared to find replacements.
const PAIRS_MAX: usize = 4_096;

/// The change of an item, with its indexes in the old and the new list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ItemChange {
    Removed(usize),
    Added(usize),
    Changed(usize, usize),
    Moved(usize, usize),
}

/// Returns how `new` differs from `old`, in the order of the lists.
pub(crate) fn item_changes(old: &[Value], new: &[Value]) -> Vec<ItemChange> {
    // Alignment is expensive: skip the common prefix and suffix, and compare a long rest by position.
    let first = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    let same = old[first..].iter().rev().zip(new[first..].iter().rev());
    let last = same.take_while(|(old, new)| old == new).count();
    let before = first..old.len() - last;
    let after = first..new.len() - last;
    if before.len().max(after.len()) > ALIGNED_MAX {
        return by_place(before, after)
            .into_iter()
            .filter(|change| !matches!(change, ItemChange::Changed(place, _) if old[*place] == new[*place]))
            .collect();
    }

    let mut numbers = HashMap::new();
    let old_numbers = numbered(&old[before.clone()], &mut numbers);
    let new_numbers = numbered(&new[after.clone()], &mut numbers);
    let operations = align(&old_numbers, &new_numbers);
    let moved = moves(&operations, &old_numbers, &new_numbers);
    let arrived: Vec<usize> = {
        let mut places: Vec<usize> = moved.values().copied().collect();
        places.sort_unstable();
        places
    };

    // The alignment shows a moved item as removed and added; report it once, at its old position.
    let mut changes = Vec::new();
    for operation in operations.iter().filter(|it| !matches!(it, DiffOp::Equal { .. })) {
        let mut removed = Vec::new();
        let mut added = Vec::new();
        for place in operation.old_range() {
            match moved.get(&place) {
                Some(to) => changes.push(ItemChange::Moved(first + place, first + to)),
                None => removed.push(first + place),
            }
        }
        let stays = |place: &usize| arrived.binary_search(place).is_err();
        added.extend(operation.new_range().filter(stays).map(|place| first + place));
        replaced(old, &removed, new, &added, &mut changes);
    }
    changes
}

/// Interns the items as numbers; equal items get the same number.
fn numbered(items: &[Value], numbers: &mut HashMap<Vec<u8>, usize>) -> Vec<usize> {
    let number = |item: &Value| {
        let next = numbers.len();
        *numbers.entry(item.to_json()).or_insert(next)
    };
    items.iter().map(number).collect()
}

/// Returns a map from the old to the new index of each item that was removed and added elsewhere.
fn moves(operations: &[DiffOp], old: &[usize], new: &[usize]) -> BTreeMap<usize, usize> {
    let changed = || operations.iter().filter(|it| !matches!(it, DiffOp::Equal { .. }));
    let mut added: HashMap<usize, VecDeque<usize>> = HashMap::new();
    for place in changed().flat_map(DiffOp::new_range) {
        added.entry(new[place]).or_default().push_back(place);
    }
    let removed = changed().flat_map(DiffOp::old_range);
    removed
        .filter_map(|place| Some((place, added.get_mut(&old[place])?.pop_front()?)))
        .collect()
}

/// Adds the changes for `removed` items that `added` items replaced; a similar pair counts as one changed item.
fn replaced(old: &[Value], removed: &[usize], new: &[Value], added: &[usize], changes: &mut Vec<ItemChange>) {
    let mut pairs = if removed.len() * added.len() <= PAIRS_MAX {
        alike(old, removed, new, added)
    } else {
        Vec::new()
    };

    // The items between similar pairs are matched by position. A pair past the end covers the last of them.
    pairs.push((removed.len(), added.len()));
    let mut before = 0;
    let mut after = 0;
    for (removed_end, added_end) in pairs {
        let removed = &removed[before..];
        let added = &added[after..];
        let gone = removed_end - before;
        let arrived = added_end - after;
        let unpaired = by_place(removed[..gone].iter().copied(), added[..arrived].iter().copied());
        changes.extend(unpaired);
        if let (Some(from), Some(to)) = (removed.get(gone), added.get(arrived)) {
            changes.push(ItemChange::Changed(*from, *to));
        }
        before = removed_end + 1;
        after = added_end + 1;
    }
}

/// Pairs the items by index if the ranges have the same length, and otherwise reports all as removed and added.
fn by_place<I: ExactSizeIterator<Item = usize>>(old: I, new: I) -> Vec<ItemChange> {
    if old.len() == new.len() {
        return old
            .zip(new)
            .map(|(old, new)| ItemChange::Changed(old, new))
            .collect();
    }
    let removed = old.map(ItemChange::Removed);
    removed.chain(new.map(ItemChange::Added)).collect()
}

/// Returns pairs of indexes in `removed` and `added`, both ascending, whose items have the most in common.
fn alike(old: &[Value], removed: &[usize], new: &[Value], added: &[usize]) -> Vec<(usize, usize)> {
    let width = added.len() + 1;
    let weights: Vec<usize> = removed
        .iter()
        .flat_map(|before| added.iter().map(|after| likeness(&old[*before], &new[*after])))
        .collect();
    let weight = |before: usize, after: usize| weights[before * added.len() + after];

    // The best total similarity of the items from each pair of indexes on.
    let mut best = vec![0; (removed.len() + 1) * width];
    for before in (0..removed.len()).rev() {
        for after in (0..added.len()).rev() {
            let paired = weight(before, after) + best[(before + 1) * width + after + 1];
            let skipped = best[(before + 1) * width + after].max(best[before * width + after + 1]);
            best[before * width + after] = paired.max(skipped);
        }
    }

    // Follow the choices that gave the best total.
    let mut before = 0;
    let mut after = 0;
    let mut pairs = Vec::new();
    while before < removed.len() && after < added.len() {
        let most = best[before * width + after];
        let own = weight(before, after);
        if own > 0 && most == own + best[(before + 1) * width + after + 1] {
            pairs.push((before, after));
            before += 1;
            after += 1;
        } else if most == best[(before + 1) * width + after] {
            before += 1;
        } else {
            after += 1;
        }
    }
    pairs
}

/// Returns the similarity of two items; 0 if they are better shown separately.
fn likeness(old: &Value, new: &Value) -> usize {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let new: BTreeMap<_, _> = new.iter().map(|(key, value)| (key, value)).collect();
            let has = |(key, value): &&(_, Value)| new.get(key) == Some(&value);
            // One pair with much in common is worth more than two with little.
            old.iter().filter(has).count().pow(2)
        }
        // Short texts can be compared by the reader.
        (Value::String(old), Value::String(new)) if old.as_bytes().len() > PAIR_MAX => {
            let common = crate::line_diff::common_bytes(old.as_bytes(), new.as_bytes());
            usize::from(common * 2 > old.as_bytes().len().max(new.as_bytes().len()))
        }
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::json_value;

    use super::*;

    fn changes(old: &str, new: &str) -> String {
        let items = |text: &str| match json_value(text.as_bytes()) {
            Some(Value::Array(items)) => items,
            _ => unreachable!("the tests have lists"),
        };
        let changes = item_changes(&items(old), &items(new)).into_iter();
        let texts = changes.map(|change| match change {
            ItemChange::Removed(place) => format!("-{place}"),
            ItemChange::Added(place) => format!("+{place}"),
            ItemChange::Changed(from, to) => format!("{from}~{to}"),
            ItemChange::Moved(from, to) => format!("{from}>{to}"),
        });
        texts.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn list_diff_detects_added_removed_moved_and_changed_items() {
        assert_eq!(changes("[1,2,3,4,5]", "[1,3,4,5,6]"), "-1 +4");
        assert_eq!(changes("[1,2,3,4,5]", "[2,3,4,1,5]"), "0>3");
        assert_eq!(changes("[1,2,3]", "[1,7,3]"), "1~1");
        assert_eq!(changes("[1,1,1]", "[1,1]"), "-2");
        assert_eq!(changes("[]", "[1]"), "+0");
        assert_eq!(changes("[1,\"2\"]", "[\"1\",2]"), "0~0 1~1");
    }

    #[test]
    fn changed_item_is_paired_with_the_most_similar_item() {
        let old = r#"[{"n":"a","p":1,"q":1},{"n":"b","p":1,"q":1},0]"#;
        assert_eq!(
            changes(old, r#"[{"n":"b","p":1,"q":2},{"n":"c","p":7,"q":1},0]"#),
            "-0 1~0 +1"
        );
        assert_eq!(
            changes(
                old,
                r#"[{"n":"x","p":3},{"n":"a","p":2,"q":1},{"n":"b","p":2,"q":1},0]"#
            ),
            "+0 0~1 1~2"
        );
    }

    #[test]
    fn close_match_is_preferred_over_a_later_weak_match() {
        let old = r#"[{"n":"a","p":1,"q":1},{"n":"b","p":2,"q":1}]"#;
        assert_eq!(changes(old, r#"[{"n":"a","p":3,"q":1}]"#), "0~0 -1");
    }

    #[test]
    fn very_long_lists_are_compared_by_index() {
        let list = |start: usize| {
            format!(
                "[{}0]",
                (0..20_000)
                    .map(|it| format!("{},", it + start))
                    .collect::<String>()
            )
        };
        assert!(changes(&list(0), &list(1)).starts_with("0~0 1~1 "));
    }
}
