//! The commits that the live tree was deployed from. A sync needs them to tell drift from a commit's changes, to find
//! the protected znodes of other clients, and to honor their ownership rules in a rollback.
//!
//! They are read only where a plan needs them.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{CommitChoice, Failure, FailureKind, Goal, Mode, Operation, OperationStep, Request, Scope};
use crate::gate::Relation;
use crate::layer;
use crate::model::cluster::{LeftCommits, Phase};
use crate::model::protect::Protection;
use crate::model::{DesiredTree, Intent, LiveTree, OnDrift, Ownership, Revision};
use crate::plan::{self, Plan, Protections, TreeDigest};
use crate::treefile::SourceFile;

/// The maximum number of interrupted commits, and of rolled-back commits, that the state records.
const REMEMBERED_MAX: usize = 8;

/// The trees of the earlier commits that were read.
#[derive(Debug, Default)]
pub(super) struct EarlierCommits {
    /// `None` for a commit that cannot be read.
    trees: BTreeMap<Revision, Option<Arc<DesiredTree>>>,
    /// The commit that is being read.
    requested: Option<(Revision, Next)>,
}

/// The step that follows once an earlier commit is read.
#[derive(Debug)]
pub(super) enum Next {
    ReadHosts,
    Observe,
    /// Plan against this live tree.
    Plan(Box<LiveTree>),
}

impl EarlierCommits {
    /// Returns the trees of all commits that were read.
    pub(super) fn all_read(&self) -> impl Iterator<Item = &Arc<DesiredTree>> {
        self.trees.values().flatten()
    }
}

impl Operation {
    /// Returns the tree of a commit that was read, or is the target.
    pub(super) fn tree_of(&self, revision: &Revision) -> Option<&Arc<DesiredTree>> {
        if *revision == self.target().revision {
            self.files.desired.as_ref()
        } else {
            self.earlier.trees.get(revision)?.as_ref()
        }
    }

    /// Returns the deployed tree, if it was read. It comes from the last commit that was synced: a force push may have
    /// replaced the deployed commit with one that has the same tree.
    pub(super) fn deployed_tree(&self) -> Option<&Arc<DesiredTree>> {
        self.tree_of(&self.cluster.current()?)
    }

    pub(super) fn first_unread(&self, revisions: impl IntoIterator<Item = Revision>) -> Option<Revision> {
        let is_unread =
            |commit: &Revision| *commit != self.target().revision && !self.earlier.trees.contains_key(commit);
        revisions.into_iter().find(is_unread)
    }

    /// Returns the commits whose syncs were interrupted since the last complete one.
    pub(super) fn interrupted_commits(&self) -> Vec<Revision> {
        let state = self.cluster.state.state();
        let applying = state.filter(|state| state.phase == Phase::Applying);
        let all = applying
            .iter()
            .flat_map(|state| state.interrupted.iter().chain(&state.to));
        let mut distinct = distinct(all.cloned());
        // One entry beyond the limit shows that some commits were dropped.
        distinct.truncate(REMEMBERED_MAX + 1);
        distinct
    }

    /// Returns the commit that `/hosts` names, unless it is the deployed one: a syncer that keeps no state may have
    /// deployed it.
    fn named(&self) -> Option<Revision> {
        let named = self.cluster.version().ok()?.revision();
        named.filter(|named| Some(named) != self.cluster.deployed().as_ref())
    }

    /// Returns the trees that the live tree was deployed from; empty unless all of them can be read from git.
    pub(super) fn earlier_trees(&self) -> Vec<DesiredTree> {
        let interrupted = self.interrupted_commits();
        if !matches!(self.goal, Goal::Sync) || self.is_history_lost() || interrupted.len() > REMEMBERED_MAX {
            return Vec::new();
        }
        let needed = [self.deployed_tree()].into_iter();
        let needed = needed.chain(interrupted.iter().map(|commit| self.tree_of(commit)));
        let Some(mut trees) = needed.collect::<Option<Vec<_>>>() else {
            return Vec::new();
        };
        trees.extend(self.named().and_then(|named| self.tree_of(&named)));
        trees.into_iter().map(|tree| self.comparable(tree)).collect()
    }

