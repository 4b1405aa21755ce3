//! Whether a later version of a znode still has every edit that an earlier version made.
//!
//! An edit sets or removes a key, at any depth of objects, or adds, removes or moves a line or a list item.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use similar::DiffOp;
use treekeeper_model::{DesiredTree, Properties, Text, Value, ZnodePath, decode, json_object, write_json};
use treekeeper_plan::align;

/// The three versions that are compared.
#[derive(Clone, Copy)]
pub(super) struct Versions<T> {
    /// The version before the edits.
    pub since: T,
    /// The version that made the edits.
    pub failed: T,
    pub next: T,
}

/// Adjacent lines that differ between two versions.
struct Hunk {
    removed: Range<usize>,
    added: Range<usize>,
}

/// Returns whether the next commit has every edit that the failed one made to a znode.
pub(super) fn has_edits(path: &ZnodePath, commits: Versions<&DesiredTree>) -> bool {
    let data = commits.map(|commit| Some(&commit.data_at(path)?[..]));
    let (Some(failed), Some(next)) = (data.failed, data.next) else {
        return data.failed == data.next;
    };
    if failed == next {
        return true;
    }
    let data = Versions {
        since: data.since.unwrap_or_default(),
        failed,
        next,
    };

    // No sync writes the keys that belong to an application.
    let owned = commits.next.ownership.keys_at(path).map(|keys| keys.0);
    let without_owned = |mut object: Properties| {
        for key in owned.iter().flatten() {
            object.remove(key);
        }
        object
    };
    if !commits.failed.is_mounted(path) {
        let objects = data.map(|data| without_owned(decode(data).into_properties()));
        return has_key_edits(objects.as_ref().map(Properties::entries));
    }

    // One line of a JSON file can hold many keys. An edit of its layout alone shows only in the lines.
    let objects = data.map(|data| json_object(data).map(without_owned));
    if let (Some(since), Some(failed), Some(next)) = (&objects.since, &objects.failed, &objects.next)
        && since != failed
    {
        return has_key_edits(Versions { since, failed, next }.map(Properties::entries));
    }
    has_line_edits(data.map(lines).as_ref().map(Vec::as_slice))
}

impl<T> Versions<T> {
    pub(super) fn map<U>(self, convert: impl Fn(T) -> U) -> Versions<U> {
        Versions {
            since: convert(self.since),
            failed: convert(self.failed),
            next: convert(self.next),
        }
    }

    fn as_ref(&self) -> Versions<&T> {
        Versions {
            since: &self.since,
            failed: &self.failed,
            next: &self.next,
        }
    }
}

fn has_key_edits(objects: Versions<&[(Text, Value)]>) -> bool {
    let by_key = objects.map(|entries| BTreeMap::from_iter(entries.iter().map(|(key, value)| (key, value))));
    let mut keys = by_key.since.keys().chain(by_key.failed.keys());
    keys.all(|key| has_value_edits(by_key.as_ref().map(|values| values.get(key).copied())))
}

fn has_value_edits(values: Versions<Option<&Value>>) -> bool {
    if values.since == values.failed || values.failed == values.next {
        return true;
    }

    match (values.failed, values.next) {
        (Some(Value::Object(_)), Some(Value::Object(_))) => has_key_edits(values.map(|value| match value {
            Some(Value::Object(entries)) => &entries[..],
            _ => &[],
        })),
        (Some(Value::Array(_)), Some(Value::Array(_))) => {
            let leaves = values.map(|value| value.map(|value| leaves("", value)).unwrap_or_default());
            has_line_edits(leaves.as_ref().map(Vec::as_slice))
        }
        (Some(Value::String(_) | Value::Bytes(_)), Some(Value::String(_) | Value::Bytes(_))) => {
            let lines = values.map(|value| match value {
                Some(Value::String(text)) => lines(text.to_str_lossy().as_bytes()),
                Some(Value::Bytes(bytes)) => lines(bytes),
                _ => Vec::new(),
            });
            has_line_edits(lines.as_ref().map(Vec::as_slice))
        }
        _ => false,
    }
}

