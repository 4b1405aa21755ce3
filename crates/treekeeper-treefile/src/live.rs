//! JSON output of a live tree, in the same form as that of a parsed file: one line, children nested in their node.

use treekeeper_model::{LiveTree, NodeId, Properties, Text, Value, decode_verbatim, write_json};

use super::printer::is_hidden;

/// Whether an export has the children of the root that [`super::print`] hides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReservedZnodes {
    Shown,
    Hidden,
}

/// Returns the tree below `start` as ASCII-only JSON:
/// `{"name":"","ephemeral":false,"properties":{...},"children":[...]}` for every node, children in the tree's order,
/// raw data as `string_value`. An unreadable znode has `"unread":true`.
///
/// Does not recurse: a live tree may be as deep as its server allows.
pub fn live_to_json(tree: &LiveTree, start: NodeId, reserved: ReservedZnodes) -> String {
    let mut out = Vec::new();
    let mut waiting = vec![ExportStep::Open(start, true)];
    while let Some(step) = waiting.pop() {
        match step {
            ExportStep::Close => out.extend_from_slice(b"]}"),
            ExportStep::Open(id, is_first) => {
                if !is_first {
                    out.push(b',');
                }
                open(tree, id, &mut out);
                waiting.push(ExportStep::Close);
                let shown = |child: &NodeId| {
                    id != tree.root() || reserved == ReservedZnodes::Shown || !is_hidden(tree.name(*child))
                };
                let children: Vec<NodeId> = tree.children(id).filter(shown).collect();
                let steps = children.into_iter().enumerate();
                waiting.extend(
                    steps
                        .map(|(place, child)| ExportStep::Open(child, place == 0))
                        .rev(),
                );
            }
        }
    }
    String::from_utf8_lossy(&out).into_owned()
}

enum ExportStep {
    /// A node, and whether it is the first of its siblings.
    Open(NodeId, bool),
    Close,
}

fn open(tree: &LiveTree, id: NodeId, out: &mut Vec<u8>) {
    let node = tree.content(id);
    let is_root = id == tree.root();
    let name = if is_root { "" } else { tree.name(id) };
    // The root's data are never shown, as in a tree file.
    let properties = if is_root {
        Properties::default()
    } else {
        decode_verbatim(&node.data).into_properties()
    };
    out.extend_from_slice(b"{\"name\":");
    write_json(&Value::String(Text::from(name)), out);
    out.extend_from_slice(b",\"ephemeral\":");
    write_json(&Value::Bool(node.ephemeral_owner.is_some()), out);
    if node.is_unread() && !is_root {
        out.extend_from_slice(b",\"unread\":true");
    }
    out.extend_from_slice(b",\"properties\":");
    write_json(&Value::Object(properties.into_entries()), out);
    out.extend_from_slice(b",\"children\":[");
}

#[cfg(test)]
mod tests {
    use treekeeper_model::{DataVersion, LiveNode, Tree};

    use super::*;

    fn node(data: &[u8], ephemeral_owner: Option<i64>) -> LiveNode {
        LiveNode {
            data: data.into(),
            version: DataVersion(0),
            ephemeral_owner,
            ..LiveNode::unread()
        }
    }

    #[test]
    fn json_nests_children_and_hides_reserved_znodes() {
        let mut tree: LiveTree = Tree::new(node(b"root", None));
        let root = tree.root();
        let first = tree.add(root, "a", node(b"{\"n\":1}", None));
        tree.add(first, "b\u{202e}", node(b"raw\x1b", Some(7)));
        tree.add(first, "c", node(b"", None));
        tree.add(root, "treekeeper", node(b"", None));
        insta::assert_snapshot!(live_to_json(&tree, root, ReservedZnodes::Hidden), @r#"{"name":"","ephemeral":false,"properties":{},"children":[{"name":"a","ephemeral":false,"properties":{"n":1},"children":[{"name":"b\u202e","ephemeral":true,"properties":{"string_value":"raw\u001b"},"children":[]},{"name":"c","ephemeral":false,"properties":{},"children":[]}]}]}"#);
        insta::assert_snapshot!(live_to_json(&tree, root, ReservedZnodes::Shown), @r#"{"name":"","ephemeral":false,"properties":{},"children":[{"name":"a","ephemeral":false,"properties":{"n":1},"children":[{"name":"b\u202e","ephemeral":true,"properties":{"string_value":"raw\u001b"},"children":[]},{"name":"c","ephemeral":false,"properties":{},"children":[]}]},{"name":"treekeeper","ephemeral":false,"properties":{},"children":[]}]}"#);
        insta::assert_snapshot!(live_to_json(&tree, first, ReservedZnodes::Hidden), @r#"{"name":"a","ephemeral":false,"properties":{"n":1},"children":[{"name":"b\u202e","ephemeral":true,"properties":{"string_value":"raw\u001b"},"children":[]},{"name":"c","ephemeral":false,"properties":{},"children":[]}]}"#);
    }

    #[test]
    fn very_deep_tree_is_serialized_without_stack_overflow() {
        let mut tree: LiveTree = Tree::new(node(b"", None));
        let mut at = tree.root();
        for _ in 0..100_000 {
            at = tree.add(at, "x", node(b"", None));
        }
        assert_eq!(
            live_to_json(&tree, tree.root(), ReservedZnodes::Hidden)
                .matches("children")
                .count(),
            100_001
        );
    }
}
