//! Turns a live cluster into the files of a repository whose first sync changes no znode.
//!
//! `systems` decides from names what is worth reading, `root` turns each subtree that was read into files, and
//! `repository` writes the files that describe them.

mod repository;
mod root;
mod systems;

pub use repository::{ATTRIBUTES, Repository, repository};
pub use root::{Adopted, Form, adopt};
pub use systems::{Survey, System, needs_listing};

use crate::model::ZnodePath;

/// A subtree that stays out of the repository.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct Skipped {
    /// A path, or a glob for many subtrees.
    pub path: String,
    pub reason: String,
}

impl Skipped {
    /// Returns a subtree with the reason why it is skipped.
    pub fn new(path: &ZnodePath, reason: &str) -> Skipped {
        Skipped {
            path: path.as_str().to_owned(),
            reason: reason.to_owned(),
        }
    }
}
