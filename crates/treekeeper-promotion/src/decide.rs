//! The promotion rules, which decide which commit each cluster of a stage deploys.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use treekeeper_model::{Phrase, Revision};

use super::facts::{Facts, Member, Stage};
use super::ledger::{Approval, Grant, VERDICTS_MAX, VerdictState};
use super::records::Rejection;
use super::wait::Wait;

/// How long it may take to store an approval in all clusters of a stage and to read it there.
const APPROVAL_SPREADS: SignedDuration = SignedDuration::from_secs(15);

/// The decision for one stage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// The commit that the stage has or is deploying.
    pub commit: Option<Revision>,
    /// The newest commit that lacks only an approval.
    pub unapproved: Option<Revision>,
    /// The next commit of each cluster. A cluster that stays at its commit has no entry.
    pub targets: BTreeMap<String, SyncTarget>,
    /// For each cluster, the later commits that it may not deploy yet, oldest first.
    pub held_back: BTreeMap<String, Vec<SyncTarget>>,
    /// When the decision changes even if the facts do not.
    pub expires_at: Option<Timestamp>,
}

/// The next commit of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncTarget {
    pub commit: Revision,
    /// Why the sync may not start now.
    pub wait: Option<Wait>,
}

/// Evaluates the gates of one stage at one moment.
pub(super) struct StageEvaluator<'a> {
    pub(super) facts: &'a Facts,
    index: usize,
    stage: &'a Stage,
    now: Timestamp,
    /// The newest commit that the stage has rejected.
    floor: Option<&'a Revision>,
    /// The commits that the stage still has, and that a force push has removed from the branch.
    removed: BTreeSet<&'a Revision>,
    /// Whether any cluster has unreadable pauses, so that each need not search the fleet for one.
    has_unread_stops: bool,
    /// A cache, by commit and approval: each entry takes a pass over the fleet, and every cluster of the stage needs
    /// it.
    gates: RefCell<BTreeMap<(Revision, ApprovalState), StageGates>>,
}

/// Whether a commit is evaluated with or without an operator's approval.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ApprovalState {
    Unapproved,
    Approved,
}

/// The gates of one commit that are the same for all clusters of a stage.
#[derive(Clone)]
struct StageGates {
    rejected: Option<Wait>,
    stopped: Option<Wait>,
    /// The wait from the gates that `promote` skips.
    skippable: Option<Wait>,
}

/// The decision for one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterDecision {
    /// The next commit; `None` if the cluster stays at its commit.
    pub next: Option<SyncTarget>,
    pub held_back: Vec<SyncTarget>,
    /// If the stage has failed or rejected the cluster's commit: all such commits that the cluster had, with their warnings.
    pub suspects: Vec<(Revision, Phrase)>,
    /// The target of a rollback of the stage that the cluster has missed.
    pub stage_target: Option<Revision>,
    /// The other clusters that a retry of this cluster's failed commit affects.
    pub retry_scope: Option<super::RetryScope>,
    /// Whether other clusters store a stop for this cluster.
    pub is_stop_due: bool,
    /// Whether the cluster must read trees or store rejections for its stage.
    pub has_stage_work: bool,
    /// The stage's events; `None` outside of a daemon, and until the daemon has read all clusters.
    pub news: Option<StageEvents>,
}

/// The events of a stage that cause notifications. One cluster sends them for each set of recipients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StageEvents {
    pub stage: String,
    /// Whether this cluster sends the notifications.
    pub is_sender: bool,
    pub unapproved: Option<Revision>,
    /// The sentences about the reindexes of the earlier stages, for the approver.
    pub reindexes: Vec<String>,
    pub stuck: Option<(Revision, String)>,
}

impl Facts {
    /// Returns the decision for a stage.
    pub fn decide(&self, stage: usize, now: Timestamp) -> Decision {
        StageEvaluator::new(self, stage, now).decide(None)
    }

