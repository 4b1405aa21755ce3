//! The files that a pull request edits and that may be Solr schemas, whether or not a mount covers them.

use treekeeper_git::{EntryChange, ReadLimits};
use treekeeper_model::{Failure, Revision, SourceFile};

use super::RepositorySource;

/// The most files that are read to find schemas.
const SCHEMAS_READ_MAX: usize = 500;

/// Returns the modified files of two fetched commits whose names a Solr schema can have.
///
/// # Errors
/// Fails if git cannot compare the commits.
pub fn edited_schemas(
    source: &mut RepositorySource,
    [old, new]: [&Revision; 2],
    limits: &ReadLimits,
) -> Result<Vec<SourceFile>, Failure> {
    let mirror = source.mirror()?;
    let changes = mirror.changes(old, new);
    let changes = changes.ok_or_else(|| Failure::new("git cannot list the files that the commit changes"))?;
    let changes = mirror.in_directory(&changes);

    let modified = changes
        .iter()
        .filter(|change| change.how == EntryChange::Modified && change.entry.is_file());
    let candidates = modified
        .map(|change| change.entry.clone())
        .filter(|entry| entry.text().ends_with(".xml") || entry.text().ends_with("managed-schema"));
    let candidates = candidates.take(SCHEMAS_READ_MAX).collect();
    Ok(mirror.contents(new, candidates, limits).unwrap_or_default())
}
