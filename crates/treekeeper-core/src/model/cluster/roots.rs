//! The node at [`super::ROOTS_PATH`]: the names of the managed roots, and of those that earlier commits had.
//!
//! Every command reads it, and it may list tens of thousands: each name is checked and copied once.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::model::check_name;

/// What the node says.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Roots {
    pub(super) roots: Listed,
    pub(super) orphans: Listed,
}

/// A list of names.
#[derive(Default)]
pub(super) struct Listed {
    pub(super) names: BTreeSet<String>,
    /// How many different entries no znode can be named; all that are no texts count as one.
    pub(super) odd: usize,
}

impl Roots {
    /// Reads the node's data.
    pub(super) fn read(data: &[u8]) -> serde_json::Result<Roots> {
        match std::str::from_utf8(data) {
            // Checked at once, and not name by name.
            Ok(text) => serde_json::from_str(text),
            Err(_) => serde_json::from_slice(data),
        }
    }
}

impl<'de> Deserialize<'de> for Listed {
    fn deserialize<D: Deserializer<'de>>(list: D) -> Result<Listed, D::Error> {
        let entries = Vec::<Value>::deserialize(list)?;
        let (mut names, mut odd) = (Vec::with_capacity(entries.len()), BTreeSet::new());
        for entry in entries {
            match entry {
                Value::String(name) if is_root(&name) => names.push(name),
                Value::String(name) => drop(odd.insert(name)),
                _ => drop(odd.insert(String::new())),
            }
        }
        Ok(Listed {
            // They are nearly always sorted: a set is built from the list faster than name by name.
            names: names.into_iter().collect(),
            odd: odd.len(),
        })
    }
}

/// Returns whether a znode can have this path, without its first slash; nearly all are one name.
fn is_root(name: &str) -> bool {
    match name.bytes().any(|byte| byte == b'/') {
        true => name.split('/').all(|part| check_name(part).is_ok()),
        false => check_name(name).is_ok(),
    }
}

/// Returns the node's data.
pub(super) fn to_bytes(roots: &BTreeSet<String>, orphans: &BTreeSet<String>) -> Vec<u8> {
    #[derive(Serialize)]
    struct Written<'a> {
        roots: &'a BTreeSet<String>,
        orphans: &'a BTreeSet<String>,
    }
    serde_json::to_vec(&Written { roots, orphans }).unwrap_or_else(|_| unreachable!("names are plain JSON"))
}
