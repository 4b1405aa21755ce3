//! The desired tree of a commit: joins `.zk` files, applies `.zkx` overlays, and adds the mounts.
//!
//! This crate checks only rules that involve several files or their total; errors in a single line are up to the
//! parser. It is pure, and knows nothing of git, plans or gates.
//!
//! Start with [`read`], which turns files and their [`Rules`] into a [`DesiredTree`]. [`leaves`] maps the keys of a file
//! to znodes, and [`validation`] checks the data of the result.

mod assembly;
mod draft;
mod encrypted_files;
mod encrypted_rule;
mod evaluator;
mod finish;
mod ignored;
mod join;
mod leaves;
mod links;
mod mounts;
mod origin;
mod overridden;
mod refusal;
#[cfg(test)]
mod tests;
pub mod validation;
mod vault;

// The workspace's manifest says why this crate depends on it.
use getrandom as _;

use std::collections::BTreeSet;
use std::sync::Arc;

use smart_default::SmartDefault;
use treekeeper_model::code::Code;
use treekeeper_model::{DesiredTree, Layers, Mount, Overlay, RootScope, SourceFile, ZnodePath};
use treekeeper_secrets::SecretNames;
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::{self as treefile, Diagnostic, FileTree, FileValues, ParseLimits};

pub use assembly::{Assembly, Edits, EvaluatedFile, MountEdit};
pub use encrypted_files::Destination;
pub use encrypted_rule::EncryptedFiles;
pub use evaluator::{Evaluated, Evaluator, MountedFiles, NamedFiles};
pub use ignored::ignored_znodes;
pub use leaves::{Leaf, Leaves, leaves, print_leaves};
pub use links::dangling_links;
pub use mounts::refusal::inside_submodule;
pub use mounts::strays::{is_directory_file, is_stray};
pub use mounts::{
    DeclaredMount, ExpandedMounts, ExportedFiles, Kind, MountEntry, MountSources, MountedFile, expand,
    export_files, is_readme, mount_within, precedence_warnings, refused, select, unmounted_files,
    unmounted_warning,
};
pub use origin::{NodeOrigins, Origin, PropertyOrigins, origins};
pub use overridden::{FileChange, LaterDefinitions, are_leaves_overridden};
pub use vault::{Decrypt, Vault};

/// The size limits of the combined tree of all files.
///
/// Each is an inclusive maximum, configured by its name, as in `limits.znodes`; the limits of one file
/// (`treefile::ParseLimits`) apply to the sum too.
#[derive(Clone, Debug, PartialEq, Eq, SmartDefault)]
pub struct LayerLimits {
    /// The number of znodes.
    #[default(2_000_000)]
    pub znodes: usize,
    /// The number of names in a path.
    #[default(256)]
    pub depth: usize,
    /// The bytes of a path, without the chroot.
    #[default(1_024)]
    pub path_bytes: usize,
    /// The bytes of one node's encoded data.
    #[default(ParseLimits::default().node_data_bytes)]
    pub node_data_bytes: usize,
    /// The bytes of the names of one node's children: a reply of more than 1 MiB breaks Java readers.
    #[default(512 * 1024)]
    pub child_names_bytes: usize,
    /// The bytes of all copies of the files that more than one value names.
    #[default(256 << 20)]
    pub repeated_file_bytes: u64,
    /// The bytes that all files and mounts expand to: see [`Budget`].
    #[default(ParseLimits::default().expanded_bytes)]
    pub expanded_bytes: u64,
}

impl LayerLimits {
    /// Returns the maximum size of a `leaves` file, whose parser needs many times as much memory.
    pub(crate) fn leaves_file_bytes(&self) -> u64 {
        self.expanded_bytes / 16
    }
}

