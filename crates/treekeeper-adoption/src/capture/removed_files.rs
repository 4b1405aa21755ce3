//! Capture of a deleted znode that a file of a `leaves` directory stands for, such as a Spring service.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use treekeeper_model::{Mount, ZnodePath};
use treekeeper_sources::leaves;

use super::editor::{DriftedZnode, ReadDeployed, Reason, is_checkout};
use super::working_copy::{WorkingCopy, source};

/// Returns the file to remove for each deleted znode of a directory's file, or why the files must stay.
pub(super) fn find(
    copy: &WorkingCopy,
    drift: &[DriftedZnode],
    read_deployed: &mut ReadDeployed<'_>,
) -> BTreeMap<ZnodePath, Result<String, Reason>> {
    let deleted: BTreeSet<&ZnodePath> = drift
        .iter()
        .filter(|it| it.live.is_none())
        .map(|it| &it.path)
        .collect();
    let mut files: BTreeMap<&ZnodePath, Vec<&Mount>> = BTreeMap::new();
    let mounts = copy
        .mounts
        .iter()
        .map(|declared| &declared.mount)
        .chain(&copy.encrypted_mounts);
    for mount in mounts.filter(|mount| mount.is_of_directory) {
        files.entry(&mount.at).or_default().push(mount);
    }

    let mut found = BTreeMap::new();
    for (at, layers) in files.iter().filter(|(at, _)| deleted.contains(**at)) {
        let is_last = files
            .keys()
            .all(|other| other.parent() != at.parent() || deleted.contains(*other));
        let obstacle = layers
            .iter()
            .find_map(|mount| obstacle(copy, mount, read_deployed));
        let obstacle = obstacle.or(is_last.then_some("its directory would have no file left"));

        let names = Vec::from_iter(layers.iter().map(|mount| mount.from.as_str())).join(" and ");
        let decision = match obstacle {
            Some(why) => Err(Reason::Inexpressible(format!(
                "remove {names} yourself if the deletion is intended, because {why}"
            ))),
            None => Ok(names),
        };
        found.insert(ZnodePath::clone(at), decision);
    }
    found
}

/// Returns what would be lost with a file, apart from the deleted znodes.
fn obstacle(copy: &WorkingCopy, mount: &Mount, read_deployed: &mut ReadDeployed<'_>) -> Option<&'static str> {
    if copy.encrypted_mounts.contains(mount) {
        return Some("the file is encrypted");
    }
    if copy.is_in_lower_layer(&mount.from) {
        return Some("other clusters may use a lower layer");
    }
    let file = source(&copy.files, &mount.from);
    if !is_checkout(&file.bytes, &read_deployed(&mount.from)) {
        return Some("the file has edits that are not deployed");
    }
    let read = leaves(&Arc::new(file), mount, &copy.rules.layer_limits);
    read.is_ok_and(|it| it.has_other_profiles)
        .then_some("the file has documents for other profiles")
}
