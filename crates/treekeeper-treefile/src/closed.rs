//! The comment with which an export marks a znode that not everyone can read.
//!
//! A mark applies to the next znode of the file. It is a comment, so that zc.zk still reads the file.

use std::collections::BTreeSet;

use treekeeper_model::ZnodePath;

use super::lines::{self, Line};
use super::{FileTree, statements};

pub(super) const MARK: &str = "# closed: not everyone can read this znode";

/// Returns the paths of the znodes that a valid file marks as closed.
pub fn closed_znodes(tree: &FileTree) -> Vec<ZnodePath> {
    let marked = marked_nodes(&String::from_utf8_lossy(&tree.source.bytes));
    if marked.is_empty() {
        return Vec::new();
    }

    let mut closed = Vec::new();
    for (index, _, path) in tree.walk(ZnodePath::root()) {
        if marked.contains(&index) {
            closed.push(path);
        }
    }
    closed
}

/// Returns the indexes of the marked nodes, which are numbered in the order of the file.
fn marked_nodes(text: &str) -> BTreeSet<usize> {
    let mut marked = BTreeSet::new();
    let mut next = 1;
    for (_, statement) in statements(text) {
        let content = statement.trim_matches(lines::is_blank);
        if content.starts_with('#') {
            if letters(content).starts_with(&letters(MARK)) {
                marked.insert(next);
            }
        } else if !content.is_empty() && matches!(lines::read(content), Line::Node { .. }) {
            next += 1;
        }
    }
    marked
}

/// Returns a comment without the spacing, punctuation and case that an editor may change.
fn letters(comment: &str) -> String {
    let letters = comment.chars().filter(char::is_ascii_alphabetic);
    letters.map(|letter| letter.to_ascii_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use treekeeper_model::SourceFile;

    use super::super::{ParseLimits, canonical, parse};
    use super::*;

    fn source(bytes: Vec<u8>) -> Arc<SourceFile> {
        let name = "a.zk".to_owned();
        Arc::new(SourceFile { name, bytes })
    }

    fn closed(bytes: Vec<u8>) -> Vec<String> {
        let (tree, diagnostics) = parse(source(bytes), &ParseLimits::default());
        assert!(diagnostics.is_empty(), "{diagnostics:?}");
        let mut paths: Vec<String> = closed_znodes(&tree).iter().map(ToString::to_string).collect();
        paths.sort();
        paths
    }

    #[test]
    fn mark_applies_to_the_next_znode_however_the_file_is_saved() {
        let text = format!(
            "{MARK}\n/a : t\n    text = '''\n{MARK}\n/no\n'''\n    /x=1\n    # closed on Sundays\n    /open\n\
             #Closed:  not everyone can read this znode (ask Ann)\n\n    # /old\n    /b/c\n        /d\n/e\n"
        );
        let utf16 = format!("\u{feff}{text}");
        for bytes in [
            text.clone().into_bytes(),
            format!("\u{feff}{}", text.replace('\n', " \r\n")).into_bytes(),
            utf16.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ] {
            let formatted = canonical(&source(bytes.clone()), &ParseLimits::default()).unwrap();
            assert_eq!(closed(bytes), ["/a", "/a/b/c"]);
            assert_eq!(closed(formatted.into_bytes()), ["/a", "/a/b/c"]);
        }
    }
}
