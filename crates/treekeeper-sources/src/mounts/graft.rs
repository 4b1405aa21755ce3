//! Insertion of the files of mounts into the desired tree.

use std::collections::BTreeMap;
use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{
    DesiredNode, DesiredTree, FileFinding, KEEP_FILE, Layout, MountWarnings, Mounted, NODE_DATA_FILE, NodeId,
    SOLR_DATA_FILE, SharedBytes, SourceFile, printable,
};
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::{Diagnostic, GitFilterOutput};

use super::{DIAGNOSTICS_MAX, DeclaredMount, MountedFile};
use super::{refusal, strays};
use crate::refusal::Limit;
use crate::{LayerLimits, leaves};

/// The maximum number of warnings per mount that plans and syncs print; `validate` prints the others too.
const PLAN_WARNINGS_MAX: usize = 10;

/// A mount with its files.
type Layer = (DeclaredMount, Vec<MountedFile>);

/// Returns the tree with these mounts and their files added, and the warnings; or all errors.
///
/// With several directories of tree files, a mount of a later directory is a layer over an earlier directory's mount at
/// the same znode, merged by file or by key.
///
/// The budget has already paid for reading the files.
pub fn mount_within(
    desired: DesiredTree,
    mut mounts: Vec<Layer>,
    limits: &LayerLimits,
    budget: &Budget,
) -> Result<(DesiredTree, Vec<Diagnostic>), Vec<Diagnostic>> {
    let mut grafter = Grafter {
        desired,
        limits,
        budget,
        found: Vec::new(),
        has_other_profiles: false,
        misreadings: Vec::new(),
    };

    // Outer mounts come first, so that only ancestors of mounts are ever created implicitly.
    mounts.sort_by(|(left, _), (right, _)| left.mount.at.cmp(&right.mount.at));
    let mut before = Vec::new();
    let mut all_warnings = Vec::new();
    for layers in mounts.chunk_by_mut(|(below, _), (above, _)| below.is_layer_below(above)) {
        let (files, warnings) = match layers[0].0.mount.layout {
            Layout::Files => joined_files(layers),
            Layout::Leaves => grafter.joined_leaves(layers),
        };
        if budget.is_exceeded() && !grafter.found.is_empty() {
            break;
        }

        // Errors are reported at the last layer's declaration.
        let declared = &layers[layers.len() - 1].0;
        if let Some(top) = grafter.top(declared, &before, &warnings) {
            grafter.files(declared, top, files);
            grafter.check(declared, top);
        }
        before.push(declared);
        all_warnings.extend(warnings);
    }

    grafter.desired.expanded_bytes = budget.spent();
    if grafter.found.is_empty() {
        Ok((grafter.desired, all_warnings))
    } else {
        Err(grafter.found)
    }
}

/// Returns the merged files of the layers at one znode, and the warnings about them.
fn joined_files(layers: &mut [Layer]) -> (Vec<MountedFile>, Vec<Diagnostic>) {
    let mut directories = Vec::new();
    let mut warnings = Vec::new();
    for (declared, files) in layers.iter_mut() {
        if declared.mount.directory_files {
            directories.extend(take_directory_files(files));
        }
        warnings.extend(strays::warnings(
            declared,
            files.iter().map(|file| file.path.as_str()),
        ));
    }

    let files = layers.iter_mut().map(|(_, files)| std::mem::take(files));
    let mut joined = files.reduce(overlaid).unwrap_or_default();
    joined.extend(directories);
    (joined, warnings)
}

/// Renames Solr's data files to ours, and takes out each `DIR/.gitkeep` as `DIR/.`, which overrides no layer's data.
fn take_directory_files(files: &mut Vec<MountedFile>) -> Vec<MountedFile> {
    let found: Vec<_> = files
        .extract_if(.., |file| strays::is_directory_file(&file.path))
        .collect();
    let mut directories = Vec::new();
    for MountedFile { path, data } in found {
        if let Some(directory) = path.strip_suffix(SOLR_DATA_FILE) {
            files.push(MountedFile {
                path: format!("{directory}{NODE_DATA_FILE}"),
                data,
            });
        } else if let Some(directory) = path.strip_suffix(KEEP_FILE) {
            directories.push(MountedFile {
                path: format!("{directory}."),
                data: SharedBytes::default(),
            });
        }
    }
    directories
}

