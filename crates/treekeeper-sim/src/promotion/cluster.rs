//! One modelled cluster, and the leader that watches it.

use std::sync::Arc;
use std::time::Duration;

use treekeeper_core::model::DataVersion;
use treekeeper_core::model::cluster::{ClusterReading, ClusterState, LockStyle, StateReading};
use treekeeper_core::promotion::{
    Approval, Due, HostsState, Ledger, Member, OnFailure, Standing, WatchRules,
};

use super::{Commit, SOAK, moment, number, revision};
use crate::random::Random;

/// The rules of every watch.
pub(super) const RULES: WatchRules = WatchRules {
    every: Duration::from_secs(2),
    period: Duration::from_secs(8),
    soak: Duration::from_secs(SOAK as u64),
    failures: 2,
    on_failure: OnFailure::Rollback,
    timeout: None,
};

/// A cluster with its stored ledger.
pub(super) struct Cluster {
    pub(super) name: String,
    pub(super) stage: usize,
    ledger: Ledger,
    commit: Option<usize>,
    converges_at: i64,
    unreachable_until: i64,
    leaderless_until: i64,
}

impl Cluster {
    pub(super) fn new(index: usize, stage: usize) -> Cluster {
        Cluster {
            name: format!("cluster-{index}"),
            stage,
            ledger: Ledger::default(),
            commit: None,
            converges_at: 0,
            unreachable_until: 0,
            leaderless_until: 0,
        }
    }

    /// Draws an outage or a change of leader; the next leader has only the stored ledger.
    pub(super) fn suffer(&mut self, random: &mut Random, second: i64, is_stormy: bool) {
        if is_stormy && random.per_mille(3) {
            self.unreachable_until = second + random.below(60) as i64;
        }
        if is_stormy && random.per_mille(5) {
            self.leaderless_until = second + random.below(40) as i64;
            self.ledger = Ledger::read(&self.ledger.to_bytes()).unwrap_or_default();
        }
    }

    pub(super) fn is_reachable(&self, second: i64) -> bool {
        second >= self.unreachable_until
    }

    fn is_led(&self, second: i64) -> bool {
        self.is_reachable(second) && second >= self.leaderless_until
    }

    pub(super) fn can_sync(&self, second: i64) -> bool {
        self.is_led(second) && second >= self.converges_at
    }

    /// Returns the tree that really runs healthily on all hosts.
    pub(super) fn healthy(&self, commits: &[Commit], second: i64) -> Option<usize> {
        let commit = commits[self.commit?];
        (second >= self.converges_at && commit.breaks.is_none_or(|stage| stage > self.stage))
            .then_some(commit.tree)
    }

    pub(super) fn deploy(&mut self, commit: usize, tree: usize, second: i64, convergence: i64) {
        (self.commit, self.converges_at) = (Some(commit), second + convergence);
        let mut state = ClusterState::initial(LockStyle::default(), "sim", "");
        (state.commit, state.tree_sha256) = (Some(revision(commit)), Some(tree.to_string()));
        let reading = ClusterReading {
            state: StateReading::Present(Box::new(state), DataVersion(0)),
            ..ClusterReading::default()
        };
        self.ledger.follow(&reading, false, moment(second));
    }

    pub(super) fn approve(&mut self, approval: Approval) {
        self.ledger.approve(approval);
    }

    /// Takes the step of the watch that is due, and returns the commit of a rollback.
    pub(super) fn watch(&mut self, commits: &[Commit], second: i64) -> Option<usize> {
        let commit = commits[self.commit.filter(|_| self.is_led(second))?];
        let hosts = if second >= self.converges_at {
            HostsState::Converged
        } else {
            HostsState::Converging
        };
        self.ledger.note_hosts(&hosts, &RULES);
        match self.ledger.due(&hosts, &RULES, moment(second)) {
            Due::CheckIn(Duration::ZERO) => {
                let result = if commit.breaks.is_some_and(|stage| stage <= self.stage) {
                    Err("broken")
                } else {
                    Ok(())
                };
                self.ledger
                    .note_check((result, Duration::ZERO), &hosts, &RULES, moment(second));
                None
            }
            Due::Response(_) => {
                let target = self.ledger.last_good().map(number);
                match target {
                    Some(target) => self.deploy(target, commits[target].tree, second, 1),
                    None => self.ledger.end_response(Some("nothing has passed")),
                }
                target
            }
            Due::CheckIn(_) | Due::Nothing => None,
        }
    }

    pub(super) fn member(&self, second: i64) -> Member {
        Member {
            name: self.name.clone(),
            stage: Some(self.stage),
            standing: Standing {
                ledger: Arc::new(self.ledger.clone()),
                ..Standing::default()
            },
            unreachable: (!self.is_reachable(second)).then(|| "no connection".to_owned()),
            trees: Arc::default(),
        }
    }
}
