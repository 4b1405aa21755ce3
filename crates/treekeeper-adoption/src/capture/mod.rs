//! Capture: turns drift into edits of a working copy, so that its files match the live tree.
//!
//! A change is made only where the working copy still agrees with the deployed commit, and is kept only if the edited
//! files evaluate to exactly the intended tree. This module neither reads nor writes files.

mod batch;
mod editor;
mod files;
mod leaves;
mod properties;
mod removed_files;
mod secrets;
mod shared_json;
#[cfg(test)]
mod tests;
mod text;
mod tree_files;
mod working_copy;
mod yaml;

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

pub use editor::{DriftedZnode, Reason};
pub use secrets::{files_with_secrets, is_secret_file, znodes_with_new_secrets};
pub use working_copy::WorkingCopy;

use treekeeper_model::{DesiredTree, SharedBytes, ZnodePath};
use treekeeper_treefile::Diagnostic;

use self::editor::Editor;

/// The maximum number of passes over the changes that failed: a later change may have made them possible.
const PASSES_MAX: usize = 4;
/// The maximum number of evaluations of the edited files in the search for the changes that break them.
const EVALUATIONS_MAX: usize = 2_000;
/// The minimum number of changes for a batch; fewer are made one by one.
const BATCH_MIN: usize = 8;

/// Edits of a working copy, and the drift that they do not capture.
#[derive(Clone, Debug, Default)]
pub struct Capture {
    /// The new content of each edited file; `None` deletes it.
    pub files: BTreeMap<String, Option<SharedBytes>>,
    /// The files that were edited for each znode; none if the working copy had the change already.
    pub captured: BTreeMap<ZnodePath, BTreeSet<String>>,
    pub skipped: BTreeMap<ZnodePath, Reason>,
    /// The edited files that hold values that plans mask.
    pub secret_files: BTreeSet<String>,
}

/// Returns the edits that make a working copy match the live state of these znodes.
///
/// `before` is the working copy's tree. `read_deployed` returns a file of the deployed commit, or empty content if the commit has no such file.
///
/// # Errors
/// The errors in the working copy before any edit.
pub fn capture(
    copy: &WorkingCopy,
    before: &DesiredTree,
    drift: &[DriftedZnode],
    read_deployed: &mut dyn FnMut(&str) -> SharedBytes,
) -> Result<Capture, Vec<Diagnostic>> {
    let removed = removed_files::find(copy, drift, read_deployed);
    if removed.is_empty() {
        return Ok(edit(copy, before, drift, read_deployed));
    }

    let decision = |path: &ZnodePath| {
        iter::successors(Some(path.clone()), ZnodePath::parent).find_map(|it| removed.get(&it))
    };
    let (below, others): (Vec<_>, Vec<_>) =
        drift.iter().cloned().partition(|it| decision(&it.path).is_some());
    let mut rest = copy.clone();
    rest.mounts
        .retain(|it| removed.get(&it.mount.at).is_none_or(Result::is_err));
    let mut capture = edit(&rest, &rest.desired()?, &others, read_deployed);
    for DriftedZnode { path, .. } in below {
        match decision(&path) {
            Some(Ok(file)) => {
                capture.files.insert(file.clone(), None);
                capture.captured.insert(path, [file.clone()].into());
            }
            Some(Err(reason)) => drop(capture.skipped.insert(path, reason.clone())),
            None => {}
        }
    }
    Ok(capture)
}

/// Like [`capture`], for drift that removes no file of a directory.
fn edit(
    copy: &WorkingCopy,
    before: &DesiredTree,
    drift: &[DriftedZnode],
    read_deployed: &mut dyn FnMut(&str) -> SharedBytes,
) -> Capture {
    let drift: Vec<_> = drift
        .iter()
        .map(|it| shared_json::relative(it, &copy.ownership, before))
        .collect();

    let is_secret = |drifted: &&DriftedZnode| copy.is_encrypted(&drifted.path);
    let (secret, mut wanted): (Vec<&DriftedZnode>, Vec<&DriftedZnode>) = drift.iter().partition(is_secret);
    sort(&mut wanted);
    let mut invalid: BTreeMap<_, _> = secret
        .iter()
        .map(|it| (it.path.clone(), Reason::Encrypted))
        .collect();

    // Each round but the last leaves out at least one more znode.
    loop {
        let mut search = Search {
            editor: Editor::new(copy, before),
            desired: before.clone(),
            evaluations: 0,
            skipped: BTreeMap::new(),
            read_deployed: &mut *read_deployed,
        };
        search.run(wanted.clone());

        // Leave out the changes that violate a validation rule, and start again without them.
        let count = wanted.len();
        for violation in copy
            .checks
            .violations(&search.desired, Some(before), &copy.rules.secret_names)
        {
            // A znode that has not drifted breaks a rule by losing its children.
            let has_drifted = drift.iter().any(|it| it.path == violation.path);
            let is_cause = |drifted: &mut &DriftedZnode| {
                drifted.path == violation.path || (!has_drifted && drifted.path.is_within(&violation.path))
            };
            let causes = wanted.extract_if(.., is_cause);
            invalid.extend(causes.map(|it| (it.path.clone(), Reason::Invalid(violation.message.clone()))));
        }

        if wanted.len() == count {
            invalid.append(&mut search.skipped);
            let files = search.editor.edited_files();
            return Capture {
                secret_files: secrets::of_edited(&search.editor, &files),
                files,
                captured: search.editor.captured,
                skipped: invalid,
            };
        }
    }
}

