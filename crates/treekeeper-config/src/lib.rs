//! The machine configuration: the keys of `treekeeper.toml`, their defaults, and where each value comes from.
//!
//! Unknown keys are errors. The file never holds secrets: it names a file or an environment variable that does. The
//! working directory is never searched. This crate knows no use case: `app/settings` checks each value when it is used.
//!
//! Start with [`Config`], whose keys are in `keys`. [`text_file`] and [`private_file`] read and write the files of this
//! machine.

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod catalogue;
pub mod changed_files;
mod clusters;
pub mod duration;
mod environment;
mod fault;
pub mod file_error;
mod files;
mod keys;
mod origins;
mod overrides;
pub mod private_file;
mod secret_mode;
pub mod text_file;

use std::path::PathBuf;

pub use catalogue::{KeyEntry, Section, schema, sections};
pub use clusters::Sources;
pub use environment::{TEST_PACE, all_set as variables_set, unknown as variables_unknown};
pub use files::{ACL_HINT, auth, read_text, searched};
pub use keys::*;
pub use origins::{ConfigReport, FileReport, Origin, ValueReport, report};
pub use overrides::{Environment, Overrides, StandIn};

/// The source of a configuration layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    File(PathBuf),
    Environment,
}

/// The keys that one source sets.
#[derive(Clone)]
pub(crate) struct Layer {
    pub source: Source,
    pub table: toml::Table,
}
