//! The layout of a new repository: where each subtree goes, the repository file and the README.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::Path;

use treekeeper_model::dubbo::RuleKind;
use treekeeper_model::{Layout, SharedBytes, json_object, printable};

use super::System;
use super::existing::allows_directory_files;
use super::root::{AdoptedSubtree, Form};

/// The git attributes that keep the bytes of a file as they are.
pub const ATTRIBUTES: &str = "-text -filter -ident -working-tree-encoding";
/// The maximum length of a generated file name, without its extension.
const NAME_CHARACTERS_MAX: usize = 100;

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
    /// The directories that hold mounted files. None is mounted itself, so each can have a `.gitattributes`.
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
        // Files go into a directory named after the application, unless that one is mounted or is a submodule.
        let directory = directory(root).map(|usual| {
            if existing.contains(&usual) || entries.contains(usual) {
                "adopted"
            } else {
                usual
            }
        });
        let place = place(root, directory, &mut taken);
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
    made.settings = settings(roots, &made.places);
    made.readme = readme(roots, &made.places);
    made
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
    let plain = |(at, character): (usize, char)| match character {
        '.' if at > 0 => character,
        _ if character.is_ascii_alphanumeric() || "_-,".contains(character) => character,
        _ => '_',
    };

    // Every Patroni cluster calls its znode `config`, so the file is named after the parent, the cluster.
    let cluster = if root.system == System::Patroni {
        root.path.names().nth_back(1)
    } else {
        None
    };
    let name: String = cluster
        .unwrap_or(root.path.name())
        .chars()
        .take(NAME_CHARACTERS_MAX)
        .enumerate()
        .map(plain)
        .collect();

    let above = directory
        .map(|directory| format!("{directory}/"))
        .unwrap_or_default();
    let ending = match root.form {
        Form::TreeFile => ".zk",
        Form::Mount(Layout::Leaves) => ".yaml",
        Form::Mount(Layout::Files) if root.system == System::Patroni => ".json",
        Form::Mount(Layout::Files) => "",
    };

    let mut place = format!("{above}{name}{ending}");
    let mut number = 1;
    while !taken.insert(place.to_lowercase()) {
        number += 1;
        place = format!("{above}{name}-{number}{ending}");
    }
    place
}

/// Returns a TOML string. JSON's escapes are valid TOML, and no path has a control character.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Returns the text of the repository file. `places` has the repository path of each root.
fn settings(roots: &[AdoptedSubtree], places: &[String]) -> String {
    // Writing to a String cannot fail.
    let mut text = "# The repository file: which files become which znodes, and the rules for them.\n\
                    # Servers and credentials belong in the machine configuration.\n\n\
                    # A sync keeps the changes of other clients, and is refused if a commit conflicts with \
                    them.\n\
                    on_drift = \"never-overwrite\"\n"
        .to_owned();

    for (root, place) in roots.iter().zip(places).filter(|(_, place)| !place.is_empty()) {
        if let Form::Mount(layout) = root.form {
            let at = quoted(root.path.as_str());
            let from = quoted(place);
            let layout = quoted(layout.into_str());
            let uptake = uptake(root);
            let _ = write!(
                text,
                "\n# {uptake}\n[[mount]]\nat = {at}\nfrom = {from}\nlayout = {layout}\n"
            );
            text += &mount_options(root);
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
