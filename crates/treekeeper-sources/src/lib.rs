//! The part of treekeeper's pure core that handles a repository's files: it builds the desired tree from them, and
//! writes them from live znodes.
//!
//! Start with [`layer`], which joins tree files and mounts into the desired tree. It uses [`treefile`] and [`document`]
//! to parse them. [`capture`] goes the other way, from drift to edits of those files.

// The workspace's manifest says why this crate depends on it.
use getrandom as _;

pub mod layer;
