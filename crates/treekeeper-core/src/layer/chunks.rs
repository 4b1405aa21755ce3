//! Desired trees from chunks of files: each chunk is parsed, merged and encoded independently, on any thread.
//!
//! Returns only valid results: what is wrong, or needs more than one chunk to be judged, is left to the path
//! that reads complete files.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Evaluated, LayerLimits, Rules, finish, join};
use crate::model::{
    DesiredNode, DesiredTree, Overlay, RESERVED_ROOTS, RootScope, SharedBytes, Tree, ZnodePath, text_file,
};
use crate::treefile::{self, FileTree, ParseLimits};

/// The desired nodes of a chunk of a `.zk` file. A clone shares them.
#[derive(Clone, Debug)]
pub struct Chunk {
    tree: Tree<DesiredNode>,
    /// The steps that its expressions took.
    steps: usize,
    znodes: usize,
    /// Bytes of the names of its top-level nodes.
    name_bytes: usize,
}

impl Chunk {
    fn new(tree: Tree<DesiredNode>, steps: usize) -> Chunk {
        let tops = tree.children(tree.root());
        Chunk {
            steps,
            znodes: tree.len(),
            name_bytes: tops.map(|top| tree.name(top).len()).sum(),
            tree,
        }
    }

    /// Returns its nodes.
    pub fn tree(&self) -> &Tree<DesiredNode> {
        &self.tree
    }
}

/// A file in chunks, in order.
#[derive(Clone, Debug)]
pub struct ChunkedFile {
    /// The size of the entire file.
    pub bytes: usize,
    pub chunks: Vec<Chunk>,
}

/// Returns whether a file of this name and size may be read in chunks.
pub fn may_be_chunked(name: &str, bytes: usize, rules: &Rules) -> bool {
    !name.ends_with(".zkx")
        && rules.layers.rank(name) == 0
        && bytes <= rules.parse_limits.file_bytes.min(u32::MAX as usize)
}

/// Returns what a chunk (see [`treefile::chunks()`]) of a file of `file_bytes` desires; `None` if only reading
/// the complete files can decide.
pub fn read_chunk(text: &[u8], file_bytes: usize, rules: &Rules) -> Option<Chunk> {
    let steps_max = treefile::file_steps(file_bytes);
    let text = &text_file::readable(text);
    encoded(text, rules, steps_max).or_else(|| merged(text, rules, steps_max))
}

/// Returns what a chunk desires, encoded while it is read: three times as fast as [`merged`], for plainly
/// valid input.
fn encoded(text: &[u8], rules: &Rules, steps_max: usize) -> Option<Chunk> {
    let (parse, layer) = (&rules.parse_limits, &rules.layer_limits);
    let limits = ParseLimits {
        depth: parse.depth.min(layer.depth),
        path_bytes: parse.path_bytes.min(layer.path_bytes),
        znodes: parse.znodes.min(layer.znodes),
        node_data_bytes: node_data_bytes(parse, layer),
        child_names_bytes: parse.child_names_bytes.min(layer.child_names_bytes),
        ..parse.clone()
    };
    let (tree, steps) = treefile::encode_chunk(text, &limits, steps_max)?;
    let mut tops = tree.children(tree.root());
    let is_free = tops.all(|top| !RESERVED_ROOTS.contains(&tree.name(top)));
    is_free.then(|| Chunk::new(tree, steps))
}

/// Returns what a chunk desires, joined and merged as complete files are.
fn merged(text: &[u8], rules: &Rules, steps_max: usize) -> Option<Chunk> {
    let file = treefile::parse_chunk(text, &rules.parse_limits, steps_max)?;
    let steps = file.steps;
    if has_paths(&file) {
        return None;
    }
    let limits = LayerLimits {
        node_data_bytes: node_data_bytes(&rules.parse_limits, &rules.layer_limits),
        ..rules.layer_limits.clone()
    };
    let root = ZnodePath::root();
    let joined = join::join(
        vec![file],
        Overlay::Merge,
        &rules.layers,
        &root,
        join::Parents::Defined,
    );
    let desired = finish::finish(joined, &root, &limits).ok()?.desired;
    Some(Chunk::new(desired.tree, steps))
}

/// Returns whether a top-level node is written as a path, which may lead into another chunk.
fn has_paths(file: &FileTree) -> bool {
    let root = file.nodes.first();
    let mut tops = root.iter().flat_map(|root| &root.children);
    tops.any(|top| file.nodes[*top as usize].name.contains('/'))
}

fn node_data_bytes(parse: &ParseLimits, layer: &LayerLimits) -> usize {
    parse.node_data_bytes.min(layer.node_data_bytes)
}

/// Returns what all files desire together; `None` if only reading the complete files can decide.
pub fn join_chunks(files: &[ChunkedFile], rules: &Rules) -> Option<Evaluated> {
    let (mut znodes, mut name_bytes) = (0, 0);
    for file in files {
        let (file_znodes, file_names) = file.measure(rules)?;
        znodes += file_znodes;
        name_bytes += file_names;
    }
    let chunks = files.iter().flat_map(|file| &*file.chunks);
    let root = DesiredNode {
        data: SharedBytes::default(),
    };
    let tree = Tree::joined(chunks.map(|chunk| &chunk.tree), root)?;
    let tops = tree.children(tree.root());
    let roots: BTreeMap<Box<str>, RootScope> =
        tops.map(|top| (tree.name(top).into(), RootScope::Trim)).collect();
    let limits = &rules.layer_limits;
    let steps = |file: &ChunkedFile| file.chunks.iter().map(|chunk| chunk.steps).sum();
    (znodes <= limits.znodes && name_bytes <= limits.child_names_bytes).then(|| Evaluated {
        desired: DesiredTree::new(tree, Arc::new(roots)),
        steps: files.iter().map(steps).collect(),
    })
}

impl ChunkedFile {
    /// Returns how many znodes it has, and the bytes of the names of its top-level ones; `None` if that is too much for one
    /// file.
    fn measure(&self, rules: &Rules) -> Option<(usize, usize)> {
        let limits = &rules.parse_limits;
        let sum = |of: fn(&Chunk) -> usize| self.chunks.iter().map(of).sum::<usize>();
        let (znodes, name_bytes) = (sum(|chunk| chunk.znodes), sum(|chunk| chunk.name_bytes));
        let is_within = sum(|chunk| chunk.steps) < treefile::file_steps(self.bytes)
            && znodes <= limits.znodes
            && name_bytes <= limits.child_names_bytes;
        is_within.then_some((znodes, name_bytes))
    }
}

#[cfg(test)]
pub(super) mod tests;
