//! The `leaves` layout: each key of a configuration file becomes a znode path, and each scalar a text, spelled as in
//! the file.
//!
//! `java.util.Properties` and Spring Boot are the reference for the structure. Values are never interpreted: `true`,
//! `1.50` and dates keep their spelling, and ambiguous input is refused.

mod fault;
mod json;
mod merge;
mod nested;
mod print;
mod profiles;
mod properties;
mod spring;
#[cfg(test)]
mod tests;

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

pub use print::print_leaves;
pub(super) use spring::{cipher_warning, uniform};

use treekeeper_formats::too_many_marks;
use treekeeper_model::code::Code;
use treekeeper_model::{Affected, FileFinding, Mount, SourceFile, ZnodePath, check_name};
use treekeeper_treefile::Diagnostic;
use treekeeper_treefile::budget::{Budget, OverBudget, path_cost};
use treekeeper_treefile::diagnostic::file_findings;

use self::fault::Fault;
use super::LayerLimits;

/// The maximum number of diagnostics for one file.
const DIAGNOSTICS_MAX: usize = 100;
/// The part of `limits.expanded_bytes` that allows a file one more line or punctuation mark.
const BUDGET_BYTES_A_MARK: u64 = 256;
/// The next step for a file that is too large to parse.
pub(super) const SIZE_HELP: &str =
    "split the file, or raise `limits.expanded_bytes`, which this limit follows";

/// The keys of a file, with its documents merged.
#[derive(Clone, Debug)]
pub struct Leaves {
    /// The file that locations refer to: see [`SourceFile::readable`].
    pub source: Arc<SourceFile>,
    pub leaves: Vec<Leaf>,
    /// Whether the file has keys for other profiles than those of the mount.
    pub has_other_profiles: bool,
    pub warnings: Vec<Diagnostic>,
    /// All findings that make the file wrong.
    pub misreadings: Vec<FileFinding>,
}

/// A key and its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaf {
    /// The path of its znode below the mount; empty for the mount point.
    pub path: String,
    pub text: String,
    /// Whether the empty text stands for `{}`.
    pub is_empty_map: bool,
    /// The bytes of the key in the file.
    pub at: Range<usize>,
}

impl Leaf {
    /// Returns the leaf's znode in a mount at `at`.
    pub fn znode(&self, at: &ZnodePath) -> ZnodePath {
        if self.path.is_empty() {
            at.clone()
        } else {
            at.join(&self.path)
        }
    }
}

/// Takes the cost of a leaf's znodes, path and text from the budget.
fn pay_for(leaf: &Leaf, previous: Option<&Leaf>, budget: &Budget) -> Result<(), Fault> {
    let znodes = path_cost(previous.map_or("", |it| &it.path), &leaf.path);
    let cost = znodes + (leaf.path.len() + leaf.text.len()) as u64;
    budget.spend(cost).map_err(|over| Fault {
        code: Code::TREE_TOO_LARGE,
        message: over.to_string(),
        at: leaf.at.clone(),
        help: OverBudget::HELP,
    })
}

/// The output of the reader of one format.
#[derive(Default)]
struct Reading {
    documents: Vec<Vec<Leaf>>,
    /// Errors and warnings.
    faults: Vec<Fault>,
}

/// Returns the leaves of a file, whose name determines its format, or the errors in the file.
///
/// Every znode between a leaf and the mount is left to the caller.
pub fn leaves(
    file: &Arc<SourceFile>,
    mount: &Mount,
    limits: &LayerLimits,
) -> Result<Leaves, Vec<Diagnostic>> {
    leaves_within(file, mount, limits, &Budget::new(limits.expanded_bytes))
}

