//! Adoption: turns a live cluster into the files of a repository whose first sync changes no znode.
//!
//! `survey` finds the known `applications`, `root` turns each subtree that may be configuration into files, and
//! `repository` writes the files that describe them.

mod applications;
mod existing;
mod file_names;
mod formats;
mod key_values;
mod repository;
mod root;
mod survey;
mod unknown;

pub use applications::System;
pub use existing::{DirectoryContents, mount_existing};
pub use formats::{EXCLUDED_MAX, FormatRule};
pub use repository::{ATTRIBUTES, Repository, repository};
pub use root::{AdoptedSubtree, Adopter, ExistingDirectory, Form, Secret};
pub use survey::{Survey, SurveyResult};

use treekeeper_model::ZnodePath;

/// A subtree that stays out of the repository.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct Skipped {
    /// A path, or a glob for many subtrees.
    pub path: String,
    pub reason: String,
    /// Whether the subtree is skipped only because it looks like runtime state.
    #[serde(skip)]
    pub is_guess: bool,
}

impl Skipped {
    /// Returns a subtree with the reason why it is skipped.
    pub fn new(path: &ZnodePath, reason: &str) -> Skipped {
        Skipped {
            path: path.as_str().to_owned(),
            reason: reason.to_owned(),
            is_guess: false,
        }
    }

    fn guess(path: &ZnodePath, evidence: &str) -> Skipped {
        Skipped {
            is_guess: true,
            ..Skipped::new(path, &format!("it looks like an application's state: {evidence}"))
        }
    }
}
