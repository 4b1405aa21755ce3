//! Solr's cache of the parsed `solrconfig.xml` and schema, whose key is the znode's path and data version.
//!
//! A reload misses a change of an included file unless the including file gets a new version. It also misses a znode
//! that was deleted and created again, if the versions are equal.

use std::collections::BTreeSet;
use std::ops::Range;

use treekeeper_model::{DataVersion, SharedBytes, ZnodePath, printable};
use treekeeper_plan::Change;

use super::configsets::{Configset, is_essential};
use super::files::Files;
use super::xml::path_of;

/// The data versions at which a file starts if it may have existed before. Few files are edited as often as the lowest.
const FIRST_VERSIONS: Range<u64> = 20..120;
/// A larger file does not fit into a request twice.
const RECREATED_BYTES_MAX: usize = 400_000;

/// A write of the data that a file already has, which only gives it a new version.
#[derive(Clone, Debug)]
pub struct Rewrite {
    pub path: ZnodePath,
    pub data: SharedBytes,
    pub version: DataVersion,
    /// How many empty writes come first. No client sees them, since they are in the same transaction.
    pub skipped_versions: usize,
    /// The changed znodes that call for the write. Every transaction that changes one needs it.
    pub causes: BTreeSet<ZnodePath>,
}

/// Returns the rewrites that a configset needs, and adds a warning for each file that cannot be checked.
pub(super) fn rewrites(files: &Files<'_>, warnings: &mut Vec<String>) -> Vec<Rewrite> {
    // A rewrite stores a file's data again to raise its version. Without one, Solr would keep its cached copy
    // of an unchanged file, and miss the changes of the files that it includes.
    let configset = files.configset;
    let mut rewrites = Vec::new();
    for name in files
        .planned
        .names()
        .filter(|name| !configset.changes.contains_key(*name))
    {
        let Some(node) = files.before(name) else { continue };
        let path = path_of(&configset.path, name);
        if node.is_unread() {
            warnings.push(format!(
                "{} cannot be read; if it includes a changed file, Solr will not load that change",
                printable(path.as_str())
            ));
            continue;
        }

        // If the includes cannot be determined, assume that the file includes every changed file.
        let included = files.included_by(name);
        let causes = configset
            .changes
            .iter()
            .filter(|(file, _)| included.as_ref().is_none_or(|all| all.contains(*file)));
        let causes: BTreeSet<ZnodePath> = causes.map(|(_, change)| change.path().clone()).collect();
        if !causes.is_empty() {
            rewrites.push(Rewrite {
                path,
                data: node.data.clone(),
                version: node.version,
                skipped_versions: 0,
                causes,
            });
        }
    }
    rewrites
}

/// Returns the files with a standard name that Solr caches and the plan creates.
pub(super) fn created(configset: &Configset) -> Vec<(&ZnodePath, &SharedBytes)> {
    let created = configset.changes.values().filter_map(|change| match change {
        Change::Create { path, data } if is_essential(path) => Some((path, data)),
        Change::Create { .. } | Change::Set { .. } | Change::Delete { .. } => None,
    });
    created.collect()
}

/// Returns the rewrites that keep created files from repeating the version of a deleted one.
///
/// The version follows the `generation` of the cluster's state, which every sync raises, and so outruns the old file's.
pub(super) fn recreations(
    configset: &Configset,
    generation: u64,
    warnings: &mut Vec<String>,
) -> Vec<Rewrite> {
    let version = FIRST_VERSIONS.start + generation % (FIRST_VERSIONS.end - FIRST_VERSIONS.start);
    let mut rewrites = Vec::new();
    for (path, data) in created(configset) {
        if data.len() > RECREATED_BYTES_MAX {
            warnings.push(format!(
                "if {} existed before, restart the Solr nodes, which may have cached the old file",
                printable(path.as_str())
            ));
            continue;
        }
        rewrites.push(Rewrite {
            path: path.clone(),
            data: data.clone(),
            version: DataVersion(0),
            skipped_versions: version as usize - 1,
            causes: BTreeSet::from([path.clone()]),
        });
    }
    rewrites
}
