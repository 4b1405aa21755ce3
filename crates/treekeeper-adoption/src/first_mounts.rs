//! Suggests the repository file for a directory that has none, from the names of its files alone.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::printable_json;
use treekeeper_solr::SCHEMA_FILES;
use treekeeper_solr::layout::{CONF, CONFIG_FILE};

/// The most neighbors of configsets that a shared mount lists in `ignore`.
const IGNORED_MAX: usize = 8;
const SPRING_FILES: [&str; 3] = ["application.yml", "application.yaml", "application.properties"];
/// The directories whose Spring files are one application's built-in settings, which can have its passwords.
const BUILD_DIRECTORIES: [&str; 2] = ["src", "target"];
const ON_DRIFT: &str = "on_drift = \"never-overwrite\"\n";
const XML_RULE: &str = "[[validate]]\npaths = [\"/configs/**/*.xml\"]\nformat = \"xml\"\n";

/// Returns a repository file that mounts the Solr configsets and Spring files among `files`, if there are any.
pub fn first_mounts(files: &[String]) -> Option<String> {
    let configsets = configsets(files);
    let mut sections = solr_mounts(&configsets, files);

    let spring_files = files
        .iter()
        .filter(|file| SPRING_FILES.contains(&split(file).1) && !is_built_in(file));
    if let Some(file) = spring_files.min_by_key(|file| file.matches('/').count()) {
        let profiles = "profiles = [\"default\"]  # the active Spring profiles\n";
        let directory = split(file).0;
        // Spring reads no JSON, so such files are other data.
        let beside = files.iter().filter(|file| split(file).0 == directory);
        let json = beside.clone().find(|file| file.ends_with(".json"));
        let json = json.map(|_| "*.json".to_owned());
        let ignored = ignore(json.into_iter().chain(private_files(directory, beside)));
        sections.push(mount("/config", directory, "leaves") + &ignored + profiles);
    }

    if !configsets.is_empty() {
        sections.push(XML_RULE.to_owned());
    }
    (!sections.is_empty()).then(|| format!("{ON_DRIFT}\n{}", sections.join("\n")))
}

/// Returns an `ignore` pattern for each of these files below `from` that is not meant for the cluster's clients.
fn private_files<'a>(from: &str, files: impl Iterator<Item = &'a String>) -> Vec<String> {
    let private = files.filter(|file| is_built_in(file) || is_compose_file(file));
    let inside = private.filter_map(|file| below(from, file));
    inside.map(|file| format!("/{file}")).collect()
}

/// Returns whether a file has Spring settings that are built into an application.
fn is_built_in(file: &str) -> bool {
    let (directory, name) = split(file);
    let is_spring = ["application", "bootstrap"]
        .iter()
        .any(|start| name.starts_with(start))
        && [".yml", ".yaml", ".properties"]
            .iter()
            .any(|end| name.ends_with(end));
    is_spring && directory.split('/').any(|part| BUILD_DIRECTORIES.contains(&part))
}

/// Returns whether a file is named like `compose.yaml` or `docker-compose.prod.yml`.
fn is_compose_file(file: &str) -> bool {
    let name = split(file).1.to_ascii_lowercase();
    let stem = name.strip_suffix(".yml").or(name.strip_suffix(".yaml"));
    stem.is_some_and(|stem| stem.split(['.', '-', '_']).any(|word| word == "compose"))
}

/// Returns the outermost directories that have a `solrconfig.xml` or a schema.
fn configsets(files: &[String]) -> Vec<&str> {
    let is_solr = |name: &str| name == CONFIG_FILE || SCHEMA_FILES.contains(&name);
    let parts = files.iter().map(|file| split(file));
    let all: BTreeSet<&str> = parts
        .filter(|(_, name)| is_solr(name))
        .map(|(directory, _)| directory)
        .collect();
    let is_inner = |directory: &str| {
        let mut ancestors = std::iter::successors(Some(directory), |it| (*it != ".").then(|| split(it).0));
        ancestors.any(|above| above != directory && all.contains(above))
    };
    all.iter().copied().filter(|it| !is_inner(it)).collect()
}

/// The directories that one mount at `/configs` can take.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Family<'a> {
    parent: &'a str,
    /// Whether each has its files in `conf`.
    has_conf: bool,
}

