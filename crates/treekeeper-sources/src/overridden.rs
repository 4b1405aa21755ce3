//! Decides whether later layers override every key that a commit changes in a file.
//!
//! An override with the file's new value does not count, because the cluster then gets that value. A file that cannot
//! be parsed, such as an encrypted one, is never overridden.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::{Mount, Overlay, SourceFile, Text, Value, ZnodePath};
use treekeeper_treefile::{FileValues, parse_with};

use super::Rules;
use super::leaves::{Leaf, leaves, overlaid, property_name};

/// A file before and after a change. An absent file is empty.
#[derive(Clone, Copy)]
pub struct FileChange<'a> {
    pub old: &'a Arc<SourceFile>,
    pub new: &'a Arc<SourceFile>,
}

/// The znodes and properties that the tree files of later layers define.
pub struct LaterDefinitions<'a> {
    definitions: Definitions,
    rules: &'a Rules,
}

/// The value of each property by its znode and key. The znode itself has neither a key nor a value.
type Definitions = BTreeMap<(ZnodePath, Option<Text>), Option<Value>>;

/// Returns whether the `later` files of the same znode, lowest layer first, override a change of a `leaves` file.
pub fn are_leaves_overridden(
    mount: &Mount,
    change: FileChange<'_>,
    later: &[(&Mount, &Arc<SourceFile>)],
    rules: &Rules,
) -> bool {
    let parse = |file, mount| leaves(file, mount, &rules.layer_limits).ok();
    let (Some(old), Some(new)) = (parse(change.old, mount), parse(change.new, mount)) else {
        return false;
    };
    let later = Vec::from_iter(later.iter().filter_map(|(mount, file)| parse(file, mount)));

    let [old_keys, new_keys] = [&old, &new].map(|file| keys(&file.leaves));
    let [Ok(before), Ok(after)] = [old, new].map(|file| {
        let layers = [file].into_iter().chain(later.iter().cloned());
        overlaid(layers.collect(), None).map(|(merged, _)| keys(&merged))
    }) else {
        return false;
    };

    let mut changed = old_keys.symmetric_difference(&new_keys);
    before == after && changed.any(|key| new_keys.contains(key) != after.contains(key))
}

impl<'a> LaterDefinitions<'a> {
    /// Parses the tree files of later layers, which are given in their order.
    pub fn of<'f>(files: impl Iterator<Item = &'f Arc<SourceFile>>, rules: &'a Rules) -> Self {
        let parsed = files.filter_map(|file| definitions(file, rules));
        LaterDefinitions {
            definitions: parsed.flatten().collect(),
            rules,
        }
    }

    /// Returns whether they override a change of a tree file.
    pub fn override_change(&self, change: FileChange<'_>) -> bool {
        let [Some(old), Some(new)] = [change.old, change.new].map(|file| definitions(file, self.rules))
        else {
            return false;
        };

        let keys = old.keys().chain(new.keys());
        let changed = Vec::from_iter(keys.filter(|key| old.get(key) != new.get(key)));
        let is_withheld = |key| self.definitions.get(key) != new.get(key);
        changed.iter().all(|key| self.has(key)) && changed.into_iter().any(is_withheld)
    }

    /// Returns whether they override every property of a tree file whose value is the file `name`.
    pub fn override_value_file(&self, tree_file: &Arc<SourceFile>, name: &str) -> bool {
        let Some(definitions) = definitions(tree_file, self.rules) else {
            return false;
        };
        let references = [
            Some(Value::String(name.into())),
            Some(Value::Bytes(name.as_bytes().to_vec().into())),
        ];
        let mut referring = definitions.iter().filter(|(_, value)| references.contains(value));
        referring.all(|(key, _)| self.has(key))
    }

    fn has(&self, key: &(ZnodePath, Option<Text>)) -> bool {
        match self.rules.overlay {
            Overlay::Merge => self.definitions.contains_key(key),
            Overlay::Replace => self.definitions.contains_key(&(key.0.clone(), None)),
        }
    }
}

/// Returns the name and the text of each key.
fn keys(leaves: &[Leaf]) -> BTreeSet<(String, String)> {
    let key = |leaf: &Leaf| (property_name(&leaf.path), leaf.text.clone());
    leaves.iter().map(key).collect()
}

/// Returns the definitions of a valid tree file. The name of a value file stands for its contents.
fn definitions(file: &Arc<SourceFile>, rules: &Rules) -> Option<Definitions> {
    let (tree, errors) = parse_with(Arc::clone(file), &rules.parse_limits, &FileValues::Names);
    if !errors.is_empty() {
        return None;
    }

    let mut definitions = Definitions::new();
    for (_, node, path) in tree.walk(ZnodePath::root()).skip(1) {
        for property in &node.properties {
            let key = (path.clone(), Some(property.key.clone()));
            definitions.insert(key, Some(property.value.clone()));
        }
        definitions.insert((path, None), None);
    }
    Some(definitions)
}
