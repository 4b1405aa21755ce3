//! Failed changes: the commits that made them, and the rule that keeps them out after a rollback.

use treekeeper_model::{NAMED_BRIEF_MAX, Revision};
use treekeeper_sync::gate::UndoneChange;

use super::attribution::FailedChange;
use super::ledger::{Grant, Ledger, RefusalResponse, Verdict, VerdictState};

/// The most commits that the ledger lists for its newest failure.
const COMMITS_MAX: usize = 500;
/// How many failed changes a commit is compared with, since each comparison evaluates two more commits.
const UNDONE_MAX: usize = 10;

impl Ledger {
    /// Returns the last good commit and the failed one, if the newest deployment has failed.
    pub fn failed_range(&self) -> Option<(&Revision, &Verdict)> {
        let failed = self
            .latest()
            .filter(|verdict| verdict.state == VerdictState::Failed)?;
        if let Some(since) = failed
            .change
            .as_ref()
            .map(|change| &change.since)
            .or(failed.rolled_back_to.as_ref())
        {
            return Some((since, failed));
        }

        let previous = self.verdicts[..self.place(&failed.commit)?]
            .iter()
            .rfind(|verdict| !verdict.is_rejected());
        Some((
            self.rollback_target()
                .or(previous.map(|verdict| &verdict.commit))?,
            failed,
        ))
    }

    /// Returns the newest commit that was rolled back, if no sync deploys it again without a retry.
    pub fn kept_out(&self) -> Option<&Revision> {
        let undone = self
            .verdicts
            .last()
            .filter(|verdict| verdict.rolled_back_to.is_some())?;
        (self.stage.is_some() || undone.state == VerdictState::Failed).then_some(&undone.commit)
    }

    /// Returns the commit to which an automatic rollback of the current one goes.
    pub fn rollback_target(&self) -> Option<&Revision> {
        match self.current_verdict()?.refusal() {
            Some(RefusalResponse::Default) => self.last_loaded(),
            Some(RefusalResponse::Configured) => self.last_good().or(self.last_loaded()),
            None => self.last_good(),
        }
    }

    /// Records the commits behind a failure. Earlier failures keep only those that their messages name.
    pub fn note_change(&mut self, mut change: FailedChange) {
        for earlier in self
            .verdicts
            .iter_mut()
            .filter_map(|verdict| verdict.change.as_mut())
        {
            earlier.truncate(NAMED_BRIEF_MAX);
        }
        change.truncate(COMMITS_MAX);
        if let Some(place) = self.place(&change.failed) {
            self.verdicts[place].change = Some(Box::new(change));
        }
    }

    /// Returns the failed changes that were rolled back, and that no deployment has touched since; newest first.
    pub fn undone_changes(&self) -> impl Iterator<Item = UndoneChange> {
        self.verdicts
            .iter()
            .rev()
            .filter_map(|verdict| self.undone_change(verdict))
            .take(UNDONE_MAX)
    }

    pub(super) fn undone_change(&self, verdict: &Verdict) -> Option<UndoneChange> {
        if verdict.state != VerdictState::Failed {
            return None;
        }

        let target = verdict.rolled_back_to.as_ref()?;
        let current = self.current_verdict().filter(|current| !current.is_rejected())?;

        let since = match &verdict.change {
            // The cluster has the first part of the change, so the fault is in the rest.
            Some(change)
                if change
                    .commits
                    .iter()
                    .chain(&change.unread)
                    .any(|it| *it == current.commit) =>
            {
                &current.commit
            }
            // A later deployment has touched the change, or an operator has admitted it.
            _ if self.place(&current.commit) > self.place(&verdict.commit) => return None,
            Some(change) => &change.since,
            None => target,
        };
        Some(verdict.change_since(since))
    }

    /// Returns the commits that were retried or promoted, which the failed change of another commit does not hold.
    pub fn admitted_despite_failures(&self) -> impl Iterator<Item = &Revision> {
        let promotions = self
            .approvals
            .iter()
            .filter(|approval| approval.grant == Grant::Promote);
        promotions.map(|promotion| &promotion.commit).chain(&self.retried)
    }

    /// Returns the commits since the last one that has passed whose trees have failed.
    pub fn unresolved_failures(&self) -> impl Iterator<Item = &Revision> {
        let recent = self
            .verdicts
            .iter()
            .rev()
            .take_while(|verdict| verdict.state != VerdictState::Passed);
        let failed: Vec<&Verdict> = recent
            .clone()
            .filter(|verdict| verdict.state == VerdictState::Failed)
            .collect();
        recent
            .filter(move |verdict| {
                failed
                    .iter()
                    .any(|failed| failed.watch.tree == verdict.watch.tree)
            })
            .map(|verdict| &verdict.commit)
    }
}

impl Verdict {
    /// Returns the failed change as the gate compares it, beginning after `since`.
    pub fn change_since(&self, since: &Revision) -> UndoneChange {
        let change = match &self.change {
            Some(change) => change.undone(since),
            None => UndoneChange::between(since, &self.commit),
        };
        UndoneChange {
            refused_configsets: self.watch.refused_configsets.clone(),
            ..change
        }
    }
}
