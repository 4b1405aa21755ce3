//! Decoded znode data: empty, raw bytes, or properties.
//!
//! `codec` converts between these types and bytes.

use std::cmp::Ordering;

use crate::{Text, Value};

/// A node's properties, sorted by key (code points), keys unique.
///
/// Keys of symbolic links end in ` ->`, keys of property links in ` =>`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties(Vec<(Text, Value)>);

impl Properties {
    /// Returns the properties in `entries`; of equal keys the last wins.
    pub fn from_entries(mut entries: Vec<(Text, Value)>) -> Properties {
        let sorted = entries.windows(2).all(|pair| pair[0].0 < pair[1].0);
        if !sorted {
            // A stable sort keeps the order of equal keys, so that the last of them can win.
            entries.sort_by(|left, right| left.0.cmp(&right.0));
            entries.reverse();
            entries.dedup_by(|next, kept| next.0 == kept.0);
            entries.reverse();
        }
        Properties(entries)
    }

    /// Returns the value of `key`.
    pub fn get(&self, key: &str) -> Option<&Value> {
        let place = self
            .0
            .binary_search_by(|entry| entry.0.as_bytes().cmp(key.as_bytes()))
            .ok()?;
        Some(&self.0[place].1)
    }

    /// Returns the value of a key that need not be valid UTF-8.
    pub fn find(&self, key: &Text) -> Option<&Value> {
        let place = self.0.binary_search_by(|entry| entry.0.cmp(key)).ok()?;
        Some(&self.0[place].1)
    }

    /// Sets `key` to `value`.
    pub fn set(&mut self, key: Text, value: Value) {
        match self.0.binary_search_by(|entry| entry.0.cmp(&key)) {
            Ok(place) => self.0[place].1 = value,
            Err(place) => self.0.insert(place, (key, value)),
        }
    }

    /// Removes `key` and returns its value.
    pub fn remove(&mut self, key: &str) -> Option<Value> {
        let place = self
            .0
            .binary_search_by(|entry| entry.0.as_bytes().cmp(key.as_bytes()))
            .ok()?;
        Some(self.0.remove(place).1)
    }

    /// Returns the entries in the order of their keys.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &(Text, Value)> + DoubleEndedIterator {
        self.0.iter()
    }

    /// Returns the number of properties.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether there are no properties.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the properties, sorted by key.
    pub fn entries(&self) -> &[(Text, Value)] {
        &self.0
    }

    /// Returns the entries, in order of their keys.
    pub fn into_entries(self) -> Vec<(Text, Value)> {
        self.0
    }
}

/// A znode's decoded data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeData {
    /// A JSON object; null, empty and blank data are the empty object.
    Properties(Properties),
    /// Anything else: bytes that the original shows as a byte-string `string_value`.
    Raw(Box<[u8]>),
}

impl NodeData {
    /// Returns the properties as the original shows them: raw data are the byte string `string_value`.
    pub fn into_properties(self) -> Properties {
        match self {
            NodeData::Properties(properties) => properties,
            NodeData::Raw(bytes) => Properties(vec![(Text::from("string_value"), Value::Bytes(bytes))]),
        }
    }
}

/// Returns each key of two sequences that are sorted by key, with its value in the old and in the new one.
pub fn paired_by_key<K: Ord, V>(
    old: impl IntoIterator<Item = (K, V)>,
    new: impl IntoIterator<Item = (K, V)>,
) -> impl Iterator<Item = (K, Option<V>, Option<V>)> {
    let mut old = old.into_iter().peekable();
    let mut new = new.into_iter().peekable();
    std::iter::from_fn(move || {
        let order = match (old.peek(), new.peek()) {
            (Some(old), Some(new)) => old.0.cmp(&new.0),
            (Some(_), None) => Ordering::Less,
            (None, _) => Ordering::Greater,
        };
        let (old_key, before) = old.next_if(|_| order.is_le()).unzip();
        let (new_key, after) = new.next_if(|_| order.is_ge()).unzip();
        Some((old_key.or(new_key)?, before, after))
    })
}
