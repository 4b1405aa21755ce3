//! The layout of a repository: where the files of each adopted subtree go, and the README that lists them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;

use treekeeper_model::{Layout, Mount, Separator, SharedBytes, ZnodePath, file_path, printable};

use super::System;
use super::file_names::{file_name, is_plain_name, unique};
use super::root::{AdoptedSubtree, Form};
use super::settings::{Additions, schema_file};
use super::unknown::is_configuration_name;

/// The git attributes that keep the bytes of a file as they are.
pub const ATTRIBUTES: &str = "-text -filter -ident -working-tree-encoding";

/// The existing files and mounts of the directory that `init` writes to.
#[derive(Clone, Debug, Default)]
pub struct Destination {
    /// The files and submodules that git has there.
    pub entries: BTreeSet<String>,
    /// Whether the directory is part of a treekeeper repository, in which new files take any free name.
    pub is_repository: bool,
    /// The mounts of its files, with `from` relative to it.
    pub mounts: Vec<Mount>,
    /// The `leaves` directories of the lower layers, the lowest first, each with `from` relative to its layer.
    pub lower_directories: Vec<Mount>,
}

impl Destination {
    /// Returns the `leaves` directories, by their znodes.
    fn directories(&self) -> BTreeMap<ZnodePath, Mount> {
        let is_directory =
            |mount: &&Mount| mount.layout == Layout::Leaves && !self.entries.contains(&mount.from);
        let directories = self.mounts.iter().filter(is_directory);
        directories
            .map(|mount| (mount.at.clone(), mount.clone()))
            .collect()
    }

    /// Returns whether a `files` mount would deploy a new file in this directory.
    fn deploys(&self, directory: &str) -> bool {
        self.mounts
            .iter()
            .any(|mount| mount.layout == Layout::Files && mount.from == directory)
    }
}

/// The files and settings that are added to a directory.
#[derive(Clone, Debug, Default)]
pub struct Repository {
    pub settings: Additions,
    /// The part of the README that lists the subtrees.
    pub readme: String,
    /// For each subtree, its file or directory; empty if it has no files.
    pub places: Vec<String>,
    /// The files and directories that must not exist yet.
    pub created: Vec<String>,
    /// The directories that hold mounted files. None is a `files` mount itself, so each can have a `.gitattributes`.
    pub directories: BTreeSet<&'static str>,
    /// The files of all subtrees, by their paths in the repository.
    pub files: Vec<(String, SharedBytes)>,
    /// Whether a znode gets exactly the bytes of one of the files.
    pub has_raw_files: bool,
}

/// Returns what these subtrees add to a directory.
pub fn repository(roots: &[AdoptedSubtree], destination: &Destination) -> Repository {
    let entries = &destination.entries;
    let mut made = Repository {
        has_raw_files: roots.iter().any(|root| root.form == Form::Mount(Layout::Files)),
        ..Repository::default()
    };
    // No copy may go into a directory that holds a mounted one.
    let existing: Vec<&str> = roots
        .iter()
        .filter_map(|root| Some(root.existing.as_ref()?.path.as_str()))
        .collect();
    let used = entries
        .iter()
        .filter(|_| destination.is_repository)
        .map(String::as_str);
    let above = existing
        .iter()
        .copied()
        .chain(used)
        .flat_map(|directory| Path::new(directory).ancestors());
    let mut taken = above
        .map(|directory| directory.to_string_lossy().to_lowercase())
        .collect();

    // Files go into a directory named after the application, unless that one is mounted or is a submodule.
    let directory_of = |root: &AdoptedSubtree| {
        let usual = directory(root)?;
        let is_taken = existing.contains(&usual) || entries.contains(usual) || destination.deploys(usual);
        Some(if is_taken { "adopted" } else { usual })
    };
    let mut contexts = destination.directories();
    let mut undeclared = context_directories(roots, directory_of, destination, &mut taken);
    contexts.extend(undeclared.clone());

    for root in roots {
        made.settings.add_rules(root);
        // The repository already has a directory for this subtree, so only its missing files are added.
        if let Some(existing) = &root.existing {
            for (name, data) in &root.files {
                let file = format!("{}/{name}", existing.path);
                made.created.push(file.clone());
                made.files.push((file, data.clone()));
            }
            made.settings
                .add_mount(root, &root.path, &existing.path, Layout::Files);
            made.places.push(existing.path.clone());
            continue;
        }
        if root.files.is_empty() {
            made.places.push(String::new());
            continue;
        }
        let directory = directory_of(root);
        let member = context_file(root, &contexts).filter(|file| taken.insert(file.to_lowercase()));
        let is_member = member.is_some();
        let place = member.unwrap_or_else(|| place(root, directory, &mut taken));
        match root.form {
            Form::Mount(layout) if !is_member => made.settings.add_mount(root, &root.path, &place, layout),
            Form::Mount(_) => {
                if let Some(mount) = root.path.parent().and_then(|home| undeclared.remove(&home)) {
                    made.settings.add_directory(root, &mount);
                }
            }
            Form::TreeFile => {}
        }
        made.directories
            .extend(directory.filter(|directory| Path::new(&place).starts_with(directory)));
        made.created.push(place.clone());
        made.files
            .extend(root.files.iter().map(|(name, data)| match name.as_str() {
                // An empty name means that the whole subtree is one file.
                "" => (place.clone(), data.clone()),
                name => (format!("{place}/{name}"), data.clone()),
            }));
        made.places.push(place);
    }

    let kinds = roots
        .iter()
        .flat_map(|root| &root.validate)
        .filter_map(|rule| rule.kind);
    for (file, schema) in kinds
        .map(|kind| (schema_file(kind), kind.schema))
        .collect::<BTreeSet<_>>()
    {
        if destination.is_repository && entries.contains(&file) {
            continue;
        }
        made.created.push(file.clone());
        made.files.push((file, schema.as_bytes().to_vec().into()));
    }
    made.readme = readme(roots, &made.places);
    made
}