    /// Returns whether the deployed commit is gone from the branch or was read with other settings; the mirror may
    /// still have it.
    fn is_history_lost(&self) -> bool {
        let is_lost = match self.target().relation.as_ref().map(|(relation, _)| relation) {
            None | Some(Relation::Same | Relation::Forward) => false,
            Some(Relation::Backward) => self.options.wanted == CommitChoice::Newest,
            Some(Relation::Diverged) => self.options.policy.intent != Intent::Rollback,
            Some(Relation::Unknown) => true,
        };
        is_lost || (self.is_other_meaning() && self.moved_from().is_none())
    }

    /// Returns the protections for the plan, once the deployed commit's tree is known.
    pub(super) fn protections(&self, globs: &[Protection]) -> Option<Protections> {
        let deployed = match self.cluster.deployed() {
            _ if globs.is_empty() => return None,
            Some(_) => Arc::clone(self.deployed_tree()?),
            None => Arc::new(layer::read(&[], &self.options.rules).0?),
        };
        let globs = globs.to_vec();
        Some(Protections { globs, deployed })
    }

    /// Returns an earlier commit that must be read before this plan can be judged.
    pub(super) fn needed_for(&mut self, plan: &Plan, live: &LiveTree) -> Option<Revision> {
        let options = &self.options;
        if !matches!(self.goal, Goal::Sync) {
            return None;
        }

        // Earlier commits are not needed if nothing has to be backed up or told from drift, unless znodes are
        // unreadable or edits of files under `[ownership]` may need a warning.
        let only_creates = plan.counts().create == plan.changes.len();
        let overwrites = self.on_drift() == OnDrift::Overwrite && options.held.paths.is_empty();
        let is_plain = plan.changes.is_empty() || (only_creates && overwrites && options.mode == Mode::Apply);
        if is_plain && plan.denied.is_empty() && !self.has_owned_files() {
            return None;
        }

        let deployed = self.cluster.current()?;
        // If undoing the plan yields the tree digest in the state, that is the deployed tree, and git need
        // not be read.
        if self.first_unread([deployed.clone()]).is_some()
            && let Some(tree) = self.proved_deployed(plan, live)
        {
            self.earlier.trees.insert(deployed.clone(), Some(Arc::new(tree)));
        }
        // `named` is a commit that another tool may have put into `/hosts`, and `last_loaded` is the last
        // commit that Solr loaded.
        self.first_unread(
            [deployed]
                .into_iter()
                .chain(self.interrupted_commits())
                .chain(self.named())
                .chain(self.options.admission.last_loaded.clone()),
        )
    }

    /// Returns the deployed commit's tree if the live tree has no drift, which the digest in the state proves.
    ///
    /// Evaluating a second commit would nearly double the time of a one-shot sync; a daemon has it in memory.
    fn proved_deployed(&self, plan: &Plan, live: &LiveTree) -> Option<DesiredTree> {
        let state = self.cluster.state.state()?;
        // The plan does not cover unreadable znodes, and the digest does not cover decrypted data.
        let is_partial =
            self.redaction.is_some() || !plan.denied.is_empty() || !self.secret_paths().is_empty();
        if self.memory.is_some() || is_partial || state.phase != Phase::Clean {
            return None;
        }

        let recorded = state.commit.as_ref().and(state.tree_sha256.as_ref())?;
        let undone = plan::undone(self.files.desired.as_ref()?, plan, live)?;
        // The two trees share most subtrees, and so their digests.
        self.files.digest.as_ref().map(TreeDigest::force);
        TreeDigest::of(&undone).is_recorded_as(recorded).then_some(undone)
    }

    /// Returns the commits that were rolled back to the target, including the commit that this sync rolls back.
    fn left_commits(&self) -> Vec<Revision> {
        let target = &self.target().revision;
        let deployed = self.cluster.deployed();
        let goes_back = self.options.policy.intent == Intent::Rollback;
        let left = self.cluster.state.state().and_then(|state| state.left.as_ref());
        let left =
            left.filter(|left| left.at == *target || (goes_back && Some(&left.at) == deployed.as_ref()));

        let mut all = left.map(|left| left.commits.clone()).unwrap_or_default();
        if goes_back {
            all.extend(deployed);
            all.extend(self.interrupted_commits());
        }
        distinct(all.into_iter().filter(|commit| commit != target))
    }

