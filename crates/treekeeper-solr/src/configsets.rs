//! Solr configsets in a plan: the changed configsets, the collections that use them, and deletions that break them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::{LiveTree, NAMED_REVIEW_MAX, ZnodePath, listed, printable};
use treekeeper_plan::{Change, Plan};

use super::cloud::{OwnFiles, SolrCloud};
use super::layout::CONFIG_FILE;

/// The names under which Solr looks for a schema, unless `solrconfig.xml` gives another.
pub const SCHEMA_FILES: [&str; 3] = ["managed-schema.xml", "managed-schema", "schema.xml"];

/// A configset that a plan changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configset {
    pub path: ZnodePath,
    /// The essential file that the plan deletes, if any.
    pub loses: Option<EssentialFile>,
    /// The changes, by the name of the file within the configset.
    pub changes: BTreeMap<String, Change>,
    /// The changes of its top-level files that the plan leaves out in order to keep their drift.
    pub kept: Vec<Change>,
}

/// A file without which Solr cannot load a core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum EssentialFile {
    #[strum(to_string = "solrconfig.xml")]
    Config,
    #[strum(to_string = "a schema")]
    Schema,
    /// The schema that Solr has converted from `schema.xml`. Solr would convert it again, but may then load a cached one.
    #[strum(to_string = "its managed schema")]
    ManagedSchema,
}

/// The collections that use a configset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigsetUsers {
    pub collections: Vec<String>,
    /// Znodes that cannot be read or understood, and so may hide more collections.
    pub unknown: Vec<ZnodePath>,
    /// The files that each collection names; the standard ones if it has no entry.
    pub own_files: BTreeMap<String, OwnFiles>,
}

/// The Solr collections that need a reload because a plan changes their configset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct NeededReload {
    pub configset: String,
    pub collections: Vec<String>,
    /// Whether treekeeper reloads them, because `[solr]` is configured.
    pub automatic: bool,
}

/// A plan's deletion of an essential file from a configset that is, or may be, in use.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the plan leaves {} without {loses}, and {users}", printable(.configset.as_str()))]
pub struct BrokenConfigset {
    pub configset: ZnodePath,
    pub loses: EssentialFile,
    pub users: ConfigsetUsers,
}

/// Returns the znodes of `plan` that may be configsets with changed files.
pub(crate) fn changed(plan: &Plan, live: &LiveTree) -> Vec<Configset> {
    // Group the changes of `.../configs/NAME/FILE` by configset. Solr's chroot can be at any depth.
    let mut found: BTreeMap<ZnodePath, BTreeMap<&str, &Change>> = BTreeMap::new();
    for change in &plan.changes {
        let path = change.path().as_str();
        // The slash after `configs` is not part of the pattern, so that `/configs/configs/x` matches twice.
        for (start, word) in path.match_indices("/configs") {
            let Some(rest) = path[start + word.len()..].strip_prefix('/') else {
                continue;
            };
            if let Some((_, file)) = rest.split_once('/')
                && let Some(configset) = ZnodePath::of_server(&path[..path.len() - file.len() - 1])
            {
                found.entry(configset).or_default().insert(file, change);
            }
        }
    }

    let configsets = found.into_iter().map(|(path, files)| Configset {
        // The file that collections need and that the plan deletes, if any.
        loses: loss(&path, &files, live),
        // The changes of top-level files that the plan omits in order to keep their drift.
        kept: plan
            .kept_drift
            .iter()
            .filter(|change| change.path().parent().as_ref() == Some(&path))
            .cloned()
            .collect(),
        changes: files
            .into_iter()
            .map(|(file, change)| (file.to_owned(), change.clone()))
            .collect(),
        path,
    });
    configsets.collect()
}

fn loss(configset: &ZnodePath, files: &BTreeMap<&str, &Change>, live: &LiveTree) -> Option<EssentialFile> {
    let before = |file: &str| {
        let id = file
            .split('/')
            .try_fold(live.find(configset)?, |id, name| live.child(id, name))?;
        Some(&live.content(id).data[..])
    };
    let after = |file: &str| files.get(file).map_or_else(|| before(file), |it| it.data());
    if before(CONFIG_FILE).is_some() && after(CONFIG_FILE).is_none() {
        return Some(EssentialFile::Config);
    }
    let had_schema = schema_files(before(CONFIG_FILE)).any(|file| before(&file).is_some());
    let has_schema = schema_files(after(CONFIG_FILE)).any(|file| after(&file).is_some());
    (had_schema && !has_schema).then_some(EssentialFile::Schema)
}

/// Returns the names that a schema can have under this `solrconfig.xml`.
fn schema_files(config: Option<&[u8]>) -> impl Iterator<Item = String> {
    let text = String::from_utf8_lossy(config.unwrap_or_default());
    let named = text.split("managedSchemaResourceName").skip(1);
    let named = named.filter_map(|rest| Some(rest.split_once('>')?.1.split_once('<')?.0.trim()));
    let all: BTreeSet<String> = named.chain(SCHEMA_FILES).map(str::to_owned).collect();
    all.into_iter()
}

impl ConfigsetUsers {
    /// Returns the collections that use a configset.
    pub fn of(configset: &ZnodePath, cloud: &SolrCloud) -> ConfigsetUsers {
        ConfigsetUsers {
            collections: cloud.users(configset).map(|it| it.name.clone()).collect(),
            unknown: cloud.unknown.clone(),
            own_files: cloud
                .users(configset)
                .map(|it| (it.name.clone(), it.own_files.clone()))
                .collect(),
        }
    }

    /// Returns the different choices of files among the collections.
    pub(super) fn variants(&self) -> BTreeSet<OwnFiles> {
        let mut all: BTreeSet<OwnFiles> = self.own_files.values().cloned().collect();
        if all.is_empty() || !self.unknown.is_empty() {
            all.insert(OwnFiles::default());
        }
        all
    }

    /// Returns the collections that name these files.
    pub(super) fn naming(&self, own: &OwnFiles) -> impl Iterator<Item = &String> {
        self.collections
            .iter()
            .filter(move |name| self.own_files.get(*name).unwrap_or(&OwnFiles::default()) == own)
    }
}

/// Formats collection names for a message, such as `the collections a, b`; safe to print.
pub fn named(collections: &[String]) -> String {
    let names: Vec<_> = collections.iter().map(|name| printable(name)).collect();
    let plural = if names.len() == 1 { "" } else { "s" };
    format!("the collection{plural} {}", listed(&names, NAMED_REVIEW_MAX))
}

impl fmt::Display for ConfigsetUsers {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.unknown.first() {
            Some(unknown) if self.collections.is_empty() => {
                let unknown = printable(unknown.as_str());
                write!(formatter, "Solr may use this configset: {unknown} cannot be read")
            }
            _ => write!(
                formatter,
                "Solr uses this configset for {}",
                named(&self.collections)
            ),
        }
    }
}

/// Returns whether a znode is a configset's configuration or schema.
pub fn is_essential(path: &ZnodePath) -> bool {
    path.name() == CONFIG_FILE || SCHEMA_FILES.contains(&path.name())
}
