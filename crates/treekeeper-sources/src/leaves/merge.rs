//! Merging of documents and layers as in Spring Boot: a later key wins, and a later list replaces the whole earlier
//! list.
//!
//! Keys are compared by their property name, so `a.b: 1` overrides a nested `a: {b: 2}`.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use treekeeper_model::spring::indexes;

use super::{Fault, Leaf, property_name};

/// The keys of the documents or layers after the current one.
#[derive(Default)]
struct LaterKeys {
    names: HashSet<String>,
    /// The names that have an item 0.
    lists: HashSet<String>,
    /// The names with numbered keys but no item 0, each with its part and location: a map, or a piece of a list.
    numbered: HashMap<String, (usize, Range<usize>)>,
}

/// Returns the leaves that no later part overrides, or a fault with the index of its part.
pub(super) fn merge(mut parts: Vec<Vec<Leaf>>) -> Result<Vec<Vec<Leaf>>, (usize, Fault)> {
    if parts.len() == 1 {
        return Ok(parts);
    }
    let mut later = LaterKeys::default();
    for (index, part) in parts.iter_mut().enumerate().rev() {
        let names: Vec<String> = part.iter().map(|leaf| property_name(&leaf.path)).collect();
        let stays: Vec<bool> = names.iter().map(|name| !later.overrides(name)).collect();
        for (name, _) in names.iter().zip(&stays).filter(|(_, stays)| **stays) {
            later.check_pieces(name)?;
        }
        for (name, leaf) in names.into_iter().zip(part.iter()) {
            later.add(name, index, &leaf.at);
        }
        let mut stays = stays.into_iter();
        part.retain(|_| stays.next() == Some(true));
    }
    Ok(parts)
}

impl LaterKeys {
    /// A text replaces a list too, and the reverse: Spring reads `a,b` and the empty text as lists.
    fn overrides(&self, name: &str) -> bool {
        let is_set = |name: &str| self.names.contains(name) || self.lists.contains(name);
        is_set(name) || indexes(name).any(|(list, _)| is_set(list))
    }

    /// Refuses later items without an item 0 for a list that `name` begins: Spring would fail to bind them.
    fn check_pieces(&self, name: &str) -> Result<(), (usize, Fault)> {
        let mut lists = indexes(name).filter(|(_, index)| *index == "0");
        match lists.find_map(|(list, _)| self.numbered.get_key_value(list)) {
            None => Ok(()),
            Some((list, (part, at))) => {
                let fault =
                    Fault::ambiguous(format!("this key sets only part of the list {list}"), at.clone());
                let help = "a later list replaces the earlier list: specify all items, starting at [0]";
                Err((*part, fault.with_help(help)))
            }
        }
    }

    fn add(&mut self, name: String, part: usize, at: &Range<usize>) {
        for (list, index) in indexes(&name) {
            if index == "0" {
                self.lists.insert(list.to_owned());
            } else if !self.lists.contains(list) {
                self.numbered.insert(list.to_owned(), (part, at.clone()));
            }
        }
        self.names.insert(name);
    }
}
