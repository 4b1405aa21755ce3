//! The property-level diff of a znode's data.
//!
//! Values are compared with their digits and the order of their keys.
//! Formatting and masking are up to the callers.

use treekeeper_model::{Properties, Text, Value, decode_verbatim, paired_by_key};
use treekeeper_secrets::can_mark_siblings;

/// A property that differs.
#[derive(Clone, Debug, PartialEq)]
pub enum PropertyChange {
    /// A property that only the new data have.
    Add(Text, Value),
    /// A property with its old and its new value.
    Change(Text, Value, Value),
    /// A property that only the old data have.
    Remove(Text, Value),
}

impl PropertyChange {
    /// Returns the property's key.
    pub fn key(&self) -> &Text {
        match self {
            PropertyChange::Add(key, _)
            | PropertyChange::Change(key, ..)
            | PropertyChange::Remove(key, _) => key,
        }
    }
}

/// All properties that differ, in the order of their keys.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PropertyChanges {
    pub changes: Vec<PropertyChange>,
    /// The number of properties that are equal.
    pub unchanged: usize,
    /// The properties, changed or not, that can mark another property as secret.
    pub naming: Vec<(Text, Value)>,
}

/// Returns how the properties in `old` differ from those in `new`, both raw data of a znode.
///
/// Data that hold no properties count as a byte string called `string_value`, as in the original; so do data that
/// differ in their bytes only, as mounted data can.
pub fn property_changes(old: &[u8], new: &[u8]) -> PropertyChanges {
    let found = changes(
        decode_verbatim(old).into_properties(),
        decode_verbatim(new).into_properties(),
    );
    if !found.changes.is_empty() || old == new {
        return found;
    }
    let bytes = |data: &[u8]| Value::Bytes(data.into());
    PropertyChanges {
        changes: vec![PropertyChange::Change(
            Text::from("string_value"),
            bytes(old),
            bytes(new),
        )],
        unchanged: 0,
        ..found
    }
}

/// Compares two sets of properties by key.
fn changes(old: Properties, new: Properties) -> PropertyChanges {
    // Masking needs the properties that can mark a sibling as secret, even if they are unchanged.
    let naming = old
        .iter()
        .chain(new.iter())
        .filter(|(key, _)| can_mark_siblings(key));
    let mut found = PropertyChanges {
        naming: naming.cloned().collect(),
        ..PropertyChanges::default()
    };

    // Both sides are sorted by key, so one pass merges them.
    for (key, before, after) in paired_by_key(old.into_entries(), new.into_entries()) {
        match (before, after) {
            (Some(before), Some(after)) if before == after => found.unchanged += 1,
            (Some(before), Some(after)) => found.changes.push(PropertyChange::Change(key, before, after)),
            (Some(value), None) => found.changes.push(PropertyChange::Remove(key, value)),
            (None, Some(value)) => found.changes.push(PropertyChange::Add(key, value)),
            (None, None) => {}
        }
    }
    found
}

/// Returns how many properties of `old` are missing in `new`.
pub(super) fn removed(old: &Properties, new: &Properties) -> usize {
    let mut new = new.iter().map(|(key, _)| key).peekable();
    let is_gone = |(key, _): &&(Text, Value)| {
        while new.next_if(|next| *next < key).is_some() {}
        new.peek() != Some(&key)
    };
    old.iter().filter(is_gone).count()
}
