//! Adoption: turns a live cluster into the files of a repository whose first sync changes no znode.
//!
//! This crate is pure: it neither reads znodes nor writes files, and knows nothing of syncs or the status.
//!
//! [`Survey`] finds the known `applications`, [`Adopter`] turns each subtree that may be configuration into files,
//! `repository` gives those their places, and `settings` describes them in the repository file. [`capture`] turns later
//! drift into edits of those files.

mod applications;
pub mod capture;
mod existing;
mod file_names;
mod first_mounts;
mod formats;
mod key_values;
mod repository;
mod root;
mod settings;
mod survey;
mod unknown;
mod uptake;

pub use applications::System;
pub use existing::{DirectoryContents, mount_existing};
pub use first_mounts::first_mounts;
pub use formats::{EXCLUDED_MAX, FormatRule};
pub use repository::{ATTRIBUTES, Destination, Repository, repository};
pub use root::{AdoptedSubtree, Adopter, AdoptionDepth, ExistingDirectory, Form, Secret, unsearched_files};
pub use settings::{Additions, NEW_SETTINGS, mount_section};
pub use survey::Survey;

use treekeeper_model::{ZnodePath, printable};

/// A subtree that stays out of the repository.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct Skipped {
    /// A path, or a glob for many subtrees.
    pub path: String,
    pub reason: String,
    #[serde(skip)]
    pub kind: SkipKind,
}

/// Whether a skipped subtree is an application's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SkipKind {
    /// It is known to be runtime state.
    State,
    /// It only looks like runtime state, except for these parts, which look like configuration.
    Suspected(Vec<ZnodePath>),
    Other,
}

impl Skipped {
    /// Returns a subtree with the reason why it is skipped.
    pub fn new(path: &ZnodePath, reason: &str) -> Skipped {
        Skipped {
            path: path.as_str().to_owned(),
            reason: reason.to_owned(),
            kind: SkipKind::Other,
        }
    }

    /// Returns the warning for files that hold the subtree nevertheless; safe to print.
    pub fn warning(&self) -> String {
        let Skipped { path, reason, kind } = self;
        let text = match kind {
            SkipKind::State => {
                format!("the files include {path}, although an application writes there ({reason})")
            }
            _ => format!("the files include {path}, although {reason}"),
        };
        printable(&text).into_owned()
    }

    fn state(path: &ZnodePath, reason: &str) -> Skipped {
        Skipped {
            kind: SkipKind::State,
            ..Skipped::new(path, reason)
        }
    }

    fn suspected(path: &ZnodePath, evidence: &str, parts: Vec<ZnodePath>) -> Skipped {
        Skipped {
            kind: SkipKind::Suspected(parts),
            ..Skipped::new(
                path,
                &format!("the subtree appears to be an application's state: {evidence}"),
            )
        }
    }
}
