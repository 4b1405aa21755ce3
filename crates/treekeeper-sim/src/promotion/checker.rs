//! Judges promotion by what the clusters really ran. It knows no ledger and no decision.

use std::collections::{BTreeMap, BTreeSet};

use super::{CALM, Commit, PROD, SOAK, STORMY};

/// The longest time for which a cluster of prod may stay at one commit once the faults are over.
const STANDSTILL_MAX: i64 = 600;

/// The history of one cluster.
#[derive(Default)]
struct History {
    stage: usize,
    deployed: BTreeSet<usize>,
    /// For how many seconds each tree has run healthily on all hosts.
    healthy: BTreeMap<usize, i64>,
    advanced_at: i64,
}

/// The histories of all clusters, and the approvals.
pub(super) struct Checker {
    clusters: Vec<History>,
    approved: BTreeSet<usize>,
}

impl Checker {
    pub(super) fn new(stages: impl Iterator<Item = usize>) -> Checker {
        Checker {
            clusters: stages
                .map(|stage| History {
                    stage,
                    ..History::default()
                })
                .collect(),
            approved: BTreeSet::new(),
        }
    }

    pub(super) fn elapsed(&mut self, cluster: usize, healthy_tree: Option<usize>) {
        if let Some(tree) = healthy_tree {
            *self.clusters[cluster].healthy.entry(tree).or_default() += 1;
        }
    }

    pub(super) fn approved(&mut self, commit: usize) {
        self.approved.insert(commit);
    }

    pub(super) fn deployed(
        &mut self,
        cluster: usize,
        commit: usize,
        commits: &[Commit],
        second: i64,
    ) -> Result<(), String> {
        let stage = self.clusters[cluster].stage;
        let mut before = self.clusters.iter().filter(|other| other.stage + 1 == stage);
        if !before.all(|other| other.has_proved(commit, commits)) {
            return Err(format!(
                "stage {stage} deployed {commit}, which has not passed the stage before"
            ));
        }
        if stage == PROD && !self.approved.contains(&commit) {
            return Err(format!("prod deployed {commit}, which nobody has approved"));
        }
        let own = &mut self.clusters[cluster];
        if own.deployed.last() >= Some(&commit) {
            return Err(format!(
                "cluster {cluster} deployed {commit} again, or after a newer commit"
            ));
        }
        own.deployed.insert(commit);
        own.advanced_at = second;
        Ok(())
    }

    pub(super) fn rolled_back(
        &self,
        cluster: usize,
        target: usize,
        commits: &[Commit],
    ) -> Result<(), String> {
        match self.clusters[cluster].has_proved(target, commits) {
            true => Ok(()),
            false => Err(format!(
                "cluster {cluster} was rolled back to {target}, which has not passed"
            )),
        }
    }

    /// Checks that prod has kept advancing, and returns the number of deployments.
    pub(super) fn finish(&self) -> Result<usize, String> {
        let is_starved = |it: &History| it.stage == PROD && STORMY + CALM - it.advanced_at > STANDSTILL_MAX;
        match self.clusters.iter().any(is_starved) {
            true => Err("prod has stopped advancing".to_owned()),
            false => Ok(self.clusters.iter().map(|cluster| cluster.deployed.len()).sum()),
        }
    }
}

impl History {
    fn has_proved(&self, commit: usize, commits: &[Commit]) -> bool {
        self.deployed.contains(&commit) && self.healthy.get(&commits[commit].tree) >= Some(&SOAK)
    }
}
