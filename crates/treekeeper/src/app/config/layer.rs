//! What one source of the configuration sets: a file, or the environment.

use std::path::PathBuf;

/// Where some of the configuration was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    File(PathBuf),
    Environment,
}

/// What one source sets.
#[derive(Clone)]
pub struct Layer {
    pub source: Source,
    pub table: toml::Table,
}
