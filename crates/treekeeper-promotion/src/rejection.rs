//! The commits that a stage has rejected, and the copies of them that survive the outage of their cluster.

use jiff::Timestamp;
use treekeeper_model::{Phrase, Revision, phrase};

use super::facts::{ClusterBlocker, Facts, Member};
use super::ledger::{Grant, Ledger, Verdict, VerdictState};
use super::records::{Cause, Rejection};
use super::watch::shortened;

/// The most rejections that a ledger keeps for its own cluster, and the most for other clusters. Each also rejects all
/// older commits, unlike an operator's, which therefore stays for as long as it matters.
pub(super) const REJECTIONS_MAX: usize = 20;

impl Rejection {
    fn of(member: &Member, verdict: &Verdict) -> Option<Rejection> {
        let cause = match verdict.state {
            VerdictState::Failed if verdict.failed_in.is_none() => Cause::Failed,
            VerdictState::Failed | VerdictState::RolledBack => Cause::RolledBack,
            _ => return None,
        };
        Some(Rejection {
            tree: verdict.watch.tree.clone(),
            refused_configsets: verdict.watch.refused_configsets.clone(),
            stage_target: verdict.watch.stage_target.clone(),
            since: member
                .health
                .ledger
                .undone_change(verdict)
                .map(|change| change.since),
            ..Rejection::new(&member.name, &verdict.commit, cause)
        })
    }

    pub(super) fn new(cluster: &str, commit: &Revision, cause: Cause) -> Rejection {
        Rejection {
            commit: commit.clone(),
            cluster: cluster.to_owned(),
            cause,
            tree: None,
            since: None,
            refused_configsets: Vec::new(),
            stage_target: None,
        }
    }

    /// Returns whether the commit, or a commit with the same tree, has failed.
    pub fn is_failure(&self) -> bool {
        matches!(
            self.cause,
            Cause::Failed | Cause::Invalid { .. } | Cause::SameTree { .. } | Cause::SameChange { .. }
        )
    }

    /// Returns whether an operator has rejected the commit.
    pub fn is_withdrawal(&self) -> bool {
        matches!(self.cause, Cause::Withdrawn { .. })
    }

    /// Returns the warning for a cluster that still has the commit; `None` unless it has failed, an operator rejected
    /// it, or the stage was rolled back.
    pub fn rejection_warning(&self) -> Option<Phrase> {
        // Such a commit is only kept out. Where it is live, its own verdict counts, since a rollback would also undo
        // the unrelated changes in it.
        if matches!(self.cause, Cause::SameChange { .. }) {
            return None;
        }
        if self.is_failure() || self.is_withdrawal() {
            return Some(phrase!("the cluster still has {}, which {}", self.commit, self));
        }
        Some(missed_rollback(&self.commit, self.stage_target.as_ref()?))
    }
}

fn missed_rollback(commit: &Revision, target: &Revision) -> Phrase {
    phrase!(
        "the cluster still has {}, although its stage was rolled back to {}",
        commit,
        target
    )
}

impl Member {
    /// Returns the rejections that are not verdicts and have their cause in this cluster.
    pub(super) fn own_rejections(&self) -> impl Iterator<Item = &Rejection> {
        self.health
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
        let is_of_commit = |rejection: &&Rejection| rejection.commit == *commit;
        let own = |member: &Member| {
            let verdict = member.verdict(commit).and_then(|it| Rejection::of(member, it));
            let stored = verdict.or_else(|| member.own_rejections().find(is_of_commit).cloned());
            stored.or_else(|| self.revert_in(member).filter(|it| it.commit == *commit))
        };
        let copy = || {
            self.copies(stage)
                .filter(is_of_commit)
                .find(|it| self.is_unavailable(&it.cluster))
                .cloned()
        };
        let inherited = || {
            self.members_of(stage)
                .find_map(|member| self.inherited(member, commit))
        };

        (self.members_of(stage).filter_map(own))
            .min_by_key(|it| !it.is_failure())
            .or_else(copy)
            .or_else(inherited)
            .or_else(|| {
                self.members_of(stage)
                    .find_map(|member| self.recurrence_in(member, commit))
            })
    }

    /// Returns the warning for the clusters of a stage that have a failed or rejected commit.
    pub fn rejection_warning(&self, stage: usize, commit: &Revision) -> Option<Phrase> {
        // A rollback in one cluster is no warning, and must not hide an operator's rejection.
        let stored = self
            .members_of(stage)
            .flat_map(Member::own_rejections)
            .filter(|it| it.commit == *commit);
        self.rejection(stage, commit)
            .into_iter()
            .chain(stored.cloned())
            .find_map(|it| it.rejection_warning())
            .or_else(|| Some(missed_rollback(commit, self.stage_target(stage, commit)?)))
    }

