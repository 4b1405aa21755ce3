//! Znode paths, and the validation of znode names.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de};

use crate::strings::withhold::public_types;
use crate::unprintable;

/// The top-level nodes that no tree file may define and no import may write.
pub const RESERVED_ROOTS: [&str; 7] = [
    "zookeeper",
    // Reserved by ClickHouse Keeper.
    "keeper",
    "treekeeper",
    "hosts",
    "ZktoolsLocks",
    "hosts-lock",
    "agent-locks",
];

/// Why a name or a path is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PathError {
    /// A path that does not begin with `/`.
    #[error("path does not start with /")]
    NotAbsolute,
    /// An empty part, as in `/a//b` or `/a/`.
    #[error("a name in the path is empty")]
    EmptyName,
    /// `.` or `..` as a name.
    #[error("{0:?} is not a valid znode name")]
    RelativeName(String),
    /// A character that servers refuse, or that could deceive a reader of the path.
    #[error("character U+{0:04X} is not allowed in a znode name")]
    Character(u32),
}

/// Checks that a server accepts `name` as one component of a path, and that a person can read it.
///
/// This refuses the names that Apache ZooKeeper's PathUtils refuses (empty, `.`, `..`, U+0000-001F, U+007F-009F,
/// U+D800-F8FF and so every character above U+FFFF, U+FFF0-FFFF), and also characters that reorder text or are
/// invisible ([`unprintable`]).
pub fn check_name(name: &str) -> Result<(), PathError> {
    check_name_for(name, |character| {
        refused_by_servers(character) || unprintable(character)
    })
}

fn check_name_for(name: &str, is_refused: impl Fn(char) -> bool) -> Result<(), PathError> {
    match name {
        "" => return Err(PathError::EmptyName),
        "." | ".." => return Err(PathError::RelativeName(name.to_owned())),
        _ => {}
    }
    if name.bytes().all(|byte| matches!(byte, 0x20..=0x7E)) {
        return Ok(());
    }
    match name.chars().find(|character| is_refused(*character)) {
        Some(character) => Err(PathError::Character(u32::from(character))),
        None => Ok(()),
    }
}

fn refused_by_servers(character: char) -> bool {
    matches!(u32::from(character), 0..=0x1F | 0x7F..=0x9F | 0xD800..=0xF8FF | 0xFFF0..)
}

/// The absolute path of a znode; the root is `/`.
///
/// The order is that of a depth-first walk: a node comes before its descendants, and those before its next sibling.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, JsonSchema)]
#[schemars(with = "String")]
pub struct ZnodePath(Box<str>);

public_types!(ZnodePath);

impl ZnodePath {
    /// Returns the root.
    pub fn root() -> ZnodePath {
        ZnodePath("/".into())
    }

    /// Parses a path that a server would accept; a trailing slash is refused.
    ///
    /// Paths from a server are not checked for deceptive characters: see [`ZnodePath::join`].
    pub fn parse(text: &str) -> Result<ZnodePath, PathError> {
        ZnodePath::checked(text, check_name)
    }

    /// Parses a path for read-only use: a server must accept it, but deceptive characters are allowed.
    pub fn parse_live(text: &str) -> Result<ZnodePath, PathError> {
        ZnodePath::checked(text, |name| check_name_for(name, refused_by_servers))
    }

    fn checked(text: &str, check: impl Fn(&str) -> Result<(), PathError>) -> Result<ZnodePath, PathError> {
        if text == "/" {
            return Ok(ZnodePath::root());
        }
        let rest = text.strip_prefix('/').ok_or(PathError::NotAbsolute)?;
        rest.split('/').try_for_each(check)?;
        Ok(ZnodePath(text.into()))
    }

    /// Parses a path that came from a server, allowing any name that a live znode can have.
    pub fn of_server(text: &str) -> Option<ZnodePath> {
        let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains('\0');
        let is_path = text == "/"
            || text
                .strip_prefix('/')
                .is_some_and(|rest| rest.split('/').all(is_name));
        is_path.then(|| ZnodePath(text.into()))
    }

    /// Returns a path that is hard-coded in the program.
    pub fn fixed(path: &'static str) -> ZnodePath {
        debug_assert!(ZnodePath::parse(path).is_ok(), "a constant is a path");
        ZnodePath(path.into())
    }

    /// Wraps a path that a tree has built from its names, without validation.
    pub fn spelled(text: &str) -> ZnodePath {
        ZnodePath(text.into())
    }

    /// Returns the child called `name`; the name is not validated.
    pub fn join(&self, name: &str) -> ZnodePath {
        let above = if self.is_root() { "" } else { self.as_str() };
        // One allocation of the right size: plans have a million paths.
        ZnodePath([above, "/", name].concat().into())
    }

    /// Returns the parent; `None` for the root.
    pub fn parent(&self) -> Option<ZnodePath> {
        if self.is_root() {
            return None;
        }
        match self.0.rfind('/') {
            Some(0) | None => Some(ZnodePath::root()),
            Some(end) => Some(ZnodePath(self.0[..end].into())),
        }
    }

