//! Resolves symbolic links and property links like zc.zk, using the znodes that have been read so far
//! (docs/reference/tree-format.md, "Links").
//!
//! The resolver does no I/O: it returns the next znode to read, and the caller reads it and retries.

use std::collections::BTreeMap;

use crate::{Properties, Text, Value, ZnodePath};

/// The maximum number of links that one lookup may follow.
pub(crate) const HOPS_MAX: usize = 200;

/// The maximum recursion depth. Each name of a path and each link is one level; a path of 1,024 bytes has at most 512
/// names.
const STEPS_MAX: usize = 600;

/// Why a path or a property cannot be resolved.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// The node must be read first; never shown to a person.
    #[error("{0} has not been read")]
    Need(ZnodePath),
    /// The path names neither a znode nor a link.
    #[error("there is no znode {path}{}", because(path, missing, link.as_deref()))]
    NoNode {
        /// The requested path, without `.` and `..`.
        path: String,
        /// The first znode on the way that does not exist.
        missing: String,
        /// The last link that was followed, and its target.
        link: Option<Box<(String, String)>>,
    },
    /// The links form a cycle.
    #[error("circular links: {}", .0.join(" -> "))]
    LinkLoop(Vec<String>),
    /// A dangling property link.
    #[error("the property link {key:?} cannot be followed")]
    BadPropertyLink {
        /// The link's key, ` =>` included.
        key: String,
        #[source]
        cause: Box<LinkError>,
    },
    /// The node has no such property.
    #[error("there is no property {0:?}")]
    NoKey(String),
    /// The path goes above the root.
    #[error("the path {0} points above the root")]
    AboveRoot(String),
}

impl LinkError {
    /// Returns the error for a path without links on its way.
    fn no_node(path: impl Into<String>) -> LinkError {
        let path = path.into();
        LinkError::NoNode {
            missing: path.clone(),
            path,
            link: None,
        }
    }
}

/// Returns the end of a message that names the missing znode or the dangling link; empty if only `path` is missing.
fn because(path: &str, missing: &str, link: Option<&(String, String)>) -> String {
    let Some((from, to)) = link else {
        return if missing == path {
            String::new()
        } else {
            format!(": {missing} does not exist")
        };
    };
    let leads = if from == path {
        format!(": the path links to {to}")
    } else {
        format!(": the link {from} points to {to}")
    };
    if missing == to {
        format!("{leads}, which does not exist")
    } else {
        format!("{leads}, and {missing} does not exist")
    }
}

/// The znodes that have been read so far: whether each exists, and its properties.
#[derive(Clone, Debug, Default)]
pub struct KnownZnodes {
    /// Keyed by the path as text, because `ZnodePath` compares name by name, which is slower.
    nodes: BTreeMap<Box<str>, Option<Properties>>,
}

impl KnownZnodes {
    /// Records the result of reading a znode: its properties, or `None` if it does not exist.
    pub fn learn(&mut self, path: ZnodePath, properties: Option<Properties>) {
        self.nodes.insert(path.as_str().into(), properties);
    }

    /// Returns whether one of these znodes was read.
    pub fn has_any_of(&self, paths: &crate::SecretPaths) -> bool {
        let mut read = self.nodes.keys().filter_map(|path| ZnodePath::of_server(path));
        !paths.is_empty() && read.any(|path| paths.has(&path))
    }

    /// Returns the properties of a node that must exist.
    pub fn properties(&self, path: &ZnodePath) -> Result<&Properties, LinkError> {
        match self.nodes.get(path.as_str()) {
            Some(Some(properties)) => Ok(properties),
            Some(None) => Err(LinkError::no_node(path.as_str())),
            None => Err(LinkError::Need(path.clone())),
        }
    }

    /// Returns the properties of the node, `None` if it doesn't exist.
    fn node(&self, path: &str) -> Result<Option<&Properties>, LinkError> {
        let node = znode(path)?;
        match self.nodes.get(node.as_str()) {
            Some(known) => Ok(known.as_ref()),
            None => Err(LinkError::Need(node)),
        }
    }
}

/// The znode that a path resolves to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedPath {
    /// The path as zc.zk spells it: it may hold `//`, end in `/`, or be empty for the root.
    pub spelled: String,
    /// The normalized path of the znode.
    pub node: ZnodePath,
}

/// Returns the node that `path` leads to, following symbolic links.
///
/// `.` and `..` are removed first, textually, so `..` ignores the targets of links. A znode hides a link with the same
/// name.
pub fn resolve(path: &str, known: &KnownZnodes) -> Result<ResolvedPath, LinkError> {
    let spelled = Walk {
        known,
        hops: HOPS_MAX,
        steps: 0,
    }
    .resolve(path, &[])?;
    let node = znode(&spelled)?;
    Ok(ResolvedPath { spelled, node })
}

