//! The schemas that a review cannot compare, because they are not mounted as part of a configset.

use std::collections::BTreeSet;
use std::path::Path;

use treekeeper_model::{Mount, SourceFile, printable};
use treekeeper_plan::Plan;

use super::documents::is_schema;
use super::layout::{CONF, configset_of};

/// Returns a warning for each schema that the plan writes outside a configset, and for each `modified` one that no
/// mount covers; safe to print.
pub fn uncompared_schemas(plan: &Plan, mounts: &[Mount], modified: &[SourceFile]) -> BTreeSet<String> {
    let mut found = Vec::new();
    for change in &plan.changes {
        let path = change.path();
        let is_in_configset = configset_of(path).is_some_and(|configset| configset != *path);
        if is_in_configset || !change.data().is_some_and(is_schema) {
            continue;
        }
        let covering = mounts.iter().filter(|mount| path.is_within(&mount.at));
        if let Some(mount) = covering.max_by_key(|mount| &mount.at) {
            let below: Vec<&str> = path.names().skip(mount.at.names().count()).collect();
            found.push((path.as_str(), cure(mount, &below)));
        }
    }

    for SourceFile { name, bytes } in modified {
        let covers = |mount: &Mount| mount.from == "." || Path::new(name).starts_with(&mount.from);
        if is_schema(bytes) && !mounts.iter().any(covers) {
            found.push((name, own_mount(Path::new(name))));
        }
    }

    let warnings = found.into_iter().map(|(file, cure)| {
        printable(&format!(
            "the schema {file} was not compared, because it is in no configset: {cure}"
        ))
        .into_owned()
    });
    warnings.collect()
}

/// Returns how to mount a schema that has these names below a mount.
fn cure(mount: &Mount, below: &[&str]) -> String {
    let from = &mount.from;
    match below {
        [] => {
            let file = Path::new(from);
            format!(
                "mount {from} with `at = \"/configs/{}/{}\"`",
                configset_name(file),
                mount.at.name()
            )
        }
        [name, _] if *name != CONF => format!("mount {from} with `at = \"/configs\"`"),
        [_, CONF, _] => format!("mount {from} with `at = \"/configs\"` and `subdirectory = \"{CONF}\"`"),
        _ => own_mount(&Path::new(from).join(below.join("/"))),
    }
}

/// Returns how to mount the directory of a schema as one configset.
fn own_mount(file: &Path) -> String {
    let directory = file.parent().filter(|it| !it.as_os_str().is_empty());
    format!(
        "mount {} with `at = \"/configs/{}\"`",
        directory.unwrap_or(Path::new(".")).display(),
        configset_name(file)
    )
}

/// Returns the name that the directories of a file suggest for its configset.
fn configset_name(file: &Path) -> &str {
    let mut directories = file.ancestors().skip(1).filter_map(|it| it.file_name()?.to_str());
    directories.find(|name| *name != CONF).unwrap_or("NAME")
}
