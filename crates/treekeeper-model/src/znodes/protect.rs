//! Protected znodes, which are never deleted: path globs, and the source of each glob.
//!
//! `plan` finds the deletions that the globs forbid.

use std::collections::BTreeSet;

use strum::Display;

use crate::{NodeId, Tree, ZnodePath};

/// The maximum number of globs in one list.
pub const GLOBS_MAX: usize = 100;
/// The maximum size of a glob.
pub(crate) const GLOB_BYTES_MAX: usize = 1_024;
/// The maximum total size of a list's globs: the state holds them, and is written with every batch.
pub const LIST_BYTES_MAX: usize = 16 * 1_024;
/// The name that matches any number of names, also none.
pub(crate) const ANY_DEPTH: &str = "**";

/// A pattern of paths: `*` matches any characters within one name, `**` any number of names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Glob(Box<str>);

/// Why a glob is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GlobError {
    /// The glob does not begin with a slash.
    #[error("a glob must begin with a slash, such as /roles/**")]
    NotAbsolute,
    /// The glob contains an empty name.
    #[error("a glob cannot have an empty segment or a trailing slash")]
    EmptyName,
    /// `**` is only a part of a name.
    #[error("** must be a whole segment, as in /roles/**")]
    PartOfAName,
    /// The glob is too long.
    #[error("a glob is limited to {GLOB_BYTES_MAX} bytes")]
    TooLong,
}

impl Glob {
    /// Parses a glob.
    ///
    /// # Errors
    /// Why the glob is invalid.
    pub fn parse(text: &str) -> Result<Glob, GlobError> {
        if text.len() > GLOB_BYTES_MAX {
            return Err(GlobError::TooLong);
        }
        let names = text.strip_prefix('/').ok_or(GlobError::NotAbsolute)?;
        for name in names.split('/') {
            if name.is_empty() {
                return Err(GlobError::EmptyName);
            }
            if name.contains(ANY_DEPTH) && name != ANY_DEPTH {
                return Err(GlobError::PartOfAName);
            }
        }
        Ok(Glob(text.into()))
    }

    /// Returns the glob as it was written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the deepest znode that all of its matches are at or below.
    pub fn prefix(&self) -> ZnodePath {
        let names = self.0[1..].split('/').take_while(|name| !name.contains('*'));
        names.fold(ZnodePath::root(), |path, name| path.join(name))
    }

    /// Returns whether the glob matches a path.
    pub fn matches(&self, path: &ZnodePath) -> bool {
        self.matches_names(path.names())
    }

    /// Returns whether the glob can match `top`, a znode below it, or one of its ancestors.
    pub fn overlaps(&self, top: &ZnodePath) -> bool {
        let fixed = self.0[1..].split('/').take_while(|part| *part != ANY_DEPTH);
        fixed
            .zip(top.names())
            .all(|(part, name)| name_matches(part.as_bytes(), name.as_bytes()))
    }

    /// Returns the matching nodes of a tree, without visiting nodes that cannot match.
    pub fn find<T>(&self, tree: &Tree<T>) -> Vec<NodeId> {
        let mut found = vec![tree.root()];
        for part in self.0[1..].split('/') {
            let above = found.iter().copied();
            found = if part == ANY_DEPTH {
                let starts: BTreeSet<NodeId> = above.collect();
                let mut next = 0;
                while let Some(id) = found.get(next).copied() {
                    found.extend(tree.children(id).filter(|child| !starts.contains(child)));
                    next += 1;
                }
                found
            } else if part.contains('*') {
                let is_match = |id: &NodeId| name_matches(part.as_bytes(), tree.name(*id).as_bytes());
                above.flat_map(|id| tree.children(id)).filter(is_match).collect()
            } else {
                above.filter_map(|id| tree.child(id, part)).collect()
            };
        }
        found
    }

    /// Returns the matching nodes among `nodes`; `None` stands for all nodes.
    pub fn find_among<T>(&self, tree: &Tree<T>, nodes: Option<&[NodeId]>) -> Vec<NodeId> {
        let Some(nodes) = nodes else {
            return self.find(tree);
        };
        nodes
            .iter()
            .copied()
            .filter(|id| self.matches(&tree.path(*id)))
            .collect()
    }

    /// Returns whether the glob matches any node below the root that `counts`; stops at the first match.
    pub fn matches_any<T>(&self, tree: &Tree<T>, counts: impl Fn(NodeId) -> bool) -> bool {
        let parts: Vec<&str> = self.0[1..].split('/').collect();
        let mut stack = vec![(tree.children(tree.root()), start(&parts))];
        while let Some((children, reached)) = stack.last_mut() {
            let Some(child) = children.next() else {
                stack.pop();
                continue;
            };
            let reached = step(&parts, reached, tree.name(child));
            if reached[parts.len()] && counts(child) {
                return true;
            }
            if reached[..parts.len()].contains(&true) {
                stack.push((tree.children(child), reached));
            }
        }
        false
    }

    /// Returns whether the glob matches the path that consists of these names.
    pub(crate) fn matches_names<'a>(&self, names: impl Iterator<Item = &'a str>) -> bool {
        let parts: Vec<&str> = self.0[1..].split('/').collect();
        names.fold(start(&parts), |reached, name| step(&parts, &reached, name))[parts.len()]
    }
}

