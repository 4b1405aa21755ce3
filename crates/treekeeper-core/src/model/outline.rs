//! The names of a tree and nothing else, in few bytes: what is expected of the live tree before a file is read.
//!
//! After a SHA-256 of all that follows and the number of nodes come, for each node, the length of its name and the number
//! of its parent, and then all names. Numbers have 32 bits, the lowest byte first.

use std::iter;

use sha2::{Digest, Sha256};

use super::{DesiredNode, Tree};

/// Bytes of a node beside its name.
const NODE_BYTES: usize = 8;
const HASH_BYTES: usize = 32;
/// Is hashed first, so that an outline of another format counts as damaged.
const FORMAT: &str = "outline 2";

/// Returns the outline of a tree.
///
/// It takes little more memory than the result: a sync writes it when it holds the most.
pub fn to_outline<T>(tree: &Tree<T>) -> Vec<u8> {
    let sizes = tree.walk().map(|id| tree.name(id).len());
    let (nodes, names) = sizes.fold((0, 0), |(nodes, names), name| (nodes + 1, names + name));
    let mut bytes = Vec::with_capacity(HASH_BYTES + 4 + nodes * NODE_BYTES + names);
    bytes.extend([0; HASH_BYTES]);
    // A tree has fewer than 2^32 nodes and bytes of names.
    bytes.extend((nodes as u32).to_le_bytes());
    let mut above = Vec::new();
    for (id, number) in tree.walk().zip(1_u32..) {
        while above.pop_if(|(other, _)| *other != tree.parent(id)).is_some() {}
        bytes.extend((tree.name(id).len() as u32).to_le_bytes());
        bytes.extend(above.last().map_or(0_u32, |(_, parent)| *parent).to_le_bytes());
        above.push((id, number));
    }
    tree.walk().for_each(|id| bytes.extend(tree.name(id).as_bytes()));
    let hash = hash(&bytes[HASH_BYTES..]);
    bytes[..HASH_BYTES].copy_from_slice(&hash);
    bytes
}

/// Returns the tree of an outline with these contents, in the order of [`Tree::walk`]; `None` if a single byte is
/// another. Nodes beyond the contents have no data.
pub fn of_outline(
    bytes: &[u8],
    contents: impl IntoIterator<Item = DesiredNode>,
) -> Option<Tree<DesiredNode>> {
    let (_, rest) = bytes
        .split_first_chunk()
        .filter(|(kept, rest)| **kept == hash(rest))?;
    let (count, rest) = rest.split_first_chunk()?;
    let count = u32::from_le_bytes(*count) as usize;
    let (numbers, names) = rest.split_at_checked(count.checked_mul(NODE_BYTES)?)?;
    let mut names = std::str::from_utf8(names).ok()?;
    let mut nodes = Vec::with_capacity(count);
    for pair in numbers.as_chunks().0.chunks_exact(2) {
        let [length, parent] = [pair[0], pair[1]].map(u32::from_le_bytes);
        let (name, rest) = names.split_at_checked(length as usize)?;
        nodes.push((
            name,
            Some(parent).filter(|parent| *parent as usize <= nodes.len())?,
        ));
        names = rest;
    }
    Tree::of_children(
        DesiredNode::default(),
        &nodes,
        contents
            .into_iter()
            .chain(iter::repeat_with(DesiredNode::default)),
    )
}

fn hash(bytes: &[u8]) -> [u8; HASH_BYTES] {
    Sha256::new_with_prefix(FORMAT)
        .chain_update(bytes)
        .finalize()
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outline_has_the_names_of_its_tree_and_no_others() {
        let nodes = [("c", 0), ("a", 0), ("y", 2), ("x", 2), ("z", 3), ("b", 0)];
        let kept = to_outline(&Tree::of_children((), &nodes, [(); 6]).unwrap());
        let read = of_outline(&kept, []).unwrap();
        let paths: Vec<String> = read.walk().map(|id| read.path(id).to_string()).collect();
        assert_eq!(paths, ["/a", "/a/x", "/a/y", "/a/y/z", "/b", "/c"]);
        for place in 0..kept.len() {
            let mut damaged = kept.clone();
            damaged[place] ^= 1;
            assert!(of_outline(&damaged, []).is_none(), "byte {place}");
            assert!(of_outline(&kept[..place], []).is_none(), "{place} bytes");
        }
    }
}
