//! The effect of a retry on the other clusters of a stage, whose failures it clears too.

use treekeeper_model::Revision;

use super::facts::{Facts, Member};
use super::ledger::Verdict;

/// The clusters that the retry of one cluster's failed commit affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetryScope {
    pub commit: Revision,
    /// The clusters that were rolled back from the commit, and would deploy it again.
    pub redeployed: Vec<String>,
    /// The other clusters whose rejection of the commit is not known to come from their hosts.
    pub unexplained: Vec<String>,
    /// The other clusters whose hosts have failed on the commit, and then on the rollback's target too.
    pub broken: Vec<String>,
}

impl Facts {
    /// Returns the scope of a retry of a cluster's last commit; `None` unless that was rejected in another cluster.
    pub(super) fn retry_scope(&self, member: &Member) -> Option<RetryScope> {
        let stage = member.stage?;
        let rejected = member.health.ledger.latest().filter(|it| it.is_rejected());
        let suspect = || {
            let current = member.current()?;
            // An operator's rejection stands, whatever the hosts do.
            let is_withdrawn = self
                .copies(stage)
                .any(|it| it.commit == *current && it.is_withdrawal());
            let is_rejected = self
                .members_of(stage)
                .any(|it| it.verdict(current).is_some_and(Verdict::is_rejected));
            (is_rejected && !is_withdrawn).then_some(current)
        };
        let commit = rejected.map(|it| &it.commit).or_else(suspect)?;
        let mut scope = RetryScope {
            commit: commit.clone(),
            redeployed: Vec::new(),
            unexplained: Vec::new(),
            broken: Vec::new(),
        };

        for other in self.members_of(stage) {
            let verdict = other.verdict(commit).filter(|verdict| verdict.is_rejected());
            let is_latest = other
                .health
                .ledger
                .latest()
                .is_some_and(|latest| latest.commit == *commit);
            if verdict.is_some() && is_latest && other.current() != Some(commit) {
                scope.redeployed.push(other.name.clone());
            }
            if other.name == member.name {
                continue;
            }

            // The verdicts of an unavailable cluster may be outdated, but the others store a copy of its rejection.
            let is_copied = || {
                self.copies(stage)
                    .any(|it| it.commit == *commit && it.cluster == other.name)
            };
            let is_unexplained = match verdict {
                Some(verdict) => !other.is_explained_by_hosts(verdict),
                None => other.unavailable.is_some() && is_copied(),
            };
            if is_unexplained {
                scope.unexplained.push(other.name.clone());
            } else if verdict.is_some_and(Verdict::has_failed_on_hosts)
                && other.health.have_hosts_failed_again
            {
                scope.broken.push(other.name.clone());
            }
        }

        let is_shared =
            !scope.unexplained.is_empty() || scope.redeployed.iter().any(|name| *name != member.name);
        (is_shared && (rejected.is_some() || !scope.broken.is_empty())).then_some(scope)
    }
}

impl Member {
    /// Returns whether nothing but faulty hosts, or the failure in another cluster, speaks against a commit here.
    fn is_explained_by_hosts(&self, verdict: &Verdict) -> bool {
        // Hosts that could deploy the rollback's target have shown that the commit is at fault.
        let is_live = self.current() == Some(&verdict.commit);
        verdict.failed_in.is_some()
            || (verdict.has_failed_on_hosts() && (is_live || self.health.have_hosts_failed_again))
    }
}
