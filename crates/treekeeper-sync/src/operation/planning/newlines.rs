//! Finds the one-line values that an editor has probably ended with a newline.

use std::collections::BTreeMap;

use treekeeper_formats::Format;
use treekeeper_model::{LiveTree, ZnodePath};
use treekeeper_plan::{Change, Plan};

/// Returns the znodes that get a final newline, which their old value lacks, or all of their siblings if they are new.
pub(super) fn unexpected<'a>(plan: &'a Plan, live: &LiveTree) -> Vec<&'a ZnodePath> {
    // A plan can create many children of one parent.
    let mut parents = BTreeMap::new();
    let is_unexpected = |change: &&Change| match change {
        Change::Set { path, data, old, .. } => is_ended_line(path, data) && is_one_line(old),
        Change::Create { path, data, .. } if is_ended_line(path, data) => {
            path.parent().is_some_and(|parent| {
                *parents
                    .entry(parent)
                    .or_insert_with_key(|parent| has_only_bare_lines(live, parent))
            })
        }
        _ => false,
    };
    plan.changes
        .iter()
        .filter(is_unexpected)
        .map(Change::path)
        .collect()
}

/// Returns whether some children of a live znode have a one-line value, and none of those ends with a newline.
fn has_only_bare_lines(live: &LiveTree, parent: &ZnodePath) -> bool {
    let children = || live.find(parent).into_iter().flat_map(|id| live.children(id));
    children()
        .any(|id| is_one_line(&live.content(id).data) && !is_document(&live.path(id), &live.content(id).data))
        && !children().any(|id| is_ended_line(&live.path(id), &live.content(id).data))
}

fn is_one_line(data: &[u8]) -> bool {
    !data.is_empty() && !data.contains(&b'\n') && std::str::from_utf8(data).is_ok()
}

fn is_ended_line(path: &ZnodePath, data: &[u8]) -> bool {
    data.ends_with(b"\n") && is_one_line(data.trim_ascii_end()) && !is_document(path, data)
}

/// Returns whether a parser reads the value, and skips its final newline.
fn is_document(path: &ZnodePath, data: &[u8]) -> bool {
    Format::of_name(path.name()).is_some() || matches!(data, [b'{' | b'<', ..])
}
