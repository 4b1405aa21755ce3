//! Reads a single tree file from a path or from standard input.

use std::fs::File;
use std::io::Read;
use std::iter;
use std::path::Path;

use treekeeper_config::file_error::FileError;
use treekeeper_engine::with_file_values;
use treekeeper_git::{DirectoryFiles, GitError, ReadLimits, escape};
use treekeeper_model::{Problem, SourceFile};
use treekeeper_sources::Rules;

/// The file name that is shown for standard input.
const STANDARD_INPUT: &str = "<stdin>";

/// Reads a tree file, which is named as the user named it; `-` is `standard_input`.
///
/// # Errors
/// Fails if the file cannot be read or is too large.
pub fn source_file(
    path: &Path,
    standard_input: impl Read,
    limits: &ReadLimits,
) -> Result<SourceFile, Problem> {
    let wrong = |error| Problem::from(FileError::reading(path, error));
    let is_standard_input = path == Path::new("-");
    let name = if is_standard_input {
        STANDARD_INPUT.to_owned()
    } else {
        path.to_string_lossy().into_owned()
    };

    let bytes_max = limits.file_bytes_max;
    let check = |bytes: u64| {
        if bytes > bytes_max {
            Err(Problem::from(GitError::FileTooLarge {
                path: escape(&name),
                bytes,
                bytes_max,
            }))
        } else {
            Ok(())
        }
    };

    let mut bytes = Vec::new();
    // The size of a pipe's input is unknown until it is read.
    let room = bytes_max.saturating_add(1);
    if is_standard_input {
        standard_input.take(room).read_to_end(&mut bytes).map_err(wrong)?;
    } else {
        let file = File::open(path).map_err(wrong)?;
        check(file.metadata().map_err(wrong)?.len())?;
        file.take(room).read_to_end(&mut bytes).map_err(wrong)?;
    }
    check(bytes.len() as u64)?;
    Ok(SourceFile { name, bytes })
}

/// Returns the rules extended with the value files that a tree file references, which are read from beside it. Standard
/// input has no value files.
///
/// # Errors
/// Fails if the files cannot be read.
pub fn rules_for(source: &SourceFile, rules: Rules, limits: &ReadLimits) -> Result<Rules, Problem> {
    if source.name == STANDARD_INPUT {
        return Ok(rules);
    }
    let directory = Path::new("");
    let mut beside = DirectoryFiles { directory, limits };
    let with_values = with_file_values(&rules, iter::once(source), &mut beside)?;
    Ok(with_values.unwrap_or(rules))
}
