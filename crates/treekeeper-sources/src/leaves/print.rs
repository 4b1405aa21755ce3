//! Export of a live tree as YAML whose leaves are the same znodes again.

use std::fmt::Write;

use treekeeper_model::{LiveTree, NodeId, check_name};
use treekeeper_treefile::LeftOut;

use super::profiles::activation;
use crate::LayerLimits;

/// A live subtree as a `leaves` file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrintedLeaves {
    /// Ends in a newline; empty if no key can be written.
    pub text: String,
    /// The znodes that the file can't hold, sorted by path. Ephemeral znodes are omitted silently.
    pub left_out: Vec<LeftOut>,
}

/// Returns the subtree at `start` as YAML.
pub fn print_leaves(tree: &LiveTree, start: NodeId, limits: &LayerLimits) -> PrintedLeaves {
    let mut printed = PrintedLeaves::default();
    let own = &tree.content(start).data;
    if !own.is_empty() {
        match reason(tree, start, start, limits) {
            Some(reason) => printed.left_out.push(LeftOut {
                path: tree.path(start),
                below: 0,
                reason,
            }),
            None => printed.text = format!("\"\": {}\n", scalar(&String::from_utf8_lossy(own))),
        }
    }

    let is_printed =
        |id| tree.content(id).ephemeral_owner.is_none() && reason(tree, start, id, limits).is_none();
    let children = |id: NodeId, depth: usize| entries(tree, id, depth, &is_printed).into_iter().rev();
    let mut stack: Vec<(Entry<'_>, usize)> = children(start, 0).collect();
    // The depth of the keys of an item whose dash is the last line.
    let mut open_item = None;
    while let Some((entry, depth)) = stack.pop() {
        let mut line = |text: &str| {
            let indent = if open_item.take() == Some(depth) {
                printed.text.pop();
                " ".to_owned()
            } else {
                "  ".repeat(depth)
            };
            // Writing to a string never fails.
            let _ = writeln!(printed.text, "{indent}{text}");
            open_item = (text == "-").then_some(depth + 1);
        };
        let (id, head) = match entry {
            Entry::Key(id) => (id, format!("{}:", scalar(tree.name(id)))),
            Entry::Item(id) => (id, "-".to_owned()),
            Entry::List(name) => {
                line(&format!("{}:", scalar(name)));
                continue;
            }
        };
        let node = tree.content(id);
        if node.ephemeral_owner.is_some() {
            continue;
        }
        let has_children = tree
            .children(id)
            .any(|child| tree.content(child).ephemeral_owner.is_none());
        if let Some(reason) = reason(tree, start, id, limits) {
            printed.left_out.push(LeftOut::new(tree, id, reason));
            continue;
        }

        let text = std::str::from_utf8(&node.data).unwrap_or_default();
        match text {
            "" => line(&head),
            // The empty key holds the value of a key that also has children.
            text if has_children => line(&format!(
                "{head}\n{}\"\": {}",
                "  ".repeat(depth + 1),
                scalar(text)
            )),
            text => line(&format!("{head} {}", scalar(text))),
        }
        stack.extend(children(id, depth + 1));
    }
    printed
}

/// A line of the file.
enum Entry<'a> {
    Key(NodeId),
    /// The name of the list whose items follow.
    List(&'a str),
    Item(NodeId),
}

/// Returns the lines of a znode's children with their depths; `name[0]` and its successors become a list.
fn entries<'a>(
    tree: &'a LiveTree,
    id: NodeId,
    depth: usize,
    is_printed: &dyn Fn(NodeId) -> bool,
) -> Vec<(Entry<'a>, usize)> {
    let mut entries = Vec::new();
    let mut listed = std::collections::BTreeSet::new();
    for child in tree.children(id) {
        match tree.name(child).strip_suffix("[0]") {
            Some(list) if !list.is_empty() && tree.child(id, list).is_none() && is_printed(child) => {
                entries.push((Entry::List(list), depth));
                for item in (0_usize..).map_while(|index| {
                    tree.child(id, &format!("{list}[{index}]"))
                        .filter(|item| is_printed(*item))
                }) {
                    entries.push((Entry::Item(item), depth + 1));
                    listed.insert(item);
                }
            }
            _ if listed.contains(&child) => {}
            _ => entries.push((Entry::Key(child), depth)),
        }
    }
    entries
}

/// Returns why a znode at or below `start` can't be a key.
fn reason(tree: &LiveTree, start: NodeId, id: NodeId, limits: &LayerLimits) -> Option<String> {
    let node = tree.content(id);
    let path = tree.path(id);
    let key = path.as_str()[tree.path(start).as_str().len()..].trim_start_matches('/');
    let bytes = node.data.len();
    let allowed = limits.node_data_bytes;
    if node.is_unread() {
        Some("the znode's ACL denies read access".to_owned())
    } else if let Err(error) = check_name(tree.name(id)) {
        Some(error.to_string())
    } else if activation(key, &String::from_utf8_lossy(&node.data)).is_some() {
        Some("as a key, the znode would restrict the file to certain profiles".to_owned())
    } else if bytes > allowed {
        Some(format!(
            "the znode's data is {bytes} bytes, which exceeds limits.node_data_bytes ({allowed})"
        ))
    } else if std::str::from_utf8(&node.data).is_err() {
        Some("the znode's data is not UTF-8".to_owned())
    } else {
        None
    }
}

/// Returns a text as YAML reads it back, in quotes where it needs them.
fn scalar(text: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "_./-".contains(character);
    let begins =
        text.starts_with(|character: char| character.is_ascii_alphanumeric() || "_/".contains(character));
    let is_null = matches!(text, "null" | "Null" | "NULL");
    if begins && !is_null && text.chars().all(is_plain) {
        return text.to_owned();
    }

    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            '\r' => out.push_str("\\r"),
            // Characters that YAML refuses in a file, or folds.
            character
                if character.is_control()
                    || matches!(u32::from(character), 0x2028 | 0x2029 | 0xFEFF | 0xFFFE | 0xFFFF) =>
            {
                // Writing to a string never fails.
                let _ = write!(out, "\\u{:04x}", u32::from(character));
            }
            character => out.push(character),
        }
    }
    out.push('"');
    out
}
