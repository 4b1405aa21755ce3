//! The files of a working copy in memory, and their evaluation to a desired tree.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use treekeeper_model::{DesiredTree, SharedBytes, SourceFile, ZnodePath};
use treekeeper_sources::validation::Checks;
use treekeeper_sources::{
    self as layer, DeclaredMount, Evaluator, ExpandedMounts, Kind, MountEntry, MountedFile, MountedFiles,
    NamedFiles, Rules, Vault,
};
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::{Diagnostic, FileValues, named_files};

/// The bytes of files by name.
pub(super) type Files = BTreeMap<String, SharedBytes>;
/// The data of znodes by path.
pub(super) type Znodes = BTreeMap<ZnodePath, SharedBytes>;

/// All files of a clone that a sync would read; their names are relative to the same base as a mount's `from`.
#[derive(Clone, Debug, Default)]
pub struct WorkingCopy {
    /// The znodes that are never captured, since they hold decrypted data.
    pub secret: treekeeper_model::SecretPaths,
    /// Tree files, the files that their values name, and mounted files.
    pub files: BTreeMap<String, SharedBytes>,
    /// The other entries below the mounts: ignored files, and entries that are not regular files.
    pub others: BTreeMap<String, Kind>,
    /// The names of the tree files.
    pub tree_files: Vec<String>,
    /// The mounts, the lowest layer first.
    pub mounts: Vec<DeclaredMount>,
    /// The `leaves` mounts of encrypted files, which are not among `mounts`.
    pub encrypted_mounts: Vec<treekeeper_model::Mount>,
    /// The directories of the layers, the lowest first.
    pub layers: Vec<String>,
    /// The rules of the repository files.
    pub ownership: treekeeper_model::Ownership,
    pub rules: Rules,
    pub checks: Checks,
}

impl WorkingCopy {
    /// Returns whether a znode or its parent holds decrypted data. A new child would turn an encrypted file into a
    /// directory.
    pub(super) fn is_encrypted(&self, path: &ZnodePath) -> bool {
        self.secret.has(path) || path.parent().is_some_and(|parent| self.secret.has(&parent))
    }

    /// Returns whether a file is outside the last layer.
    pub(super) fn is_in_lower_layer(&self, file: &str) -> bool {
        self.layer_of(file) != self.layers.last()
    }

    /// Returns the innermost layer whose directory has a file.
    pub fn layer_of(&self, file: &str) -> Option<&String> {
        let holders = self
            .layers
            .iter()
            .filter(|layer| *layer == "." || file.starts_with(&format!("{layer}/")));
        holders.max_by_key(|layer| if *layer == "." { 0 } else { layer.len() })
    }

    /// Returns the desired tree of the working copy.
    ///
    /// # Errors
    /// The errors in its files.
    pub fn desired(&self) -> Result<DesiredTree, Vec<Diagnostic>> {
        self.evaluate(&self.files)
    }

    /// Returns the desired tree of the working copy, with these files in place of its own.
    pub(super) fn evaluate(&self, files: &Files) -> Result<DesiredTree, Vec<Diagnostic>> {
        let sources = Vec::from_iter(self.tree_files.iter().map(|name| Arc::new(source(files, name))));
        self.assemble(&sources, &self.mounts, files)
    }

    /// Returns the znodes of some mounts alone, with their ancestors.
    pub(super) fn znodes_of(&self, mounts: &[&DeclaredMount], files: &Files) -> Option<Znodes> {
        let mounts = Vec::from_iter(mounts.iter().copied().cloned());
        Some(znodes(&self.assemble(&[], &mounts, files).ok()?))
    }

