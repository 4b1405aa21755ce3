//! Findings about the files of a valid commit, and which of them another commit has too.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::code::Code;
use crate::{SharedBytes, ZnodePath};

/// A finding about a file. It blocks the commit that introduces it if [`Code::is_misreading`] says so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileFinding {
    pub code: Code,
    /// The place, the cause and the cure in one line; safe to print.
    pub message: String,
    pub affects: Affected,
    pub fingerprint: Fingerprint,
}

/// The data that a finding makes wrong.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Affected {
    Znode(ZnodePath),
    Subtree(ZnodePath),
    /// No written data shows the finding, as with a wildcard or a dropped document.
    Commit,
}

/// The identity of a finding across commits, whatever its line. It is never printed or stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint {
    in_place: u64,
    moved: u64,
}

impl Fingerprint {
    /// Returns the identity from the parts that stay equal if the finding stays in its place, and if it moves.
    pub fn new(in_place: impl Hash, moved: impl Hash) -> Fingerprint {
        Fingerprint {
            in_place: hash(in_place),
            moved: hash(moved),
        }
    }
}

impl FileFinding {
    /// Returns for each of `ours` whether it is missing from `earlier`. An earlier finding excuses only one of ours.
    pub fn are_new(ours: &[FileFinding], earlier: &[FileFinding]) -> Vec<bool> {
        let parts: [fn(Fingerprint) -> u64; 2] = [|it| it.in_place, |it| it.moved];
        let mut is_new = vec![true; ours.len()];
        let mut unmatched = Vec::from_iter(earlier);
        for part in parts {
            let key = |finding: &FileFinding| (finding.code, part(finding.fingerprint));
            let mut by_key = HashMap::<_, Vec<&FileFinding>>::new();
            for finding in unmatched {
                by_key.entry(key(finding)).or_default().push(finding);
            }
            for (finding, is_new) in ours.iter().zip(&mut is_new).filter(|(_, is_new)| **is_new) {
                *is_new = by_key.get_mut(&key(finding)).and_then(Vec::pop).is_none();
            }
            unmatched = by_key.into_values().flatten().collect();
        }
        is_new
    }
}

impl Affected {
    /// Returns the znode, or the top of the subtree.
    pub fn path(&self) -> Option<&ZnodePath> {
        match self {
            Affected::Znode(path) | Affected::Subtree(path) => Some(path),
            Affected::Commit => None,
        }
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A problem at one place in the data of a znode, before its secrets are masked.
pub struct ContentFault {
    pub code: Code,
    pub path: ZnodePath,
    pub data: SharedBytes,
    /// The offset of the problem in `data`.
    pub at: usize,
    /// A predicate, whose subject is the znode.
    pub problem: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(places: &[(&str, &str)]) -> Vec<FileFinding> {
        let finding = |(place, text): &(&str, &str)| FileFinding {
            code: Code::CONFLICT_IN_DATA,
            message: String::new(),
            affects: Affected::Commit,
            fingerprint: Fingerprint::new(place, text),
        };
        places.iter().map(finding).collect()
    }

    #[test]
    fn edited_and_moved_findings_are_old_but_copies_are_new() {
        let earlier = findings(&[("a", "one"), ("b", "two")]);
        let ours = findings(&[("copy", "one"), ("a", "edited"), ("moved", "two"), ("c", "three")]);
        assert_eq!(FileFinding::are_new(&ours, &earlier), [true, false, false, true]);
    }
}
