//! Finds the files of an export that contain secrets, meaning values that plans would mask.

use std::path::{Path, PathBuf};

use treekeeper_adoption::capture::{files_with_secrets, is_secret_file};
use treekeeper_model::{SourceFile, ZnodePath, file_path};
use treekeeper_process::parallel;
use treekeeper_sources::{ExportedFiles, Rules};
use treekeeper_treefile::{Exported, FileValues};

/// Returns the files with secrets when the znode at `path` is exported to `place` with layout `files`.
pub fn of_files(exported: &ExportedFiles, path: &ZnodePath, place: &Path, rules: &Rules) -> Vec<PathBuf> {
    let secret = parallel::filter(&exported.files, |(name, data)| {
        is_secret_file(path, name, data, &rules.secret_names)
    });
    // Without a name, `join` would add a slash.
    secret
        .into_iter()
        .map(|(name, _)| place.join(name).components().collect())
        .collect()
}

/// Returns the files with secrets when the znode at `path` is exported as the tree file `output`, with its value files
/// in the directory `values`.
pub fn of_tree_file(
    exported: &Exported,
    path: &ZnodePath,
    output: &Path,
    values: &str,
    rules: &Rules,
) -> Vec<PathBuf> {
    let file = SourceFile {
        name: output
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned(),
        bytes: exported.text.clone().into_bytes(),
    };
    let named = exported
        .values
        .iter()
        .map(|(name, data)| (file_path::below(values, name), Ok(data.clone())));
    let above = path.parent().unwrap_or_else(ZnodePath::root);
    let found = files_with_secrets(file, &above, &FileValues::Read(named.collect()), rules);
    found.iter().map(|name| output.with_file_name(name)).collect()
}
