//! The table of commits and stages (`pipeline.html`): a row for each commit, and a cell for each stage.

use std::collections::BTreeSet;

use treekeeper_model::{Phrase, Revision};
use treekeeper_promotion::Cause;
use treekeeper_report::history::Commits;
use treekeeper_report::progress::{CommitProgress, CommitState, StageProgress};
use treekeeper_sync::operation::Timestamp;

use super::commit::Commit;
use super::offers::{Offer, Offers};
use super::{BAD, GOOD, PLAIN, WAIT};

/// The commits, newest first, in the stages that the caller may see.
#[derive(Default)]
pub(super) struct Pipeline {
    pub(super) stages: Vec<String>,
    pub(super) rows: Vec<Row>,
}

/// One commit.
pub(super) struct Row {
    pub(super) commit: Commit,
    pub(super) offers: Vec<Offer>,
    pub(super) cells: Vec<Cell>,
}

/// A commit in one stage.
pub(super) struct Cell {
    pub(super) progress: StageProgress,
    /// The number of the stage's clusters that have the commit.
    pub(super) deployed: usize,
    /// Whether the commit has not failed itself, and is only kept out because it has the change of one that did.
    is_held: bool,
    /// Whether the commit was let into the stage without its gates.
    pub(super) has_skipped_gates: bool,
    pub(super) offers: Vec<Offer>,
}

impl Pipeline {
    /// Returns the table of these commits. Of the rollbacks of a stage, it offers only the one to the newest commit.
    pub(super) fn of(offers: &Offers, commits: &[Revision], known: &Commits) -> Pipeline {
        let facts = offers.facts;
        let mut rolled_back = BTreeSet::new();
        let views = facts.views(Timestamp::now());

        let mut row = |commit: &Revision| {
            let progress = CommitProgress::of(facts, &views, commit);
            let of_commit = offers.of_commit(&progress);
            let cell = |progress: StageProgress| {
                let mut of_cell = offers.of_cell(&progress, commit);
                if !rolled_back.contains(&progress.name)
                    && let Some(rollback) = offers.rollback(&progress, commit)
                {
                    rolled_back.insert(progress.name.clone());
                    of_cell.push(rollback);
                }

                let stage = facts.stage(&progress.name);
                let members = stage.into_iter().flat_map(|stage| facts.members_of(stage));
                let has_skipped_gates = members
                    .clone()
                    .any(|it| it.health.ledger.has_skipped_gates(commit));
                let deployed = members
                    .filter(|it| it.unavailable.is_none() && it.current() == Some(commit))
                    .count();
                let rejection = stage.and_then(|stage| views[stage].rejection(commit));
                let is_inherited = rejection
                    .is_some_and(|it| matches!(it.cause, Cause::SameTree { .. } | Cause::SameChange { .. }));
                let has_failed = progress.clusters.iter().any(|it| it.state == CommitState::Failed);
                Cell {
                    is_held: is_inherited && !has_failed && deployed == 0,
                    has_skipped_gates,
                    deployed,
                    offers: of_cell,
                    progress,
                }
            };
            Row {
                commit: Commit::new(commit.as_str(), known),
                offers: of_commit.into_iter().collect(),
                cells: progress.stages.into_iter().map(cell).collect(),
            }
        };

        let stages = facts.shown_stages().map(|it| facts.stages[it].name.clone());
        Pipeline {
            stages: stages.collect(),
            rows: commits.iter().map(&mut row).collect(),
        }
    }

    /// Returns the table without buttons, and without the stages after this one.
    pub(super) fn up_to(mut self, stage: &str) -> Pipeline {
        let count = self
            .stages
            .iter()
            .position(|it| it == stage)
            .map_or(0, |place| place + 1);
        self.stages.truncate(count);
        for row in &mut self.rows {
            row.offers.clear();
            row.cells.truncate(count);
            row.cells.iter_mut().for_each(|cell| cell.offers.clear());
        }
        self
    }
}

impl Cell {
    pub(super) fn tone(&self) -> &'static str {
        if self.is_held {
            WAIT
        } else {
            tone(&self.progress.state)
        }
    }

    pub(super) fn word(&self) -> &'static str {
        if self.is_held {
            "held"
        } else {
            self.progress.state.into_str()
        }
    }

    /// Returns the cell's detail as a sentence; for a superseded commit, it would only be noise.
    pub(super) fn detail(&self) -> Phrase {
        let detail = &self.progress.detail;
        match self.progress.state {
            CommitState::Superseded => Phrase::default(),
            _ if detail.starts_with("it ") || detail.starts_with("stage ") || detail.starts_with("the ") => {
                detail.clone().capitalized()
            }
            _ => detail.clone(),
        }
    }
}

/// Returns the color of a commit's state.
pub(super) fn tone(state: &CommitState) -> &'static str {
    match state {
        CommitState::Passed => GOOD,
        CommitState::Deploying
        | CommitState::Converging
        | CommitState::Soaking
        | CommitState::Waiting
        | CommitState::Rejected => WAIT,
        CommitState::Superseded | CommitState::Blocked => PLAIN,
        CommitState::Failed | CommitState::Stopped | CommitState::Unreachable | CommitState::Unknown => BAD,
    }
}
