//! The warnings about keys whose value changes when a service moves from a Config Server to ZooKeeper.
//!
//! A Config Server prefers `application-PROFILE` to a service's own file, and Spring Cloud Zookeeper does the opposite.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::code::Code;
use treekeeper_model::spring::list_of;
use treekeeper_model::{DesiredTree, Layout, NAMED_REVIEW_MAX, ZnodePath, listed, printable};
use treekeeper_treefile::Diagnostic;

use super::DeclaredMount;
use crate::leaves::{property_name, uniform};

/// The last parts of names that are taken for profiles even if no shared file or mount names them.
const USUAL_PROFILES: [&str; 12] = [
    "default",
    "dev",
    "development",
    "docker",
    "local",
    "prod",
    "production",
    "qa",
    "stage",
    "staging",
    "test",
    "uat",
];

/// The properties of a context by their uniform names, each with its spelling and its values; a list is one property.
type Properties<'a> = BTreeMap<String, (String, BTreeMap<String, &'a [u8]>)>;

/// Returns one warning for each service that sets a key to another value than a shared file of a profile does.
pub fn precedence_warnings(desired: &DesiredTree, mounts: &[DeclaredMount]) -> Vec<Diagnostic> {
    let mounts = mounts
        .iter()
        .filter(|it| it.mount.layout == Layout::Leaves && it.mount.content_warnings);
    let contexts: BTreeMap<&ZnodePath, &DeclaredMount> = mounts.map(|it| (&it.mount.at, it)).collect();
    let shared: Vec<_> = contexts
        .keys()
        .filter_map(|at| {
            Some((
                *at,
                at.name().strip_prefix("application-")?,
                properties(desired, at)?,
            ))
        })
        .collect();

    let mut warnings = Vec::new();
    for (at, declared) in contexts.iter().filter(|(at, _)| !at.name().contains(',')) {
        let of_mount = declared.mount.profiles.iter().flatten().map(String::as_str);
        let mut profiles = shared
            .iter()
            .map(|(_, profile, _)| *profile)
            .chain(of_mount)
            .chain(USUAL_PROFILES);
        let is_of_profile = profiles.any(|profile| at.name().ends_with(&format!("-{profile}")));
        let is_shared = at.name() == "application" || at.name().starts_with("application-");
        let (false, Some(parent)) = (is_of_profile || is_shared || shared.is_empty(), at.parent()) else {
            continue;
        };
        let Some(own) = properties(desired, at) else {
            continue;
        };

        let mut keys = BTreeSet::new();
        for (file, profile, theirs) in shared.iter().filter(|(file, ..)| file.parent() == at.parent()) {
            let Some(decided) = properties(desired, &parent.join(&format!("{}-{profile}", at.name()))) else {
                continue;
            };
            for (name, (spelling, values)) in own.iter().filter(|(name, _)| !decided.contains_key(*name)) {
                if theirs.get(name).is_some_and(|(_, other)| other != values) {
                    keys.insert(format!("{spelling} ({})", file.name()));
                }
            }
        }
        warnings.extend((!keys.is_empty()).then(|| warning(declared, &Vec::from_iter(keys))));
    }
    warnings
}

/// Returns the properties of a context, which are none if it has no file; `None` if a file of it is encrypted.
fn properties<'a>(desired: &'a DesiredTree, at: &ZnodePath) -> Option<Properties<'a>> {
    if desired.encrypted.keys().any(|path| path.is_within(at)) {
        return None;
    }
    let tree = &desired.tree;
    let mut all = Properties::new();
    let Some(top) = tree.find(at) else {
        return Some(all);
    };
    for id in tree.walk_from(top).filter(|id| *id != top) {
        let data = &tree.content(id).data;
        if !data.is_empty() || tree.children(id).is_empty() {
            let name = property_name(&tree.path(id).as_str()[at.as_str().len() + 1..]);
            let property = list_of(&name).unwrap_or(&name);
            let (_, values) = all
                .entry(uniform(property))
                .or_insert_with(|| (property.to_owned(), BTreeMap::new()));
            values.insert(uniform(&name), &data[..]);
        }
    }
    Some(all)
}

/// The warning points at the mount, since an excerpt of the file would show a value.
fn warning(service: &DeclaredMount, keys: &[String]) -> Diagnostic {
    let message = format!(
        "{} overrides {}, which a Config Server would take from the shared file",
        service.mount.from,
        listed(keys, NAMED_REVIEW_MAX)
    );
    let help = format!(
        "remove each key from the service's file, or set it in {}-PROFILE",
        service.mount.at.name()
    );
    service
        .diagnostic(Code::SPRING_KEY, printable(&message))
        .with_help(printable(&help))
}