/// Returns the warnings that plans and syncs print.
pub(crate) fn plan_warnings(warnings: &[Diagnostic]) -> MountWarnings {
    let mut lines = MountWarnings::default();
    for warning in warnings {
        let kind = match warning.code {
            Code::MISPLACED_CONFIG | Code::SKIPPED_DIRECTORY => &mut lines.left_out,
            Code::STRAY_FILE => &mut lines.strays,
            code if code.is_misreading() => continue,
            _ => &mut lines.keys,
        };
        if kind.len() < PLAN_WARNINGS_MAX {
            kind.push(one_line(warning));
        }
    }
    lines
}

/// Returns a warning as one line, without the excerpt that may hold a secret.
fn one_line(warning: &Diagnostic) -> String {
    let file = &warning.primary.source.name;
    let line = warning.place().0;
    let help = warning
        .help
        .as_ref()
        .map(|help| format!("; {help}"))
        .unwrap_or_default();
    printable(&format!("{file}:{line}: {}{help}", warning.message)).into_owned()
}

/// Returns the data of all znodes that either set defines; `above` wins where both do.
///
/// Merging is by znode and not by file, so that it doesn't matter which layers are joined first: a file over a
/// directory, or the other way round, is a znode with data and children.
fn overlaid(below: Vec<MountedFile>, above: Vec<MountedFile>) -> Vec<MountedFile> {
    let znode = |MountedFile { path, data }| match path.strip_suffix(NODE_DATA_FILE) {
        Some(directory) if directory.is_empty() || directory.ends_with('/') => {
            (directory.trim_end_matches('/').to_owned(), data)
        }
        _ => (path, data),
    };
    // The upper layer comes later and wins, and ancestors sort first.
    let all: BTreeMap<String, SharedBytes> = below.into_iter().chain(above).map(znode).collect();
    let file = |(path, data)| MountedFile { path, data };
    all.into_iter().map(file).collect()
}

struct Grafter<'a> {
    desired: DesiredTree,
    limits: &'a LayerLimits,
    budget: &'a Budget,
    found: Vec<Diagnostic>,
    /// Whether the `leaves` files that were read last have keys for other profiles.
    has_other_profiles: bool,
    /// The findings that make those files wrong.
    misreadings: Vec<FileFinding>,
}

