//! The files that a pull request edits, whether or not a mount covers them.

use treekeeper_model::Revision;
use treekeeper_sources::treefile::SourceFile;
use treekeeper_sync::operation::Failure;

use super::RepositorySource;
use crate::git::{EntryChange, ReadLimits};

/// The most files that are read to find schemas.
const SCHEMAS_READ_MAX: usize = 500;

/// The edits below the directory of the tree files.
pub struct EditedFiles {
    /// The modified files whose names a Solr schema can have.
    pub possible_schemas: Vec<SourceFile>,
}

impl EditedFiles {
    /// Compares two fetched commits.
    ///
    /// # Errors
    /// Fails if git cannot compare them.
    pub fn between(
        source: &mut RepositorySource,
        [old, new]: [&Revision; 2],
        limits: &ReadLimits,
    ) -> Result<EditedFiles, Failure> {
        let mirror = source.mirror()?;
        let changes = mirror.changes(old, new);
        let changes =
            changes.ok_or_else(|| Failure::new("git cannot list the files that the commit changes"))?;
        let changes = mirror.in_directory(&changes);

        let modified = changes
            .iter()
            .filter(|change| change.how == EntryChange::Modified && change.entry.is_file());
        let candidates = modified
            .map(|change| change.entry.clone())
            .filter(|entry| entry.text().ends_with(".xml") || entry.text().ends_with("managed-schema"));
        let candidates = candidates.take(SCHEMAS_READ_MAX).collect();
        Ok(EditedFiles {
            possible_schemas: mirror.contents(new, candidates, limits).unwrap_or_default(),
        })
    }
}
