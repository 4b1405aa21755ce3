//! The lowest crate of treekeeper's pure core: the data types, and the codes of errors and warnings.

pub mod code;
pub mod model;
