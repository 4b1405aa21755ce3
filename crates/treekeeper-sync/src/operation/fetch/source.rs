//! The branch and the directory from which a commit is read, both of which can change between commits.

use std::sync::Arc;

use treekeeper_model::cluster::{ClusterState, Meaning};
use treekeeper_model::{FailureKind, Layers, Revision, history};

use super::versions::Versions;
use crate::operation::run::{End, Run};
use crate::operation::{FilesRequest, Scope, ValidFiles};

impl Versions<'_> {
    /// Returns whether the commit is from another branch than the cluster has recorded.
    pub(crate) fn changes_branch(&self) -> bool {
        let recorded = self.cluster.known_state().and_then(|state| state.branch.as_ref());
        let ours = self.target.branch.as_ref();
        recorded
            .zip(ours)
            .is_some_and(|(recorded, ours)| *recorded != ours.name)
    }

    /// Returns the directory from which the target was deployed, if it lies before a move of the files.
    pub(crate) fn find_former_path(&self) -> Option<String> {
        let state = self.cluster.known_state()?;
        let target = self.target;
        if state.other_meaning(&target.meaning).is_some() {
            return None;
        }

        let path = if state.to.as_ref().or(state.commit.as_ref()) == Some(&target.revision) {
            &state.meaning.as_ref()?.path
        } else {
            history::path_of(&self.options.admission.history, target.revision.as_str())?
        };
        (path != target.meaning.path).then(|| path.to_owned())
    }

    /// Returns the settings with which the target is read.
    pub(crate) fn target_meaning(&self) -> Meaning {
        let configured = &self.target.meaning;
        configured.at(self.former_path.unwrap_or(&configured.path))
    }

    /// Returns the directory of the deployed commit, if the settings differ in nothing else.
    pub(crate) fn moved_from(&self) -> Option<&str> {
        let recorded = self.cluster.known_state()?.meaning.as_ref()?;
        let target = self.target;
        let has_moved = *recorded != target.meaning && *recorded == target.meaning.at(&recorded.path);
        let is_other_commit = self.cluster.current()? != target.revision;
        (has_moved && is_other_commit && !self.cluster.state.is_applying()).then_some(&recorded.path)
    }

    /// Returns the request for the files of a commit, in the directory that they had then.
    pub(crate) fn files_request(&self, revision: Revision, prefetch: Scope) -> FilesRequest {
        let path = if revision == self.target.revision {
            self.former_path.map(str::to_owned)
        } else if [self.cluster.current(), self.cluster.deployed()].contains(&Some(revision.clone())) {
            self.moved_from().map(str::to_owned)
        } else {
            None
        };

        let mut rules = self.options.rules.clone();
        if let Some(path) = &path {
            rules.layers = Layers::of_path(path);
        }
        let is_in_history = [self.cluster.current(), self.cluster.deployed()]
            .contains(&Some(revision.clone()))
            || self
                .options
                .admission
                .history
                .iter()
                .any(|entry| entry.commit == revision.as_str());
        FilesRequest {
            was_deployed: is_in_history || revision != self.target.revision,
            is_in_history,
            revision,
            path,
            rules: Arc::new(rules),
            prefetch,
        }
    }

    /// Reads the files of another commit than the target; `None` if they are invalid, or gone from a rewritten history.
    pub(crate) async fn read_other(
        &self,
        run: &mut Run<'_>,
        revision: Revision,
    ) -> Result<Option<ValidFiles>, End> {
        let request = self.files_request(revision, Scope::default());
        match run.shell.read_files(request).await {
            Ok(evaluation) => Ok(evaluation.ok()),
            Err(failure) => match failure.kind {
                FailureKind::Error | FailureKind::ConnectionBreaks => Ok(None),
                FailureKind::Interrupted | FailureKind::SessionLost => Err(failure.into()),
            },
        }
    }

    /// Records the target's branch and directory.
    pub(crate) fn note_source(&self, state: &mut ClusterState) {
        let target = self.target;
        if let Some(branch) = &target.branch {
            state.branch = Some(branch.name.clone());
        }

        let meaning = Some(self.target_meaning());
        if state.meaning != meaning {
            state.configured_path = self.former_path.is_some().then(|| target.meaning.path.clone());
            state.meaning = meaning;
        }
    }
}
