//! The decision of a stage, for reports that ask about many commits and clusters.

use jiff::Timestamp;

use super::decide::{Decision, StageEvaluator};
use super::facts::{Facts, Member};
use super::records::Rejection;
use super::wait::Wait;
use crate::model::Revision;

/// The decision and the gates of one stage at one moment.
pub struct StageView<'a> {
    pub index: usize,
    pub decision: Decision,
    pub(super) judge: StageEvaluator<'a>,
}

impl Facts {
    /// Returns the view of each stage.
    pub fn views(&self, now: Timestamp) -> Vec<StageView<'_>> {
        let view = |index| {
            let judge = StageEvaluator::new(self, index, now);
            StageView {
                index,
                decision: judge.decide(None),
                judge,
            }
        };
        (0..self.stages.len()).map(view).collect()
    }
}

impl StageView<'_> {
    /// Returns why the stage has rejected a commit, if it has.
    pub fn rejection(&self, commit: &Revision) -> Option<Rejection> {
        self.judge.rejection(commit)
    }

    /// Returns the warning for a cluster of the stage that has a commit, if that has failed or was rejected.
    pub fn rejection_warning(&self, commit: &Revision) -> Option<String> {
        self.judge.facts.rejection_warning(self.index, commit)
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
