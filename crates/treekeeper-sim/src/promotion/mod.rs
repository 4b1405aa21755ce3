//! Promotion through three stages, second by second: the real ledgers, watches and decisions over modelled clusters.
//!
//! Commits arrive in a steady stream; some are unhealthy, and some change nothing. Clusters lose their connection,
//! leaders go away, and a person approves commits. The checker knows only what really happened in the clusters.

mod checker;
mod cluster;

use std::sync::Arc;
use std::time::Duration;

use treekeeper_core::model::Revision;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::promotion::{Branch, Facts, Grant, Stage, VerdictState};

use self::checker::Checker;
use self::cluster::Cluster;
use crate::random::Random;

/// Seconds with faults, and seconds without any after them.
const STORMY: i64 = 600;
const CALM: i64 = 900;

/// Seconds for which a commit must be healthy in each stage.
const SOAK: i64 = 20;

const STAGES: usize = 3;

/// The stage that requires approvals, and deploys to one cluster at a time.
const PROD: usize = 2;

/// A bug on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PromotionBug {
    /// An unreachable cluster is left out of its stage.
    IgnoresUnreachable,
    /// A commit that is still watched counts as passed.
    SkipsSoak,
    /// An approval applies to the newest commit that lacks one.
    ApprovesNewest,
    /// A stage does not keep its commit.
    ChasesTip,
}

/// One commit; its number is its place on the branch.
#[derive(Clone, Copy, Debug)]
struct Commit {
    /// Equal for commits with the same files.
    tree: usize,
    /// The first stage in which it is unhealthy.
    breaks: Option<usize>,
}

struct Story {
    random: Random,
    bug: Option<PromotionBug>,
    commits: Vec<Commit>,
    branch: Arc<Branch>,
    clusters: Vec<Cluster>,
    checker: Checker,
}

/// Runs one seed, and returns how many deployments it had.
///
/// # Errors
/// The first violation.
pub fn run(seed: u64, bug: Option<PromotionBug>) -> Result<usize, String> {
    let mut random = Random::new(seed);
    let sizes = [(); STAGES].map(|()| 1 + random.below(3) as usize);
    let stages = sizes
        .into_iter()
        .enumerate()
        .flat_map(|(stage, size)| std::iter::repeat_n(stage, size));
    let clusters: Vec<Cluster> = stages
        .enumerate()
        .map(|(index, stage)| Cluster::new(index, stage))
        .collect();
    let checker = Checker::new(clusters.iter().map(|cluster| cluster.stage));
    let mut story = Story {
        random,
        bug,
        commits: Vec::new(),
        branch: Arc::default(),
        clusters,
        checker,
    };
    for second in 0..STORMY + CALM {
        story
            .second(second)
            .map_err(|violation| format!("seed {seed}, second {second}: {violation}"))?;
    }
    story
        .checker
        .finish()
        .map_err(|violation| format!("seed {seed}: {violation}"))
}

fn revision(number: usize) -> Revision {
    Revision::parse(&format!("{number:040x}")).unwrap_or_else(|| unreachable!("it has 40 digits"))
}

fn number(commit: &Revision) -> usize {
    usize::from_str_radix(commit.as_str(), 16).unwrap_or_else(|_| unreachable!("it is one of ours"))
}

fn moment(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap_or_default()
}