fn has_line_edits(texts: Versions<&[Vec<u8>]>) -> bool {
    // An empty value has no line that a later one could keep.
    if texts.failed.is_empty() {
        return texts.next.is_empty();
    }

    let edits = hunks(texts.since, texts.failed);
    let later = hunks(texts.failed, texts.next);
    let added_later = BTreeSet::from_iter(later.iter().flat_map(|hunk| &texts.next[hunk.added.clone()]));
    let removed_later = BTreeSet::from_iter(later.iter().flat_map(|hunk| hunk.removed.clone()));
    let failed_lines = BTreeSet::from_iter(texts.failed);

    let is_kept = |edit: &Hunk| {
        // An added line may have moved, but it must still be there.
        let mut displaced = removed_later.range(edit.added.clone());
        let is_in_place = displaced.clone().next().is_none();
        if !displaced.all(|number| added_later.contains(&texts.failed[*number])) {
            return false;
        }

        // A removed line is back if it is in its old place, or anywhere if the failed version has no such line.
        // While the line that replaced it stands, an equal line belongs to something else.
        let replaced = BTreeSet::from_iter(texts.failed[edit.added.clone()].iter().map(|it| first_word(it)));
        let first = later.partition_point(|hunk| hunk.removed.end < edit.added.start);
        let beside = later[first..]
            .iter()
            .take_while(|hunk| hunk.removed.start <= edit.added.end);
        let beside = BTreeSet::from_iter(beside.flat_map(|hunk| &texts.next[hunk.added.clone()]));
        !texts.since[edit.removed.clone()].iter().any(|line| {
            let is_replaced = is_in_place && replaced.contains(first_word(line));
            let is_elsewhere = added_later.contains(line) && !failed_lines.contains(line);
            !is_replaced && (beside.contains(line) || is_elsewhere)
        })
    };
    if !edits.iter().all(is_kept) {
        return false;
    }

    // A move has several alignments, so its undoing shows only in which version the next one is closer to.
    let added = BTreeSet::from_iter(edits.iter().flat_map(|hunk| &texts.failed[hunk.added.clone()]));
    let mut removed = edits.iter().flat_map(|hunk| &texts.since[hunk.removed.clone()]);
    let has_move = removed.any(|line| added.contains(line));
    !has_move || distance(&later) < distance(&hunks(texts.since, texts.next))
}

/// Returns the differences between two texts, in order.
fn hunks(old: &[Vec<u8>], new: &[Vec<u8>]) -> Vec<Hunk> {
    let numbers = BTreeMap::from_iter(old.iter().chain(new).zip(0..));
    let numbered = |text: &[Vec<u8>]| Vec::from_iter(text.iter().map(|line| numbers[line]));

    // The positions are counted here, since an operation's position on its empty side is not reliable.
    let mut hunks = Vec::new();
    let mut old_at = 0;
    let mut new_at = 0;
    for operation in align(&numbered(old), &numbered(new)) {
        let removed = old_at..old_at + operation.old_range().len();
        let added = new_at..new_at + operation.new_range().len();
        old_at = removed.end;
        new_at = added.end;
        if !matches!(operation, DiffOp::Equal { .. }) {
            hunks.push(Hunk { removed, added });
        }
    }
    hunks
}

fn distance(hunks: &[Hunk]) -> usize {
    hunks
        .iter()
        .map(|hunk| hunk.removed.len() + hunk.added.len())
        .sum()
}

fn lines(data: &[u8]) -> Vec<Vec<u8>> {
    if data.is_empty() {
        return Vec::new();
    }
    data.split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect()
}

/// Returns a line for each value within a list, with its keys but without its position.
fn leaves(keys: &str, value: &Value) -> Vec<Vec<u8>> {
    match value {
        Value::Array(items) => items.iter().flat_map(|item| leaves(keys, item)).collect(),
        Value::Object(entries) if !entries.is_empty() => entries
            .iter()
            .flat_map(|(key, value)| leaves(&format!("{keys}.{}", key.to_str_lossy()), value))
            .collect(),
        _ => {
            let mut line = format!("{keys}=").into_bytes();
            write_json(value, &mut line);
            vec![line]
        }
    }
}

