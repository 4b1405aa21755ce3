//! How much a tree file may hold before it is refused (docs/reference/configuration.md).
//!
//! Each limit names its configuration key, so that an error says what to raise. Limits of what
//! expressions compute are fixed and are in `expression`.

/// The limits of one file; each is an inclusive maximum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseLimits {
    /// Bytes of a file, `limits.file_bytes`.
    pub file_bytes: usize,
    /// Bytes of a line without its end, `limits.line_bytes`.
    pub line_bytes: usize,
    /// Levels of nodes, `limits.depth`.
    pub depth: usize,
    /// Bytes of a node's path, `limits.path_bytes`.
    pub path_bytes: usize,
    /// Nodes of a file, `limits.znodes`.
    pub znodes: usize,
    /// Bytes of a node's data as stored, `limits.node_data_bytes`.
    pub node_data_bytes: usize,
    /// Bytes of the names of one node's children, `limits.child_names_bytes`: a server returns all of them in
    /// one reply, and more than 1 MiB breaks clients.
    pub child_names_bytes: usize,
    /// Diagnostics of a file, `limits.diagnostics`: the rest is left out, with a note.
    pub diagnostics: usize,
}

impl Default for ParseLimits {
    fn default() -> ParseLimits {
        ParseLimits {
            file_bytes: 256 << 20,
            // Room for the data of any znode, with a good part of its characters escaped.
            line_bytes: 2 << 20,
            depth: 256,
            path_bytes: 1_024,
            znodes: 2_000_000,
            // A default server takes requests of 1,048,575 bytes (`jute.maxbuffer`); the rest is for the path, the
            // ACL and what a sync adds to each transaction.
            node_data_bytes: 1_040_000,
            child_names_bytes: 512 << 10,
            diagnostics: 500,
        }
    }
}
