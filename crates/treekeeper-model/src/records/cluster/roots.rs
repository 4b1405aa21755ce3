//! The node at [`super::ROOTS_PATH`]: the names of the managed roots, and of those that earlier commits had.
//!
//! Every command reads this znode, which may list tens of thousands of roots, and a sync with nothing to do needs none
//! of them. So data in the usual form are only validated when read, and converted to a set on first use.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{check_name, json};

/// The paths of managed roots without their first slash, as a set. A clone shares them.
#[derive(Clone, Default)]
pub struct RootNames(Arc<Names>);

#[derive(Default)]
struct Names {
    /// The source of the set, unless the set was given: quoted names, separated by commas.
    list: String,
    set: OnceLock<BTreeSet<String>>,
}

impl RootNames {
    /// Parses the inside of a JSON array, if every element is a valid root that needs no JSON escapes.
    fn of_plain(list: &str) -> Option<RootNames> {
        let is_plain = |name: &str| json::is_plain(name.as_bytes()) && is_root(name);
        let is_valid = entries(list).all(|name| name.is_some_and(is_plain));
        is_valid.then(|| {
            RootNames(Arc::new(Names {
                list: list.to_owned(),
                set: OnceLock::new(),
            }))
        })
    }
}

/// Splits a list at commas and removes the quotes; `None` for an unquoted entry, such as a part of a name with a comma.
fn entries(list: &str) -> impl Iterator<Item = Option<&str>> {
    list.split(',')
        .map(|entry| entry.strip_prefix('"')?.strip_suffix('"'))
}

impl Deref for RootNames {
    type Target = BTreeSet<String>;

    fn deref(&self) -> &BTreeSet<String> {
        let Names { list, set } = &*self.0;
        set.get_or_init(|| entries(list).flatten().map(str::to_owned).collect())
    }
}

impl FromIterator<String> for RootNames {
    fn from_iter<I: IntoIterator<Item = String>>(names: I) -> RootNames {
        RootNames(Arc::new(Names {
            list: String::new(),
            set: OnceLock::from(BTreeSet::from_iter(names)),
        }))
    }
}

impl PartialEq for RootNames {
    fn eq(&self, other: &RootNames) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || **self == **other
    }
}

impl Eq for RootNames {}

impl fmt::Debug for RootNames {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(formatter)
    }
}

/// The parsed content of the znode.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Roots {
    pub(super) roots: RootNames,
    pub(super) orphans: BTreeSet<String>,
    /// The number of distinct entries that are not valid znode paths.
    pub(super) odd: usize,
}

/// The node as JSON.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Lists<T> {
    roots: T,
    orphans: T,
}

impl Roots {
    /// Reads the node's data.
    pub(super) fn read(data: &[u8]) -> serde_json::Result<Roots> {
        Roots::usual(data).map_or_else(|| Roots::any(data), Ok)
    }

    /// Parses the output of [`to_bytes`] for the case that there are no orphans and no name needs escapes.
    fn usual(data: &[u8]) -> Option<Roots> {
        let text = std::str::from_utf8(data).ok()?;
        let list = text
            .strip_prefix(r#"{"roots":["#)?
            .strip_suffix(r#"],"orphans":[]}"#)?;
        Some(Roots {
            roots: RootNames::of_plain(list)?,
            ..Roots::default()
        })
    }

    fn any(data: &[u8]) -> serde_json::Result<Roots> {
        let lists: Lists<Vec<Value>> = serde_json::from_slice(data)?;
        let sorted = |list: Vec<Value>| -> (BTreeSet<String>, BTreeSet<String>) {
            let name = |entry| match entry {
                Value::String(name) => name,
                // No znode has this name either.
                _ => String::new(),
            };
            list.into_iter().map(name).partition(|name| is_root(name))
        };
        let (roots, odd_roots) = sorted(lists.roots);
        let (orphans, odd_orphans) = sorted(lists.orphans);
        Ok(Roots {
            roots: roots.into_iter().collect(),
            orphans,
            odd: odd_roots.len() + odd_orphans.len(),
        })
    }
}

/// Returns whether a znode can have this path, without its first slash; nearly all are one name.
fn is_root(name: &str) -> bool {
    match memchr::memchr(b'/', name.as_bytes()) {
        Some(_) => name.split('/').all(|part| check_name(part).is_ok()),
        None => check_name(name).is_ok(),
    }
}

/// Returns the node's data.
pub(super) fn to_bytes(roots: &BTreeSet<String>, orphans: &BTreeSet<String>) -> Vec<u8> {
    serde_json::to_vec(&Lists { roots, orphans }).unwrap_or_else(|_| unreachable!("names are plain JSON"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn root_names_are_parsed_lazily() {
        let names = BTreeSet::from(["a", "b c", "d/e"].map(str::to_owned));
        let read = Roots::read(&to_bytes(&names, &BTreeSet::new())).unwrap();
        assert!(read.roots.0.set.get().is_none());
        assert_eq!(*read.roots, names);
    }

    proptest! {
        #[test]
        fn fast_path_parser_agrees_with_the_json_parser(entries in prop::collection::vec(r#""[ab]{1,2}"|"[a./,"\\ é\]]{0,3}"|[a1",]{0,2}"#, 0..4)) {
            let data = format!(r#"{{"roots":[{}],"orphans":[]}}"#, entries.join(","));
            prop_assert_eq!(Roots::read(data.as_bytes()).ok(), Roots::any(data.as_bytes()).ok());
        }
    }
}