/// Returns the first word of a line, which in most formats is its key.
fn first_word(line: &[u8]) -> &[u8] {
    let mut words = line.split(|byte| !byte.is_ascii_alphanumeric() && !b"._-".contains(byte));
    words.find(|word| !word.is_empty()).unwrap_or(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares texts in which `|` ends a line.
    fn has_lines(since: &str, failed: &str, next: &str) -> bool {
        let texts = Versions { since, failed, next }.map(|text| lines(text.replace('|', "\n").as_bytes()));
        has_line_edits(texts.as_ref().map(Vec::as_slice))
    }

    /// Compares objects in which `'` stands for `"`.
    fn has_keys(since: &str, failed: &str, next: &str) -> bool {
        let objects = Versions { since, failed, next }
            .map(|text| json_object(text.replace('\'', "\"").as_bytes()).unwrap());
        has_key_edits(objects.as_ref().map(Properties::entries))
    }

    #[test]
    fn line_edits_survive_changes_to_other_lines() {
        for (since, failed, next) in [
            ("a=1|b=1|", "a=0|b=1|", "a=0|b=2|"),
            ("a=1|b=1|", "a=0|b=1|", "# why|a=0|c=1|b=1|"),
            ("a=1|b=1|c=1|", "a=0|b=1|c=1|", "b=1|c=1|a=0|"),
            ("a=1|b=1|", "a=1|", "a=1|c=1|"),
            ("", "a=0|", "a=0|b=1|"),
            ("a|b|x=1|", "b|a|x=1|", "b|a|x=2|"),
            // Other sections have the same lines.
            ("[a]|on=1|", "[a]|on=0|", "[a]|on=0|[b]|on=1|"),
            ("[a]|on=1|[b]|on=0|", "[a]|on=0|[b]|on=0|", "[a]|on=0|[b]|on=1|"),
            ("[a]|on=1|[b]|on=1|", "[a]|[b]|on=1|", "[a]|[b]|on=1|[c]|on=1|"),
        ] {
            assert!(has_lines(since, failed, next), "{since} {failed} {next}");
        }
    }

    #[test]
    fn changing_or_undoing_one_line_edit_is_a_fix() {
        for (since, failed, next) in [
            ("a=1|b=1|", "a=0|b=1|", "a=2|b=1|"),
            ("a=1|b=1|", "a=0|b=0|", "a=0|b=1|"),
            ("a=1|", "a=1|b=0|", "a=1|#b=0|"),
            ("a=1|b=1|c=1|", "a=1|c=1|", "a=1|c=1|b=1|"),
            ("a=1|", "b=1|", "a=1|b=1|"),
            ("a|b|x=1|", "b|a|x=1|", "a|b|x=2|"),
            ("5", "", "7"),
            ("[a]|on=1|[b]|on=0|", "[a]|on=0|[b]|on=0|", "[a]|on=2|[b]|on=0|"),
            ("[a]|on=1|[b]|on=1|", "[a]|[b]|on=1|", "[a]|on=1|[b]|on=1|x|"),
            ("[a]|n=9|x|[b]|n=9|", "[a]|n=0|x|[b]|n=9|", "[a]|n=9|x|[b]|n=0|"),
        ] {
            assert!(!has_lines(since, failed, next), "{since} {failed} {next}");
        }
    }

    #[test]
    fn keys_are_compared_at_any_depth() {
        let since = "{'pool':{'size':3,'idle':1},'hosts':[{'name':'a','port':1}],'old':1}";
        let failed = "{'pool':{'size':0,'idle':1},'hosts':[{'name':'a','port':0}]}";
        for (from, to, is_held) in [
            ("'idle':1", "'idle':2", true),
            ("'name':'a'", "'name':'b'", true),
            ("}]", "},{'name':'b','port':1}]", true),
            ("]}", "],'new':1}", true),
            ("'size':0", "'size':2", false),
            ("'port':0", "'port':2", false),
            ("]}", "],'old':2}", false),
        ] {
            assert_eq!(
                has_keys(since, failed, &failed.replace(from, to)),
                is_held,
                "{to}"
            );
        }
    }
}