/// Returns the value of the property `key` of the node that `path` leads to, following property links.
pub fn property(path: &str, key: &str, known: &KnownZnodes) -> Result<Value, LinkError> {
    let mut walk = Walk {
        known,
        hops: HOPS_MAX,
        steps: 0,
    };
    let resolved = walk.resolve(path, &[])?;
    walk.property(&resolved, path, key, &[])
}

/// The maximum size of a link's target path, dots included; a server's own limit is lower.
const PATH_BYTES_MAX: usize = 4_096;

struct Walk<'a> {
    known: &'a KnownZnodes,
    hops: usize,
    steps: usize,
}

impl Walk<'_> {
    fn resolve(&mut self, path: &str, seen: &[String]) -> Result<String, LinkError> {
        if path.len() > PATH_BYTES_MAX {
            let start: String = path.chars().take(40).collect();
            return Err(LinkError::no_node(format!("{start}...")));
        }
        let path = without_dots(path);
        if self.known.node(&path)?.is_some() {
            return Ok(path);
        }
        if seen.contains(&path) || self.hops == 0 || self.steps == STEPS_MAX {
            return Err(LinkError::LinkLoop(with(seen, path)));
        }
        self.steps += 1;
        let found = self.follow(&path, seen);
        self.steps -= 1;
        found.map_err(|error| match error {
            LinkError::NoNode { missing, link, .. } => LinkError::NoNode { path, missing, link },
            other => other,
        })
    }

    /// Resolves the parent of `path`, which does not exist, and then the link of the last name.
    fn follow(&mut self, path: &str, seen: &[String]) -> Result<String, LinkError> {
        let (parent, name) = path.rsplit_once('/').ok_or_else(|| LinkError::no_node(path))?;
        let parent = self.resolve(parent, seen)?;
        let real = format!("{parent}/{name}");
        if self.known.node(&real)?.is_some() {
            return Ok(real);
        }

        let no_node = || LinkError::no_node(real.as_str());
        let properties = self.known.node(&parent)?.ok_or_else(no_node)?;
        // A symbolic link is stored in its parent, as a property called `NAME ->`.
        let target = match properties.get(&format!("{name} ->")) {
            Some(Value::String(target)) if !target.is_empty() => target.to_str_lossy().into_owned(),
            _ => return Err(no_node()),
        };
        let target = if target.starts_with('/') {
            target
        } else {
            format!("{parent}/{target}")
        };

        // `resolve` fails when the budget of links is used up, or when it meets a path in `seen` again.
        self.hops = self.hops.saturating_sub(1);
        let found = self.resolve(&target, &with(seen, path.to_owned()));
        found.map_err(|error| match error {
            // Name the innermost link that leads to the missing znode.
            LinkError::NoNode {
                path: to,
                missing,
                link: None,
            } => LinkError::NoNode {
                link: Some(Box::new((path.to_owned(), to.clone()))),
                path: to,
                missing,
            },
            other => other,
        })
    }

    /// Returns the property of the node at `resolved`; targets of links are relative to `requested`.
    fn property(
        &mut self,
        resolved: &str,
        requested: &str,
        key: &str,
        seen: &[String],
    ) -> Result<Value, LinkError> {
        let properties = self
            .known
            .node(resolved)?
            .ok_or_else(|| LinkError::no_node(resolved))?;
        if let Some(value) = properties.get(key) {
            return Ok(value.clone());
        }

        // A property link is stored as a property called `KEY =>`.
        let link_key = format!("{key} =>");
        let no_key = || LinkError::NoKey(key.to_owned());
        let link = properties.get(&link_key).ok_or_else(no_key)?;
        let value = match link {
            Value::String(link) => self.linked_property(link, requested, key, seen),
            _ => Err(no_key()),
        };
        value.map_err(|error| match error {
            // A request to read another znode is not a fault of the link.
            need @ LinkError::Need(_) => need,
            cause => LinkError::BadPropertyLink {
                key: link_key,
                cause: Box::new(cause),
            },
        })
    }

    /// Follows a property link, which is a path and optionally the name of a property there.
    fn linked_property(
        &mut self,
        link: &Text,
        requested: &str,
        key: &str,
        seen: &[String],
    ) -> Result<Value, LinkError> {
        let link = link.to_str_lossy();
        let mut words = link.split_whitespace();
        let Some(target) = words.next() else {
            return Err(LinkError::NoKey(key.to_owned()));
        };
        let name = words.next().unwrap_or(key);
        if words.next().is_some() {
            return Err(LinkError::NoKey(key.to_owned()));
        }

        let target = if target.starts_with('/') {
            target.to_owned()
        } else {
            format!("{requested}/{target}")
        };
        let resolved = self.resolve(&target, &[])?;
        if seen.contains(&resolved) || self.hops == 0 {
            return Err(LinkError::LinkLoop(with(seen, resolved)));
        }
        self.hops -= 1;
        let seen = with(seen, resolved.clone());
        self.property(&resolved, &resolved, name, &seen)
    }
}