    /// Returns the target of the rollback of a whole stage that has undone a commit.
    pub fn stage_target(&self, stage: usize, commit: &Revision) -> Option<&Revision> {
        for member in self.members_of(stage) {
            for verdict in &member.health.ledger.verdicts {
                let Some(target) = &verdict.watch.stage_target else {
                    continue;
                };
                // The cluster that was rolled back may have skipped the commit.
                let is_between = member.current() == Some(target)
                    && self.branch.is_newer(commit, Some(target))
                    && self.branch.is_newer(&verdict.commit, Some(commit));
                if verdict.commit == *commit || is_between {
                    return Some(target);
                }
            }
        }
        None
    }

    /// Returns the commits whose rejection by a stage also rejects all older commits. This excludes commits that only
    /// inherit a failure, and commits that an operator has withdrawn.
    pub(super) fn rejected(&self, stage: usize) -> impl Iterator<Item = &Revision> {
        let verdicts = self
            .members_of(stage)
            .flat_map(|member| &member.health.ledger.verdicts);
        let own = self.members_of(stage).flat_map(Member::own_rejections);
        let copies = self.copies(stage).filter(|it| self.is_unavailable(&it.cluster));
        let stored = own
            .chain(copies)
            .filter(|it| !it.is_withdrawal())
            .map(|it| &it.commit);
        verdicts
            .filter(|it| it.is_rejected())
            .map(|it| &it.commit)
            .chain(stored)
    }

    /// Returns the rejections that the clusters of a stage store beside their verdicts.
    pub(super) fn copies(&self, stage: usize) -> impl Iterator<Item = &Rejection> {
        self.members_of(stage)
            .flat_map(|member| &member.health.ledger.rejections)
    }

    /// Returns whether a cluster is unreachable or unknown, so that its rejections are known only from copies.
    fn is_unavailable(&self, cluster: &str) -> bool {
        self.member(cluster).is_none_or(|it| it.unavailable.is_some())
    }

    /// Returns the rejections that a cluster should store: the rejections in the rest of its stage, and a revert of its
    /// commit.
    pub fn to_share(&self, member: &Member) -> Vec<Rejection> {
        match member.stage {
            Some(stage) => self.shared_among(member, &self.current_rejections(stage)),
            None => Vec::new(),
        }
    }

    /// Returns the rejections of the reachable clusters of a stage.
    pub fn current_rejections(&self, stage: usize) -> Vec<Rejection> {
        let reachable = self
            .members_of(stage)
            .filter(|member| member.unavailable.is_none());
        reachable
            .flat_map(|member| {
                let verdicts = member.health.ledger.verdicts.iter();
                verdicts
                    .filter_map(|it| Rejection::of(member, it))
                    .chain(member.own_rejections().cloned())
            })
            .collect()
    }

    /// Returns whether a cluster's ledger lacks its stage, one of the `current` rejections of the stage, or a failure
    /// that it must follow.
    pub fn has_unstored(&self, member: &Member, current: &[Rejection]) -> bool {
        let ledger = &member.health.ledger;
        let has_stage = ledger
            .stage
            .as_ref()
            .is_some_and(|record| record.cluster == member.name && self.stage(&record.name) == member.stage);
        let is_stored = has_stage
            && ledger.with_shared(&member.name, &self.shared_among(member, current)) == ledger.rejections;
        member.unavailable.is_none() && (!is_stored || self.failure_to_follow(member).is_some())
    }

    fn shared_among(&self, member: &Member, current: &[Rejection]) -> Vec<Rejection> {
        let current = current
            .iter()
            .filter(|rejection| rejection.cluster != member.name)
            .cloned();
        let kept = member.health.ledger.rejections.iter();
        let kept = kept.filter(|it| it.cluster != member.name && self.is_unavailable(&it.cluster));
        let mut all: Vec<Rejection> = kept.cloned().chain(current).collect();
        all.sort_by_cached_key(|it| {
            (
                self.branch.age(&it.commit).unwrap_or(usize::MAX),
                it.commit.clone(),
                !it.is_failure(),
            )
        });
        all.dedup_by(|one, other| one.commit == other.commit);
        let older = all.split_off(all.len().min(REJECTIONS_MAX));
        let is_pending =
            |it: &Rejection| it.is_withdrawal() && self.branch.is_newer(&it.commit, member.current());
        all.extend(older.into_iter().filter(is_pending));
        all.extend(self.revert_in(member));
        all
    }

    /// Returns the failure in another cluster for which this cluster also rolls back, if the stage is configured that
    /// way. A stop or a pin postpones the rollback.
    pub fn failure_to_follow(&self, member: &Member) -> Option<Rejection> {
        let is_held = matches!(
            member.health.trouble,
            Some((ClusterBlocker::Stopped | ClusterBlocker::Pinned, _))
        );
        let stage = member
            .stage
            .filter(|it| self.stages[*it].rolls_back_all && !is_held)?;
        let verdict = member
            .health
            .ledger
            .current_verdict()
            .filter(|it| it.can_follow_failure())?;
        self.rejection(stage, &verdict.commit)
            .filter(|it| it.cause == Cause::Failed)
    }