/// Returns the new directory to mount at each znode that holds Spring's contexts.
fn context_directories(
    roots: &[AdoptedSubtree],
    directory_of: impl Fn(&AdoptedSubtree) -> Option<&'static str>,
    destination: &Destination,
    taken: &mut BTreeSet<String>,
) -> BTreeMap<ZnodePath, Mount> {
    let lower = |home: &ZnodePath| {
        destination
            .lower_directories
            .iter()
            .rfind(|mount| mount.at == *home)
    };
    let is_context = |root: &&AdoptedSubtree| {
        root.system == System::Spring || root.path.parent().is_some_and(|home| lower(&home).is_some())
    };
    let contexts = roots
        .iter()
        .filter(is_context)
        .filter(|root| fits_directory(root));
    let homes: BTreeMap<ZnodePath, &str> = contexts
        .filter_map(|root| root.path.parent().zip(directory_of(root)))
        .filter(|(home, _)| destination.mounts.iter().all(|mount| mount.at != *home))
        .collect();

    let mut directories = BTreeMap::new();
    for (home, usual) in &homes {
        // The mount would also deploy the files that are there already.
        let is_used = |directory: &str| {
            destination
                .entries
                .iter()
                .any(|entry| Path::new(entry).starts_with(directory))
        };
        let lower = lower(home);
        let mut directory = lower.map_or(*usual, |mount| &mount.from).to_owned();
        let mut is_free = homes.len() == 1 && directory != "." && !is_used(&directory);
        while !is_free {
            directory = unique(&format!("{usual}/{}", file_name(home.name())), "", taken);
            is_free = !is_used(&directory);
        }
        // The files of all layers are merged, so they must be read alike.
        let mount = match lower {
            Some(lower) => Mount {
                from: directory,
                ..lower.clone()
            },
            None => Mount::new(home.clone(), directory, Layout::Leaves),
        };
        directories.insert(home.clone(), mount);
    }
    directories
}

/// Returns whether a subtree can be a file of a `leaves` directory.
fn fits_directory(root: &AdoptedSubtree) -> bool {
    root.form == Form::Mount(Layout::Leaves)
        && root.path.names().count() > 1
        && is_plain_name(root.path.name())
}

/// Returns the file that a mounted directory would deploy as a subtree.
fn context_file(root: &AdoptedSubtree, directories: &BTreeMap<ZnodePath, Mount>) -> Option<String> {
    let mount = directories.get(&root.path.parent()?)?;
    let name = format!("{}.yaml", root.path.name());
    // The file nests its keys.
    let has_same_keys = mount.separator == Separator::Slash || root.is_flat;
    (fits_directory(root) && has_same_keys && !mount.ignores(&name))
        .then(|| file_path::below(&mount.from, &name))
}

fn directory(root: &AdoptedSubtree) -> Option<&'static str> {
    match (root.form, root.system) {
        (Form::TreeFile, _) => None,
        (Form::Mount(_), System::Other) => Some("znodes"),
        (Form::Mount(_), system) => Some(system.into_str()),
    }
}

/// Returns a repository path that no other subtree has, even on a case-insensitive file system.
fn place(root: &AdoptedSubtree, directory: Option<&str>, taken: &mut BTreeSet<String>) -> String {
    // Every Patroni cluster calls its znode `config`, so the file is named after the parent, the cluster.
    let cluster = if root.system == System::Patroni {
        root.path.names().nth_back(1)
    } else {
        None
    };
    // Many applications have a znode with such a name, so its ancestors tell them apart.
    let name = if root.system == System::Other && is_configuration_name(root.path.name()) {
        file_name(&root.path.as_str()[1..].replace('/', "-"))
    } else {
        file_name(cluster.unwrap_or(root.path.name()))
    };

    let above = directory
        .map(|directory| format!("{directory}/"))
        .unwrap_or_default();
    let ending = match root.form {
        Form::TreeFile => ".zk",
        Form::Mount(Layout::Leaves) => ".yaml",
        Form::Mount(Layout::Files) if root.system == System::Patroni => ".json",
        Form::Mount(Layout::Files) => "",
    };

    unique(&format!("{above}{name}"), ending, taken)
}

fn readme(roots: &[AdoptedSubtree], places: &[String]) -> String {
    let mut text = "# ZooKeeper configuration\n\n\
                    treekeeper syncs these files to ZooKeeper.\n\
                    `treekeeper.toml` maps them to znodes, and lists the znodes that are left to \
                    applications.\n\n"
        .to_owned();
    for (root, place) in roots.iter().zip(places).filter(|(_, place)| !place.is_empty()) {
        // An indented block shows any name as text.
        let _ = writeln!(text, "    {place} -> {}", printable(root.path.as_str()));
    }
    text
}
