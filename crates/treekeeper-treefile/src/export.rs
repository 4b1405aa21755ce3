//! Export of a live tree as a tree file; the output is parsed again to verify that it imports as the same tree.
//!
//! The text is that of zc.zk's `export_tree`, except for the differences in docs/adopt/migration.md.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::{
    KeyOrder, LiveTree, NodeId, Properties, SharedBytes, SourceFile, ZnodePath, decode, encode, file_path,
    is_of_zc_zk, survives_as_properties,
};
use treekeeper_secrets::SecretNames;

use super::lines::{Line, read_back};
use super::printer::{PrintPurpose, Printer, PrinterOutput, SpecialNodes};
use super::{FileNode, FileTree, FileValues, ParseLimits, PrintOptions, parse_with, stored};

/// A live tree as a tree file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exported {
    /// The file's text, ending in a newline.
    pub text: String,
    /// Values in files of their own, with their paths in the directory for them.
    pub values: Vec<(String, SharedBytes)>,
    /// The znodes that the file cannot hold, sorted by path.
    pub left_out: Vec<LeftOut>,
}

/// A znode that no tree file can hold as it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOut {
    pub path: ZnodePath,
    /// The number of znodes below it, which are left out with it.
    pub below: usize,
    /// Why a file cannot express the znode, or why the znode was not read.
    pub reason: String,
}

impl LeftOut {
    /// Describes a znode that is left out with everything below it.
    pub fn new(tree: &LiveTree, id: NodeId, reason: String) -> LeftOut {
        LeftOut {
            path: tree.path(id),
            below: tree.walk_from(id).count() - 1,
            reason,
        }
    }
}

/// Returns the tree below `start` as a tree file that can be read within `limits`.
pub fn export(tree: &LiveTree, start: NodeId, options: &PrintOptions, limits: &ParseLimits) -> Exported {
    let limits = ParseLimits {
        // A file can be split; a znode can't.
        file_bytes: usize::MAX,
        znodes: usize::MAX,
        diagnostics: usize::MAX,
        ..limits.clone()
    };

    // Znodes that could not be read are left out from the start.
    let mut reasons: Vec<(NodeId, String)> = unread(tree, start);
    let mut unusual = SpecialNodes {
        left_out: reasons.iter().map(|(id, _)| *id).collect(),
        raw: kept_as_text(tree, start, options),
    };

    // Print the tree and parse it back. A znode that does not come back unchanged is printed as raw data in
    // the next round, or else left out.
    loop {
        let printed = Printer::new(tree, options, PrintPurpose::File, &unusual).print(start);
        let RoundTrip { text, values, found } = round_trip(tree, &unusual.raw, options, printed, &limits);
        if found.is_empty() {
            let left_out = reasons
                .into_iter()
                .map(|(id, reason)| LeftOut::new(tree, id, reason));
            let mut left_out: Vec<LeftOut> = left_out.collect();
            left_out.sort_by(|left, right| left.path.cmp(&right.path));
            // A descendant of an omitted znode is counted with that znode.
            left_out.dedup_by(|below, above| below.path.is_within(&above.path));
            return Exported {
                text,
                values,
                left_out,
            };
        }

        // Each round adds unusual nodes, so the loop terminates.
        let earlier = unusual.raw.clone();
        for (id, reason) in found {
            // A JSON object that no properties can express can still be written as a text.
            let may_be_raw = !options.python2 && !earlier.contains(&id) && !tree.content(id).data.is_empty();
            if may_be_raw {
                unusual.raw.insert(id);
            } else if unusual.left_out.insert(id) {
                reasons.push((id, reason));
            }
        }
    }
}

/// Returns whether zc.zk has written the subtree at `top`.
pub fn is_zc_zk_tree(tree: &LiveTree, top: NodeId) -> bool {
    let persistent = tree
        .walk_from(top)
        .filter(|id| tree.content(*id).ephemeral_owner.is_none());
    is_of_zc_zk(persistent.map(|id| (tree.name(id), &tree.content(id).data[..])))
}

/// Returns the znodes whose JSON would not survive as properties.
fn kept_as_text(tree: &LiveTree, start: NodeId, options: &PrintOptions) -> BTreeSet<NodeId> {
    let Some(usual_order) = options.lossless else {
        return BTreeSet::new();
    };
    let tops = if start == tree.root() {
        tree.children(start).collect()
    } else {
        vec![start]
    };

    let mut kept = BTreeSet::new();
    for top in tops {
        let order = if is_zc_zk_tree(tree, top) {
            KeyOrder::Ignored
        } else {
            usual_order
        };
        let ids = tree.walk_from(top);
        kept.extend(ids.filter(|id| !survives_as_properties(&tree.content(*id).data, order)));
    }
    kept
}

