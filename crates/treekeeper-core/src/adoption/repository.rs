//! The layout of a new repository: where each subtree goes, the repository file and the README.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;

use treekeeper_model::dubbo::RuleKind;
use treekeeper_model::{Layout, SharedBytes, ZnodePath, json_object, printable};

use super::System;
use super::existing::allows_directory_files;
use super::file_names::{file_name, is_plain_name, unique};
use super::root::{AdoptedSubtree, Form};

/// The git attributes that keep the bytes of a file as they are.
pub const ATTRIBUTES: &str = "-text -filter -ident -working-tree-encoding";

/// The contents of a new repository.
#[derive(Clone, Debug, Default)]
pub struct Repository {
    /// The text of `treekeeper.toml`.
    pub settings: String,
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
}

/// Returns the repository of these subtrees. `entries` are the files and submodules that git already has there.
pub fn repository(roots: &[AdoptedSubtree], entries: &BTreeSet<String>) -> Repository {
    let mut made = Repository::default();
    // No copy may go into a directory that holds a mounted one.
    let existing: Vec<&str> = roots
        .iter()
        .filter_map(|root| Some(root.existing.as_ref()?.path.as_str()))
        .collect();
    let above = existing
        .iter()
        .flat_map(|directory| Path::new(directory).ancestors());
    let mut taken = above
        .map(|directory| directory.to_string_lossy().to_lowercase())
        .collect();

    // Files go into a directory named after the application, unless that one is mounted or is a submodule.
    let directory_of = |root: &AdoptedSubtree| {
        let usual = directory(root)?;
        let is_taken = existing.contains(&usual) || entries.contains(usual);
        Some(if is_taken { "adopted" } else { usual })
    };
    let contexts = context_directories(roots, directory_of, entries, &mut taken);

    for root in roots {
        // The repository already has a directory for this subtree, so only its missing files are added.
        if let Some(existing) = &root.existing {
            for (name, data) in &root.files {
                let file = format!("{}/{name}", existing.path);
                made.created.push(file.clone());
                made.files.push((file, data.clone()));
            }
            made.places.push(existing.path.clone());
            continue;
        }
        if root.files.is_empty() {
            made.places.push(String::new());
            continue;
        }
        let directory = directory_of(root);
        let place = context_file(root, &contexts)
            .filter(|file| taken.insert(file.to_lowercase()))
            .unwrap_or_else(|| place(root, directory, &mut taken));
        made.directories.extend(directory);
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
        made.created.push(file.clone());
        made.files.push((file, schema.as_bytes().to_vec().into()));
    }
    made.settings = settings(roots, &made.places, &contexts);
    made.readme = readme(roots, &made.places);
    made
}

