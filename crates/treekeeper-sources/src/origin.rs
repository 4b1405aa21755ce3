//! The source locations of a znode and its properties: every definition in the files, and the definition that takes
//! effect.
//!
//! The parsed files are searched again for one path, because the trees that syncs use keep no locations.

use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::{Overlay, SourceFile, Text, Value, ZnodePath};
use treekeeper_treefile::FileTree;

use super::Rules;

/// A location in a file.
#[derive(Clone, Debug)]
pub struct Origin {
    pub source: Arc<SourceFile>,
    /// The byte offset where its line's content begins.
    at: usize,
}

impl Origin {
    /// Returns the line number, from 1; computed on demand, since a file may have a million lines.
    pub fn line(&self) -> usize {
        self.source.line_at(self.at)
    }

    /// Returns the bytes of its line in the file, without white space at the ends.
    pub fn span(&self) -> Range<usize> {
        let rest = &self.source.bytes[self.at..];
        let line = &rest[..memchr::memchr(b'\n', rest).unwrap_or(rest.len())];
        self.at..self.at + line.trim_ascii_end().len()
    }

    /// Returns whether the file is an overlay, `.zkx`.
    pub fn is_overlay(&self) -> bool {
        self.source.name.ends_with(".zkx")
    }
}

/// The definitions of one node in the files.
#[derive(Clone, Debug)]
pub struct NodeOrigins {
    /// The lines that define the node, in the order in which the files are processed: the first creates it, the others
    /// overlay it.
    pub nodes: Vec<Origin>,
    /// Its properties, sorted by key.
    pub properties: Vec<PropertyOrigins>,
}

/// The definitions of one property in the files.
#[derive(Clone, Debug)]
pub struct PropertyOrigins {
    /// The key as it is stored.
    pub key: Text,
    /// The effective value.
    pub value: Value,
    pub origin: Origin,
    /// The overridden definitions, the latest first.
    pub overridden: Vec<Origin>,
}

/// Returns the definitions of the node at `path` and of its properties, if a file defines it; `files` must merge
/// without errors.
pub fn origins(files: &[FileTree], rules: &Rules, path: &ZnodePath) -> Option<NodeOrigins> {
    // Use the order of `join`, so that the last definition is the one that takes effect.
    let mut ordered: Vec<&FileTree> = files.iter().collect();
    let order = |file: &&FileTree| {
        let name = &file.source.name;
        (rules.layers.rank(name), name.ends_with(".zkx"), name.clone())
    };
    ordered.sort_by_key(order);

    let wanted: Vec<&str> = path.names().collect();
    let mut found = NodeOrigins {
        nodes: Vec::new(),
        properties: Vec::new(),
    };
    for file in ordered {
        let at = |at: u32| Origin {
            source: file.source.clone(),
            at: at as usize,
        };
        // `writers` finds the file's definitions of the znode, whether nested or written as a path.
        for node in writers(file, &wanted) {
            let node = &file.nodes[node];
            if !found.nodes.is_empty() && rules.overlay == Overlay::Replace {
                // The last file replaces all of the node's properties; earlier values are reported for keys that both
                // definitions have.
                let kept = |old: &PropertyOrigins| node.properties.iter().any(|new| new.key == old.key);
                found.properties.retain(kept);
            }

            found.nodes.push(at(node.at));
            for property in &node.properties {
                let origin = at(property.at);
                match found
                    .properties
                    .iter_mut()
                    .find(|known| known.key == property.key)
                {
                    None => found.properties.push(PropertyOrigins {
                        key: property.key.clone(),
                        value: property.value.clone(),
                        origin,
                        overridden: Vec::new(),
                    }),
                    Some(known) => {
                        let before = std::mem::replace(&mut known.origin, origin);
                        known.overridden.insert(0, before);
                        known.value = property.value.clone();
                    }
                }
            }
        }
    }

    found.properties.sort_by(|left, right| left.key.cmp(&right.key));
    (!found.nodes.is_empty()).then_some(found)
}

/// Returns the nodes of a file that are at the path with these names; a node may be written as a path.
fn writers(file: &FileTree, wanted: &[&str]) -> Vec<usize> {
    let mut found = Vec::new();
    let mut stack = vec![(0usize, 0usize)];
    while let Some((node, depth)) = stack.pop() {
        for child in file.nodes[node].children.iter().map(|child| *child as usize) {
            let mut end = depth;
            let fits = file.nodes[child].parts().all(|part| {
                end += 1;
                wanted.get(end - 1) == Some(&part)
            });
            match fits && end > depth {
                true if end == wanted.len() => found.push(child),
                true => stack.push((child, end)),
                false => {}
            }
        }
    }
    found.sort_unstable_by_key(|node| file.nodes[*node].at);
    found
}

#[cfg(test)]
mod tests {
    use treekeeper_treefile::{ParseLimits, parse};

    use super::*;

    fn reported(files: &[(&str, &str)], overlay: Overlay, path: &str) -> String {
        let trees: Vec<FileTree> = files
            .iter()
            .map(|(name, text)| {
                let source = SourceFile {
                    name: (*name).to_owned(),
                    bytes: text.as_bytes().to_vec(),
                };
                parse(Arc::new(source), &ParseLimits::default()).0
            })
            .collect();
        let place = |origin: &Origin| format!("{}:{}", origin.source.name, origin.line());
        let places = |all: &[Origin]| all.iter().map(place).collect::<Vec<_>>().join(" ");
        let rules = Rules {
            overlay,
            ..Rules::default()
        };
        let Some(found) = origins(&trees, &rules, &ZnodePath::parse(path).unwrap()) else {
            return "none".to_owned();
        };
        let mut out = format!("node {}\n", places(&found.nodes));
        for property in &found.properties {
            let key = property.key.to_str_lossy();
            let place = place(&property.origin);
            out.push_str(&format!(
                "{key} {place} over [{}]\n",
                places(&property.overridden)
            ));
        }
        out
    }

    const FILES: [(&str, &str); 3] = [
        ("b.zkx", "/crm\n  threads = 2\n"),
        (
            "a.zk",
            "# A comment\n/crm : jvm\n  threads = 1\n  n = 1\n  /db/x\n    m = 1\n",
        ),
        ("c.zkx", "/crm/db\n  o = 1\n/crm\n  new = 1\n"),
    ];

    #[test]
    fn origin_lists_the_effective_and_overridden_definitions() {
        insta::assert_snapshot!(reported(&FILES, Overlay::Merge, "/crm"), @r"
        node a.zk:2 b.zkx:1 c.zkx:3
        n a.zk:4 over []
        new c.zkx:4 over []
        threads b.zkx:2 over [a.zk:3]
        type a.zk:2 over []
        ");
        insta::assert_snapshot!(reported(&FILES, Overlay::Replace, "/crm"), @r"
        node a.zk:2 b.zkx:1 c.zkx:3
        new c.zkx:4 over []
        ");
    }

    #[test]
    fn origin_is_found_for_znodes_written_as_paths() {
        insta::assert_snapshot!(reported(&FILES, Overlay::Merge, "/crm/db/x"), @r"
        node a.zk:5
        m a.zk:6 over []
        ");
        insta::assert_snapshot!(reported(&FILES, Overlay::Merge, "/crm/db"), @r"
        node c.zkx:1
        o c.zkx:2 over []
        ");
        assert_eq!(reported(&FILES, Overlay::Merge, "/cm"), "none");
        assert_eq!(reported(&FILES, Overlay::Merge, "/crm/db/x/y"), "none");
    }
}
