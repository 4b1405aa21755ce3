//! The effect of reloads and required commands on a deployment's verdict and on the target of a rollback.

use std::collections::BTreeSet;

use treekeeper_model::follow_up::{FollowUps, Owed};
use treekeeper_model::{NAMED_BRIEF_MAX, Revision, ZnodePath, listed};

use super::ledger::{Ledger, RefusalResponse, Verdict, VerdictState};
use super::watch::{OnFailure, shortened};

impl Ledger {
    /// Returns a sentence about the steps that are to be run now.
    pub fn due_follow_ups(&self, stored: &FollowUps) -> Option<String> {
        let failed = self
            .current_verdict()
            .filter(|it| it.state == VerdictState::Failed);
        stored.due(failed.map(|it| &it.commit)).map(String::from)
    }

    /// Records the owed steps, which keep the current commit from passing.
    pub fn note_follow_ups(&mut self, stored: &FollowUps) {
        let owed = self.due_follow_ups(stored);
        let reloads = stored.known_owed().into_iter().flat_map(Owed::reloads);
        let mut collections = BTreeSet::new();
        for change in reloads.flat_map(|reload| &reload.breaking) {
            if self.is_judging(change.commit.as_ref()) {
                collections.extend(change.collections.difference(&change.unconfirmed));
            }
        }
        let own = stored
            .known_reindexes()
            .iter()
            .filter(|it| self.is_judging(it.commit.as_ref()));
        collections.extend(own.map(|it| &it.collection));

        if let Some(verdict) = self.watched() {
            let names = listed(&Vec::from_iter(&collections), NAMED_BRIEF_MAX);
            verdict.watch.reindexed = (!collections.is_empty()).then(|| shortened(&names));
            verdict.watch.awaits_solr = stored.known_owed().is_some_and(Owed::awaits_solr);
            verdict.watch.has_reindex |= !collections.is_empty();
            verdict.is_unloaded |= owed.is_some() && !verdict.watch.only_reports;
            verdict.owed = owed.as_deref().map(shortened);
        }
    }

    /// Returns whether the running watch judges a commit: it is the current one, or was replaced before its verdict.
    pub fn is_judging(&self, commit: Option<&Revision>) -> bool {
        let Some(place) = commit.and_then(|commit| self.place(commit)) else {
            return false;
        };
        let is_undecided =
            |it: &Verdict| matches!(it.state, VerdictState::Watching | VerdictState::Superseded);
        self.verdicts[place..].iter().all(is_undecided)
            && self
                .current_verdict()
                .is_some_and(|it| it.state == VerdictState::Watching)
    }

    /// Records that every step has succeeded for a commit.
    pub fn note_loaded(&mut self, commit: &Revision) {
        if let Some(place) = self.place(commit) {
            self.verdicts[place].is_unloaded = false;
        }
    }

    /// Records that a commit has repaired a collection that an earlier commit broke without being refused.
    pub fn note_fix(&mut self, commit: &Revision) {
        if let Some(place) = self.place(commit) {
            self.verdicts[place].is_fix = true;
        }
    }

    /// Marks a commit as failed because an application refused it, if it is the current commit and still on trial.
    ///
    /// `on_failure` is the configured response, if there is one. `configsets` are those that Solr has refused.
    pub fn refuse(
        &mut self,
        commit: &Revision,
        reason: &str,
        configsets: &[ZnodePath],
        on_failure: Option<OnFailure>,
    ) {
        let is_on_trial = self.is_on_trial() && self.current.as_ref() == Some(commit);
        if is_on_trial && let Some(verdict) = self.watched() {
            let on_failure = if verdict.watch.only_reports {
                Some(OnFailure::Report)
            } else {
                on_failure
            };
            verdict.state = VerdictState::Failed;
            verdict.reason = Some(shortened(reason));
            verdict.owed = None;
            verdict.watch.responses = (on_failure != Some(OnFailure::Report)).then_some(0);
            verdict.watch.refused_configsets = configsets.to_vec();
            verdict.watch.refusal =
                Some(on_failure.map_or(RefusalResponse::Default, |_| RefusalResponse::Configured));
        }
    }

    /// Returns whether the cluster's commit is watched and was written while the ledger existed: by a sync, or by a
    /// rollback to a commit that had not passed.
    pub fn is_on_trial(&self) -> bool {
        self.current_verdict().is_some_and(|it| {
            it.is_new_deployment() || (it.state == VerdictState::Watching && self.baseline != self.current)
        })
    }

    /// Returns why the files of the cluster's commit must not be written again, if an application has refused them and
    /// no rollback was possible. The drift is then the restored backup, or an operator's fix.
    pub fn why_unrepairable(&self) -> Option<String> {
        let verdict = self.current_verdict()?;
        let is_refused = verdict.state == VerdictState::Failed
            && verdict.refusal().is_some()
            && verdict.no_rollback.is_some();
        is_refused.then(|| {
            format!(
                "reverting the drift would restore the files of {:.12}, which the application refused",
                verdict.commit
            )
        })
    }

    /// Returns [`Ledger::last_loaded`] if the cluster's commit has failed, or is not known to be loaded.
    pub fn loaded_before_incident(&self) -> Option<&Revision> {
        let verdict = self.current_verdict()?;
        if verdict.is_unloaded || verdict.is_rejected() {
            self.last_loaded()
        } else {
            None
        }
    }

    /// Returns the newest earlier commit that needed no reload, or whose reload has succeeded.
    pub fn last_loaded(&self) -> Option<&Revision> {
        let mut earlier = self.rollback_candidates()?.iter();
        let loaded = earlier.rfind(|it| !it.is_rejected() && !it.is_unloaded && !self.is_withdrawn(it));
        loaded.map(|it| &it.commit)
    }
}

impl Verdict {
    /// Returns whether the response to the failure is a rollback if possible, and never a stop.
    pub fn only_rolls_back(&self) -> bool {
        self.failed_in.is_some() || self.watch.refusal == Some(RefusalResponse::Default)
    }

    /// Returns the response to the failure, if an application refused the commit.
    pub fn refusal(&self) -> Option<RefusalResponse> {
        self.watch.refusal
    }
}
