//! The configuration: the keys of `treekeeper.toml`, their defaults, and where each value comes from.
//!
//! Unknown keys are errors. The file never holds secrets: it names a file or an environment variable that
//! does. The working directory is never searched.

mod catalogue;
mod clusters;
mod environment;
mod fault;
mod files;
mod keys;
mod layer;
mod origins;
mod overrides;

pub use catalogue::{KeyEntry, Section, schema, sections};
pub use clusters::Sources;
pub use environment::{all_set as variables_set, unknown as variables_unknown};
pub use files::{ACL_HINT, auth, read_text, searched};
pub use keys::*;
pub use origins::{ConfigReport, FileReport, Origin, ValueReport, report};
pub use overrides::{Environment, Overrides};
