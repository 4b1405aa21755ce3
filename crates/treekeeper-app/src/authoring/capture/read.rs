//! Reads the same files from a working copy that a sync would read from a commit.

use std::path::Path;
use std::sync::Arc;

use treekeeper_adoption::capture::WorkingCopy;
use treekeeper_engine as engine;
use treekeeper_engine::RepositorySettings;
use treekeeper_git::{self as git, DirectoryFiles, Entry, FileSource, GitError, ReadLimits};
use treekeeper_model::{Layout, Problem, SecretPaths, SharedBytes, SourceFile, file_path};
use treekeeper_sources::{DeclaredMount, EncryptedFiles, Rules};
use treekeeper_treefile::{Diagnostic, FileValues};

use crate::authoring::schemas;
use crate::authoring::validate::settings_diagnostic;

/// Returns the files of these layers, named relative to `base`, or the errors in their settings.
pub(super) fn working_copy(
    base: &Path,
    layers: &[String],
    rules: &Rules,
    secret: &SecretPaths,
    limits: &ReadLimits,
) -> Result<Result<WorkingCopy, Vec<Diagnostic>>, Problem> {
    let mut copy = WorkingCopy {
        rules: rules.clone(),
        secret: secret.clone(),
        layers: layers.to_vec(),
        ..WorkingCopy::default()
    };

    let mut tree_files = Vec::new();
    let mut validate = Vec::new();
    let mut merged = RepositorySettings::default();
    for layer in layers {
        let directory = base.join(layer);
        let named = |file: SourceFile| SourceFile {
            name: file_path::below(layer, &file.name),
            ..file
        };
        match git::read_directory(&directory, limits) {
            // A layer may consist of mounts alone.
            Err(GitError::NoTreeFiles { .. }) => {}
            files => tree_files.extend(files?.into_iter().map(named)),
        }

        let Some(file) = git::read_settings(&directory, limits)?.map(named).map(Arc::new) else {
            continue;
        };
        let mut settings = match engine::repository_settings(&file) {
            Ok(settings) => settings,
            Err(fault) => return Ok(Err(vec![settings_diagnostic(&file, fault)])),
        };
        validate.extend(settings.validate.drain(..).map(|rule| (rule, directory.clone())));
        merged.add_layer(settings, layer);
    }

    copy.ownership = merged.ownership.clone();
    let RepositorySettings {
        mounts, encrypted, ..
    } = merged.with_configured(rules);
    copy.mounts = mounts;

    if tree_files.is_empty() && copy.mounts.is_empty() {
        // There is nothing to capture into, so repeat the read to return the error that was ignored above.
        git::read_directory(&base.join(&layers[0]), limits)?;
    }
    let mut below = DirectoryFiles {
        directory: base,
        limits,
    };
    let listed = match engine::list_mounts(&copy.mounts, &encrypted, &mut below)? {
        Ok(listed) => listed,
        Err(errors) => return Ok(Err(errors)),
    };
    copy.mounts = listed.mounts.mounts;
    // Add the files from which the tree files take property values.
    if let Some(FileValues::Read(values)) =
        engine::with_file_values(rules, tree_files.iter(), &mut below)?.map(|it| it.files)
    {
        copy.files.extend(
            values
                .into_iter()
                .filter_map(|(name, bytes)| Some((name, bytes.ok()?))),
        );
    }
    for SourceFile { name, bytes } in tree_files {
        copy.files.insert(name.clone(), bytes.into());
        copy.tree_files.push(name);
    }

    add_mounted(&mut copy, listed.entries, &mut below)?;
    hide_encrypted(&mut copy, &encrypted);
    let checks = schemas::compile(validate, base, limits, &git::Committed::default());
    Ok(checks.map(|checks| WorkingCopy { checks, ..copy }))
}

/// Replaces the encrypted files with placeholders, so that the copy has their znodes without a decryption key.
fn hide_encrypted(copy: &mut WorkingCopy, encrypted: &[EncryptedFiles]) {
    // A `Leaves` mount turns each key of one file into a znode. If that file is encrypted, the mount is
    // dropped and its whole subtree counts as secret.
    let is_hidden = |declared: &mut DeclaredMount| {
        declared.mount.layout == Layout::Leaves
            && EncryptedFiles::of(encrypted, &declared.mount.from).is_some()
    };
    for declared in copy.mounts.extract_if(.., is_hidden) {
        // It is unknown which keys of the file are secret, and so where a new key belongs.
        copy.secret.add_subtree(&declared.mount.at);
        copy.encrypted_mounts.push(declared.mount);
    }

    let names: Vec<String> = copy
        .files
        .keys()
        .filter(|it| !copy.tree_files.contains(it))
        .cloned()
        .collect();
    for name in names {
        let Some(rule) = EncryptedFiles::of(encrypted, &name) else {
            continue;
        };
        let is_below = |declared: &DeclaredMount| {
            engine::within(name.as_bytes(), declared.mount.from.as_bytes())
                .is_some_and(|rest| !rest.is_empty())
        };
        // Below a mounted directory the file's name becomes a znode's, which lacks the rule's suffix.
        if copy.mounts.iter().any(is_below) {
            copy.files.remove(&name);
            copy.files
                .insert(rule.plain_name(&name).to_owned(), SharedBytes::default());
        } else {
            copy.files.insert(name, SharedBytes::default());
        }
    }
}

fn add_mounted(
    copy: &mut WorkingCopy,
    listed: Vec<Entry>,
    below: &mut dyn FileSource,
) -> Result<(), GitError> {
    let mut names = Vec::new();
    let mut entries = Vec::new();
    for entry in listed {
        let name = String::from_utf8_lossy(&entry.name).into_owned();
        let is_read = |declared: &DeclaredMount| {
            let path = engine::within(name.as_bytes(), declared.mount.from.as_bytes());
            path.is_some_and(|path| declared.path_of_file(&String::from_utf8_lossy(path)).is_some())
        };
        if entry.is_file() && copy.mounts.iter().any(is_read) {
            names.push(name);
            entries.push(entry);
        } else {
            copy.others.insert(name, engine::kind(entry.kind));
        }
    }
    copy.files
        .extend(names.into_iter().zip(engine::read_data(entries, below)?));
    Ok(())
}
