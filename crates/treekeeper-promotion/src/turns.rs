//! The turns of `max_parallel`: which clusters may have a change that has not been judged yet.
//!
//! A cluster's own ledger shows a deployment too late for another replica, and not at all while the cluster is
//! unreachable. A cluster therefore claims its turn beforehand in the ledgers of a few witnesses.

use treekeeper_model::Revision;

use super::facts::{Facts, Member};
use super::ledger::Ledger;
use super::records::Turn;
use super::trees::Stored;
use super::wait::Wait;

/// How many claims of one cluster a witness keeps.
const CLAIMS_MAX: usize = 3;

/// The possible numbers of witnesses; the largest that the fleet can supply is used. At least half must store a claim.
const WITNESSES: [usize; 3] = [5, 3, 2];

impl Facts {
    /// Returns the clusters that store the claims of a cluster's stage: the first clusters of that stage, then of other
    /// stages.
    pub fn witnesses(&self, member: &Member) -> Vec<&Member> {
        let is_needed = self.limit(member).is_some();
        let mut all: Vec<&Member> = self
            .members
            .iter()
            .filter(|it| is_needed && it.stage.is_some())
            .collect();
        all.sort_by_key(|it| (it.stage != member.stage, it.stage));
        all.truncate(
            WITNESSES
                .into_iter()
                .find(|count| *count <= all.len())
                .unwrap_or(0),
        );
        all
    }

    /// Returns whether a cluster must claim a turn for a commit, because it does not have that change yet.
    pub fn needs_claim(&self, member: &Member, commit: &Revision) -> bool {
        let ledger = &member.health.ledger;
        let has_its_tree = ledger
            .current_verdict()
            .is_some_and(|it| member.has_same_tree(commit, it.stored()));
        let has_it = [member.current(), member.health.applying.as_ref()].contains(&Some(commit));
        self.limit(member).is_some() && !has_it && !(has_its_tree && self.holds_turn(member, commit))
    }

    /// Adds a claim to the ledger of a witness, and drops obsolete claims.
    pub fn claim(&self, witness: &mut Ledger, turn: &Turn) {
        let is_open = |claim: &Turn| {
            self.member(&claim.cluster)
                .is_some_and(|member| !self.is_over(member, &claim.commit))
        };
        witness.turns.retain(|it| it == turn || is_open(it));
        if !witness.turns.contains(turn) {
            witness.turns.push(turn.clone());
        }

        let own = witness
            .turns
            .iter()
            .filter(|it| it.cluster == turn.cluster)
            .count();
        let oldest = witness.turns.iter().position(|it| it.cluster == turn.cluster);
        if own > CLAIMS_MAX
            && let Some(oldest) = oldest
        {
            witness.turns.remove(oldest);
        }
    }

    /// Returns the wait of a cluster if the others hold all turns for a commit.
    pub fn turn_wait(&self, member: &Member, commit: &Revision) -> Option<Wait> {
        let limit = self.limit(member)?;
        let others = self.members_of(member.stage?).filter(|it| it.name != member.name);
        (others.filter(|it| self.holds_turn(it, commit)).count() >= limit).then_some(Wait::Turn { limit })
    }

    /// Returns whether a cluster may have the change of a commit without having finished its health period.
    pub(super) fn holds_turn(&self, member: &Member, commit: &Revision) -> bool {
        let is_it = |other: Stored| {
            let is_ahead = member.verdict(other.0).is_none() && self.branch.is_newer(other.0, Some(commit));
            let is_compared = !member.lacks(other) && !member.lacks((commit, None));
            other.0 == commit || is_ahead || !is_compared || member.has_same_tree(commit, other)
        };
        !self.is_over(member, commit) && self.unjudged(member).into_iter().any(is_it)
    }

    /// Returns the commits that a cluster has or has claimed, and whose health period is not over there.
    pub(super) fn unjudged<'a>(&'a self, member: &'a Member) -> Vec<Stored<'a>> {
        let turns = self
            .witnesses(member)
            .into_iter()
            .flat_map(|it| &it.health.ledger.turns);
        let claimed = turns.filter(|it| it.cluster == member.name).map(|it| &it.commit);
        let current = member
            .health
            .ledger
            .current_verdict()
            .filter(|it| it.is_new_deployment());
        let all = claimed
            .chain(&member.health.applying)
            .chain(current.map(|it| &it.commit));
        all.filter(|it| self.limit(member).is_some() && !self.is_over(member, it))
            .map(|it| member.verdict(it).map_or((it, None), |it| it.stored()))
            .collect()
    }

    /// Returns the `max_parallel` of a cluster's stage, if the stage has more clusters than that.
    pub(super) fn limit(&self, member: &Member) -> Option<usize> {
        let stage = member.stage?;
        self.stages[stage]
            .max_parallel
            .filter(|limit| self.members_of(stage).nth(*limit).is_some())
    }

    /// Returns whether the health period of a commit, or of a newer one, is over in a cluster.
    fn is_over(&self, member: &Member, commit: &Revision) -> bool {
        let verdicts = &member.health.ledger.verdicts;
        // A commit that is not on the branch was either removed from it, or has not been fetched yet.
        let later = match (member.health.ledger.place(commit), self.branch.age(commit)) {
            (Some(place), _) => return verdicts[place..].iter().any(|it| it.is_settled()),
            (None, None) => return false,
            (None, Some(_)) => |other| self.branch.is_newer(other, Some(commit)),
        };
        verdicts
            .iter()
            .rev()
            .any(|it| it.is_settled() && later(&it.commit))
    }
}
