//! Mounts: selects the files to read, turns them into znodes, and reports their errors.
//!
//! The shell lists and reads the files; nothing is written before all files are checked.

mod directory;
mod export;
mod graft;
mod names;
mod precedence;
pub(super) mod refusal;
mod sources;
pub(super) mod strays;
#[cfg(test)]
mod tests;
mod unmounted;

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

pub use directory::{ExpandedMounts, expand};
pub use export::{ExportedFiles, export_files};
pub use graft::mount_within;
pub(super) use graft::plan_warnings;
pub use precedence::precedence_warnings;
pub use sources::MountSources;
pub use unmounted::{is_readme, unmounted_files, unmounted_warning};

use treekeeper_model::code::Code;
use treekeeper_model::{Layout, Mount, SharedBytes, SourceFile, check_name};
use treekeeper_treefile::budget::{Budget, OverBudget, ZNODE_BYTES};
use treekeeper_treefile::{Diagnostic, Label};

use super::{LayerLimits, Leaves};

/// The maximum number of diagnostics for one mount: more than a hundred errors do not help.
const DIAGNOSTICS_MAX: usize = 100;
/// The least cost of each byte of a `leaves` file; ordinary keys cost about as much.
const PARSING_FACTOR: u64 = 6;
/// Files beside the tree files that treekeeper itself reads: a mount of their directory leaves them out.
const OWN_FILES: [&str; 3] = [".zk", ".zkx", "treekeeper.toml"];

/// A mount and where it is declared.
#[derive(Clone, Debug)]
pub struct DeclaredMount {
    pub mount: Mount,
    source: Arc<SourceFile>,
    /// The directory of the declaration, relative to the same base as `from`.
    beside: String,
    /// The bytes of the declaration.
    span: Range<usize>,
    /// The keys of an encrypted `leaves` file, which take the place of its bytes.
    pub(super) decrypted: Option<Leaves>,
    /// The `solrconfig.xml` files below `from` that `subdirectory` leaves out and that no other mount takes.
    pub unmounted_configs: Vec<String>,
    /// The warnings about the name of a directory's file.
    name_warnings: Vec<Diagnostic>,
}

impl DeclaredMount {
    /// Returns a mount whose declaration begins at byte `start` of a configuration file.
    pub fn new(mount: Mount, source: Arc<SourceFile>, start: usize) -> DeclaredMount {
        let rest = source.bytes.get(start..).unwrap_or_default();
        // Its keys end where the next section begins.
        let next = rest.windows(2).position(|pair| pair == b"\n[");
        let span = start..start + next.unwrap_or(rest.len());
        DeclaredMount {
            mount,
            source,
            beside: ".".to_owned(),
            span,
            decrypted: None,
            unmounted_configs: Vec::new(),
            name_warnings: Vec::new(),
        }
    }

    /// Returns the mount with its paths prefixed by `directory`, the directory of its declaration.
    pub fn below(self, directory: &str) -> DeclaredMount {
        DeclaredMount {
            mount: self.mount.below(directory),
            beside: directory.to_owned(),
            ..self
        }
    }

    /// Returns a mount from the machine configuration.
    pub fn configured(mount: &Mount) -> DeclaredMount {
        let text = format!("at = {:?}, from = {:?}", mount.at.as_str(), mount.from);
        let source = SourceFile {
            name: "[[mount]] in the machine configuration".to_owned(),
            bytes: text.into_bytes(),
        };
        DeclaredMount::new(mount.clone(), Arc::new(source), 0)
    }

    /// Returns whether the mount skips a file, given its path relative to the mount.
    pub fn skips(&self, file: &str) -> bool {
        self.mount.layout == Layout::Files && (self.mount.ignores(file) || is_own(self, file))
    }

    /// Returns the path in the mount of a file below `from`; `None` if the mount leaves it out.
    pub fn path_of_file<'a>(&self, file: &'a str) -> Option<Cow<'a, str>> {
        match self.mount.without_subdirectory(file) {
            _ if self.skips(file) => None,
            Some(Cow::Owned(path)) if self.mount.ignores(&path) => None,
            // `select` refuses it, so that no configset is left out silently.
            None if file
                .split_once('/')
                .is_some_and(|(_, rest)| rest == "solrconfig.xml") =>
            {
                Some(file.into())
            }
            path => path,
        }
    }

    /// Returns whether another declaration is a layer over this mount: it is from another directory, for the same
    /// znode.
    pub(super) fn is_layer_below(&self, other: &DeclaredMount) -> bool {
        let mount = &self.mount;
        let above = &other.mount;
        mount.at == above.at && mount.layout == above.layout && self.beside != other.beside
    }

    /// Takes a cost of the mount from the budget.
    ///
    /// # Errors
    /// Points at the declaration if the cost does not fit.
    pub fn spend(&self, bytes: u64, budget: &Budget) -> Result<(), Vec<Diagnostic>> {
        let refusal = |over: OverBudget| vec![over.at(self.label("from", "mounted here"))];
        budget.spend(bytes).map_err(refusal)
    }

    /// Returns the cost of listing an entry below `from`, whether or not the mount takes it.
    pub fn entry_cost(&self) -> u64 {
        match self.mount.layout {
            Layout::Files => ZNODE_BYTES,
            // Each file of a directory becomes a mount of its own.
            Layout::Leaves => 20 * ZNODE_BYTES,
        }
    }

    /// Returns the least cost of parsing a file of this size. It is paid before any file is read.
    pub fn parsing_cost(&self, bytes: u64) -> u64 {
        match self.mount.layout {
            Layout::Files => 0,
            Layout::Leaves => PARSING_FACTOR * bytes,
        }
    }

    /// Returns a diagnostic about the mount's files, which points at its `from` key.
    fn diagnostic(&self, code: Code, message: impl Into<String>) -> Diagnostic {
        Diagnostic::new(code, message, self.label("from", "mounted here"))
    }

    /// Returns a label at one key of the declaration, or at the whole declaration.
    fn label(&self, key: &str, text: &str) -> Label {
        let end = self.span.end.min(self.source.bytes.len());
        let start = self.span.start.min(end);
        let declaration = &self.source.bytes[start..end];
        let lines = declaration.split_inclusive(|byte| *byte == b'\n');
        let mut at = start;
        let mut span = None;
        for line in lines {
            let indent = line.iter().take_while(|byte| **byte == b' ').count();
            if line[indent..].starts_with(key.as_bytes()) {
                span = Some(at + indent..at + line.trim_ascii_end().len());
                break;
            }
            at += line.len();
        }
        let first = declaration
            .split(|byte| *byte == b'\n')
            .next()
            .unwrap_or_default();
        Label::new(&self.source, span.unwrap_or(start..start + first.len())).with_text(text)
    }
}

