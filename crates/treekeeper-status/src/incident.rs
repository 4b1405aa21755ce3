//! The facts about a failed commit, whether it is live or was rolled back.

use treekeeper_model::subjects::Subjects;
use treekeeper_model::{NAMED_MAX, Phrase, Revision, phrase, printable};
use treekeeper_promotion::{FailedChange, Verdict, VerdictState};

use crate::{Cause, ClusterStatus, Condition, Kind};

/// The conditions under which a cluster is not known to work again after a rollback.
const UNCONFIRMED: [Kind; 8] = [
    Kind::UnreadRecord,
    Kind::Broken,
    Kind::HostsBroken,
    Kind::HostsAbsent,
    Kind::HostsHolding,
    Kind::HostsConverging,
    Kind::HostsPaused,
    Kind::Applying,
];

impl ClusterStatus {
    /// Returns the verdict on the failed commit that was rolled back.
    pub fn rolled_back(&self) -> Option<&Verdict> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::RolledBack(verdict) | Condition::StillUnhealthy(verdict) => Some(&**verdict),
            _ => None,
        })
    }

    /// Returns whether a failed commit was rolled back, and the cluster is known to work again.
    pub fn has_recovered(&self) -> bool {
        let Some((reading, ledger)) = self.reading().and_then(|it| Some((it, it.ledger()?))) else {
            return false;
        };
        let has_passed = ledger
            .current_verdict()
            .is_some_and(|verdict| verdict.state == VerdictState::Passed);
        self.rolled_back()
            .is_some_and(|failed| failed.still_unhealthy.is_none())
            && has_passed
            && ledger.rechecked().is_none()
            && reading.after_sync.is_settled()
            && !UNCONFIRMED.iter().any(|kind| self.has(*kind))
    }

    /// Returns the failed commit, whether it is live or was rolled back, and why it has failed.
    pub fn failure(&self) -> Option<(&Revision, Phrase)> {
        if let Some(failed) = self.failed_tree() {
            return Some((&failed.commit, failed.reason()));
        }

        let verdict = self.rolled_back()?;
        let reason = verdict.reason.as_deref().unwrap_or_default();
        let mut clauses = vec![Phrase::quotation(reason)];
        if let Some(now) = verdict.still_unhealthy.as_ref().filter(|now| *now != reason) {
            clauses.push(phrase!("since the rollback, {}", Phrase::quotation(now)));
        }
        if !verdict.left.is_empty() {
            let left = treekeeper_model::listed(&verdict.left, NAMED_MAX);
            clauses.push(phrase!("the rollback did not remove {}", left));
        }
        clauses.extend(self.overwritten_by_rollback().map(Phrase::from));
        Some((&verdict.commit, Phrase::joined(&clauses, "; ")))
    }

    /// Names the other clients' writes that the rollback to the deployed commit has overwritten; safe to print.
    pub fn overwritten_by_rollback(&self) -> Option<String> {
        let paths = &self.known.state()?.undone_deployment()?.overwritten;
        let paths = treekeeper_model::listed(paths, NAMED_MAX);
        (!paths.is_empty()).then(|| {
            format!(
                "the rollback overwrote changes made outside git at {}",
                printable(&paths)
            )
        })
    }

    /// Returns the lines of a failure: one for each commit with its znodes; safe to print.
    pub fn failure_lines(&self, subjects: &Subjects) -> Vec<String> {
        let Some((failed, _)) = self.failure() else {
            return Vec::new();
        };
        let Some((since, _)) = self.failed_range() else {
            // A first deployment has no earlier commit to compare with.
            return vec![format!("the deployment of {}", subjects.name(failed.as_str()))];
        };
        let Some(change) = self.failed_change() else {
            return FailedChange::unknown(since, failed).lines();
        };

        let mut lines = change.lines();
        if lines.len() > 1 {
            lines.insert(
                0,
                "any change since the last commit that passed may be the cause:".to_owned(),
            );
        }
        lines
    }

    /// Returns the error of the hosts, if the cause of a failure quotes it.
    pub fn quoted_host_error(&self) -> Option<&str> {
        let first = self.convergence()?.failure.as_ref()?.hosts.first()?;
        let is_quoted = match self.failed_tree().map(|failed| &failed.cause) {
            Some(Cause::Verdict(verdict)) => verdict.has_failed_on_hosts(),
            Some(Cause::Hosts(_)) => true,
            Some(Cause::Stage(_)) | None => self.has(Kind::HostsBroken),
        };
        let host = self.hosts().iter().find(|host| host.name == *first)?;
        if is_quoted { host.error.as_deref() } else { None }
    }
}
