//! Warnings about the keys that work in Spring's own files, but not in ZooKeeper.

use std::collections::{BTreeMap, HashMap};

use treekeeper_model::ZnodePath;
use treekeeper_model::code::Code;
use treekeeper_model::spring::{indexes, list_of};
use treekeeper_treefile::Diagnostic;

use super::Leaves;
use super::fault::Fault;
use super::{DIAGNOSTICS_MAX, Leaf, property_name};

/// The properties that Spring needs before it reads ZooKeeper, in their uniform spelling.
const EARLY_PROPERTIES: [&str; 8] = [
    "spring.profiles.active",
    "spring.profiles.default",
    "spring.profiles.group",
    "spring.profiles.include",
    "spring.config.additionallocation",
    "spring.config.import",
    "spring.config.location",
    "spring.config.name",
];
/// Indexes that start higher are taken for the keys of a map, such as HTTP statuses.
const FIRST_INDEX_MAX: usize = 9;

struct Key<'a> {
    layer: usize,
    leaf: &'a Leaf,
    /// The context, a slash, and the name of the property.
    name: String,
}

/// Returns the warnings about the merged layers of a mount, each with the index of its layer.
pub(super) fn warnings(at: &ZnodePath, layers: &[Vec<Leaf>]) -> Vec<(usize, Fault)> {
    let mut keys = Vec::new();
    for (layer, leaves) in layers.iter().enumerate() {
        for leaf in leaves {
            let path = leaf.znode(at);
            if let Some((context, key)) = path
                .as_str()
                .strip_prefix("/config/")
                .and_then(|rest| rest.split_once('/'))
            {
                keys.push(Key {
                    layer,
                    leaf,
                    name: format!("{context}/{}", property_name(key)),
                });
            }
        }
    }

    keys.iter()
        .filter_map(Key::own_warning)
        .chain(gaps(&keys))
        .chain(spellings(&keys))
        .take(DIAGNOSTICS_MAX)
        .collect()
}

/// Returns the warning about the first value of a file that only a Config Server would have decrypted.
pub(crate) fn cipher_warning(file: &Leaves) -> Option<Diagnostic> {
    let first = file
        .leaves
        .iter()
        .find(|leaf| leaf.text.starts_with("{cipher}"))?;
    let fault = Fault {
        code: Code::SPRING_KEY,
        message: "this file has {cipher} values, which ZooKeeper does not decrypt".to_owned(),
        at: first.at.clone(),
        help: "set `encrypt.key` in each service that reads them, or use an encrypted file",
    };
    Some(fault.in_file(&file.source))
}

impl Key<'_> {
    fn own_warning(&self) -> Option<(usize, Fault)> {
        let name = property(&self.name);
        if self.leaf.is_empty_map {
            return Some(self.warning(
                format!("the empty map {name} becomes an empty string, which Spring cannot bind"),
                "remove the key",
            ));
        }

        let uniform = uniform(name);
        let is_early = EARLY_PROPERTIES
            .iter()
            .filter_map(|early| uniform.strip_prefix(early))
            .any(|rest| rest.is_empty() || rest.starts_with(['.', '[']));
        let is_read_by_bootstrap = ["spring.profiles.active", "spring.profiles.include"]
            .iter()
            .any(|key| uniform.starts_with(key));
        let exception = if is_read_by_bootstrap {
            ", except in bootstrap mode"
        } else {
            ""
        };
        is_early.then(|| {
            self.warning(
                format!("Spring ignores {name} in ZooKeeper{exception}"),
                "set the property in the application's own file or environment",
            )
        })
    }

    fn warning(&self, message: String, help: &'static str) -> (usize, Fault) {
        (
            self.layer,
            Fault {
                code: Code::SPRING_KEY,
                message,
                at: self.leaf.at.clone(),
                help,
            },
        )
    }
}

fn gaps(keys: &[Key<'_>]) -> Vec<(usize, Fault)> {
    let mut lists: BTreeMap<&str, BTreeMap<usize, &Key<'_>>> = BTreeMap::new();
    for key in keys {
        for (list, index) in indexes(&key.name) {
            lists
                .entry(list)
                .or_default()
                .entry(index.parse().unwrap_or(usize::MAX))
                .or_insert(key);
        }
    }

    let mut found = Vec::new();
    for (list, items) in lists {
        if let Some((missing, (index, key))) = items
            .into_iter()
            .enumerate()
            .find(|(expected, (index, _))| expected != index)
            && (missing > 0 || index <= FIRST_INDEX_MAX)
        {
            let message = format!(
                "the list {} is missing item {missing}, so Spring cannot bind the list",
                property(list)
            );
            found.push(key.warning(message, "number the items consecutively, starting at 0"));
        }
    }
    found
}

fn spellings(keys: &[Key<'_>]) -> Vec<(usize, Fault)> {
    let mut properties = HashMap::with_capacity(keys.len());
    let mut lists = HashMap::with_capacity(keys.len());
    let mut found = Vec::new();
    for key in keys {
        // A list replaces an earlier list or text only if both have the same spelling.
        let list = list_of(&key.name).unwrap_or(&key.name);
        let other_list = lists
            .insert(uniform(list), (list, key))
            .filter(|(other, _)| *other != list);
        if let Some(other) = properties
            .insert(uniform(&key.name), key)
            .or(other_list.map(|(_, key)| key))
        {
            let message = format!(
                "Spring treats {} and {} as the same property, and may use either value",
                other.leaf.path, key.leaf.path
            );
            found.push(key.warning(message, "use one spelling in all layers and documents"));
        }
    }
    found
}

fn property(name: &str) -> &str {
    name.split_once('/').map_or(name, |(_, property)| property)
}

/// Returns the spelling by which Spring compares names. The context and whatever is in brackets are literal.
pub(crate) fn uniform(name: &str) -> String {
    let relaxed = property(name);
    let mut uniform = name[..name.len() - relaxed.len()].to_owned();
    let mut is_literal = false;
    for character in relaxed.chars() {
        is_literal = character == '[' || (is_literal && character != ']');
        match character {
            _ if is_literal => uniform.push(character),
            '-' | '_' => {}
            _ => uniform.push(character.to_ascii_lowercase()),
        }
    }
    uniform
}