impl Story {
    fn second(&mut self, second: i64) -> Result<(), String> {
        let is_stormy = second < STORMY;
        // Several commits for each soak.
        if second % 7 == 0 {
            self.push(is_stormy);
        }
        for index in 0..self.clusters.len() {
            let cluster = &mut self.clusters[index];
            cluster.suffer(&mut self.random, second, is_stormy);
            if let Some(target) = cluster.watch(&self.commits, second) {
                self.checker.rolled_back(index, target, &self.commits)?;
            }
            self.checker
                .elapsed(index, cluster.healthy(&self.commits, second));
        }
        let facts = self.facts(second);
        let decisions: Vec<_> = (0..STAGES)
            .map(|stage| facts.decide(stage, moment(second)))
            .collect();
        if let Some(commit) = decisions[PROD]
            .unapproved
            .as_ref()
            .filter(|_| self.random.per_mille(50))
        {
            self.approve(&facts, commit, second);
        }
        for (index, cluster) in self.clusters.iter_mut().enumerate() {
            let aim = decisions[cluster.stage]
                .aims
                .get(&cluster.name)
                .filter(|aim| aim.wait.is_none());
            if let Some(aim) = aim.filter(|_| cluster.can_sync(second) && self.random.per_mille(700)) {
                let commit = number(&aim.commit);
                self.checker.deployed(index, commit, &self.commits, second)?;
                cluster.deploy(
                    commit,
                    self.commits[commit].tree,
                    second,
                    self.random.below(4) as i64,
                );
            }
        }
        Ok(())
    }

    fn push(&mut self, is_stormy: bool) {
        let new = Commit {
            tree: self.commits.len(),
            breaks: (is_stormy && self.random.per_mille(200))
                .then(|| self.random.below(STAGES as u64) as usize),
        };
        let same = self
            .commits
            .last()
            .filter(|_| is_stormy && self.random.per_mille(200));
        self.commits.push(same.copied().unwrap_or(new));
        self.branch = Arc::new(Branch::new((0..self.commits.len()).rev().map(revision).collect()));
    }

    fn approve(&mut self, facts: &Facts, commit: &Revision, second: i64) {
        if let Ok(approval) = facts.approval(PROD, (Grant::Approve, commit), "ada", moment(second)) {
            self.checker.approved(number(commit));
            let admitted = self
                .clusters
                .iter_mut()
                .filter(|it| it.stage == PROD && it.is_reachable(second));
            admitted.for_each(|cluster| cluster.approve(approval.clone()));
        }
    }

    fn facts(&self, second: i64) -> Facts {
        let stage = |index: usize| Stage {
            name: format!("stage-{index}"),
            soak: Duration::from_secs(SOAK as u64),
            timeout: Duration::from_secs(if self.bug == Some(PromotionBug::ChasesTip) {
                0
            } else {
                120
            }),
            needs_approval: index == PROD,
            max_parallel: (index == PROD).then_some(1),
            ..Stage::default()
        };
        let mut facts = Facts {
            stages: (0..STAGES).map(stage).collect(),
            members: self
                .clusters
                .iter()
                .map(|cluster| cluster.member(second))
                .collect(),
            branch: Arc::clone(&self.branch),
        };
        for place in 0..facts.members.len() {
            let tree = |commit: Revision| {
                (
                    commit.clone(),
                    Some(self.commits[number(&commit)].tree.to_string()),
                )
            };
            let missing = facts.missing_trees(&facts.members[place]);
            facts.members[place].trees = Arc::new(missing.into_iter().map(tree).collect());
        }
        self.sabotage(&mut facts, second);
        facts
    }

    fn sabotage(&self, facts: &mut Facts, second: i64) {
        match self.bug {
            Some(PromotionBug::IgnoresUnreachable) => facts.members.retain(|it| it.unreachable.is_none()),
            Some(PromotionBug::SkipsSoak) => {
                let verdicts = facts
                    .members
                    .iter_mut()
                    .flat_map(|it| &mut Arc::make_mut(&mut it.standing.ledger).verdicts);
                verdicts
                    .filter(|it| it.state == VerdictState::Watching)
                    .for_each(|it| it.state = VerdictState::Passed);
            }
            Some(PromotionBug::ApprovesNewest) => {
                let newest = facts.decide(PROD, moment(second)).unapproved;
                for member in &mut facts.members {
                    let last = Arc::make_mut(&mut member.standing.ledger).approvals.last_mut();
                    last.zip(newest.clone())
                        .into_iter()
                        .for_each(|(approval, newest)| approval.commit = newest);
                }
            }
            Some(PromotionBug::ChasesTip) | None => {}
        }
    }
}