    /// Returns the commit that a manual sync of a cluster deploys, or why it may not. Without `requested`,
    /// this is the commit that the stage has chosen. The cluster goes first among the clusters that wait for
    /// their turn.
    pub fn sync_target(
        &self,
        member: &Member,
        requested: Option<&Revision>,
        now: Timestamp,
    ) -> Option<SyncTarget> {
        let evaluator = StageEvaluator::new(self, member.stage?, now);
        let mut decision = evaluator.decide(Some(&member.name));
        let target = decision.targets.remove(&member.name);
        let commit = requested
            .or(target.as_ref().map(|target| &target.commit))
            .or(self.branch.tip())?
            .clone();
        let wait = match target.filter(|target| target.commit == commit) {
            Some(target) => target.wait,
            None if member.current() == Some(&commit) => None,
            None => Some(evaluator.refusal(member, &commit, decision.commit.as_ref())),
        };
        Some(SyncTarget { commit, wait })
    }
}

impl<'a> StageEvaluator<'a> {
    pub(super) fn new(facts: &'a Facts, index: usize, now: Timestamp) -> StageEvaluator<'a> {
        let floor = facts.branch.newest(facts.rejected(index));
        StageEvaluator {
            removed: facts.removed_in(index),
            facts,
            index,
            stage: &facts.stages[index],
            now,
            floor,
            gates: RefCell::default(),
            has_unread_stops: facts
                .members
                .iter()
                .flat_map(|member| &member.stops)
                .any(|stops| stops.fault().is_some()),
        }
    }

    fn unread_stops(&self, member: &Member) -> Option<Wait> {
        if self.has_unread_stops {
            self.facts.unread_stops(member)
        } else {
            None
        }
    }

    fn members(&self) -> impl Iterator<Item = &'a Member> + Clone + use<'a> {
        self.facts.members_of(self.index)
    }

    /// Chooses the stage's commit and each cluster's target. The cluster `first` is preferred for a turn.
    pub(super) fn decide(&self, first: Option<&str>) -> Decision {
        // The stage holds the newest unrejected commit that any of its clusters has or is applying.
        let branch = &self.facts.branch;
        let owned: BTreeSet<&Revision> = self.members().flat_map(Member::owned).collect();
        let is_held =
            |commit: &&Revision| self.facts.rejection(self.index, commit).is_none() && self.counts(commit);
        let held = branch.newest(owned.into_iter().filter(is_held));
        let kept_until = held.and_then(|held| self.kept_until(held));

        // While the held commit awaits its verdict, only a promoted commit may replace it.
        let mut candidates = self.candidates();
        candidates.retain(|commit| branch.is_newer(commit, held));
        let is_granted = |commit, grant| self.members().any(|member| self.has_grant(member, commit, grant));
        let is_open = |commit| self.members().any(|member| self.gate(member, commit).is_none());
        let mut ready = candidates.iter().copied().filter(|commit| {
            (kept_until.is_none() || is_granted(*commit, Grant::Promote)) && is_open(*commit)
        });
        let commit = ready.next().or(held);

        // Find the newest commit that waits for an approval, so that operators can be asked for it.
        let lacks_approval = |candidate: &&Revision| {
            let lacks = |member: &Member| {
                !member.is_unread() && matches!(self.gate(member, candidate), Some(Wait::Approval { .. }))
            };
            self.stage.needs_approval
                && self
                    .members()
                    .any(|member| self.needs(member, candidate) && lacks(member))
        };
        let newer = candidates
            .iter()
            .copied()
            .filter(|it| branch.is_newer(it, commit));
        let unapproved = newer.chain(commit).find(lacks_approval);

        let mut targets = BTreeMap::new();
        for member in self.members() {
            if let Some(target) = self.target_of(member, commit, unapproved) {
                targets.insert(member.name.clone(), target);
            }
        }
        // The decision expires when the turns may change, or when the stage's next deployment window opens.
        let turn_at = commit.and_then(|commit| self.take_turns(commit, first, &mut targets));
        let opens_at = Some(self.stage.calendar.opens_at(self.now)).filter(|at| *at > self.now);

        // The status explains why a cluster does not get the tip of the branch.
        let held_back = self.members().filter_map(|member| {
            let next = targets.get(&member.name).map(|target| &target.commit);
            let tip = branch
                .tip()
                .filter(|tip| Some(*tip) != next && Some(*tip) != member.current())?;
            let wait = Some(self.refusal(member, tip, commit));
            Some((
                member.name.clone(),
                vec![SyncTarget {
                    commit: tip.clone(),
                    wait,
                }],
            ))
        });

        Decision {
            held_back: held_back.collect(),
            commit: commit.cloned(),
            unapproved: unapproved.cloned(),
            targets,
            expires_at: [kept_until, opens_at, turn_at].into_iter().flatten().min(),
        }
    }

    /// Returns the commits that the stage could take next, newest first.
    pub(super) fn candidates(&self) -> Vec<&'a Revision> {
        let branch = &self.facts.branch;
        let mut all: Vec<&Revision> = match self.index.checked_sub(1) {
            None => branch.tip().into_iter().collect(),
            Some(before) => self.passed_in(before),
        };
        all.retain(|commit| branch.is_newer(commit, self.floor));
        let approvals = self.members().flat_map(|member| &member.health.ledger.approvals);
        all.extend(approvals.filter(|it| self.is_valid(it)).map(|it| &it.commit));
        all.sort_by_key(|commit| branch.age(commit));
        all.dedup();
        all
    }