/// The settings for turning files into a desired tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    pub overlay: Overlay,
    pub parse_limits: ParseLimits,
    /// Bounds of the complete tree.
    pub layer_limits: LayerLimits,
    /// The mounts of the machine configuration, in addition to the repository's own mounts.
    pub mounts: Vec<Mount>,
    /// The directories of the files, if there are several.
    pub layers: Layers,
    /// The files that values of properties name.
    pub files: FileValues,
    /// The bytes by which the values that name `files` exceed these files.
    pub copied_bytes: u64,
    /// Names that look secret besides the built-in ones, for diagnostics about the data of znodes.
    pub secret_names: SecretNames,
    /// The ownership rules of the machine configuration, in addition to the repository's own rules.
    pub ownership: treekeeper_model::Ownership,
    /// Whether `[[validate]]` rules skip data that cannot be decoded, which a deployed commit may have.
    pub skips_undecodable: bool,
}

impl Rules {
    /// Returns the rules for a commit that was deployed, perhaps by a machine that knows of a higher `jute.maxbuffer`.
    pub fn without_write_limits(&self) -> Rules {
        /// More than the highest `jute_maxbuffer`.
        const BYTES_MAX: usize = 64 << 20;

        let mut rules = self.clone();
        rules.skips_undecodable = true;
        for limit in [
            &mut rules.parse_limits.line_bytes,
            &mut rules.parse_limits.node_data_bytes,
            &mut rules.parse_limits.child_names_bytes,
            &mut rules.layer_limits.node_data_bytes,
            &mut rules.layer_limits.child_names_bytes,
        ] {
            *limit = BYTES_MAX.max(*limit);
        }
        rules
    }

    /// Returns the rules for a commit of the cluster's history, which a rollback needs however large it is.
    pub fn without_budget(mut self) -> Rules {
        self.parse_limits.expanded_bytes = u64::MAX;
        self.layer_limits.expanded_bytes = u64::MAX;
        self
    }

    /// Returns the budget of a commit before its tree files are evaluated.
    fn budget(&self) -> Budget {
        Budget::resumed(self.layer_limits.expanded_bytes, self.copied_bytes)
    }
}

/// A desired tree to be placed below a znode of the live tree.
#[derive(Clone, Debug)]
pub struct Graft {
    /// The nodes, with paths below that node.
    pub desired: DesiredTree,
    /// Nodes of `desired` that no file defines and that only occur in paths such as `/a/b`: they must already be live,
    /// are never written, and their other children are never trimmed.
    pub live_parents: Vec<ZnodePath>,
    /// The subtrees of `desired` that must not be readable by anyone.
    pub closed: Vec<ZnodePath>,
}

/// Returns the desired tree of `files`, and all diagnostics about them.
///
/// If only the parser reported errors, a tree is still returned; it must be used only for counting.
pub fn read(files: &[Arc<SourceFile>], rules: &Rules) -> (Option<DesiredTree>, Vec<Diagnostic>) {
    let (desired, diagnostics) = match assemble(files, rules) {
        Some(assembly) => (Some(assembly.desired().clone()), Vec::new()),
        None => read_non_incrementally(files, rules),
    };
    let ownership = rules.ownership.clone();
    (
        desired.map(|desired| DesiredTree { ownership, ..desired }),
        diagnostics,
    )
}

/// Returns the desired tree of `files`, using only the non-incremental reference implementation.
///
/// # Errors
/// All diagnostics about the files.
#[cfg(test)]
fn evaluate(files: Vec<SourceFile>, rules: &Rules) -> Result<DesiredTree, Vec<Diagnostic>> {
    let files: Vec<_> = files.into_iter().map(Arc::new).collect();
    let (desired, diagnostics) = read_non_incrementally(&files, rules);
    match desired {
        Some(desired) if diagnostics.is_empty() => Ok(desired),
        _ => Err(diagnostics),
    }
}

fn assemble(files: &[Arc<SourceFile>], rules: &Rules) -> Option<Assembly> {
    // An assembly identifies a file by its name.
    let names: BTreeSet<&str> = files.iter().map(|file| file.name.as_str()).collect();
    if names.len() != files.len() {
        return None;
    }

    let budget = rules.budget();
    let files = files.iter().map(|file| EvaluatedFile::of(file, rules, &budget));
    let edits = Edits {
        files: files.collect::<Option<_>>()?,
        ..Edits::default()
    };
    Assembly::new(&ExpandedMounts::default()).revised(edits, rules, Vault::default(), &budget)
}