    /// Returns the parent, its parent and so on, up to and including the root.
    pub fn ancestors(&self) -> impl Iterator<Item = ZnodePath> + use<> {
        std::iter::successors(self.parent(), ZnodePath::parent)
    }

    /// Returns this path, and then its ancestors.
    pub fn and_ancestors(&self) -> impl Iterator<Item = ZnodePath> + use<> {
        std::iter::successors(Some(self.clone()), ZnodePath::parent)
    }

    /// Returns the parts in order; none for the root.
    pub fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.0.split('/').filter(|name| !name.is_empty())
    }

    /// Returns the ancestors except the root, and the path itself, topmost first and each without the leading slash.
    /// These are the possible names of its managed root.
    pub fn prefixes(&self) -> impl DoubleEndedIterator<Item = &str> {
        let text = &self.0[1..];
        let whole = (!text.is_empty()).then_some(text.len());
        let ends = text.match_indices('/').map(|(end, _)| end).chain(whole);
        ends.map(|end| &text[..end])
    }

    /// Returns the last part; empty for the root.
    pub fn name(&self) -> &str {
        self.names().next_back().unwrap_or("")
    }

    /// Returns whether this is `/`.
    pub fn is_root(&self) -> bool {
        &*self.0 == "/"
    }

    /// Returns whether this is `other` or below it.
    pub fn is_within(&self, other: &ZnodePath) -> bool {
        other.is_root()
            || self
                .0
                .strip_prefix(&*other.0)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Returns whether the path is in one of [`RESERVED_ROOTS`].
    pub fn is_reserved(&self) -> bool {
        self.names()
            .next()
            .is_some_and(|root| RESERVED_ROOTS.contains(&root))
    }

    /// Returns the path as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Ord for ZnodePath {
    /// Orders name by name, so that a znode's descendants come right after it: a slash is less than any other byte.
    fn cmp(&self, other: &ZnodePath) -> std::cmp::Ordering {
        let left = self.0.as_bytes();
        let right = other.0.as_bytes();
        let differ = left.iter().zip(right).position(|(left, right)| left != right);
        let place = differ.unwrap_or(left.len().min(right.len()));
        let rank = |path: &[u8]| path.get(place).map(|byte| (*byte != b'/', *byte));
        rank(left).cmp(&rank(right))
    }
}

impl PartialOrd for ZnodePath {
    fn partial_cmp(&self, other: &ZnodePath) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<'de> Deserialize<'de> for ZnodePath {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ZnodePath, D::Error> {
        let text = String::deserialize(deserializer)?;
        // Our own records name live znodes, whose names a tree file need not allow.
        let path = ZnodePath::of_server(&text);
        path.map_or_else(|| ZnodePath::parse(&text), Ok)
            .map_err(de::Error::custom)
    }
}

impl fmt::Display for ZnodePath {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl fmt::Debug for ZnodePath {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_lists_each_ancestor_and_the_path_itself() {
        let of = |text| {
            let path = ZnodePath::parse(text).unwrap();
            path.prefixes().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(of("/"), "");
        assert_eq!(of("/a"), "a");
        assert_eq!(of("/a/bc/d"), "a a/bc a/bc/d");
    }

    #[test]
    fn paths_are_ordered_by_component() {
        let names = [
            "", "/a", "/a/b", "/a/b/c", "/a-b", "/a!", "/a/!", "/aa", "/b", "/a/é", "/é/a", "/a0/b",
        ];
        let paths = names.map(|name| ZnodePath::parse(if name.is_empty() { "/" } else { name }).unwrap());
        for left in &paths {
            for right in &paths {
                let by_names = left.names().cmp(right.names());
                assert_eq!(left.cmp(right), by_names, "{left} {right}");
            }
        }
    }

    #[test]
    fn names_that_zookeeper_forbids_are_rejected() {
        for name in [
            "",
            ".",
            "..",
            "\u{1}",
            "\u{7f}",
            "\u{9f}",
            "\u{e000}",
            "\u{f8ff}",
            "\u{fff0}",
            "\u{1F600}",
        ] {
            assert!(check_name(name).is_err(), "{name:?}");
        }
        for name in [
            "a", "...", ".x", "a b", "%", "\u{a0}", "\u{65e5}", "\u{f900}", "host:80",
        ] {
            assert_eq!(check_name(name), Ok(()), "{name:?}");
        }
    }

    #[test]
    fn paths_sort_in_depth_first_order() {
        let mut paths: Vec<_> = ["/a.b", "/a", "/a/b", "/a b"]
            .map(|text| ZnodePath::parse(text).unwrap())
            .into();
        paths.sort();
        assert_eq!(
            paths.iter().map(ZnodePath::as_str).collect::<Vec<_>>(),
            ["/a", "/a/b", "/a b", "/a.b"]
        );
    }

    #[test]
    fn is_within_compares_whole_path_components() {
        let path = |text| ZnodePath::parse(text).unwrap();
        assert!(path("/a/b").is_within(&path("/a")));
        assert!(!path("/ab").is_within(&path("/a")));
    }
}