/// The type of an entry in the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    File,
    /// A symbolic link, which is never followed.
    Symlink,
    Submodule,
    /// A device, a pipe or anything else that a file system holds.
    Special,
}

/// An entry of a mount's listing: the mounted file or directory itself, or an entry below it.
#[derive(Clone, Copy, Debug)]
pub struct MountEntry<'a> {
    /// The path relative to the mount's `from`; empty for `from` itself.
    pub path: &'a [u8],
    pub kind: Kind,
    pub bytes: u64,
}

/// A file of a mount, with its content.
#[derive(Clone, Debug)]
pub struct MountedFile {
    /// As [`MountEntry::path`].
    pub path: String,
    pub data: SharedBytes,
}

/// Returns the errors in declarations that are independent of their files; no file may be read for such a mount.
pub fn refused(declared: &[DeclaredMount]) -> Vec<Diagnostic> {
    declared.iter().filter_map(refusal::declaration).collect()
}

/// Returns the indexes of the entries in `listed` that are to be read, or the errors in the listing.
pub fn select(
    declared: &DeclaredMount,
    listed: &[MountEntry<'_>],
    limits: &LayerLimits,
) -> Result<Vec<usize>, Vec<Diagnostic>> {
    // After the expansion, a `leaves` mount reads exactly one file. Paths are relative to `from`, so that file's path is empty.
    if declared.mount.layout == Layout::Leaves {
        let allowed = limits.leaves_file_bytes();
        return match listed {
            [entry] if entry.bytes > allowed => {
                Err(vec![refusal::leaves_too_large(declared, entry.bytes, allowed)])
            }
            [entry] if entry.path.is_empty() && entry.kind == Kind::File => Ok(vec![0]),
            [entry] if entry.path.is_empty() => Err(vec![refusal::not_a_file(declared, "", entry.kind)]),
            _ => Err(vec![refusal::empty(declared, &[])]),
        };
    }

    let mut chosen = Vec::with_capacity(listed.len());
    let mut found = Vec::new();
    for (place, entry) in listed.iter().enumerate() {
        let name = String::from_utf8_lossy(entry.path);
        let Some(path) = declared.path_of_file(&name) else {
            continue;
        };
        // A solrconfig.xml outside the mount's `subdirectory` is refused, so that no configset is skipped
        // silently. Other files outside it, and ignored files, were skipped above.
        let refused = match declared.mount.without_subdirectory(&name) {
            Some(_) => fault(declared, entry, &path, limits),
            None => Some(refusal::outside_subdirectory(declared, &name)),
        };
        match refused {
            Some(diagnostic) => found.push(diagnostic),
            None => chosen.push(place),
        }
        if found.len() == DIAGNOSTICS_MAX {
            break;
        }
    }

    if chosen.is_empty() && found.is_empty() {
        found.push(refusal::empty(declared, listed));
    }
    if found.is_empty() { Ok(chosen) } else { Err(found) }
}

fn fault(
    declared: &DeclaredMount,
    entry: &MountEntry<'_>,
    name: &str,
    limits: &LayerLimits,
) -> Option<Diagnostic> {
    if entry.kind != Kind::File {
        return Some(refusal::not_a_file(declared, name, entry.kind));
    }
    let is_utf8 = std::str::from_utf8(entry.path).is_ok();
    // A mount of a single file lists it with an empty path, which is not a znode name.
    let has_bad_name = !entry.path.is_empty() && name.split('/').any(|name| check_name(name).is_err());
    if !is_utf8 || has_bad_name {
        return Some(refusal::bad_name(declared, name));
    }
    let allowed = limits.node_data_bytes;
    (entry.bytes > allowed as u64).then(|| refusal::too_large(declared, name, entry.bytes, allowed))
}

/// Returns whether a file of the mounted directory is one that treekeeper itself reads.
fn is_own(declared: &DeclaredMount, file: &str) -> bool {
    declared.mount.from == declared.beside && !file.contains('/') && is_own_name(file)
}

fn is_own_name(name: &str) -> bool {
    OWN_FILES.iter().any(|end| name.ends_with(end))
}