impl Grafter<'_> {
    /// Adds the znode of a mount, with the ancestors that no file defines; `None` if the znode already exists.
    fn top(
        &mut self,
        declared: &DeclaredMount,
        before: &[&DeclaredMount],
        warnings: &[Diagnostic],
    ) -> Option<NodeId> {
        let at = &declared.mount.at;
        if self.desired.tree.find(at).is_some() {
            // Find the innermost earlier mount around the znode, if any, so that the error can name it.
            let first = before
                .iter()
                .copied()
                .rfind(|other| at.is_within(&other.mount.at));
            self.found.push(refusal::twice(declared, at, first));
            return None;
        }

        let names: Vec<&str> = at.names().collect();
        let mut node = self.desired.tree.root();
        for name in names {
            node = self.child(node, name);
        }

        self.desired.add_mount(Mounted {
            at: at.clone(),
            trims: declared.mount.trim,
            has_content_warnings: declared.mount.content_warnings,
            warnings: MountWarnings {
                has_other_profiles: std::mem::take(&mut self.has_other_profiles),
                misreadings: std::mem::take(&mut self.misreadings).into(),
                ..plan_warnings(warnings)
            },
        });
        Some(node)
    }

    /// Returns a child, which is added without data if it is absent.
    fn child(&mut self, parent: NodeId, name: &str) -> NodeId {
        self.desired.tree.child_or(parent, name, DesiredNode::default())
    }

    /// Returns the merged keys of the layers at one znode, each as if it were a file, and the warnings about them.
    fn joined_leaves(&mut self, layers: &[Layer]) -> (Vec<MountedFile>, Vec<Diagnostic>) {
        let mut read = Vec::new();
        for (declared, files) in layers {
            // An encrypted file was parsed when it was decrypted, and its values are placeholders.
            if let Some(leaves) = &declared.decrypted {
                read.push(leaves.clone());
                continue;
            }
            for MountedFile { path, data } in files {
                // Refuse a Git LFS pointer or git-crypt's ciphertext, which is not the real content.
                if let Some(filtered) = GitFilterOutput::of(data) {
                    self.found.push(refusal::filtered(declared, path, filtered));
                    continue;
                }
                let file = Arc::new(SourceFile {
                    name: declared.mount.from.clone(),
                    bytes: data.to_vec(),
                });
                let advance = declared.parsing_cost(data.len() as u64);
                let parse =
                    |budget: &Budget| leaves::leaves_within(&file, &declared.mount, self.limits, budget);
                match self.budget.with_advance(advance, parse) {
                    Err(found) => self.found.extend(found),
                    Ok(mut leaves) => {
                        if declared.mount.content_warnings {
                            leaves.warnings.extend(leaves::cipher_warning(&leaves));
                        }
                        read.push(leaves);
                    }
                }
            }
        }

        self.has_other_profiles = read.iter().any(|it| it.has_other_profiles);
        self.misreadings = read.iter().flat_map(|it| it.misreadings.clone()).collect();
        let mut warnings: Vec<_> = read.iter().flat_map(|it| it.warnings.clone()).collect();
        warnings.extend(
            layers
                .iter()
                .flat_map(|(declared, _)| declared.name_warnings.clone()),
        );
        let mount = &layers[layers.len() - 1].0.mount;
        let spring_at =
            Some(&mount.at).filter(|at| mount.content_warnings && treekeeper_model::spring::is_in_root(at));
        let (mut joined, of_spring) = leaves::overlaid(read, spring_at).unwrap_or_else(|found| {
            self.found.extend(found);
            (Vec::new(), Vec::new())
        });
        warnings.extend(of_spring);

        // A key with a value must be added before its children.
        joined.sort_unstable_by(|one, other| one.path.cmp(&other.path));
        let file = |leaf: leaves::Leaf| MountedFile {
            path: leaf.path,
            data: leaf.text.into_bytes().into(),
        };
        (joined.into_iter().map(file).collect(), warnings)
    }

    /// Adds the files of a mount below its znode.
    fn files(&mut self, declared: &DeclaredMount, top: NodeId, files: Vec<MountedFile>) {
        // Files of one directory follow each other, so cache the last directory and its node.
        let mut last = (String::new(), top);
        for MountedFile { path, data } in files {
            if self.found.len() >= DIAGNOSTICS_MAX {
                return;
            }
            let is_file = declared.mount.layout == Layout::Files;
            // Refuse a Git LFS pointer or git-crypt's ciphertext, which is not the real content.
            if is_file && let Some(filtered) = GitFilterOutput::of(&data) {
                self.found.push(refusal::filtered(declared, &path, filtered));
                continue;
            }

            let (directory, name) = path.rsplit_once('/').unwrap_or(("", &path));
            if directory != last.0 {
                let names = directory.split('/').filter(|name| !name.is_empty());
                last = (
                    directory.to_owned(),
                    names.fold(top, |node, name| self.child(node, name)),
                );
            }

            let tree = &mut self.desired.tree;
            match name {
                // The mount is a single file, which holds the data of the mount point.
                "" => tree.content_mut(last.1).data = data,
                // This entry stands for a `.gitkeep`, and only needs its directory, which was created above.
                "." if is_file => {}
                NODE_DATA_FILE if is_file => tree.content_mut(last.1).data = data,
                name => {
                    tree.add(last.1, name, DesiredNode { data });
                }
            }
        }
    }

    /// Checks the limits of the subtree mounted at `top`.
    fn check(&mut self, declared: &DeclaredMount, top: NodeId) {
        let tree = &self.desired.tree;
        let limits = self.limits;
        let mut found = Vec::new();
        let mut refuse = |limit: Limit, id: NodeId, actual: usize| {
            let (code, message, help) = limit.exceeded(tree.path(id).as_str(), actual);
            let message = format!("{message}; the limit is {}", limit.allowed(limits));
            found.push(declared.diagnostic(code, message).with_help(help));
        };

        if tree.len() > limits.znodes {
            refuse(Limit::Znodes, top, tree.len());
        }

        let at = &declared.mount.at;
        let mut stack = vec![(top, at.names().count(), at.as_str().len())];
        while let Some((id, depth, path_bytes)) = stack.pop() {
            // Excess depth or length is reported where a branch first exceeds the limit.
            if depth > limits.depth {
                refuse(Limit::Depth, id, depth);
                continue;
            }
            if path_bytes > limits.path_bytes {
                refuse(Limit::Path, id, path_bytes);
                continue;
            }

            let mut names = 0;
            for child in tree.children(id) {
                let bytes = tree.name(child).len();
                names += bytes;
                stack.push((child, depth + 1, path_bytes + 1 + bytes));
            }
            if names > limits.child_names_bytes {
                refuse(Limit::ChildNames, id, names);
            }
        }

        let room = DIAGNOSTICS_MAX.saturating_sub(self.found.len());
        self.found.extend(found.into_iter().take(room));
    }
}