/// Returns which prefixes of a pattern match the empty path.
fn start(parts: &[&str]) -> Vec<bool> {
    let mut reached = vec![false; parts.len() + 1];
    reached[0] = true;
    pass_over(parts, &mut reached);
    reached
}

/// Returns which prefixes of a pattern match after one more name.
fn step(parts: &[&str], reached: &[bool], name: &str) -> Vec<bool> {
    let mut next = vec![false; parts.len() + 1];
    for (place, part) in parts.iter().enumerate().filter(|(place, _)| reached[*place]) {
        if *part == ANY_DEPTH {
            next[place] = true;
        } else if name_matches(part.as_bytes(), name.as_bytes()) {
            next[place + 1] = true;
        }
    }
    pass_over(parts, &mut next);
    next
}

/// Lets each `**` that is reached match no name at all.
fn pass_over(parts: &[&str], reached: &mut [bool]) {
    for (place, part) in parts.iter().enumerate() {
        reached[place + 1] |= reached[place] && *part == ANY_DEPTH;
    }
}

/// Matches one name; every `*` is tried as short as possible first, and the last one grows.
pub fn name_matches(pattern: &[u8], name: &[u8]) -> bool {
    let mut at = 0;
    let mut from = 0;
    let mut star: Option<(usize, usize)> = None;
    while from < name.len() {
        if pattern.get(at) == Some(&b'*') {
            star = Some((at, from));
            at += 1;
        } else if pattern.get(at) == Some(&name[from]) {
            at += 1;
            from += 1;
        } else if let Some((place, matched)) = star {
            star = Some((place, matched + 1));
            at = place + 1;
            from = matched + 1;
        } else {
            return false;
        }
    }
    pattern[at..].iter().all(|byte| *byte == b'*')
}

/// The source of a protection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Display)]
pub enum ProtectedBy {
    /// `protect` of `[delete]` in the configuration of the machine that syncs.
    #[strum(to_string = "in [delete] of the machine configuration")]
    Configuration,
    /// The repository's own `treekeeper.toml` at the commit that is to be deployed.
    #[strum(to_string = "in the repository file")]
    Repository,
    /// The cluster's state, which records the protections of the last applied commit.
    #[strum(to_string = "since the deployed commit")]
    Cluster,
}

/// A protecting glob and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protection {
    pub glob: Glob,
    pub protected_by: ProtectedBy,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matched(glob: &str, paths: &[&'static str]) -> Vec<&'static str> {
        let glob = Glob::parse(glob).unwrap();
        let is_matched = |text: &&&str| glob.matches(&ZnodePath::parse(text).unwrap());
        paths.iter().filter(is_matched).copied().collect()
    }

    #[test]
    fn double_star_matches_any_number_of_components() {
        let paths = [
            "/roles",
            "/roles/a",
            "/roles/a/b",
            "/role",
            "/x/roles",
            "/x/roles/a",
        ];
        assert_eq!(matched("/roles/**", &paths), ["/roles", "/roles/a", "/roles/a/b"]);
        assert_eq!(matched("/**/roles", &paths), ["/roles", "/x/roles"]);
        assert_eq!(
            matched("/**/roles/**", &paths),
            ["/roles", "/roles/a", "/roles/a/b", "/x/roles", "/x/roles/a"]
        );
        assert_eq!(matched("/**", &paths), paths);
        assert_eq!(matched("/roles/**/b", &paths), ["/roles/a/b"]);
        assert_eq!(matched("/roles", &paths), ["/roles"]);
    }

    #[test]
    fn single_star_matches_within_one_component() {
        let paths = ["/a", "/ab", "/abc", "/a/b", "/b", "/aXbXc", "/abb"];
        assert_eq!(matched("/a*", &paths), ["/a", "/ab", "/abc", "/aXbXc", "/abb"]);
        assert_eq!(
            matched("/*", &paths),
            ["/a", "/ab", "/abc", "/b", "/aXbXc", "/abb"]
        );
        assert_eq!(matched("/*/*", &paths), ["/a/b"]);
        assert_eq!(matched("/a*b*c", &paths), ["/abc", "/aXbXc"]);
        assert_eq!(matched("/*b", &paths), ["/ab", "/b", "/abb"]);
        assert_eq!(matched("/a*c*", &paths), ["/abc", "/aXbXc"]);
    }

    #[test]
    fn invalid_globs_are_rejected() {
        let wrong = |text: &str| Glob::parse(text).unwrap_err();
        assert_eq!(wrong("roles/**"), GlobError::NotAbsolute);
        assert_eq!(wrong(""), GlobError::NotAbsolute);
        for text in ["/", "/a/", "//a", "/a//b"] {
            assert_eq!(wrong(text), GlobError::EmptyName, "{text}");
        }
        for text in ["/a**", "/***", "/a/**b"] {
            assert_eq!(wrong(text), GlobError::PartOfAName, "{text}");
        }
        assert_eq!(
            wrong(&format!("/{}", "x".repeat(GLOB_BYTES_MAX))),
            GlobError::TooLong
        );
        assert!(Glob::parse(&format!("/{}", "x".repeat(GLOB_BYTES_MAX - 1))).is_ok());
    }

    #[test]
    fn glob_with_many_stars_avoids_exponential_backtracking() {
        let glob = Glob::parse(&format!("/{}b", "a*".repeat(200))).unwrap();
        let path = ZnodePath::parse(&format!("/{}", "a".repeat(900))).unwrap();
        assert!(!glob.matches(&path));
    }
}
