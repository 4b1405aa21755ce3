//! Formats tree files in canonical form. All files are read and checked before the first is written, and each is
//! replaced atomically.

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::NamedTempFile;
use treekeeper_config::file_error::FileError;
use treekeeper_config::private_file::directory_of;
use treekeeper_git::{self as git, GitError, ReadLimits};
use treekeeper_model::{Problem, SourceFile};
use treekeeper_report::diagnostics;
use treekeeper_report::files::{FileForm, FileReport, FormatReport};
use treekeeper_secrets::SecretNames;
use treekeeper_treefile::{self as treefile, Diagnostic, ParseLimits};

use crate::files::source_file::source_file;

/// A file and the result of its format check.
pub struct CheckedFile {
    /// `None` for standard input.
    pub path: Option<PathBuf>,
    pub source: Arc<SourceFile>,
    pub verdict: FormatResult,
}

/// The result of checking a file.
pub enum FormatResult {
    Canonical,
    /// The canonical text to write.
    Differs(String),
    Invalid(Vec<Diagnostic>),
}

impl CheckedFile {
    /// Returns the file's errors.
    pub fn diagnostics(&self) -> &[Diagnostic] {
        match &self.verdict {
            FormatResult::Invalid(diagnostics) => diagnostics,
            FormatResult::Canonical | FormatResult::Differs(_) => &[],
        }
    }
}

/// Reads and checks the named files, and those directly in the named directories; `-` is `standard_input`.
///
/// # Errors
/// Fails if a file or directory cannot be read.
pub fn check_files(
    paths: &[PathBuf],
    standard_input: impl Read,
    limits: &ParseLimits,
    sizes: &ReadLimits,
) -> Result<Vec<CheckedFile>, Problem> {
    let judge = |(path, source): (Option<PathBuf>, SourceFile)| {
        let source = Arc::new(source);
        let verdict = match treefile::canonical(&source, limits) {
            Ok(text) if text.as_bytes() == source.bytes => FormatResult::Canonical,
            Ok(text) => FormatResult::Differs(text),
            Err(diagnostics) => FormatResult::Invalid(diagnostics),
        };
        CheckedFile {
            path,
            source,
            verdict,
        }
    };
    Ok(read(paths, standard_input, sizes)?
        .into_iter()
        .map(judge)
        .collect())
}

/// Reads the named files and the tree files of the named directories. Standard input has no path.
fn read(
    paths: &[PathBuf],
    mut standard_input: impl Read,
    limits: &ReadLimits,
) -> Result<Vec<(Option<PathBuf>, SourceFile)>, Problem> {
    let mut files = Vec::new();
    for path in paths {
        if path == Path::new("-") {
            files.push((None, source_file(path, &mut standard_input, limits)?));
        } else if path.is_dir() {
            let found = match git::read_directory(path, limits) {
                // A repository of mounts has nothing to format. `unread` lists files whose names only
                // resemble those of tree files, and those are worth the error.
                Err(GitError::NoTreeFiles { unread, .. }) if unread.is_empty() => continue,
                found => found?.into_iter(),
            };
            files.extend(found.map(|source| (Some(path.join(&source.name)), source)));
        } else {
            let found = git::read_files(&[path], limits)?.into_iter();
            files.extend(found.map(|source| (Some(path.clone()), source)));
        }
    }

    for (path, source) in &mut files {
        // Files in different directories may share a name, so use the full path.
        if let Some(path) = path {
            source.name = path.to_string_lossy().into_owned();
        }
    }
    Ok(files)
}

/// Returns the report on the checked files; `check` means that no file was written.
pub fn report(files: &[CheckedFile], check: bool, secrets: &SecretNames) -> FormatReport {
    let form = |file: &CheckedFile| match file.verdict {
        FormatResult::Canonical => FileForm::Canonical,
        FormatResult::Differs(_) if check => FileForm::NotCanonical,
        FormatResult::Differs(_) => FileForm::Formatted,
        FormatResult::Invalid(_) => FileForm::Invalid,
    };
    let of_file = |file: &CheckedFile| FileReport {
        file: file.source.name.clone(),
        state: form(file),
    };
    FormatReport {
        files: files.iter().map(of_file).collect(),
        diagnostics: diagnostics::reports(files.iter().flat_map(CheckedFile::diagnostics), secrets),
    }
}

/// Atomically replaces the file of `source` by `text`.
///
/// # Errors
/// Fails if the file has changed since it was read, or cannot be written.
pub fn write(path: &Path, source: &SourceFile, text: &str) -> Result<(), Problem> {
    replace(path, &source.bytes, text).map_err(|error| FileError::writing(path, error).into())
}

fn replace(path: &Path, before: &[u8], text: &str) -> io::Result<()> {
    if fs::read(path)? != before {
        return Err(io::Error::other("the file was modified during formatting"));
    }

    // The new file gets the permissions of the old one, and its owner as far as the system permits.
    let old = fs::metadata(path)?;
    let mut new = NamedTempFile::new_in(directory_of(path))?;
    new.write_all(text.as_bytes())?;
    let _ = chown(new.path(), Some(old.uid()), Some(old.gid()));
    new.as_file().set_permissions(old.permissions())?;
    new.as_file().sync_all()?;
    new.persist(path)?;
    Ok(())
}
