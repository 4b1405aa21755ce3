//! Solr's cache of the parsed `solrconfig.xml` and schema, whose key is the znode's path and data version.
//!
//! A reload misses a change of an included file unless the including file gets a new version. It also misses a znode
//! that was deleted and created again, if the versions are equal.

use std::collections::BTreeSet;

use super::configsets::{Configset, SCHEMA_FILES};
use super::files::Files;
use super::layout::CONFIG_FILE;
use crate::model::{DataVersion, SharedBytes, ZnodePath, printable};
use crate::plan::Change;

/// The write of a file's live data, which only gives it a new version.
#[derive(Clone, Debug)]
pub struct Rewrite {
    pub path: ZnodePath,
    pub data: SharedBytes,
    pub version: DataVersion,
    /// The changed znodes that the file includes. Every transaction that changes one needs the write.
    pub causes: BTreeSet<ZnodePath>,
}

/// Returns the rewrites that a configset needs, and adds a warning for each file that cannot be checked.
pub(super) fn rewrites(files: &Files<'_>, warnings: &mut Vec<String>) -> Vec<Rewrite> {
    let Files { configset, live } = files;
    let mut rewrites = Vec::new();
    for id in live
        .find(&configset.path)
        .into_iter()
        .flat_map(|top| live.children(top))
    {
        let (name, node) = (live.name(id), live.content(id));
        if configset.changes.contains_key(name) || !is_cached(files, name) {
            continue;
        }
        if node.is_unread() {
            warnings.push(format!(
                "{} cannot be read: if it includes a changed file, Solr does not load that change",
                printable(live.path(id).as_str())
            ));
            continue;
        }

        let included = files.included_by(name);
        let causes = configset
            .changes
            .iter()
            .filter(|(file, _)| included.as_ref().is_none_or(|all| all.contains(*file)));
        let causes: BTreeSet<ZnodePath> = causes.map(|(_, change)| change.path().clone()).collect();
        if !causes.is_empty() {
            rewrites.push(Rewrite {
                path: live.path(id),
                data: node.data.clone(),
                version: node.version,
                causes,
            });
        }
    }
    rewrites
}

/// Returns the files with a standard name that Solr caches and the plan creates.
pub(super) fn created(configset: &Configset) -> Vec<&str> {
    let names = [CONFIG_FILE].into_iter().chain(SCHEMA_FILES);
    names
        .filter(|name| matches!(configset.changes.get(*name), Some(Change::Create { .. })))
        .collect()
}

/// Returns the warning for created files that may have existed before.
pub(super) fn recreation_warning(configset: &Configset) -> String {
    format!(
        "if {} had {} before, running Solr nodes may use the deleted version from their cache: restart them, or \
         commit another change to each such file",
        printable(configset.path.as_str()),
        created(configset).join(" or ")
    )
}

/// Returns whether Solr may cache a file. A collection can give its configuration and its schema any name.
fn is_cached(files: &Files<'_>, name: &str) -> bool {
    if name == CONFIG_FILE || SCHEMA_FILES.contains(&name) {
        return true;
    }
    let root = files.xml(name).and_then(|xml| xml.elements.into_iter().next());
    !name.ends_with(".bak") && root.is_some_and(|root| root.name == "config" || root.name == "schema")
}