/// Like [`leaves`], for one of several files that share a budget.
pub(super) fn leaves_within(
    file: &Arc<SourceFile>,
    mount: &Mount,
    limits: &LayerLimits,
    budget: &Budget,
) -> Result<Leaves, Vec<Diagnostic>> {
    let source = file.readable();
    let diagnostics = |faults: Vec<Fault>| {
        let shown = faults.into_iter().take(DIAGNOSTICS_MAX);
        shown.map(|fault| fault.in_file(&source)).collect::<Vec<_>>()
    };
    let Reading { documents, faults } =
        read(&source, mount, limits, budget).map_err(|fault| diagnostics(vec![fault]))?;
    let (mut warnings, errors): (Vec<_>, Vec<_>) =
        faults.into_iter().partition(|fault| fault.code.is_warning());
    if !errors.is_empty() {
        return Err(diagnostics(errors));
    }
    let has_other_profiles = documents
        .iter()
        .any(|it| profiles::is_inactive(it, mount.profiles.as_deref()));
    let of_default = |document: &Vec<Leaf>| profiles::default_fault(document, mount.profiles.as_deref());
    warnings.extend(documents.iter().filter_map(of_default));
    let leaves = applied(documents, mount, limits).map_err(diagnostics)?;
    let misreadings = misreadings(&warnings, &leaves, &source, mount);
    let warnings = diagnostics(warnings);
    Ok(Leaves {
        source,
        leaves,
        has_other_profiles,
        warnings,
        misreadings,
    })
}

/// Returns the warnings that make a file wrong, each with the znode of its key.
fn misreadings(
    warnings: &[Fault],
    leaves: &[Leaf],
    source: &Arc<SourceFile>,
    mount: &Mount,
) -> Vec<FileFinding> {
    let by_end = LazyCell::new(|| BTreeMap::from_iter(leaves.iter().map(|leaf| (leaf.at.end, leaf))));
    let placed = |fault: &Fault| {
        let leaf = by_end.range(fault.at.start..).next().map(|(_, leaf)| leaf);
        let affects = match leaf.filter(|leaf| leaf.at.start <= fault.at.start) {
            _ if fault.code == Code::DEFAULT_PROFILE => Affected::Commit,
            Some(leaf) => Affected::Znode(leaf.znode(&mount.at)),
            // The key is for another profile, or overridden.
            None if fault.code == Code::SLASH_IN_KEY => return None,
            None => Affected::Subtree(mount.at.clone()),
        };
        Some((fault.clone().in_file(source), affects))
    };
    file_findings(
        warnings
            .iter()
            .filter(|fault| fault.code.is_misreading())
            .filter_map(placed),
    )
}

/// Returns the merged leaves of several layers, given the lowest layer first, or the errors of the merge.
///
/// If Spring reads them at `spring_at`, they come with the warnings about that.
pub(super) fn overlaid(
    layers: Vec<Leaves>,
    spring_at: Option<&ZnodePath>,
) -> Result<(Vec<Leaf>, Vec<Diagnostic>), Vec<Diagnostic>> {
    let (sources, leaves): (Vec<_>, Vec<_>) = layers.into_iter().map(|it| (it.source, it.leaves)).unzip();
    let placed = |(layer, fault): (usize, Fault)| fault.in_file(&sources[layer]);
    let layers = merge::merge(leaves).map_err(|fault| vec![placed(fault)])?;
    let warnings = spring_at
        .into_iter()
        .flat_map(|at| spring::warnings(at, &layers))
        .map(placed)
        .collect();
    Ok((layers.into_iter().flatten().collect(), warnings))
}

/// Parses a file in the format that its extension names.
fn read(file: &SourceFile, mount: &Mount, limits: &LayerLimits, budget: &Budget) -> Result<Reading, Fault> {
    // The YAML parser would stop at a NUL byte, and a properties file in UTF-16 would give garbled keys.
    if let Some(at) = memchr::memchr(0, &file.bytes) {
        return Err(Fault {
            code: Code::NUL_BYTE,
            message: "the file contains a NUL byte".to_owned(),
            at: at..at + 1,
            help: "save the file as UTF-8 text, or use layout `files` for binary files",
        });
    }

    let marks_max = limits.expanded_bytes / BUDGET_BYTES_A_MARK;
    if let Some(message) = too_many_marks(&file.bytes, marks_max) {
        return Err(Fault {
            code: Code::TREE_TOO_LARGE,
            message,
            at: 0..0,
            help: SIZE_HELP,
        });
    }

    let text = || {
        std::str::from_utf8(&file.bytes).map_err(|error| Fault {
            code: Code::NOT_UTF8,
            message: "the file is not UTF-8".to_owned(),
            at: error.valid_up_to()..error.valid_up_to(),
            help: "save the file as UTF-8",
        })
    };
    match file.name.to_ascii_lowercase().rsplit('.').next() {
        Some("yaml" | "yml") => nested::of_yaml(text()?, mount.separator, limits, budget),
        Some("json") => json::read(text()?, mount.separator, limits, budget),
        Some("properties") => properties::read(&file.bytes, mount.separator, budget),
        _ => Err(
            Fault::syntax("cannot determine the file's format from its extension", 0..0).with_help(
                "layout `leaves` reads .yaml, .yml, .json and .properties; use layout `files` \
                 for other files",
            ),
        ),
    }
}

