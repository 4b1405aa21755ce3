//! Detection of drift that would put a secret into git, and of files that hold secrets and so need a review.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::{
    DesiredTree, Layout, NODE_DATA_FILE, Properties, SOLR_DATA_FILE, SharedBytes, SourceFile, ZnodePath,
    encode, file_path,
};
use treekeeper_secrets::{SecretNames, has_secrets, is_secret_znode, secret_values, secrets_in};
use treekeeper_sources::Rules;
use treekeeper_treefile::{self as treefile, FileProperty, FileValues};

use super::editor::{DriftedZnode, Editor};
use super::shared_json;
use super::working_copy::{WorkingCopy, source, values};

/// Returns the znodes whose live data have a secret that the znode has neither in the deployed commit nor in the
/// working copy, whose tree is `desired`.
pub fn znodes_with_new_secrets(
    copy: &WorkingCopy,
    desired: &DesiredTree,
    drift: &[DriftedZnode],
) -> BTreeSet<ZnodePath> {
    let names = &copy.rules.secret_names;
    let ours = |path: &ZnodePath| desired.data_at(path).map(|data| &data[..]);
    // A neighbor can mark a znode as secret, such as a znode `name` that holds `DB_PASSWORD`.
    let by_path: BTreeMap<_, _> = drift.iter().map(|it| (&it.path, it)).collect();
    let versions = |path: &ZnodePath| {
        let live = by_path.get(path).and_then(|it| it.live.as_deref());
        live.into_iter().chain(ours(path))
    };

    let mut found = BTreeSet::new();
    for drifted in drift.iter().filter(|it| !copy.is_encrypted(&it.path)) {
        // The keys that an application owns are never written.
        let DriftedZnode { path, deployed, live } = shared_json::relative(drifted, &copy.ownership, desired);
        let Some(live) = live else { continue };
        if !is_secret_znode(&path, &live, names, versions) {
            continue;
        }

        let in_git = deployed.as_deref().into_iter().chain(ours(&path));
        let known: BTreeSet<_> = in_git
            .flat_map(|data| secret_values(&path, data, names))
            .collect();
        if !secret_values(&path, &live, names).is_subset(&known) {
            found.insert(path);
        }
    }
    found
}

/// Returns which of a tree file and the files that its values name hold secrets; its nodes are below `above`.
pub fn files_with_secrets(
    file: SourceFile,
    above: &ZnodePath,
    values: &FileValues,
    rules: &Rules,
) -> BTreeSet<String> {
    let limits = treefile::ParseLimits {
        // An export may be larger than a sync takes.
        file_bytes: usize::MAX,
        znodes: usize::MAX,
        ..rules.parse_limits.clone()
    };
    let (tree, _) = treefile::parse_with(Arc::new(file), &limits, values);

    let source = &tree.source;
    // A value written as `@"path"` is stored in that file, and any other value in the tree file.
    let file_of = |property: &FileProperty| {
        let line = source.bytes[property.at as usize..]
            .split(|byte| *byte == b'\n')
            .next();
        let named = treefile::named_in(&String::from_utf8_lossy(line.unwrap_or_default()));
        named.map_or_else(
            || source.name.clone(),
            |it| file_path::below(treefile::directory_of(&source.name), &it),
        )
    };

    let mut found = BTreeSet::new();
    for (_, node, path) in tree.walk(above.clone()) {
        let mut by_file: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for property in &node.properties {
            by_file
                .entry(file_of(property))
                .or_default()
                .push((property.key.clone(), property.value.clone()));
        }
        // Check each file's properties separately, so that only the file with the secret is reported.
        by_file.retain(|_, entries| {
            let data = encode(&Properties::from_entries(std::mem::take(entries))).unwrap_or_default();
            has_secrets(&path, &data, &rules.secret_names)
        });
        found.extend(by_file.into_keys());
    }
    found
}

/// Returns whether a file of a mount with layout `files` at `at` holds secrets; these names look secret, too.
pub fn is_secret_file(at: &ZnodePath, file: &str, data: &[u8], names: &SecretNames) -> bool {
    let parts = file
        .split('/')
        .filter(|it| !matches!(*it, "" | NODE_DATA_FILE | SOLR_DATA_FILE));
    has_secrets(&parts.fold(at.clone(), |path, it| path.join(it)), data, names)
}

/// Returns the edited files that hold secrets, whether the edit added them or not.
pub(super) fn of_edited(
    editor: &Editor<'_>,
    edited: &BTreeMap<String, Option<SharedBytes>>,
) -> BTreeSet<String> {
    let copy = editor.copy;
    let names = &editor.copy.rules.secret_names;
    let mut found = BTreeSet::new();
    for name in &copy.tree_files {
        let file = source(&editor.files, name);
        if edited.contains_key(name)
            || treefile::named_files(&file)
                .iter()
                .any(|it| edited.contains_key(it))
        {
            let values = values(&editor.files, std::slice::from_ref(&file));
            found.extend(files_with_secrets(file, &ZnodePath::root(), &values, &copy.rules));
        }
    }

    for declared in &copy.mounts {
        let mount = &declared.mount;
        for (name, data) in super::working_copy::below(edited, &mount.from) {
            let Some(data) = data else { continue };
            let Some(name) = &mount.without_subdirectory(name) else {
                continue;
            };
            let is_secret = match mount.layout {
                Layout::Files => is_secret_file(&mount.at, name, data, names),
                // The text also has the documents of other profiles.
                Layout::Leaves => {
                    let znodes = copy.znodes_of(&[declared], &editor.files).unwrap_or_default();
                    znodes.iter().any(|(path, data)| has_secrets(path, data, names))
                        || !secrets_in(&String::from_utf8_lossy(data), names).is_empty()
                }
            };
            if is_secret {
                found.insert(mount.file_of(name));
            }
        }
    }

    found.retain(|name| edited.contains_key(name));
    found
}
