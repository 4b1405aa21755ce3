//! Decides whether a commit can be approved or promoted.

use jiff::Timestamp;

use super::decide::Judge;
use super::facts::Facts;
use super::ledger::{Approval, Grant};
use super::wait::Wait;
use crate::model::Revision;

/// A reason why a commit cannot be approved or promoted; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GrantFault {
    #[error("the stage does not require approvals")]
    NotRequired,
    #[error("it is not newer than the deployed commit")]
    NotNewer,
    #[error("{0}")]
    Gate(Wait),
}

impl Facts {
    /// Returns the approval to store in every cluster of a stage.
    ///
    /// # Errors
    /// Why the commit cannot be approved or promoted.
    pub fn approval(
        &self,
        stage: usize,
        (grant, commit): (Grant, &Revision),
        by: &str,
        now: Timestamp,
    ) -> Result<Approval, GrantFault> {
        let rejection = self.rejection(stage, commit);
        let fault = match grant {
            _ if self.branch.age(commit).is_none() => Some(Wait::OffBranch),
            Grant::Approve if !self.stages[stage].needs_approval => return Err(GrantFault::NotRequired),
            Grant::Approve => rejection
                .clone()
                .map(Wait::Rejected)
                .or_else(|| Judge::new(self, stage, now).earlier_gate(commit, false)),
            Grant::Promote => None,
        };
        if let Some(wait) = fault {
            return Err(GrantFault::Gate(wait));
        }
        let is_needed = self
            .members_of(stage)
            .any(|member| self.branch.is_newer(commit, member.current()));
        let mut deployed = self.members_of(stage).filter_map(|member| member.current());
        let is_overtaken =
            deployed.any(|it| self.branch.is_newer(it, Some(commit)) && self.rejection(stage, it).is_none());
        if is_overtaken || !(is_needed || rejection.is_some()) {
            return Err(GrantFault::NotNewer);
        }
        Ok(Approval {
            commit: commit.clone(),
            grant,
            by: by.to_owned(),
            at: now,
            despite: self
                .branch
                .newest(self.rejected(stage).filter(|it| *it != commit))
                .cloned(),
        })
    }
}