/// Parses all files and then joins them. This is the reference for `assembly`, and the only path that reports errors.
fn read_non_incrementally(
    files: &[Arc<SourceFile>],
    rules: &Rules,
) -> (Option<DesiredTree>, Vec<Diagnostic>) {
    let mut diagnostics = Vec::new();
    let mut trees = Vec::new();
    let budget = rules.budget();
    for file in files {
        let (tree, found) =
            treefile::parse_within(Arc::clone(file), &rules.parse_limits, &rules.files, &budget);
        trees.push(tree);
        diagnostics.extend(found);
        if budget.is_exceeded() && !diagnostics.is_empty() {
            return (None, diagnostics);
        }
    }

    let expanded_bytes = budget.spent();
    let mut by_name = Vec::from_iter(files);
    by_name.sort_by_key(|file| &file.name);
    let misread =
        |file: &Arc<SourceFile>| treefile::misreadings(file, &rules.parse_limits, &rules.secret_names);
    match merge_layers(trees, rules) {
        Ok(desired) => (
            Some(DesiredTree {
                expanded_bytes,
                misreadings: by_name.into_iter().flat_map(misread).collect(),
                ..desired
            }),
            diagnostics,
        ),
        Err(more) => (None, joined_diagnostics(diagnostics, more)),
    }
}

/// Returns the diagnostics of parsing and merging without duplicates: both steps check the limits of a node.
pub fn joined_diagnostics(parsed: Vec<Diagnostic>, merged: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let known: BTreeSet<_> = parsed.iter().map(fault).collect();
    let new = merged
        .into_iter()
        .filter(|diagnostic| !known.contains(&fault(diagnostic)))
        .collect::<Vec<_>>();
    parsed.into_iter().chain(new).collect()
}

/// Returns the key by which diagnostics are deduplicated: their code, file and line.
fn fault(diagnostic: &Diagnostic) -> (Code, String, usize) {
    (
        diagnostic.code,
        diagnostic.primary.source.name.clone(),
        diagnostic.place().0,
    )
}

/// Returns the desired tree of the parsed `files`, or all diagnostics about them.
///
/// Files whose names end in `.zkx` are overlays. Each group is taken in the byte order of the names.
pub fn merge(
    files: Vec<FileTree>,
    overlay: Overlay,
    limits: &LayerLimits,
) -> Result<DesiredTree, Vec<Diagnostic>> {
    let rules = Rules {
        overlay,
        layer_limits: limits.clone(),
        ..Rules::default()
    };
    merge_layers(files, &rules)
}

/// Merges the files of one or several directories: all files of a later directory are overlays.
fn merge_layers(files: Vec<FileTree>, rules: &Rules) -> Result<DesiredTree, Vec<Diagnostic>> {
    let root = ZnodePath::root();
    let layers = &rules.layers;
    let joined = join::join(files, rules.overlay, layers, &root, join::Parents::Defined);
    let mut desired = finish::finish(joined, &root, &rules.layer_limits)?.desired;
    if rules.overlay == Overlay::Merge {
        for scope in Arc::make_mut(&mut desired.roots).values_mut() {
            if *scope == RootScope::Keep {
                *scope = RootScope::Add;
            }
        }
    }
    Ok(desired)
}

/// Returns the desired tree of `files` below `base`, which counts for limits and reserved roots.
///
/// A path such as `/a/b` whose parent no file defines is left to the caller: see [`Graft::live_parents`].
pub fn merge_at(
    files: Vec<FileTree>,
    overlay: Overlay,
    limits: &LayerLimits,
    base: &ZnodePath,
) -> Result<Graft, Vec<Diagnostic>> {
    let joined = join::join(files, overlay, &Layers::default(), base, join::Parents::MayLive);
    finish::finish(joined, base, limits)
}
