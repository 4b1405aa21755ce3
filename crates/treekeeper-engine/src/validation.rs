//! Applies the `[[validate]]` rules of a commit to its tree.
//!
//! The core performs the checks. Without rules nothing is read.

use std::sync::Arc;

use treekeeper_git::{CommitFiles, FileSource, GitError};
use treekeeper_model::{DesiredTree, Failure, SourceFile};
use treekeeper_sources::DeclaredMount;
use treekeeper_sources::validation::{Checks, Sources};

use super::commit_tree::{CommitReader, CommitTreeError, read_files_and_settings};
use super::mounts::read_data;
use super::settings::RepositorySettings;

/// The size limit of one file of a schema.
const SCHEMA_BYTES_MAX: u64 = 4 << 20;

impl CommitReader<'_> {
    /// Returns the rules with their schemas.
    pub fn checks(&mut self, settings: &RepositorySettings) -> Result<Checks, CommitTreeError> {
        let directory = self.mirror.directory();
        let rules = settings
            .validate
            .iter()
            .map(|rule| rule.clone().below(&directory));
        let mut files = CommitFiles::new(self.mirror, self.revision, &self.limits).at_the_top();

        // A failure of git is kept apart, so that it is not reported as an error in the commit.
        let mut failed = None;
        let checks = Checks::compile(rules.collect(), &mut |path| {
            let file = schema_file(path, &mut files).map_err(|error| failed = Some(error));
            file.unwrap_or_else(|()| Err(String::new()))
        });
        // Schemas don't count as files of the tree.
        self.mirror.take_bytes_below();
        if let Some(error) = failed {
            return Err(Failure::from(error).into());
        }
        let mut checks = checks?;
        checks.skips_undecodable = self.rules.skips_undecodable;
        Ok(checks)
    }

    /// Reports where the files of a tree break its rules.
    pub fn validate(
        &mut self,
        desired: &DesiredTree,
        mounts: &[DeclaredMount],
        checks: &Checks,
    ) -> Result<(), CommitTreeError> {
        let findings = checks.violations(desired, None, &self.rules.secret_names);
        if findings.is_empty() {
            return Ok(());
        }

        // The diagnostics quote the files, so read them again.
        let (tree_files, _) = read_files_and_settings(self.mirror, self.revision, &self.limits)?;
        let mut files = CommitFiles::new(self.mirror, self.revision, &self.limits);
        let sources = Sources {
            tree_files: tree_files.into_iter().map(Arc::new).collect(),
            mounts,
            rules: self.rules,
            read: &mut |path| regular_file(path, u64::MAX, &mut files).ok()?.ok(),
        };
        Err(sources.diagnostics(findings).into())
    }
}

/// Returns a schema file, or the reason why it is unusable, phrased as the end of a sentence.
///
/// # Errors
/// Fails if the files can't be listed or read.
pub fn schema_file(path: &str, files: &mut dyn FileSource) -> Result<Result<SourceFile, String>, GitError> {
    regular_file(path, SCHEMA_BYTES_MAX, files)
}

/// Returns a regular file of at most `bytes_max` bytes, or the reason why it is unusable, phrased as the end of a
/// sentence.
///
/// # Errors
/// Fails if the files can't be listed or read.
pub fn regular_file(
    path: &str,
    bytes_max: u64,
    files: &mut dyn FileSource,
) -> Result<Result<SourceFile, String>, GitError> {
    let mut entries = files.list(&[path])?.into_iter();
    Ok(match entries.find(|entry| entry.name == path.as_bytes()) {
        None => Err("is not a file in the repository".to_owned()),
        Some(entry) if !entry.is_file() => Err("is not a regular file".to_owned()),
        Some(entry) if entry.bytes > Some(bytes_max) => {
            Err(format!("exceeds the limit of {bytes_max} bytes"))
        }
        Some(entry) => Ok(SourceFile {
            name: path.to_owned(),
            bytes: read_data(vec![entry], files)?.pop().unwrap_or_default().to_vec(),
        }),
    })
}