/// Returns the family and the name of the configset in a directory; the name is `.` at the top.
fn place_of(directory: &str) -> (Family<'_>, &str) {
    let (above, last) = split(directory);
    let has_conf = last == CONF;
    let (parent, name) = if has_conf { split(above) } else { (above, last) };
    (Family { parent, has_conf }, name)
}

/// Returns one mount for the largest family, so that new configsets need no entry, and one for each other configset.
fn solr_mounts(configsets: &[&str], files: &[String]) -> Vec<String> {
    let mut families: BTreeMap<Family<'_>, BTreeSet<&str>> = BTreeMap::new();
    for (family, name) in configsets.iter().map(|directory| place_of(directory)) {
        families.entry(family).or_default().insert(name);
    }
    let shared = families
        .iter()
        .filter_map(|(family, names)| Some((*family, names, neighbors(*family, names, files)?)))
        .max_by_key(|(_, names, _)| names.len());

    let is_shared = |directory: &str| shared.as_ref().is_some_and(|it| it.0 == place_of(directory).0);
    let (members, others): (Vec<&str>, Vec<&str>) = configsets.iter().partition(|it| is_shared(it));

    let mut mounts = Vec::new();
    let mut taken = BTreeSet::new();
    if let Some((family, names, ignored)) = &shared {
        taken.extend(names.iter().map(|name| (*name).to_owned()));
        let mut text = mount("/configs", family.parent, "files");
        if family.has_conf {
            text += &format!("subdirectory = {}\n", quoted(CONF));
        }
        // Solr creates `_default` by itself.
        let ignored = ignored
            .iter()
            .copied()
            .chain(Some("_default").filter(|it| !names.contains(it)));
        let is_mounted = |file: &&String| members.iter().any(|member| below(member, file).is_some());
        let private = private_files(family.parent, files.iter().filter(is_mounted));
        mounts.push(text + &ignore(ignored.map(|name| format!("/{name}")).chain(private)));
    }

    for directory in others {
        let name = match place_of(directory).1 {
            "." => "NAME",
            name => name,
        };
        let numbered = (2..).map(|number| format!("{name}-{number}"));
        let mut names = std::iter::once(name.to_owned()).chain(numbered);
        let name = names.find(|name| taken.insert(name.clone())).unwrap_or_default();
        let mut ignored = Vec::new();
        if directory == "." {
            ignored.extend([".*", "*.md", "/treekeeper.toml"].map(str::to_owned));
        }
        let inside = files.iter().filter(|file| below(directory, file).is_some());
        ignored.extend(private_files(directory, inside));
        mounts.push(mount(&format!("/configs/{name}"), directory, "files") + &ignore(ignored.into_iter()));
    }
    mounts
}

/// Returns the other entries of a family's parent that its mount would take; `None` if it should not be mounted.
fn neighbors<'a>(
    family: Family<'_>,
    names: &BTreeSet<&str>,
    files: &'a [String],
) -> Option<BTreeSet<&'a str>> {
    if family.parent == "." {
        return None;
    }
    let mut neighbors = BTreeSet::new();
    for inside in files.iter().filter_map(|file| below(family.parent, file)) {
        let (entry, rest) = inside.split_once('/').unwrap_or((inside, ""));
        let is_taken = !family.has_conf || rest == CONFIG_FILE || rest.split('/').next() == Some(CONF);
        if is_taken && !names.contains(entry) {
            neighbors.insert(entry);
        }
    }
    (neighbors.len() <= IGNORED_MAX).then_some(neighbors)
}

fn mount(at: &str, from: &str, layout: &str) -> String {
    format!(
        "[[mount]]\nat = {}\nfrom = {}\nlayout = \"{layout}\"\n",
        quoted(at),
        quoted(from)
    )
}

fn ignore(globs: impl Iterator<Item = String>) -> String {
    let globs = Vec::from_iter(globs.map(|glob| quoted(&glob)));
    if globs.is_empty() {
        return String::new();
    }
    format!("ignore = [{}]\n", globs.join(", "))
}

/// Returns a TOML string that is safe to print.
fn quoted(text: &str) -> String {
    printable_json(&serde_json::Value::from(text).to_string()).into_owned()
}

/// Splits a path into its directory, which is `.` at the top, and its name.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or((".", path))
}

/// Returns the path of a file relative to a directory; `None` if the file is elsewhere.
fn below<'a>(directory: &str, file: &'a str) -> Option<&'a str> {
    if directory == "." {
        return Some(file);
    }
    file.strip_prefix(directory)?.strip_prefix('/')
}
