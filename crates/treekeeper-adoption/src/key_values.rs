//! Recognizes the subtree of an unknown application that keeps one short value in each znode.
//!
//! A file for each such value is a trap: editors end it with a newline, which the application takes literally.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::{Layout, LiveTree, Mount, NodeId, SourceFile};
use treekeeper_sources::{Rules, leaves, print_leaves};

use super::formats::{is_document_name, is_json};

/// The longest value that counts as short.
const SHORT_BYTES_MAX: usize = 512;

const NUMBERED_KEYS: &str =
    "# Keep numbered keys as keys: a YAML list would create name[0] instead of name/0.\n";

/// Returns the subtree as a `leaves` file, if its values suit one and the file defines exactly the same znodes.
pub(super) fn as_leaves(tree: &LiveTree, top: NodeId, rules: &Rules) -> Option<String> {
    if !has_short_values(tree, top) {
        return None;
    }
    let mut text = print_leaves(tree, top, &rules.layer_limits).text;
    if tree.walk_from(top).any(|id| tree.name(id) == "0") {
        text.insert_str(0, NUMBERED_KEYS);
    }
    (text.len() <= rules.parse_limits.file_bytes && reproduces(&text, tree, top, rules)).then_some(text)
}

fn has_short_values(tree: &LiveTree, top: NodeId) -> bool {
    let is_document = |id: NodeId| is_document_name(tree.name(id)) || is_json(&tree.content(id).data);
    if tree.walk_from(top).any(is_document) {
        return false;
    }

    // A few other values, such as certificates, do not decide the layout.
    let values: Vec<&[u8]> = tree
        .walk_from(top)
        .map(|id| &tree.content(id).data[..])
        .filter(|data| !data.is_empty())
        .collect();
    let short = values.iter().filter(|data| is_short_line(data)).count();
    let other = values.len() - short;
    short > 0 && short >= 3 * other
}

fn is_short_line(data: &[u8]) -> bool {
    data.len() <= SHORT_BYTES_MAX
        && !data.iter().any(u8::is_ascii_control)
        && !matches!(data, [b'{' | b'<', ..])
}

/// Reads the file as a sync would, and compares the result with the subtree.
fn reproduces(text: &str, tree: &LiveTree, top: NodeId, rules: &Rules) -> bool {
    let mount = Mount::new(tree.path(top), "values.yaml".to_owned(), Layout::Leaves);
    let file = Arc::new(SourceFile {
        name: mount.from.clone(),
        bytes: text.into(),
    });
    let Ok(read) = leaves(&file, &mount, &rules.layer_limits) else {
        return false;
    };

    let mut defined: BTreeMap<&str, &str> = BTreeMap::from([("", "")]);
    for leaf in &read.leaves {
        defined.insert(&leaf.path, &leaf.text);
        for (end, _) in leaf.path.match_indices('/') {
            defined.entry(&leaf.path[..end]).or_default();
        }
    }
    let is_defined = |id: NodeId| {
        let path = tree.path(id);
        let text = mount.path_of(&path).and_then(|path| defined.get(path));
        text.is_some_and(|text| text.as_bytes() == &tree.content(id).data[..])
    };
    defined.len() == tree.walk_from(top).count() && tree.walk_from(top).all(is_defined)
}
