//! The size limits of a tree file (docs/reference/limits.md).
//!
//! Each limit names its configuration key, so that an error can say which key to raise. The limits on evaluating
//! expressions are fixed and are in `expression`.

use smart_default::SmartDefault;

/// The limits of one file; each is an inclusive maximum.
#[derive(Clone, Debug, PartialEq, Eq, SmartDefault)]
pub struct ParseLimits {
    /// Bytes of a file, `limits.file_bytes`.
    #[default(256 << 20)]
    pub file_bytes: usize,
    /// Bytes of a line without its end, `limits.line_bytes`.
    // Room for the data of any znode, with a good part of its characters escaped.
    #[default(2 << 20)]
    pub line_bytes: usize,
    /// Levels of nodes, `limits.depth`.
    #[default(256)]
    pub depth: usize,
    /// Bytes of a node's path, `limits.path_bytes`.
    #[default(1_024)]
    pub path_bytes: usize,
    /// Nodes of a file, `limits.znodes`.
    #[default(2_000_000)]
    pub znodes: usize,
    /// Bytes of a node's data as stored, `limits.node_data_bytes`.
    // A default server takes requests of 1,048,575 bytes (`jute.maxbuffer`); the rest is for the path, the ACL and the
    // operations that a sync adds to each transaction.
    #[default(1_040_000)]
    pub node_data_bytes: usize,
    /// Bytes of the names of one node's children, `limits.child_names_bytes`: a server returns all of them in
    /// one reply, and more than 1 MiB breaks clients.
    #[default(512 << 10)]
    pub child_names_bytes: usize,
    /// Bytes that the file expands to, `limits.expanded_bytes`: see [`super::budget`].
    #[default(256 << 20)]
    pub expanded_bytes: u64,
    /// Diagnostics of a file, `limits.diagnostics`: the rest is left out, with a note.
    #[default(500)]
    pub diagnostics: usize,
}
