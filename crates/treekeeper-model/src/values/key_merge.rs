//! The three-way merge of JSON objects, by key and at any depth. A list is one value.

use std::collections::BTreeSet;

use crate::{Properties, Text, Value};

/// The versions of one object.
pub struct KeyMerge {
    /// The versions in the commits that have written the live one; at least one.
    pub earlier: Vec<Properties>,
    /// The versions in the commits that a sync skips, whose values are no conflicts.
    pub between: Vec<Properties>,
    pub new: Properties,
    pub live: Properties,
    /// Whether an object that was removed live stays removed, and keys that were added live outlast their object.
    pub is_rollback: bool,
}

/// The keys that were changed live, with a dot between their levels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyConflicts {
    /// The keys that get the new commit's value.
    pub overwritten: Vec<String>,
    pub left_removed: Vec<String>,
    /// The keys that the commits do not change, and that keep their live values.
    pub kept: Vec<String>,
}

impl KeyMerge {
    /// Returns the live object with the keys in which the commits differ.
    pub fn merged(&self) -> (Properties, KeyConflicts) {
        let mut conflicts = KeyConflicts::default();
        (self.merge_below("", &mut conflicts), conflicts)
    }

    fn merge_below(&self, prefix: &str, conflicts: &mut KeyConflicts) -> Properties {
        let keys: BTreeSet<&Text> = self
            .live
            .iter()
            .chain(self.new.iter())
            .map(|(key, _)| key)
            .collect();
        let entries = keys
            .into_iter()
            .filter_map(|key| Some((key.clone(), self.merge_key(prefix, key, conflicts)?)));
        Properties::from_entries(entries.collect())
    }

    fn merge_key(&self, prefix: &str, key: &Text, conflicts: &mut KeyConflicts) -> Option<Value> {
        let new = self.new.find(key);
        let live = self.live.find(key);
        if live == new {
            return live.cloned();
        }

        let name = format!("{prefix}{}", key.to_str_lossy());
        if self.earlier.iter().all(|old| old.find(key) == new) {
            conflicts.kept.push(name);
            return live.cloned();
        }
        if self
            .earlier
            .iter()
            .chain(&self.between)
            .any(|old| old.find(key) == live)
        {
            return new.cloned();
        }

        match self.inside(key) {
            Some(inner) if live.is_some() && (new.is_some() || self.is_rollback) => {
                let merged = inner.merge_below(&format!("{name}."), conflicts);
                (new.is_some() || !merged.is_empty()).then(|| Value::Object(merged.into_entries()))
            }
            Some(_) if self.is_rollback => {
                conflicts.left_removed.push(name);
                None
            }
            _ => {
                conflicts.overwritten.push(name);
                new.cloned()
            }
        }
    }

    /// Returns the versions of a key, unless one of them is not an object.
    fn inside(&self, key: &Text) -> Option<KeyMerge> {
        let object = |outer: &Properties| match outer.find(key) {
            None => Some(Properties::default()),
            Some(Value::Object(entries)) => Some(Properties::from_entries(entries.clone())),
            Some(_) => None,
        };
        Some(KeyMerge {
            earlier: self.earlier.iter().map(object).collect::<Option<_>>()?,
            between: self.between.iter().filter_map(object).collect(),
            new: object(&self.new)?,
            live: object(&self.live)?,
            is_rollback: self.is_rollback,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json_object;

    #[test]
    fn merge_writes_only_the_keys_changed_by_commits() {
        let object = |text: &str| json_object(text.replace('\'', "\"").as_bytes()).unwrap();
        for [old, new, live, expected, overwritten, left_removed] in [
            [
                "{'a':1,'b':1}",
                "{'a':2,'b':1}",
                "{'a':1,'c':1}",
                "{'a':2,'c':1}",
                "",
                "",
            ],
            [
                "{'o':{'a':1}}",
                "{'o':{}}",
                "{'o':{'a':1,'b':2}}",
                "{'o':{'b':2}}",
                "",
                "",
            ],
            [
                "{}",
                "{'o':{'a':1}}",
                "{'o':{'b':2}}",
                "{'o':{'a':1,'b':2}}",
                "",
                "",
            ],
            ["{'a':1}", "{'a':null}", "{'a':1}", "{'a':null}", "", ""],
            [
                "{'o':{'a':1}}",
                "{'o':{'a':2}}",
                "{'o':{}}",
                "{'o':{'a':2}}",
                "o.a",
                "",
            ],
            ["{'l':[1]}", "{'l':[1,2]}", "{'l':[0,1]}", "{'l':[1,2]}", "l", ""],
            ["{'o':{'a':1}}", "{}", "{'o':{'a':2}}", "{}", "o.a", ""],
            [
                "{'o':{'a':1}}",
                "{}",
                "{'o':{'a':1,'b':2}}",
                "{'o':{'b':2}}",
                "",
                "",
            ],
            ["{'o':{'a':1}}", "{'o':{'a':2}}", "{}", "{}", "", "o"],
        ] {
            let merge = KeyMerge {
                earlier: vec![object(old)],
                between: Vec::new(),
                new: object(new),
                live: object(live),
                is_rollback: true,
            };
            let (merged, conflicts) = merge.merged();
            assert_eq!(merged, object(expected));
            assert_eq!(conflicts.overwritten.concat(), overwritten);
            assert_eq!(conflicts.left_removed.concat(), left_removed);
        }
    }
}
