//! Completes a receipt with facts about the files that the operation did not read.

use treekeeper_git::{EntryChange, Mirror};
use treekeeper_model::file_path::spelled;
use treekeeper_model::{ClusterVersion, Revision};
use treekeeper_sources::{Rules, unmounted_warning};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Outcome, Receipt};

use super::mounts::within;
use super::{RepositorySource, without_effect};

/// Returns whether [`annotate`] has anything to look up.
pub(super) fn needs_annotation(receipt: &Receipt) -> bool {
    let has_lost_files =
        receipt.files.sources.is_empty() && matches!(receipt.outcome, Outcome::Refused(_) | Outcome::Planned);
    let is_change = is_change_with_mounts(receipt) || without_effect::compared_commits(receipt).is_some();
    receipt.revision.is_some() && (has_lost_files || is_change)
}

/// Adds where lost files went, and names added files that no mount covers and changed files without an effect.
pub(super) fn annotate(receipt: &mut Receipt, source: &mut RepositorySource, rules: &Rules) {
    if let Err(failure) = without_effect::name_files(receipt, source, rules) {
        tracing::debug!(
            "cannot find the changed files without an effect: {}",
            failure.message
        );
    }

    let (Some(revision), Ok(mirror)) = (receipt.revision.clone(), source.mirror()) else {
        return;
    };

    let blockers = match &mut receipt.outcome {
        Outcome::Refused(blockers) => blockers,
        _ => &mut receipt.blockers,
    };
    for blocker in blockers {
        if let Blocker::NoFiles { moved_to, .. } = blocker {
            *moved_to = mirror.other_tree_directories(&revision);
        }
    }

    if is_change_with_mounts(receipt) {
        let added = added_files(receipt, &revision, mirror);
        let warning = unmounted_warning(&receipt.files.mounts, added.iter().map(String::as_str));
        receipt.warn_all(warning);
    }
}

/// Returns the files that the deployed commit lacks, relative to the directory of the tree files.
fn added_files(receipt: &Receipt, revision: &Revision, mirror: &Mirror) -> Vec<String> {
    let Some(base) = deployed(receipt) else {
        // In a first sync every file is new. They are listed only for a `leaves` directory, which skips silently.
        if !receipt.files.mounts.iter().any(|mount| mount.is_of_directory) {
            return Vec::new();
        }
        let directory = spelled(&mirror.directory());
        let relative = |name: &String| {
            let below = within(name.as_bytes(), directory.as_bytes())?;
            Some(String::from_utf8_lossy(below).into_owned())
        };
        return mirror.file_names(revision).iter().filter_map(relative).collect();
    };
    if mirror.is_known_to_add_nothing(&base, revision) {
        return Vec::new();
    }

    let changes = mirror.in_directory(&mirror.changes(&base, revision).unwrap_or_default());
    let added = changes.iter().filter(|change| change.how == EntryChange::Added);
    added.map(|change| change.entry.text().to_owned()).collect()
}

/// Returns the commit that the cluster version named before the operation.
pub(super) fn deployed(receipt: &Receipt) -> Option<Revision> {
    receipt.before.from.as_ref().and_then(ClusterVersion::revision)
}

/// Returns whether the receipt is the plan or the sync of a commit with mounts that is not deployed yet.
fn is_change_with_mounts(receipt: &Receipt) -> bool {
    let has_plan = matches!(
        receipt.outcome,
        Outcome::Planned | Outcome::Applied | Outcome::InSync
    );
    has_plan && receipt.revision != deployed(receipt) && !receipt.files.mounts.is_empty()
}
