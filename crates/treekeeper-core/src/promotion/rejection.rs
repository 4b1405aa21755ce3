//! The commits that a stage has rejected, and the copies of them that survive the outage of their cluster.

use jiff::Timestamp;

use super::facts::{Facts, Member};
use super::ledger::{Grant, Ledger, Verdict, VerdictState};
use super::records::{Cause, Rejection};
use super::watch::shortened;
use crate::model::{Revision, listed, printable};

/// How many rejections of its own a ledger keeps, and how many of other clusters.
const REJECTIONS_MAX: usize = 20;

/// Clusters that a warning names.
const NAMED_MAX: usize = 5;

impl Rejection {
    fn of(member: &Member, verdict: &Verdict) -> Option<Rejection> {
        let cause = match verdict.state {
            VerdictState::Failed => Cause::Failed,
            VerdictState::RolledBack => Cause::RolledBack,
            _ => return None,
        };
        Some(Rejection {
            tree: verdict.watch.tree.clone(),
            ..Rejection::new(member, &verdict.commit, cause)
        })
    }

    pub(super) fn new(member: &Member, commit: &Revision, cause: Cause) -> Rejection {
        Rejection {
            commit: commit.clone(),
            cluster: member.name.clone(),
            cause,
            tree: None,
        }
    }

    fn is_failure(&self) -> bool {
        !matches!(self.cause, Cause::RolledBack | Cause::Reverted { .. })
    }
}

impl Member {
    /// Returns the rejections that are not verdicts and have their cause in this cluster.
    fn own_rejections(&self) -> impl Iterator<Item = &Rejection> {
        self.standing
            .ledger
            .rejections
            .iter()
            .filter(|it| it.cluster == self.name)
    }

    /// Returns the commits whose files have errors for this cluster.
    pub(super) fn invalid(&self) -> impl Iterator<Item = &Revision> {
        self.own_rejections()
            .filter(|it| it.is_failure())
            .map(|it| &it.commit)
    }
}

impl Facts {
    /// Returns why a stage has rejected a commit, if it has.
    pub fn rejection(&self, stage: usize, commit: &Revision) -> Option<Rejection> {
        let is_it = |it: &&Rejection| it.commit == *commit;
        let own = |member: &Member| {
            let verdict = member.verdict(commit).and_then(|it| Rejection::of(member, it));
            let stored = verdict.or_else(|| member.own_rejections().find(is_it).cloned());
            stored.or_else(|| self.revert_in(member).filter(|it| it.commit == *commit))
        };
        let copy = || {
            self.copies(stage)
                .filter(is_it)
                .find(|it| self.is_away(&it.cluster))
                .cloned()
        };
        let inherited = || {
            self.members_of(stage)
                .find_map(|member| self.inherited(member, commit))
        };
        self.members_of(stage)
            .find_map(own)
            .or_else(copy)
            .or_else(inherited)
    }

    /// Returns the commits that a stage has rejected, except those that only inherit a failure.
    pub(super) fn rejected(&self, stage: usize) -> impl Iterator<Item = &Revision> {
        let verdicts = self
            .members_of(stage)
            .flat_map(|member| &member.standing.ledger.verdicts);
        let own = self.members_of(stage).flat_map(Member::own_rejections);
        let copies = self.copies(stage).filter(|it| self.is_away(&it.cluster));
        let stored = own.chain(copies).map(|it| &it.commit);
        verdicts
            .filter(|it| it.is_rejected())
            .map(|it| &it.commit)
            .chain(stored)
    }

    /// Returns the rejections that the clusters of a stage store beside their verdicts.
    pub(super) fn copies(&self, stage: usize) -> impl Iterator<Item = &Rejection> {
        self.members_of(stage)
            .flat_map(|member| &member.standing.ledger.rejections)
    }

    /// Returns whether only copies can tell of a cluster's rejections.
    fn is_away(&self, cluster: &str) -> bool {
        self.member(cluster).is_none_or(|it| it.unreachable.is_some())
    }

    /// Returns the rejections that a cluster is to store: those of the rest of its stage, and a revert of its commit.
    pub fn to_share(&self, member: &Member) -> Vec<Rejection> {
        let Some(stage) = member.stage else {
            return Vec::new();
        };
        let others = self
            .members_of(stage)
            .filter(|it| it.name != member.name && it.unreachable.is_none());
        let current = others.flat_map(|other| {
            let verdicts = other.standing.ledger.verdicts.iter();
            verdicts
                .filter_map(|it| Rejection::of(other, it))
                .chain(other.own_rejections().cloned())
        });
        let kept = member.standing.ledger.rejections.iter();
        let kept = kept.filter(|it| it.cluster != member.name && self.is_away(&it.cluster));
        let mut all: Vec<Rejection> = kept.cloned().chain(current).collect();
        all.sort_by_cached_key(|it| {
            (
                self.branch.age(&it.commit).unwrap_or(usize::MAX),
                it.commit.clone(),
            )
        });
        all.dedup_by(|one, other| one.commit == other.commit);
        all.truncate(REJECTIONS_MAX);
        all.extend(self.revert_in(member));
        all
    }

    /// Returns a warning that names every cluster in which a commit has failed, if there is one; safe to print.
    pub fn failure_warning(&self, commit: &Revision) -> Option<String> {
        let verdicts = self
            .members
            .iter()
            .filter_map(|it| Rejection::of(it, it.verdict(commit)?));
        let stored = self.members.iter().flat_map(|it| &it.standing.ledger.rejections);
        let all = verdicts.chain(stored.filter(|it| it.commit == *commit).cloned());
        let mut names: Vec<String> = all.filter(Rejection::is_failure).map(|it| it.cluster).collect();
        names.sort();
        names.dedup();
        (!names.is_empty()).then(|| {
            format!(
                "{commit:.12} has failed in {}",
                printable(&listed(&names, NAMED_MAX))
            )
        })
    }
}

impl Ledger {
    /// Returns its rejections after it has taken those of [`Facts::to_share`]; `cluster` is its own name.
    pub fn with_shared(&self, cluster: &str, shared: &[Rejection]) -> Vec<Rejection> {
        let is_own = |it: &&Rejection| it.cluster == cluster;
        let mut own: Vec<&Rejection> = self.rejections.iter().filter(is_own).collect();
        for new in shared.iter().filter(is_own) {
            if !self.is_promoted(&new.commit) && own.iter().all(|it| it.commit != new.commit) {
                own.push(new);
            }
        }
        let own = own.drain(own.len().saturating_sub(REJECTIONS_MAX)..);
        own.chain(shared.iter().filter(|it| !is_own(it)))
            .cloned()
            .collect()
    }

    /// Records the error in the files of a commit for this cluster, or with `None` that they have none.
    pub fn note_files(&mut self, (cluster, commit): (&str, &Revision), error: Option<&str>, at: Timestamp) {
        let is_it = |it: &Rejection| it.cluster == cluster && it.commit == *commit && it.is_failure();
        match error {
            None => self.rejections.retain(|it| !is_it(it)),
            Some(_) if self.rejections.iter().any(is_it) => {}
            Some(error) => self.rejections.push(Rejection {
                commit: commit.clone(),
                cluster: cluster.to_owned(),
                cause: Cause::Invalid {
                    reason: shortened(error),
                    at,
                },
                tree: None,
            }),
        }
    }

    /// Returns whether a person has promoted a commit to this cluster.
    pub(super) fn is_promoted(&self, commit: &Revision) -> bool {
        self.approvals
            .iter()
            .any(|it| it.commit == *commit && it.grant == Grant::Promote)
    }
}
