//! The rules for `approve`, `promote`, `reject` and `retry`, and the ledger changes that these actions cause.

use jiff::Timestamp;
use serde::Deserialize;
use treekeeper_model::cluster::{ClusterReading, HostsNode};
use treekeeper_model::{Phrase, Reason, Revision, phrase};

use super::decide::{ApprovalState, StageEvaluator};
use super::facts::{Facts, Member};
use super::ledger::{Approval, Grant, Ledger};
use super::records::{Cause, Rejection};
use super::rejection::REJECTIONS_MAX;
use super::wait::Wait;
use super::watch::shortened;
use crate::VerdictState;

/// An operator's action on one commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum CommitAction {
    Approve,
    Promote,
    Reject,
    Retry,
}

/// A request for an action on one commit.
#[derive(Clone, Debug)]
pub struct CommitRequest {
    pub action: CommitAction,
    /// The stage. Without a stage, a rejection applies to all stages, and a retry to the stages that have rejected the
    /// commit.
    pub stage: Option<usize>,
    pub commit: Revision,
    pub by: String,
    /// The operator's reason, with secrets masked.
    pub reason: Option<Reason>,
}

/// The change that an action makes to the ledger of each cluster of its stages.
#[derive(Clone, Debug)]
pub enum LedgerChange {
    Approval(Approval),
    Withdrawal {
        commit: Revision,
        cause: Cause,
        /// The commits of earlier withdrawals that every cluster has left behind.
        obsolete: Vec<Revision>,
    },
    /// The retried commit, and the commits whose rejection it inherits.
    Retry(Vec<Revision>),
}

/// A reason why an action on a commit is refused; `Display` is safe to print.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommitActionError {
    #[error("the stage does not require approvals")]
    NotRequired,
    #[error("the commit is not newer than the deployed commit")]
    NotNewer,
    #[error("the commit may be older than the deployed commit {0:.12}, which a force push has removed")]
    BeforeRemoved(Revision),
    #[error("{0}")]
    Gate(Box<Wait>),
    #[error("every cluster already has this commit or a newer one")]
    Everywhere,
    #[error("the commit did not fail and was not rejected")]
    NotRejected,
    #[error("the newer commit {0:.12} failed or was rolled back in the meantime")]
    Replaced(Revision),
    #[error("{}", self.phrase())]
    Final(Box<Rejection>),
}

impl CommitActionError {
    /// Returns the reason with its commits and names as data.
    pub fn phrase(&self) -> Phrase {
        match self {
            CommitActionError::Gate(wait) => wait.phrase(),
            CommitActionError::Final(rejection) => {
                phrase!("a new commit is required: this commit {}", **rejection)
            }
            _ => self.to_string().into(),
        }
    }
}

impl Ledger {
    /// Returns the retry of a commit in a cluster without a stage. It also covers the failed commits with the same tree.
    ///
    /// # Errors
    /// Fails unless the commit has failed, or another failure may hold it back.
    pub fn retry_of(&self, commit: &Revision) -> Result<LedgerChange, CommitActionError> {
        let failed = || {
            self.verdicts
                .iter()
                .filter(|verdict| verdict.state == VerdictState::Failed)
        };
        if self
            .verdict(commit)
            .is_none_or(|verdict| verdict.state == VerdictState::RolledBack)
            && self.failed_trees().next().is_some()
        {
            return Ok(LedgerChange::Retry(vec![commit.clone()]));
        }

        let retried = failed()
            .find(|verdict| verdict.commit == *commit)
            .ok_or(CommitActionError::NotRejected)?;
        let tree = &retried.watch.tree;
        let covered =
            failed().filter(|other| other.commit == *commit || (tree.is_some() && other.watch.tree == *tree));
        Ok(LedgerChange::Retry(
            covered.map(|verdict| verdict.commit.clone()).collect(),
        ))
    }

    /// Stores the result of an action. `cluster` is the name of this ledger's cluster.
    pub fn apply(&mut self, cluster: &str, ruling: &LedgerChange, reading: &ClusterReading, now: Timestamp) {
        match ruling {
            LedgerChange::Approval(approval) => self.approve(approval.clone()),
            // A withdrawal is an operator's `reject`. It replaces an earlier withdrawal of the same commit.
            LedgerChange::Withdrawal {
                commit,
                cause,
                obsolete,
            } => {
                self.rejections
                    .retain(|it| it.commit != *commit || !it.is_withdrawal());
                if self.rejections.len() >= REJECTIONS_MAX {
                    self.rejections
                        .retain(|it| !it.is_withdrawal() || !obsolete.contains(&it.commit));
                }

                self.rejections
                    .push(Rejection::new(cluster, commit, cause.clone()));
            }
            // A retry lifts the rejections and drops any promotion, so the commits must pass the gates again.
            LedgerChange::Retry(commits) => {
                self.approvals
                    .retain(|it| it.grant != Grant::Promote || !commits.contains(&it.commit));
                commits.iter().for_each(|commit| self.forgive(commit, now));
                self.retried.clone_from(commits);
                if let Some(verdict) = self.watched().filter(|verdict| commits.contains(&verdict.commit)) {
                    verdict.watch.retried_at = reading.hosts_node.as_ref().and_then(HostsNode::last_write);
                }
            }
        }
    }
}