    /// Returns a warning that names every cluster in which a commit has failed, or the person who has rejected it;
    /// safe to print.
    pub fn failure_warning(&self, commit: &Revision) -> Option<Phrase> {
        let verdicts = self
            .members
            .iter()
            .filter_map(|it| Rejection::of(it, it.verdict(commit)?));
        let stored = self.members.iter().flat_map(|it| &it.health.ledger.rejections);
        let stored = stored.filter(|it| it.commit == *commit);
        let withdrawal = stored.clone().find(|it| it.is_withdrawal());
        let all = verdicts.chain(stored.cloned());
        let mut names: Vec<String> = all.filter(Rejection::is_failure).map(|it| it.cluster).collect();
        names.sort();
        names.dedup();

        let failure = (!names.is_empty()).then(|| phrase!("failed in {}", Phrase::clusters(&names)));
        let what = failure.or_else(|| Some(phrase!("{}", withdrawal?)))?;
        Some(phrase!("{} {}", commit, what).printable())
    }
}

impl Verdict {
    fn can_follow_failure(&self) -> bool {
        !self.is_rejected() && !self.watch.only_reports
    }
}

impl Ledger {
    /// Returns whether an operator has rejected a verdict's commit, or an earlier commit with the same tree.
    pub(super) fn is_withdrawn(&self, verdict: &Verdict) -> bool {
        let mut withdrawn = self.rejections.iter().filter(|it| it.is_withdrawal());
        withdrawn.any(|it| {
            let has_tree =
                |other: &Verdict| other.watch.tree.is_some() && other.watch.tree == verdict.watch.tree;
            it.commit == verdict.commit
                || (self.verdict(&it.commit).is_some_and(has_tree)
                    && self.place(&it.commit) < self.place(&verdict.commit))
        })
    }

    /// Marks the cluster's commit as failed because it failed in another cluster, which makes the watch roll it back.
    pub fn follow_failure(&mut self, failure: &Rejection) {
        let verdict = self.current_verdict_mut();
        if let Some(verdict) = verdict.filter(|it| it.commit == failure.commit && it.can_follow_failure()) {
            verdict.state = VerdictState::Failed;
            verdict.reason = Some(format!("it {failure}"));
            verdict.failed_in = Some(failure.cluster.clone());
            verdict
                .watch
                .refused_configsets
                .clone_from(&failure.refused_configsets);
            verdict.owed = None;
            verdict.overdue = false;
            verdict.watch.responses = Some(0);
        }
    }

    /// Returns a warning if an operator has rejected the cluster's commit, or it has failed elsewhere in the stage.
    pub fn rejection_warning(&self) -> Option<Phrase> {
        let current = self.current_verdict().filter(|it| !it.is_rejected())?;
        let mut rejections = self.rejections.iter().filter(|it| it.commit == current.commit);
        rejections.find_map(Rejection::rejection_warning)
    }

    /// Returns the target of the stage's rollback that the cluster has missed, by its copies of the rejections.
    pub fn stage_target(&self) -> Option<&Revision> {
        let mut own = self
            .rejections
            .iter()
            .filter(|it| Some(&it.commit) == self.current.as_ref());
        own.find_map(|it| it.stage_target.as_ref())
    }

    /// Returns the ledger's rejections, merged with the result of [`Facts::to_share`]. `cluster` is the name of this
    /// ledger's cluster.
    pub fn with_shared(&self, cluster: &str, shared: &[Rejection]) -> Vec<Rejection> {
        let is_own = |it: &&Rejection| it.cluster == cluster;
        let mut own: Vec<&Rejection> = self.rejections.iter().filter(is_own).collect();
        for new in shared.iter().filter(is_own) {
            if !self.is_promoted(&new.commit) && own.iter().all(|it| it.commit != new.commit) {
                own.push(new);
            }
        }
        let mut surplus = own
            .iter()
            .filter(|it| !it.is_withdrawal())
            .count()
            .saturating_sub(REJECTIONS_MAX);
        own.retain(|it| {
            let is_dropped = surplus > 0 && !it.is_withdrawal();
            surplus -= usize::from(is_dropped);
            !is_dropped
        });
        own.into_iter()
            .chain(shared.iter().filter(|it| !is_own(it)))
            .cloned()
            .collect()
    }

    /// Records the error in a commit's files for this cluster, or with `None` that the files are valid.
    pub fn note_files(&mut self, cluster: &str, commit: &Revision, error: Option<&str>, at: Timestamp) {
        let is_it = |it: &Rejection| it.cluster == cluster && it.commit == *commit && it.is_failure();
        match error {
            None => self.rejections.retain(|it| !is_it(it)),
            Some(_) if self.rejections.iter().any(is_it) => {}
            Some(error) => {
                let reason = shortened(error);
                let cause = Cause::Invalid { reason, at };
                self.rejections.push(Rejection::new(cluster, commit, cause));
            }
        }
    }

    /// Returns whether a person has promoted a commit to this cluster.
    pub(super) fn is_promoted(&self, commit: &Revision) -> bool {
        self.approvals
            .iter()
            .any(|it| it.commit == *commit && it.grant == Grant::Promote)
    }
}