    /// Returns a commit whose ownership must be known before the tree is read.
    pub(super) fn unread_left(&self) -> Option<Revision> {
        match self.goal {
            Goal::Sync => self.first_unread(self.left_commits()),
            Goal::Edit(_) => None,
        }
    }

    /// Returns the strictest `on_drift` of the target and of the commits that were rolled back to it.
    pub(super) fn repository_on_drift(&self) -> OnDrift {
        let Some(desired) = &self.files.desired else {
            return OnDrift::default();
        };
        let left = self.left_commits();
        let left = left
            .iter()
            .filter_map(|commit| Some(self.tree_of(commit)?.on_drift));
        left.fold(desired.on_drift, OnDrift::max)
    }

    /// Returns the rolled-back commits that leave znodes to applications where the target does not.
    fn owners_left(&self) -> Vec<(Revision, &Ownership)> {
        let own = self.files.desired.as_ref();
        let left = self.left_commits().into_iter().filter_map(|commit| {
            let tree = self.tree_of(&commit)?;
            let owns = !tree.ownership.is_empty() && Some(&tree.ownership) != own.map(|it| &it.ownership);
            let is_stricter = own.is_some_and(|own| tree.on_drift > own.on_drift);
            (owns || is_stricter).then_some((commit, &tree.ownership))
        });
        left.collect()
    }

    /// Returns the target's tree with the ownership that counts for this sync.
    pub(super) fn with_left_ownership(&self, desired: &DesiredTree) -> DesiredTree {
        let left = self.owners_left().into_iter();
        DesiredTree {
            ownership: left.fold(desired.ownership.clone(), |all, (_, more)| all.with(more)),
            ..desired.clone()
        }
    }

    /// Returns the rolled-back commits to record in the state: their ownership holds for as long as the target stays
    /// deployed.
    pub(super) fn left_from_now_on(&self) -> Option<LeftCommits> {
        let left = self.owners_left().into_iter().take(REMEMBERED_MAX);
        let commits: Vec<Revision> = left.map(|(commit, _)| commit).collect();
        (!commits.is_empty()).then(|| LeftCommits {
            at: self.target().revision.clone(),
            commits,
        })
    }

    /// Requests an earlier commit.
    pub(super) fn read_earlier(&mut self, revision: Revision, next: Next) -> Request {
        self.earlier.requested = Some((revision.clone(), next));
        let request = self.files_request(revision, Scope::default());
        self.request(OperationStep::ReadingEarlier, request)
    }

    /// Handles the files of an earlier commit.
    pub(super) fn earlier_files(&mut self, files: Vec<SourceFile>) -> Request {
        let files: Vec<_> = files.into_iter().map(Arc::new).collect();
        let (desired, diagnostics) = layer::read(&files, &self.options.rules);
        self.earlier_read(desired.filter(|_| diagnostics.is_empty()))
    }

    /// Stores the tree of an earlier commit; `None` if it is unavailable.
    pub(super) fn earlier_read(&mut self, desired: Option<DesiredTree>) -> Request {
        let Some((revision, next)) = self.earlier.requested.take() else {
            unreachable!("a commit is read only when it is asked for")
        };
        if desired.is_none() && matches!(next, Next::Observe) {
            let warning = format!("{revision:.12} cannot be read, so its [ownership] is not honored");
            self.receipt.warnings.push(warning);
        }
        self.earlier.trees.insert(revision, desired.map(Arc::new));
        match next {
            Next::Plan(live) => self.observed(live),
            Next::Observe => self.observe(),
            Next::ReadHosts => self.read_hosts_next(),
        }
    }

    /// Handles a failure to read an earlier commit, which may be gone from a rewritten history.
    pub(super) fn earlier_failed(&mut self, failure: Failure) -> Request {
        match failure.kind {
            FailureKind::Error | FailureKind::ConnectionBreaks => self.earlier_read(None),
            FailureKind::Interrupted | FailureKind::SessionLost => self.failed(failure),
        }
    }
}

/// Returns each commit once, in order.
fn distinct(commits: impl Iterator<Item = Revision>) -> Vec<Revision> {
    commits.fold(Vec::new(), |mut all, commit| {
        if !all.contains(&commit) {
            all.push(commit);
        }
        all
    })
}