impl Facts {
    /// Returns the stages whose clusters store the result of a request.
    pub fn stages_of(&self, request: &CommitRequest) -> Vec<usize> {
        let is_concerned = |stage: &usize| match (request.stage, request.action) {
            (Some(named), _) => named == *stage,
            (None, CommitAction::Retry) => self.rejection(*stage, &request.commit).is_some(),
            (None, _) => true,
        };
        (0..self.stages.len()).filter(is_concerned).collect()
    }

    /// Returns the ledger change that the clusters of [`Facts::stages_of`] store for a request.
    ///
    /// # Errors
    /// Returns the reason if the request is refused.
    pub fn ruling(&self, request: &CommitRequest, now: Timestamp) -> Result<LedgerChange, CommitActionError> {
        let commit = &request.commit;
        let stages = self.stages_of(request);
        let first = stages.first().copied().unwrap_or_default();
        let approval = |grant| {
            self.approval(first, grant, commit, &request.by, now)
                .map(LedgerChange::Approval)
        };

        match request.action {
            _ if self.branch.age(commit).is_none() => Err(CommitActionError::Gate(Box::new(Wait::OffBranch))),
            CommitAction::Approve => approval(Grant::Approve),
            CommitAction::Promote => approval(Grant::Promote),
            CommitAction::Retry => self.retried(&stages, commit).map(LedgerChange::Retry),
            CommitAction::Reject => {
                // A rejection only prevents deployments, so a cluster of this or a later stage must still
                // lack the commit.
                let lacks_it = |member: &Member| {
                    member.stage >= Some(first) && self.branch.is_newer(commit, member.current())
                };
                if !self.members.iter().any(lacks_it) {
                    return Err(CommitActionError::Everywhere);
                }

                let cause = Cause::Withdrawn {
                    by: request.by.clone(),
                    reason: request.reason.as_deref().map(shortened),
                };
                Ok(LedgerChange::Withdrawal {
                    commit: commit.clone(),
                    cause,
                    obsolete: self.obsolete_withdrawals(),
                })
            }
        }
    }

    /// Returns the rejected commits that no cluster can deploy any more, or return to after a failure.
    fn obsolete_withdrawals(&self) -> Vec<Revision> {
        let has_left = |member: &Member, commit: &Revision| {
            let is_ahead = member
                .current()
                .is_some_and(|it| self.branch.is_newer(it, Some(commit)));
            is_ahead && member.unavailable.is_none() && member.verdict(commit).is_none()
        };
        let staged = || self.members.iter().filter(|member| member.stage.is_some());
        let withdrawals = staged()
            .flat_map(Member::own_rejections)
            .filter(|it| it.is_withdrawal());
        withdrawals
            .map(|it| it.commit.clone())
            .filter(|commit| {
                self.branch.age(commit).is_some() && staged().all(|member| has_left(member, commit))
            })
            .collect()
    }

    /// Returns whether a stage has approved or deployed a commit, or a newer one, which contains its change.
    pub fn has_taken(&self, stage: usize, commit: &Revision) -> bool {
        self.members_of(stage).any(|member| {
            let ledger = &member.health.ledger;
            let approved = ledger.approvals.iter().map(|approval| &approval.commit);
            let judged = ledger.verdicts.iter().map(|verdict| &verdict.commit);
            let mut taken = member.owned().chain(approved).chain(judged);
            taken.any(|other| other == commit || self.branch.is_newer(other, Some(commit)))
        })
    }