fn with(seen: &[String], path: String) -> Vec<String> {
    seen.iter().cloned().chain([path]).collect()
}

/// Returns the node that `path` names; empty parts don't count, as for kazoo.
fn znode(path: &str) -> Result<ZnodePath, LinkError> {
    let names = || path.split('/').filter(|name| !name.is_empty());
    if names().any(|name| matches!(name, "." | "..")) {
        return Err(LinkError::AboveRoot(path.to_owned()));
    }
    let names: Vec<&str> = names().collect();
    Ok(if names.is_empty() {
        ZnodePath::root()
    } else {
        ZnodePath::root().join(&names.join("/"))
    })
}

/// Removes `/.` and then `/x/..` until nothing changes; x may be `..` itself, as in the original.
fn without_dots(path: &str) -> String {
    let mut path = path.to_owned();
    while path.contains("/.") {
        let next = without_parents(&without_selves(&path));
        if next == path {
            break;
        }
        path = next;
    }
    path
}

/// Removes each `/.` component. Matches do not overlap: a slash that ends one match cannot start another in the same
/// pass.
fn without_selves(path: &str) -> String {
    let mut out = String::with_capacity(path.len());
    let mut rest = path;
    while let Some(place) = rest.find("/.") {
        let after = &rest[place + 2..];
        out.push_str(&rest[..place]);
        if after.is_empty() || after.starts_with('/') {
            out.push_str(&after[..after.len().min(1)]);
            rest = &after[after.len().min(1)..];
        } else {
            out.push_str("/.");
            rest = after;
        }
    }
    out + rest
}

/// Replaces each `/x/..` that ends a part.
fn without_parents(path: &str) -> String {
    let mut out = String::with_capacity(path.len());
    let mut rest = path;
    while let Some(place) = rest.find('/') {
        out.push_str(&rest[..place]);
        let name = &rest[place + 1..];
        let name_length = name.find('/').unwrap_or(name.len());
        match name[name_length..].strip_prefix("/..") {
            Some(after) if name_length > 0 && (after.is_empty() || after.starts_with('/')) => {
                out.push_str(&after[..after.len().min(1)]);
                rest = &after[after.len().min(1)..];
            }
            _ => {
                out.push('/');
                rest = name;
            }
        }
    }
    out + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dot_segments_are_resolved_lexically() {
        for (path, without) in [
            ("/a/b/../c", "/a/c"),
            ("/a/./b", "/a/b"),
            ("/.", ""),
            ("/a/..", ""),
            ("/a/b/./../..", ""),
            ("/././a", "/a"),
            ("/..", "/.."),
            ("/../..", ""),
            ("/a//..", "/a//.."),
            ("/a/.b/..c", "/a/.b/..c"),
            ("/s/t/../", "/s/"),
        ] {
            assert_eq!(without_dots(path), without, "{path}");
        }
    }

    #[test]
    fn unresolved_link_error_names_the_missing_znode() {
        let mut known = KnownZnodes::default();
        let link = |name: &str, target: &str| {
            (
                Text::from(format!("{name} ->")),
                Value::String(Text::from(target)),
            )
        };
        let links = vec![link("l", "/b/c"), link("deep", "../b/c/d"), link("again", "l/x")];
        known.learn(znode("/a").unwrap(), Some(Properties::from_entries(links)));
        known.learn(znode("/b").unwrap(), Some(Properties::default()));
        known.learn(ZnodePath::root(), Some(Properties::default()));
        let mut shown = String::new();
        for path in ["/x", "/b/x/y", "/a/l", "/a/l/n", "/a/deep", "/a/again"] {
            while let Err(LinkError::Need(node)) = resolve(path, &known) {
                known.learn(node, None);
            }
            shown += &format!("{}\n", resolve(path, &known).unwrap_err());
        }
        insta::assert_snapshot!(shown, @"
        there is no znode /x
        there is no znode /b/x/y: /b/x does not exist
        there is no znode /a/l: the path links to /b/c, which does not exist
        there is no znode /a/l/n: the link /a/l points to /b/c, which does not exist
        there is no znode /a/deep: the path links to /b/c/d, and /b/c does not exist
        there is no znode /a/again: the link /a/l points to /b/c, which does not exist
        ");
    }

    #[test]
    fn link_loops_are_detected() {
        let mut known = KnownZnodes::default();
        let link = Value::String(Text::from("a/a"));
        known.learn(
            ZnodePath::root(),
            Some(Properties::from_entries(vec![(Text::from("a ->"), link)])),
        );
        let deep = "/x".repeat(700);
        (1..=700).for_each(|names| known.learn(znode(&"/x".repeat(names)).unwrap(), None));
        for path in ["/a", &deep] {
            while let Err(LinkError::Need(node)) = resolve(path, &known) {
                known.learn(node, None);
            }
            assert!(matches!(resolve(path, &known), Err(LinkError::LinkLoop(_))));
        }
    }
}