/// Returns the directory to mount at each znode that holds Spring's contexts.
fn context_directories(
    roots: &[AdoptedSubtree],
    directory_of: impl Fn(&AdoptedSubtree) -> Option<&'static str>,
    entries: &BTreeSet<String>,
    taken: &mut BTreeSet<String>,
) -> BTreeMap<ZnodePath, String> {
    let contexts = roots
        .iter()
        .filter(|root| root.system == System::Spring && fits_directory(root));
    let homes: BTreeMap<ZnodePath, &str> = contexts
        .filter_map(|root| root.path.parent().zip(directory_of(root)))
        .collect();

    let mut directories = BTreeMap::new();
    for (home, usual) in &homes {
        // The mount would also deploy the files that are there already.
        let is_used = |directory: &str| {
            entries
                .iter()
                .any(|entry| Path::new(entry).starts_with(directory))
        };
        let mut directory = (*usual).to_owned();
        let mut is_free = homes.len() == 1 && !is_used(usual);
        while !is_free {
            directory = unique(&format!("{usual}/{}", file_name(home.name())), "", taken);
            is_free = !is_used(&directory);
        }
        directories.insert(home.clone(), directory);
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
fn context_file(root: &AdoptedSubtree, directories: &BTreeMap<ZnodePath, String>) -> Option<String> {
    let directory = directories.get(&root.path.parent()?)?;
    fits_directory(root).then(|| format!("{directory}/{}.yaml", root.path.name()))
}

fn schema_file(kind: &RuleKind) -> String {
    format!("dubbo/schemas/{}.json", kind.suffix)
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
    let name = file_name(cluster.unwrap_or(root.path.name()));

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

/// Returns a TOML string. JSON's escapes are valid TOML, and no path has a control character.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Returns the text of the repository file. `places` has the repository path of each root.
fn settings(roots: &[AdoptedSubtree], places: &[String], contexts: &BTreeMap<ZnodePath, String>) -> String {
    // Writing to a String cannot fail.
    let mut text = "# The repository file: which files become which znodes, and the rules for them.\n\
                    # Servers and credentials belong in the machine configuration.\n\n\
                    # A sync keeps the changes of other clients, and is refused if a commit conflicts with \
                    them.\n\
                    on_drift = \"never-overwrite\"\n"
        .to_owned();

    let mut unwritten = contexts.clone();
    for (root, place) in roots.iter().zip(places).filter(|(_, place)| !place.is_empty()) {
        let Form::Mount(layout) = root.form else {
            continue;
        };
        let comment = uptake(root);
        if context_file(root, contexts).as_ref() != Some(place) {
            text += &mount(comment, &root.path, place, layout);
            text += &mount_options(root);
        } else if let Some((home, directory)) =
            root.path.parent().and_then(|home| unwritten.remove_entry(&home))
        {
            text += &mount(comment, &home, &directory, layout);
        }
    }

    text += &ownership(roots);
    for rule in roots.iter().flat_map(|root| &root.validate) {
        let glob = quoted(&rule.glob);
        let format = rule.format;
        let _ = write!(text, "\n[[validate]]\npaths = [{glob}]\nformat = \"{format}\"\n");
        if let Some(kind) = rule.kind {
            let _ = writeln!(text, "schema = {}", quoted(&schema_file(kind)));
        }
        if !rule.exclude.is_empty() {
            let lines = rule.exclude.iter().map(|path| format!("  {},\n", quoted(path)));
            let _ = write!(
                text,
                "# These are invalid, and not checked.\nexclude = [\n{}]\n",
                lines.collect::<String>()
            );
        }
    }
    text
}

fn mount(comment: &str, at: &ZnodePath, from: &str, layout: Layout) -> String {
    let at = quoted(at.as_str());
    let from = quoted(from);
    let layout = quoted(layout.into_str());
    format!("\n# {comment}\n[[mount]]\nat = {at}\nfrom = {from}\nlayout = {layout}\n")
}

/// Returns the sections that leave znodes and keys to applications.
fn ownership(roots: &[AdoptedSubtree]) -> String {
    let mut text = String::new();
    let mut ignore = String::new();
    for root in roots {
        for ignored in &root.ignored {
            let _ = writeln!(
                ignore,
                "  {},  # {}",
                quoted(&ignored.path),
                printable(&ignored.reason)
            );
        }
        for secret in &root.secrets {
            let _ = writeln!(ignore, "  {},  # contains a secret", quoted(secret.path.as_str()));
        }
    }
    if !ignore.is_empty() {
        let _ = write!(
            text,
            "\n[ownership]\n# Never read, written or deleted.\nignore = [\n{ignore}]\n"
        );
    }

    let mut shared = String::new();
    for root in roots {
        if let (Some(keys), [(_, data)]) = (root.system.owned_keys(), &root.files[..])
            && json_object(data).is_some()
        {
            let _ = writeln!(
                shared,
                "{} = {}",
                quoted(root.path.as_str()),
                serde_json::Value::from(keys.0)
            );
        }
    }
    if !shared.is_empty() {
        let _ = write!(
            text,
            "\n[ownership.json]\n# Compared as JSON; the application owns the listed keys.\n{shared}"
        );
    }

    text
}

/// Says how the application takes a change, since a sync only writes the znodes.
fn uptake(root: &AdoptedSubtree) -> &'static str {
    let is_route = |name: &str| {
        ["http", "tcp", "udp"]
            .iter()
            .any(|protocol| name.starts_with(&format!("{protocol}/routers/")))
    };
    let is_traefik =
        root.path.names().any(|name| name == "traefik") || root.files.iter().any(|(name, _)| is_route(name));
    match root.system {
        System::Solr if root.path.name() == "security.json" => "Solr applies a change at once.",
        System::Solr if root.path.name() == "solr.xml" => {
            "Solr reads this only at startup: restart it after a change."
        }
        System::Solr => {
            "Solr takes a change when its collections are reloaded, which [solr] in the machine \
             configuration does."
        }
        System::Patroni => {
            "Patroni applies a change in its next loop, and only logs a value that it refuses: add a \
             [health] check."
        }
        System::ClickHouse => {
            "ClickHouse reloads a change at once, and only logs a configuration that it refuses: add a \
             [health] check."
        }
        System::Dubbo => {
            "Dubbo applies rules at once, but reads dubbo.properties only at startup: restart after a change."
        }
        System::Spring => {
            "Spring refreshes once for each changed znode; beans outside its refresh scope need a restart."
        }
        System::Other if is_traefik => {
            "Traefik notices only changes of its root's children: restart it with [[after_sync]].\n\
             # Its lists need numbered keys, such as servers/0/url."
        }
        System::Other => {
            "A sync only writes these znodes: check whether their application watches them, or needs a \
             restart."
        }
    }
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

/// Returns the optional keys of a subtree's mount.
fn mount_options(root: &AdoptedSubtree) -> String {
    let mut text = String::new();
    let directory_files = match &root.existing {
        Some(existing) => existing.directory_files,
        None => allows_directory_files(root.files.iter().map(|(name, _)| name)),
    };
    if directory_files {
        text += "directory_files = true\n";
    }
    if let Some(existing) = &root.existing
        && !existing.ignore.is_empty()
    {
        let patterns: Vec<String> = existing.ignore.iter().map(|pattern| quoted(pattern)).collect();
        text += &format!("ignore = [{}]\n", patterns.join(", "));
    }
    text
}
