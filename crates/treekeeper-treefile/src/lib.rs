//! The tree language: parses text into a [`FileTree`] with diagnostics, formats files, and prints live trees.
//!
//! This crate is pure, and handles one file at a time. It knows nothing of layers, mounts, plans or git.
//!
//! Start with [`parse`], which never fails: it returns a best-effort tree and every [`Diagnostic`]. [`expression`]
//! evaluates the values of properties, [`canonical()`] formats a file, and [`export()`] prints a live tree.

pub mod budget;
mod canonical;
mod closed;
pub mod diagnostic;
pub mod edit;
mod encoder;
mod export;
pub mod expression;
mod file_values;
mod filed;
mod json;
mod leftovers;
mod limits;
mod lines;
mod live;
mod misread;
mod parser;
mod printer;
mod report;
mod secrets;
mod siblings;
mod sink;
mod statements;
mod stored;
mod tree;
mod warnings;

pub use canonical::{canonical, changes};
pub use closed::closed_znodes;
pub use diagnostic::{Diagnostic, Label};
pub use encoder::encode_file;
pub use export::{Exported, LeftOut, export, is_zc_zk_tree};
pub use file_values::{FileValues, NotReadable, directory_of, named_files, named_in};
pub use json::to_json;
pub use leftovers::{GitFilterOutput, is_conflict_marker, may_have_conflict, unresolved_conflict};
pub use limits::ParseLimits;
pub use live::{ReservedZnodes, live_to_json};
pub use misread::misreadings;
pub use parser::parse_within;
pub use parser::{parse, parse_with};
pub use printer::{PrintOptions, print};
pub use statements::statements;
pub use tree::{FileNode, FileProperty, FileTree};
pub use warnings::warnings;
