//! The decision of a stage, for reports that ask about many commits and clusters.

use std::cell::RefCell;
use std::collections::BTreeMap;

use jiff::Timestamp;
use treekeeper_model::{Phrase, Revision};

use super::Unavailable;
use super::decide::{ClusterDecision, Decision, StageEvaluator};
use super::facts::{Facts, Member};
use super::ledger::Verdict;
use super::records::Rejection;
use super::wait::Wait;

/// The decision and the gates of one stage at one moment.
pub struct StageView<'a> {
    pub index: usize,
    pub decision: Decision,
    pub(super) judge: StageEvaluator<'a>,
    /// A cache: each warning takes a pass over the stage, and all of its clusters ask about the same commits.
    warnings: RefCell<BTreeMap<Revision, Option<Phrase>>>,
}

impl Facts {
    /// Returns the view of each stage.
    pub fn views(&self, now: Timestamp) -> Vec<StageView<'_>> {
        (0..self.stages.len())
            .map(|index| self.view(index, now))
            .collect()
    }

    /// Returns the view of one stage.
    pub fn view(&self, index: usize, now: Timestamp) -> StageView<'_> {
        let judge = StageEvaluator::new(self, index, now);
        StageView {
            index,
            decision: judge.decide(None),
            judge,
            warnings: RefCell::default(),
        }
    }
}

impl StageView<'_> {
    /// Returns whether a cluster waits for a commit because of a gate that a promotion skips.
    pub fn has_gate_to_skip(&self, member: &Member, commit: &Revision) -> bool {
        match self.wait(member, commit) {
            None
            | Some(Wait::OffBranch | Wait::Turn { .. } | Wait::Witnesses { .. } | Wait::UnreadStops { .. }) => {
                false
            }
            Some(Wait::Rejected(Rejection {
                cause: super::records::Cause::Invalid { .. },
                ..
            })) => false,
            Some(_) => member.current() != Some(commit),
        }
    }

    /// Returns why the stage has rejected a commit, if it has.
    pub fn rejection(&self, commit: &Revision) -> Option<Rejection> {
        self.judge.rejection(commit)
    }

    /// Returns the warning for a cluster of the stage that has a commit, if that has failed or was rejected.
    pub fn rejection_warning(&self, commit: &Revision) -> Option<Phrase> {
        self.warnings
            .borrow_mut()
            .entry(commit.clone())
            .or_insert_with(|| self.judge.facts.rejection_warning(self.index, commit))
            .clone()
    }

    /// Returns what the approver of the waiting commit should know about the reindexes of the earlier stages.
    pub fn reindex_sentences(&self) -> Vec<String> {
        let Some(commit) = &self.decision.unapproved else {
            return Vec::new();
        };
        let facts = self.judge.facts;
        let warnings = facts.reindex_warnings(self.index).into_iter().map(String::from);
        warnings.chain(facts.reindex_note(self.index, commit)).collect()
    }

    /// Returns the decision for one of the stage's clusters.
    pub fn outlook(&self, member: &Member) -> ClusterDecision {
        // The cluster may have every commit and approval that it seems to lack.
        if member.is_unread() && matches!(member.unavailable, Some(Unavailable::Unreachable(_))) {
            return ClusterDecision::default();
        }

        let warned = |commit: &Revision| Some((commit.clone(), self.rejection_warning(commit)?));
        let mut suspects = Vec::new();
        let mut stage_target = None;
        if let Some((commit, _)) = member.current().and_then(warned) {
            stage_target = self.judge.facts.stage_target(self.index, &commit).cloned();
            // A commit that has failed in any stage is no way back either.
            for Verdict { commit, .. } in &member.health.ledger.verdicts {
                let failure = || Some((commit.clone(), self.judge.facts.failure_warning(commit)?));
                suspects.extend(warned(commit).or_else(failure));
            }
        }
        ClusterDecision {
            next: self.decision.targets.get(&member.name).cloned(),
            held_back: self
                .decision
                .held_back
                .get(&member.name)
                .cloned()
                .unwrap_or_default(),
            suspects,
            stage_target,
            retry_scope: self.judge.facts.retry_scope(member),
            ..ClusterDecision::default()
        }
    }

    /// Returns why a cluster of the stage does not deploy a commit that it lacks; `None` if that sync is due.
    pub fn wait(&self, member: &Member, commit: &Revision) -> Option<Wait> {
        match self
            .decision
            .targets
            .get(&member.name)
            .filter(|target| target.commit == *commit)
        {
            Some(target) => target.wait.clone(),
            None => Some(self.judge.refusal(member, commit, self.decision.commit.as_ref())),
        }
    }
}