fn unread(tree: &LiveTree, start: NodeId) -> Vec<(NodeId, String)> {
    let ids = tree.unread_from(start);
    ids.map(|id| (id, "the znode's ACL denies read access".to_owned()))
        .collect()
}

/// The printed text, and the result of parsing it again.
struct RoundTrip {
    text: String,
    values: Vec<(String, SharedBytes)>,
    /// The nodes that do not read back as they are, and why.
    found: Vec<(NodeId, String)>,
}

/// Parses the printed text and compares it with the live tree.
fn round_trip(
    tree: &LiveTree,
    raw: &BTreeSet<NodeId>,
    options: &PrintOptions,
    printed: PrinterOutput,
    limits: &ParseLimits,
) -> RoundTrip {
    let PrinterOutput {
        text,
        nodes,
        lines,
        misread,
        values,
    } = printed;
    let values = values.into_files();
    if !misread.is_empty() {
        let reason = |id| (id, "the znode's name cannot be written in a tree file".to_owned());
        let found = misread.into_iter().map(reason).collect();
        return RoundTrip { text, values, found };
    }

    let source = Arc::new(SourceFile {
        name: "export.zk".to_owned(),
        bytes: text.into_bytes(),
    });
    let directory = options.values.as_deref().unwrap_or_default();
    let named =
        |(path, bytes): &(String, SharedBytes)| (file_path::below(directory, path), Ok(bytes.clone()));
    let files = FileValues::Read(values.iter().map(named).collect());
    let (parsed, diagnostics) = parse_with(Arc::clone(&source), limits, &files);

    // Attribute each parse error to the znode that its line was printed for.
    let mut found: Vec<(NodeId, String)> = diagnostics
        .iter()
        .map(|diagnostic| {
            let line = diagnostic.place().0.saturating_sub(1);
            let id = lines.get(line.min(lines.len().saturating_sub(1)));
            let message = diagnostic.masked_message(SecretNames::built_in());
            let text = std::str::from_utf8(&source.bytes).unwrap_or_default();
            let reason = match text.lines().nth(line).and_then(|line| read_back(line.trim())) {
                Some(Line::Property { name, .. }) => {
                    format!("the property {name} cannot be written in a tree file: {message}")
                }
                Some(Line::Unrecognized) => {
                    "one of the znode's property names cannot be written in a tree file".to_owned()
                }
                _ => message.into_owned(),
            };
            (*id.unwrap_or(&tree.root()), reason)
        })
        .collect();

    // After an error, the parsed nodes may not correspond to the printed nodes.
    if found.is_empty() {
        found.extend(nodes.iter().enumerate().filter_map(|(place, id)| {
            let name = match &options.name {
                Some(name) if place == 0 => name,
                _ => tree.name(*id),
            };
            // The parsed nodes are offset by one, because their first node is the root.
            let reason = same(&parsed, place + 1, name, &data(tree, raw, *id, options)).err()?;
            Some((*id, reason))
        }));
    }

    // Release the parsed tree's reference to the source, so that its bytes can be moved out if unshared.
    drop(parsed);
    let bytes = Arc::try_unwrap(source).map_or_else(|shared| shared.bytes.clone(), |source| source.bytes);
    let text = String::from_utf8_lossy(&bytes).into_owned();
    RoundTrip { text, values, found }
}

/// Returns the data that a node's lines must be read back as, or why there are none.
fn data(
    tree: &LiveTree,
    raw: &BTreeSet<NodeId>,
    id: NodeId,
    options: &PrintOptions,
) -> Result<Vec<u8>, String> {
    let live = &tree.content(id).data;
    let properties = match id == tree.root() {
        true => Properties::default(),
        false if live.is_empty() && !options.python2 => return Ok(Vec::new()),
        false if raw.contains(&id) => return Ok(live.to_vec()),
        false => decode(live).into_properties(),
    };
    encode(&properties).map_err(|error| error.to_string())
}

/// Checks that the parsed node at `place` has this name and these data; the error describes the difference.
fn same(parsed: &FileTree, place: usize, name: &str, data: &Result<Vec<u8>, String>) -> Result<(), String> {
    let Some(node): Option<&FileNode> = parsed.nodes.get(place) else {
        return Err("the exported line would not be parsed as a znode".to_owned());
    };
    if *node.name != *name {
        return Err(format!("the znode's name would be parsed as {:?}", node.name));
    }
    let stored = encode(&stored::properties(node)).map_err(|error| error.to_string())?;
    match data {
        Ok(data) if *data == stored => Ok(()),
        Ok(_) => Err("the znode's properties would be parsed differently".to_owned()),
        Err(error) => Err(error.clone()),
    }
}
