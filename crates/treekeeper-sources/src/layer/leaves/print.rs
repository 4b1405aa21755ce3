//! Export of a live tree as YAML whose leaves are the same znodes again.

use std::fmt::Write;

use super::profiles::activation;
use crate::layer::LayerLimits;
use crate::model::{LiveTree, NodeId, check_name};
use crate::treefile::LeftOut;

/// A live subtree as a `leaves` file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrintedLeaves {
    /// Ends in a newline; empty if no key can be written.
    pub text: String,
    /// The znodes that the file can't hold, sorted by path. Ephemeral znodes are omitted silently.
    pub left_out: Vec<LeftOut>,
}

/// Returns the znodes below `start` as YAML.
pub fn print_leaves(tree: &LiveTree, start: NodeId, limits: &LayerLimits) -> PrintedLeaves {
    let mut printed = PrintedLeaves::default();
    if !tree.content(start).data.is_empty() {
        printed.left_out.push(LeftOut {
            path: tree.path(start),
            below: 0,
            reason: "it has data of its own, and the file can hold only its descendants".to_owned(),
        });
    }

    let children = |id: NodeId, depth: usize| tree.children(id).rev().map(move |child| (child, depth));
    let mut stack: Vec<(NodeId, usize)> = children(start, 0).collect();
    while let Some((id, depth)) = stack.pop() {
        let node = tree.content(id);
        if node.ephemeral_owner.is_some() {
            continue;
        }
        let has_children = tree
            .children(id)
            .any(|child| tree.content(child).ephemeral_owner.is_none());
        if let Some(reason) = reason(tree, start, id, limits) {
            printed.left_out.push(LeftOut {
                path: tree.path(id),
                below: tree.walk_from(id).count() - 1,
                reason,
            });
            continue;
        }

        let text = std::str::from_utf8(&node.data).unwrap_or_default();
        let indent = "  ".repeat(depth);
        let name = scalar(tree.name(id));
        // Writing to a string never fails.
        let _ = match text {
            "" => writeln!(printed.text, "{indent}{name}:"),
            // The empty key holds the value of a key that also has children.
            text if has_children => {
                writeln!(printed.text, "{indent}{name}:\n{indent}  \"\": {}", scalar(text))
            }
            text => writeln!(printed.text, "{indent}{name}: {}", scalar(text)),
        };
        stack.extend(children(id, depth + 1));
    }
    printed
}

/// Returns why a znode below `start` can't be a key.
fn reason(tree: &LiveTree, start: NodeId, id: NodeId, limits: &LayerLimits) -> Option<String> {
    let node = tree.content(id);
    let path = tree.path(id);
    let key = path.as_str()[tree.path(start).as_str().len()..].trim_start_matches('/');
    let bytes = node.data.len();
    let allowed = limits.node_data_bytes;
    if node.is_unread() {
        Some("its ACL does not allow reading it".to_owned())
    } else if let Err(error) = check_name(tree.name(id)) {
        Some(error.to_string())
    } else if activation(key, &String::from_utf8_lossy(&node.data)).is_some() {
        Some("as a key, it would select the profiles that the file applies to".to_owned())
    } else if bytes > allowed {
        Some(format!(
            "it has {bytes} bytes, and limits.node_data_bytes is {allowed}"
        ))
    } else if std::str::from_utf8(&node.data).is_err() {
        Some("its data is not UTF-8".to_owned())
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