    /// Returns the commits whose rejections a retry lifts.
    fn retried(&self, stages: &[usize], commit: &Revision) -> Result<Vec<Revision>, CommitActionError> {
        let mut commits = vec![commit.clone()];
        let mut fault = Some(CommitActionError::NotRejected);
        for &stage in stages {
            let Some(rejection) = self.rejection(stage, commit) else {
                continue;
            };

            match &rejection.cause {
                // Invalid files and a revert in git need a new commit.
                Cause::Invalid { .. } | Cause::Reverted { .. } => {
                    return Err(CommitActionError::Final(Box::new(rejection)));
                }
                // An inherited rejection ends only with that of the commit that caused it.
                Cause::SameTree { failed: cause } | Cause::SameAsWithdrawn { withdrawn: cause } => {
                    commits.push(cause.clone());
                }
                Cause::Failed | Cause::RolledBack | Cause::Withdrawn { .. } | Cause::SameChange { .. } => {}
            }

            // Only the newest rejected commit on the branch can be retried.
            if let Some(newer) = self
                .rejected(stage)
                .find(|it| self.branch.age(it).is_some() && self.branch.is_newer(it, Some(commit)))
            {
                return Err(CommitActionError::Replaced(newer.clone()));
            }

            // The retry is accepted if it comes in time for at least one stage.
            let is_needed = self
                .members
                .iter()
                .any(|it| self.branch.is_newer(commit, it.current()));
            let is_late = self.is_overtaken(stage, commit) && !(rejection.is_withdrawal() && is_needed);
            if !is_late {
                fault = None;
            } else if fault.is_some() {
                fault = Some(CommitActionError::NotNewer);
            }
        }
        fault.map_or(Ok(commits), Err)
    }

    /// Returns whether a cluster of a stage has a newer commit, which the stage has not rejected.
    fn is_overtaken(&self, stage: usize, commit: &Revision) -> bool {
        let mut deployed = self.members_of(stage).filter_map(|member| member.current());
        deployed.any(|it| self.branch.is_newer(it, Some(commit)) && self.rejection(stage, it).is_none())
    }

    /// Returns the commits up to `commit` that any cluster of a stage lacks, newest first.
    pub fn admitted_by(&self, stage: usize, commit: &Revision) -> Vec<Revision> {
        let lacks = |member: &Member, candidate: &Revision| match member.current() {
            // A force push has removed the cluster's commit, whose ancestors the cluster has too.
            Some(removed) if self.branch.age(removed).is_none() => {
                candidate == commit
                    || self
                        .divergences
                        .get(removed)
                        .is_some_and(|it| it.newer.contains(candidate))
            }
            // The commit of a cluster that was never read says nothing.
            None if member.is_unread() => candidate == commit,
            current => self.branch.is_newer(candidate, current),
        };
        let older = self.branch.commits().iter().skip(self.branch.after(commit).len());
        older
            .filter(|it| self.members_of(stage).any(|member| lacks(member, it)))
            .cloned()
            .collect()
    }

    /// Returns whether every reachable cluster of a stage had a commit that has failed nowhere, and one has left it.
    pub fn can_roll_back(&self, stage: usize, commit: &Revision) -> bool {
        let reachable = || self.members_of(stage).filter(|it| it.unavailable.is_none());
        let has_left = |it: &Member| {
            it.current()
                .is_some_and(|it| self.branch.is_newer(it, Some(commit)))
        };
        reachable().any(has_left)
            && reachable().all(|it| it.verdict(commit).is_some())
            && self.rejection(stage, commit).is_none()
            && self.failure_warning(commit).is_none()
    }

    /// Returns the approval to store in every cluster of a stage.
    ///
    /// # Errors
    /// Returns the reason if the commit cannot be approved or promoted.
    pub fn approval(
        &self,
        stage: usize,
        grant: Grant,
        commit: &Revision,
        by: &str,
        now: Timestamp,
    ) -> Result<Approval, CommitActionError> {
        let rejection = self.rejection(stage, commit);
        // An approval needs a commit that the earlier stages let through, whereas a promotion skips them.
        let fault = match grant {
            _ if self.branch.age(commit).is_none() => Some(Wait::OffBranch),
            Grant::Approve if !self.stages[stage].needs_approval => {
                return Err(CommitActionError::NotRequired);
            }
            Grant::Approve => rejection.clone().map(Wait::Rejected).or_else(|| {
                StageEvaluator::new(self, stage, now).earlier_gate(commit, ApprovalState::Unapproved)
            }),
            Grant::Promote => None,
        };
        if let Some(wait) = fault {
            return Err(CommitActionError::Gate(Box::new(wait)));
        }

        let is_needed = self
            .members_of(stage)
            .any(|member| self.branch.is_newer(commit, member.current()));
        if self.is_overtaken(stage, commit) || !(is_needed || rejection.is_some()) {
            return Err(CommitActionError::NotNewer);
        }

        // The stage would ignore such an approval.
        let mut removed = self.removed_in(stage).into_iter();
        if let Some(removed) = removed.find(|it| self.has_divergence(it) && !self.may_replace(commit, it)) {
            return Err(CommitActionError::BeforeRemoved(removed.clone()));
        }

        Ok(Approval {
            commit: commit.clone(),
            grant,
            by: by.to_owned(),
            at: now,
            // Note the newest rejection so far, since only a later one cancels this approval.
            despite: self
                .branch
                .newest(self.rejected(stage).filter(|it| *it != commit))
                .cloned(),
        })
    }
}