/// Returns the drift as a difference from the working copy's tree, so that the live state replaces its edits of these
/// znodes.
pub fn relative_to_working_copy(ours: &DesiredTree, drift: &[DriftedZnode]) -> Vec<DriftedZnode> {
    let over = |drifted: &DriftedZnode| DriftedZnode {
        deployed: ours.data_at(&drifted.path).cloned(),
        ..drifted.clone()
    };
    drift.iter().map(over).collect()
}

/// Orders changes first, then deletions from the leaves up, then new znodes from the root down.
fn sort(drift: &mut [&DriftedZnode]) {
    // Items of a list come in the order of their numbers.
    let name = |name: &str| {
        let parts = name.split('[').map(|part| (part.find(']'), part.to_owned()));
        parts.collect::<Vec<_>>()
    };
    let rank = |drifted: &DriftedZnode| (drifted.deployed.is_none(), drifted.live.is_none());
    drift.sort_by_cached_key(|it| (rank(it), it.path.names().map(name).collect::<Vec<_>>()));
    for run in drift.chunk_by_mut(|one, other| rank(one) == rank(other)) {
        if run[0].live.is_none() {
            run.reverse();
        }
    }
}

/// The search for the changes that the files can express.
struct Search<'a, 'b> {
    /// The editor with the verified changes.
    editor: Editor<'a>,
    /// The tree that the editor's files evaluate to.
    desired: DesiredTree,
    evaluations: usize,
    skipped: BTreeMap<ZnodePath, Reason>,
    read_deployed: &'b mut dyn FnMut(&str) -> SharedBytes,
}

impl Search<'_, '_> {
    fn run(&mut self, mut waiting: Vec<&DriftedZnode>) {
        for _ in 0..PASSES_MAX {
            self.skipped.clear();
            self.take_in_batches(waiting.clone());
            if self.skipped.len() == waiting.len() {
                return;
            }
            waiting.retain(|it| self.skipped.contains_key(&it.path));
        }
    }

    /// Makes as many changes as possible in batches, and the rest one by one.
    fn take_in_batches(&mut self, mut drift: Vec<&DriftedZnode>) {
        while drift.len() >= BATCH_MIN {
            let mut editor = self.editor.clone();
            let rest = editor.apply_together(&drift, self.read_deployed);
            if rest.len() == drift.len() {
                break;
            }
            let Ok(desired) = editor.proved() else {
                let second = drift.split_off(drift.len() / 2);
                self.take_in_batches(drift);
                return self.take_in_batches(second);
            };
            self.editor = editor;
            self.desired = desired;
            drift = rest;
        }
        self.take(&drift);
    }

    /// Makes all of these changes if the result is right, and otherwise each half by itself.
    fn take(&mut self, drift: &[&DriftedZnode]) {
        let mut editor = self.editor.clone();
        let mut failed = Vec::new();
        for drifted in drift {
            if let Err(reason) = editor.apply(drifted, self.read_deployed) {
                failed.push((drifted.path.clone(), reason));
            }
        }
        if failed.len() == drift.len() {
            return self.skipped.extend(failed);
        }

        self.evaluations += 1;
        // Evaluate the edited files, and check that they give exactly the intended tree. If they do not,
        // bisect to find the changes that are at fault.
        match editor.proved() {
            Ok(desired) => {
                self.editor = editor;
                self.desired = desired;
                self.skipped.extend(failed);
            }
            Err(reason) if drift.len() == 1 || self.evaluations > EVALUATIONS_MAX => {
                self.skipped
                    .extend(drift.iter().map(|it| (it.path.clone(), reason.clone())));
            }
            Err(_) => {
                let (first, second) = drift.split_at(drift.len() / 2);
                self.take(first);
                self.take(second);
            }
        }
    }
}
