//! The check of a schema change.
//!
//! `definition` reads a schema into the effective properties of its fields, and `changes` compares two of them.
//! `contradictions` finds what one version shows to be wrong, and `unjudged` names every change that no rule covers.
//! `load` has the faults for which Solr refuses or misreads the files.
//! `check` turns all that into findings, with the help of the collections' segments if Solr can be asked.

mod analyzer;
mod changes;
mod check;
mod comparison;
mod contradictions;
mod copies;
mod definition;
mod field;
mod finding;
mod form;
mod formats;
mod index;
mod load;
mod parameters;
mod resources;
#[cfg(test)]
mod tests;
mod unjudged;
mod updates;
mod validate;

pub(crate) use self::index::Index;
pub use check::SchemaCheck;
pub use finding::{FindingKind, SchemaFinding, abridged};
pub(super) use formats::{LiveSchema, is_visible, outdated};
pub use index::{IndexQuery, Indexes, read_indexes};
pub use load::LoadCheck;
pub use validate::contradictions;
