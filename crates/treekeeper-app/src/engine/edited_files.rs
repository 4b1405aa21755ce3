//! The files that a pull request edits, whether or not a mount covers them.

use std::path::{Path, PathBuf};

use treekeeper_model::{Mount, Revision, ZnodePath};
use treekeeper_sources::treefile::SourceFile;
use treekeeper_sync::operation::Failure;

use super::RepositorySource;
use crate::git::{EntryChange, ReadLimits, SETTINGS_FILE};

/// The most files that are read to find schemas.
const SCHEMAS_READ_MAX: usize = 500;

/// The edits below the directory of the tree files.
pub struct EditedFiles {
    /// The names of the added, modified and removed files.
    pub names: Vec<String>,
    /// The modified files whose names a Solr schema can have.
    pub possible_schemas: Vec<SourceFile>,
}

impl EditedFiles {
    /// Returns whether an edited file, other than a repository file, is mounted within a subtree.
    pub fn has_any_within(&self, subtree: &ZnodePath, mounts: &[Mount]) -> bool {
        let sources = mounts.iter().filter_map(|mount| {
            let from = Path::new(&mount.from);
            let mut source = from.strip_prefix(".").unwrap_or(from).to_owned();
            source.extend(subtree.names().skip(mount.at.names().count()));
            (subtree.is_within(&mount.at) || mount.at.is_within(subtree)).then_some(source)
        });
        let sources: Vec<PathBuf> = sources.collect();
        let mut files = self
            .names
            .iter()
            .map(Path::new)
            .filter(|file| !file.ends_with(SETTINGS_FILE));
        files.any(|file| sources.iter().any(|source| file.starts_with(source)))
    }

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
            names: changes
                .iter()
                .map(|change| change.entry.text().to_owned())
                .collect(),
            possible_schemas: mirror.contents(new, candidates, limits).unwrap_or_default(),
        })
    }
}
