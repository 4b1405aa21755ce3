//! The check of a schema change.
//!
//! `definition` reads a schema into the effective properties of its fields, and `changes` compares two of them. `check`
//! turns the changes into findings, with the help of the collections' segments if Solr can be asked.

mod analyzer;
mod changes;
mod check;
mod definition;
mod field;
mod finding;
mod form;
mod index;
#[cfg(test)]
mod tests;

pub use check::{SchemaCheck, contradictions};
pub use finding::{FindingKind, SchemaFinding};
pub use index::{IndexQuery, Indexes, read_indexes};
