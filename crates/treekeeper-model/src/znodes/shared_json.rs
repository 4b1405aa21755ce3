//! Znodes that hold a JSON object, some of whose top-level keys belong to an application.

use crate::protect::Glob;
use crate::values::codec::verbatim::decode_exact;
use crate::{NodeData, Properties, SharedBytes, merged_bytes};

/// An entry of `[ownership.json]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JsonRule {
    pub glob: Glob,
    pub keys: Vec<String>,
}

/// The keys of one znode that belong to the application.
pub struct OwnedKeys<'a>(pub Vec<&'a str>);

impl OwnedKeys<'_> {
    /// Returns whether data have any of these keys.
    pub fn are_in(&self, data: &[u8]) -> bool {
        json_object(data).is_some_and(|object| self.0.iter().any(|key| object.get(key).is_some()))
    }

    /// Returns whether two versions are the same object, apart from these keys.
    pub fn are_equal(&self, one: &[u8], other: &[u8]) -> bool {
        let rest = |data| {
            let mut all = json_object(data)?;
            for key in &self.0 {
                all.remove(key);
            }
            Some(all)
        };
        rest(one).is_some_and(|one| Some(one) == rest(other))
    }

    /// Returns `data` with these keys as `owner` has them. The bytes stay if they already agree, or are not JSON.
    pub fn merge(&self, data: &SharedBytes, owner: &[u8]) -> SharedBytes {
        let Some(mut merged) = json_object(data) else {
            return data.clone();
        };
        let owned = json_object(owner).unwrap_or_default();
        if self.0.iter().all(|key| merged.get(key) == owned.get(key)) {
            return data.clone();
        }

        for key in &self.0 {
            match owned.get(key) {
                Some(value) => merged.set((*key).into(), value.clone()),
                None => drop(merged.remove(key)),
            }
        }
        merged_bytes(merged, &[data, owner])
    }
}

/// Returns why data cannot be shared as JSON, as a predicate of the znode.
pub fn json_fault(data: &[u8]) -> Option<String> {
    let reason = match json_object(data) {
        Some(_) => return None,
        None if data.starts_with("\u{feff}".as_bytes()) => {
            "starts with a byte order mark; save the file without the mark"
        }
        None => "is not a JSON object",
    };
    Some(format!("is listed in [ownership.json], but its file {reason}"))
}

/// Parses a JSON object without rounding its numbers; empty data have no keys.
pub fn json_object(data: &[u8]) -> Option<Properties> {
    match decode_exact(data) {
        NodeData::Properties(properties) => Some(properties),
        NodeData::Raw(_) => None,
    }
}