    fn assemble(
        &self,
        tree_files: &[Arc<SourceFile>],
        mounts: &[DeclaredMount],
        files: &Files,
    ) -> Result<DesiredTree, Vec<Diagnostic>> {
        // The encrypted files are placeholders already.
        let evaluator = Evaluator {
            tree_files,
            mounts,
            encrypted: &[],
            rules: &self.rules,
            is_reference: true,
        };
        let Ok(mut evaluated) = evaluator.evaluate(
            &mut InMemory {
                files,
                others: &self.others,
            },
            Vault::default(),
        );
        evaluated.take_tree()
    }
}

/// The files of a working copy, whose mounts are expanded already.
struct InMemory<'a> {
    files: &'a Files,
    others: &'a BTreeMap<String, Kind>,
}

impl NamedFiles for InMemory<'_> {
    type Error = Infallible;

    fn values(&mut self, tree_files: &[Arc<SourceFile>], rules: &Rules) -> Result<Option<Rules>, Infallible> {
        let files = values(self.files, tree_files.iter().map(|file| &**file));
        Ok(Some(Rules {
            files,
            ..rules.clone()
        }))
    }

    fn mounted(&mut self, of: &Evaluator<'_>, _: &Budget) -> Result<MountedFiles, Infallible> {
        let limits = &of.rules.layer_limits;
        let with_files = |declared: &DeclaredMount| {
            let from = &declared.mount.from;
            let regular = below(self.files, from).map(|(path, data)| (path, Kind::File, data.clone()));
            // Ignored files and entries that are not regular files are listed too, but without content.
            let others = below(self.others, from).map(|(path, kind)| (path, *kind, SharedBytes::default()));
            let all: Vec<_> = regular.chain(others).collect();

            let listed = all.iter().map(|(path, kind, data)| MountEntry {
                path: path.as_bytes(),
                kind: *kind,
                bytes: data.len() as u64,
            });
            let chosen = layer::select(declared, &listed.collect::<Vec<_>>(), limits)?;
            let file = |place: usize| MountedFile {
                path: declared
                    .mount
                    .without_subdirectory(all[place].0)
                    .unwrap_or_default()
                    .into_owned(),
                data: all[place].2.clone(),
            };
            Ok(chosen.into_iter().map(file).collect())
        };

        let mounts = ExpandedMounts {
            mounts: of.mounts.to_vec(),
            ..ExpandedMounts::default()
        };
        let files: Result<_, Vec<Diagnostic>> = of.mounts.iter().map(with_files).collect();
        Ok(files.map(|files| (mounts, files)))
    }
}

/// Returns the entries at or below a path, with names relative to that path.
pub(super) fn below<'a, T>(
    files: &'a BTreeMap<String, T>,
    path: &str,
) -> impl Iterator<Item = (&'a str, &'a T)> + use<'a, T> {
    let prefix = if path == "." {
        String::new()
    } else {
        format!("{path}/")
    };
    let inside = files.range(prefix.clone()..);
    let inside = inside.map_while(move |(name, file)| Some((name.strip_prefix(&prefix)?, file)));
    files.get(path).map(|file| ("", file)).into_iter().chain(inside)
}

/// Returns a file, which is empty if it does not exist.
pub(super) fn source(files: &Files, name: &str) -> SourceFile {
    SourceFile {
        name: name.to_owned(),
        bytes: files.get(name).map(|bytes| bytes.to_vec()).unwrap_or_default(),
    }
}

/// Returns the files that values of these tree files name.
pub(super) fn values<'a>(files: &Files, tree_files: impl IntoIterator<Item = &'a SourceFile>) -> FileValues {
    let named = tree_files.into_iter().flat_map(named_files);
    let read = named.filter_map(|name| Some((name.clone(), Ok(files.get(&name)?.clone()))));
    FileValues::Read(read.collect())
}

/// Returns the znodes of a tree.
pub(super) fn znodes(desired: &DesiredTree) -> Znodes {
    let tree = &desired.tree;
    let ids = tree.walk().filter(|id| *id != tree.root());
    ids.map(|id| (tree.path(id), tree.content(id).data.clone()))
        .collect()
}
