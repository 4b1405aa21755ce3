//! The part of treekeeper's pure core that handles a repository's files: it builds the desired tree from them, and
//! writes them from live znodes.

// The workspace's manifest says why this crate depends on it.
use getrandom as _;

pub mod capture;
pub mod document;
pub mod expression;
pub mod layer;
pub mod treefile;