/// Returns the merged leaves of the documents that apply to the mount.
fn applied(documents: Vec<Vec<Leaf>>, mount: &Mount, limits: &LayerLimits) -> Result<Vec<Leaf>, Vec<Fault>> {
    if documents.iter().all(Vec::is_empty) {
        return Ok(Vec::new());
    }

    let mut active = Vec::new();
    let mut faults = Vec::new();
    for document in documents {
        // Two spellings of the same key in one document would define a znode twice.
        faults.extend(repeated(&document));
        match profiles::select(document, mount.profiles.as_deref()) {
            Ok(leaves) => active.push(leaves),
            Err(fault) => faults.push(fault),
        }
    }
    if !faults.is_empty() {
        return Err(faults);
    }

    let merged = merge::merge(active).map_err(|(_, fault)| vec![fault])?;
    let leaves: Vec<Leaf> = merged.into_iter().flatten().collect();
    // In a directory, it is normal that some files are only for other profiles.
    if leaves.is_empty() && !mount.is_of_directory {
        let fault = Fault::syntax("no key in the file applies to the mount's profiles", 0..0);
        return Err(vec![fault.with_help("correct `profiles`, or remove the mount")]);
    }

    // Each key must be a valid znode path, and each value must fit into a znode.
    let faults: Vec<Fault> = leaves.iter().filter_map(|leaf| unfit(leaf, limits)).collect();
    if faults.is_empty() {
        Ok(leaves)
    } else {
        Err(faults)
    }
}

/// Returns the faults of keys in one document that are spelled differently but name the same znode.
fn repeated(document: &[Leaf]) -> Vec<Fault> {
    let mut known = HashSet::with_capacity(document.len());
    let again = document.iter().filter(|leaf| !known.insert(&leaf.path));
    again
        .map(|leaf| Fault::ambiguous(format!("{} is already defined", leaf.path), leaf.at.clone()))
        .collect()
}

/// Returns why a leaf can't be a znode.
fn unfit(leaf: &Leaf, limits: &LayerLimits) -> Option<Fault> {
    let mut names = leaf.path.split('/').filter(|_| !leaf.path.is_empty());
    if let Some(name) = names.find(|name| check_name(name).is_err()) {
        return Some(Fault {
            code: Code::BAD_FILE_NAME,
            message: match name {
                "" => "the key has an empty segment, and a znode name cannot be empty".to_owned(),
                name => format!("{name} is not a valid znode name"),
            },
            at: leaf.at.clone(),
            help: "a name must not be empty or contain control characters",
        });
    }

    let bytes = leaf.text.len();
    let allowed = limits.node_data_bytes;
    (bytes > allowed).then(|| Fault {
        code: Code::DATA_TOO_LONG,
        message: format!(
            "the value of {} is {bytes} bytes; the limit for a znode is {allowed}",
            leaf.path
        ),
        at: leaf.at.clone(),
        help: "the limit is set by limits.node_data_bytes",
    })
}

/// Returns the fault of a key with a slash, which would become several znodes and be read back as another key.
fn slash_in_key(key: &str, at: Range<usize>) -> Fault {
    Fault::ambiguous(
        format!("the key {key} contains /, which is the key separator"),
        at,
    )
    .with_help(if has_slash_in_brackets(key) {
        "a znode name cannot contain a slash: keep this key in the application's own file"
    } else {
        "a znode name cannot contain a slash: rename the key"
    })
}

/// Returns whether a key has a slash between brackets, where Spring takes every character literally.
fn has_slash_in_brackets(key: &str) -> bool {
    let mut bracketed = key.split('[').skip(1).filter_map(|rest| rest.split_once(']'));
    bracketed.any(|(inside, _)| inside.contains('/'))
}

/// Returns the name of the property that Spring reads from the znode at this path.
pub(super) fn property_name(path: &str) -> String {
    path.replace('/', ".").replace(".[", "[")
}