    /// Returns the commits that the first cluster of an earlier stage has passed.
    fn passed_in(&self, stage: usize) -> Vec<&'a Revision> {
        let first = self.facts.members_of(stage).next();
        let verdicts = first.map_or(&[][..], |it| &it.health.ledger.verdicts);
        let passed = verdicts.iter().filter(|it| it.state == VerdictState::Passed);
        let commits = passed.map(|verdict| &verdict.commit);
        commits.filter(|commit| self.counts(commit)).collect()
    }

    /// Returns whether a commit's pass, approval, promotion or deployment can move the stage, which must not return to
    /// an ancestor of a removed commit.
    fn counts(&self, commit: &Revision) -> bool {
        let mut removed = self.removed.iter();
        removed.all(|removed| self.facts.may_replace(commit, removed))
    }

    /// Returns until when the stage keeps its commit; `None` if the commit has passed, cannot pass, or has timed out.
    fn kept_until(&self, commit: &Revision) -> Option<Timestamp> {
        // The baseline is the commit that a cluster had before its ledger existed, so it starts no timeout.
        let is_new = |member: &&Member| member.health.ledger.baseline.as_ref() != Some(commit);
        // The commit cannot pass if a gate keeps it from a reachable cluster. A stop and a pending comparison
        // of trees are only temporary.
        let is_stuck = |member: &Member| {
            let is_lasting = |wait| !matches!(wait, Wait::Stopped { .. } | Wait::Comparison { .. });
            member.unavailable.is_none()
                && self.needs(member, commit)
                && self.gate(member, commit).is_some_and(is_lasting)
        };
        // Nor can the commit pass while its znodes are overwritten, and the next commit may capture that
        // manual change.
        let is_edited = |member: &Member| {
            let watched = member
                .verdict(commit)
                .filter(|it| it.state == VerdictState::Watching);
            watched.is_some_and(|it| it.differs.is_some())
        };
        // The wait ended when the stage admitted a newer commit, even if this machine's clock is too slow to agree.
        let has_moved_on = |member: &Member| {
            let mut admitted = member.health.ledger.admitted.iter();
            admitted.any(|it| self.facts.branch.is_newer(it, Some(commit)))
        };
        let ends_the_wait = |member| is_stuck(member) || is_edited(member) || has_moved_on(member);
        if self.facts.has_passed(self.index, commit) || self.members().any(ends_the_wait) {
            return None;
        }

        // The timeout counts from the last deployment in the stage. If a fast clock could extend it, replicas would
        // disagree on the stage's commit for hours, and each would wait for the other's turn.
        let deployed = self
            .members()
            .filter(is_new)
            .filter_map(|member| member.watched_since(commit));
        let until = deployed.max()?.checked_add(self.stage.timeout).ok()?;
        (until > self.now).then_some(until)
    }

    fn needs(&self, member: &Member, commit: &Revision) -> bool {
        self.facts.branch.is_newer(commit, member.current())
    }

    /// Returns a cluster's next commit and its wait, before turns are assigned. `commit` is the stage's.
    fn target_of(
        &self,
        member: &Member,
        commit: Option<&Revision>,
        unapproved: Option<&Revision>,
    ) -> Option<SyncTarget> {
        // An incomplete sync is finished, unless the stage has a newer commit.
        if let Some(applying) = &member.health.applying
            && commit.is_none_or(|commit| !self.facts.branch.is_newer(commit, Some(applying)))
        {
            // The other gates were checked before this sync started.
            return Some(SyncTarget {
                commit: applying.clone(),
                wait: self.unread_stops(member),
            });
        }

        // A cluster keeps polling a commit with invalid files, to show the errors and to notice if its configuration
        // caused them.
        let invalid = self.facts.branch.newest(member.invalid());
        let commit = commit
            .into_iter()
            .chain(unapproved)
            .chain(invalid)
            .find(|commit| self.needs(member, commit))?;

        // A freeze or a closed deployment window holds back every commit that an operator has not promoted.
        let closed = || {
            if self.has_grant(member, commit, Grant::Promote) {
                None
            } else {
                self.closed()
            }
        };
        let is_unapproved = Some(commit) == unapproved && !self.has_grant(member, commit, Grant::Approve);
        let approval = is_unapproved.then(|| Wait::Approval {
            stage: self.stage.name.clone(),
        });
        let wait = self.gate(member, commit).or(approval);
        Some(SyncTarget {
            commit: commit.clone(),
            // A cluster also waits while another one may store a stop for it that cannot be read.
            wait: wait.or_else(|| self.unread_stops(member)).or_else(closed),
        })
    }

    /// Returns why a cluster may not deploy a commit other than its next one, while the stage is on `chosen`.
    pub(super) fn refusal(&self, member: &Member, commit: &Revision, chosen: Option<&Revision>) -> Wait {
        let stage = self.stage.name.clone();
        let is_cause =
            |wait: &Wait| !matches!(wait, Wait::Comparison { .. }) || self.candidates().contains(&commit);
        self.gate(member, commit)
            .filter(is_cause)
            .unwrap_or(match chosen {
                Some(other) if other != commit => Wait::OtherCommit {
                    stage,
                    commit: other.clone(),
                },
                _ => Wait::Outdated { stage },
            })
    }

    /// Returns why a cluster may not deploy a commit, regardless of the time.
    pub(super) fn gate(&self, member: &Member, commit: &Revision) -> Option<Wait> {
        let state = if self.has_grant(member, commit, Grant::Approve) {
            ApprovalState::Approved
        } else {
            ApprovalState::Unapproved
        };
        let gates = self.stage_gates(commit, state);

        if gates.rejected.is_some() {
            return gates.rejected;
        }
        if gates.stopped.is_some() && member.current() != Some(commit) {
            return gates.stopped;
        }
        let wait = gates.skippable?;
        if self.has_grant(member, commit, Grant::Promote) {
            return None;
        }
        Some(wait)
    }

    fn stage_gates(&self, commit: &Revision, state: ApprovalState) -> StageGates {
        let is_approved = state == ApprovalState::Approved;
        let evaluate = || {
            let approval = || Wait::Approval {
                stage: self.stage.name.clone(),
            };
            StageGates {
                rejected: self.facts.rejection(self.index, commit).map(Wait::Rejected),
                stopped: self.facts.stop_in(self.index, commit),
                skippable: (self.earlier_gate(commit, state))
                    .or_else(|| self.facts.comparison_in(self.index, commit))
                    .or_else(|| (self.stage.needs_approval && !is_approved).then(approval)),
            }
        };

        let mut known = self.gates.borrow_mut();
        known
            .entry((commit.clone(), state))
            .or_insert_with(evaluate)
            .clone()
    }

    /// Returns why the stage has rejected a commit, if it has.
    pub(super) fn rejection(&self, commit: &Revision) -> Option<Rejection> {
        match self.stage_gates(commit, ApprovalState::Unapproved).rejected {
            Some(Wait::Rejected(rejection)) => Some(rejection),
            _ => None,
        }
    }

    /// Returns why the earlier stages keep a commit from this stage.
    pub(super) fn earlier_gate(&self, commit: &Revision, state: ApprovalState) -> Option<Wait> {
        if self.facts.branch.age(commit).is_none() {
            return Some(Wait::OffBranch);
        }
        if let Some(rejection) = (0..self.index).find_map(|stage| self.facts.rejection(stage, commit)) {
            return Some(Wait::Rejected(rejection));
        }

        // The commit had passed when it was approved, but a full ledger may have dropped that verdict since.
        let is_approved = state == ApprovalState::Approved;
        let has_dropped_it = |member: &Member| {
            let is_full = member.health.ledger.verdicts.len() >= VERDICTS_MAX;
            is_approved && is_full && member.unavailable.is_none() && member.verdict(commit).is_none()
        };
        let before = self.index.checked_sub(1)?;
        let has_passed = self
            .facts
            .members_of(before)
            .all(|it| it.has_passed(commit) || has_dropped_it(it));
        let previous = &self.facts.stages[before];
        (!has_passed).then(|| Wait::NotPassed {
            stage: previous.name.clone(),
        })
    }

    fn has_grant(&self, member: &Member, commit: &Revision, grant: Grant) -> bool {
        let mut approvals = member.health.ledger.approvals.iter();
        approvals.any(|it| it.commit == *commit && it.grant == grant && self.is_valid(it))
    }

    fn is_valid(&self, approval: &Approval) -> bool {
        let branch = &self.facts.branch;
        let was_known = approval.despite.as_ref() == self.floor && branch.age(&approval.commit).is_some();
        (was_known || branch.is_newer(&approval.commit, self.floor)) && self.counts(&approval.commit)
    }

    fn closed(&self) -> Option<Wait> {
        let opens_at = self.stage.calendar.opens_at(self.now);
        match self.stage.calendar.freeze_at(self.now) {
            Some(freeze) => Some(Wait::Freeze {
                until: freeze.until,
                reason: freeze.reason.clone(),
            }),
            None => (opens_at > self.now).then_some(Wait::Window { opens_at }),
        }
    }

    /// Makes the clusters beyond `max_parallel` wait, and returns when an approval has reached all of them.
    ///
    /// The order depends only on the facts, so replicas that lead different clusters agree on it.
    fn take_turns(
        &self,
        commit: &Revision,
        first: Option<&str>,
        targets: &mut BTreeMap<String, SyncTarget>,
    ) -> Option<Timestamp> {
        let limit = self.facts.limit(self.members().next()?)?;
        // A cluster without a verdict keeps its turn, however long that takes and even if it cannot be reached.
        let (busy, others): (Vec<&Member>, Vec<_>) =
            self.members().partition(|it| self.facts.holds_turn(it, commit));

        // An approval reaches the clusters one by one, and the clusters that get it later keep their places.
        // A time far in the future comes from another clock, and must not keep those places for hours.
        let approvals = self.members().flat_map(|it| &it.health.ledger.approvals);
        let spreads_until = approvals
            .filter(|it| it.commit == *commit && self.now.duration_since(it.at).abs() < APPROVAL_SPREADS)
            .filter_map(|it| it.at.checked_add(APPROVAL_SPREADS).ok())
            .max();
        let is_ready = |member: &&Member| {
            let is_next = |target: &SyncTarget| spreads_until.is_some() && target.commit == *commit;
            targets
                .get(&member.name)
                .is_some_and(|target| target.wait.is_none() || is_next(target))
        };

        // Incomplete syncs go first, and troubled clusters last, so that they hold up no healthy one.
        let mut queue: Vec<&Member> = others.into_iter().filter(is_ready).collect();
        queue.sort_by_key(|member| {
            let is_hindered = member.unavailable.is_some() || member.health.trouble.is_some();
            (
                member.health.applying.is_none(),
                first != Some(&member.name),
                is_hindered,
            )
        });

        for member in queue.into_iter().skip(limit.saturating_sub(busy.len())) {
            if let Some(target) = targets.get_mut(&member.name)
                && target.wait.is_none()
                && member.health.applying.is_none()
            {
                target.wait = Some(Wait::Turn { limit });
            }
        }
        spreads_until
    }
}
