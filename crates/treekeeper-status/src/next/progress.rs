//! The next steps that deploy a commit, finish its sync, or wait for its verdict.

use treekeeper_model::reindex::HOW_TO_REINDEX;
use treekeeper_model::{ClusterVersion, GitFailure, NAMED_MAX, Revision, listed, printable};
use treekeeper_promotion::Wait;
use treekeeper_sync::action::StepKind::{self, Act, Decide};
use treekeeper_sync::action::{Action, AfterInterruption, Deployer, Overrides, Step, Subject, SyncBody};
use treekeeper_sync::operation::Receipt;
use treekeeper_sync::remedies::safe_steps::{self, push_fix};
use treekeeper_sync::remedies::{Command, SyncCommand};

use super::daemon;
use super::drift::OVERWRITES;
use super::holds::{check_for_relapse, end_of};
use super::situation::{Situation, without_plan};
use crate::ReindexReport;
use crate::attempt::Attempt;
use crate::condition::{Condition, Kind, NextCommit};
use crate::inputs::HeldBack;

/// Returns the step that finishes an interrupted command, if a plain sync would lack some of its options.
pub fn after_interruption(receipt: &Receipt, command: Command) -> Option<Step> {
    let repeated = receipt
        .guidance
        .requested
        .overrides
        .with_fate(AfterInterruption::Repeated);
    if receipt.writes.applied_part.is_none() || repeated == Overrides::default() {
        return None;
    }
    // A saved plan is stale after its first batch.
    let deployer = if command == Command::Rollback {
        Deployer::Rollback
    } else {
        Deployer::Sync
    };
    Some(
        SyncCommand::new(deployer, receipt.revision.as_ref()?, repeated)
            .step(Act, "use the same options to finish deploying"),
    )
}

/// Returns the rollback whose preview has shown no blocker.
pub fn after_preview(rollback: &Attempt) -> Option<Step> {
    Some(rollback.accepted()?.step(Decide, "roll back to"))
}

/// Returns the steps after a plan of the newest commit that no gate refuses, given the conditions of its cluster.
pub fn after_plan(receipt: &Receipt, conditions: &[Condition]) -> Vec<Step> {
    let situation = Situation::of(conditions);
    if situation.has(Kind::Locked) || situation.has(Kind::UnreadRecord) {
        return Vec::new();
    }
    // After a restore of ZooKeeper, the review of the plan stays the first step until this pause ends.
    if let Some(pause) = situation.pause_after_restore() {
        return vec![end_of(pause)];
    }

    let is_refused = receipt
        .preview
        .server_check
        .as_ref()
        .is_some_and(|check| check.refusal.is_some());
    // A sync fails on a file that it cannot decrypt.
    let lacks_key = receipt
        .plan
        .as_ref()
        .is_some_and(|plan| !plan.uncompared.is_empty());
    // With `repair` in the configuration, a sync also runs at the deployed commit.
    let is_routine_repair = receipt.guidance.requested.overrides == Overrides::default()
        && receipt.before.from.as_ref().and_then(ClusterVersion::revision) == receipt.revision;
    if !receipt.preview.is_undeployed || is_refused || lacks_key || is_routine_repair {
        return Vec::new();
    }

    let attempt = Attempt::of(receipt, Command::Plan);
    let Some(sync) = situation.sync_of(&attempt, "if the plan is as intended, deploy", "it") else {
        return without_plan(super::decision(conditions));
    };
    vec![Step { kind: Decide, ..sync }]
}

impl Situation<'_> {
    /// Names the commit that a plain sync deploys. A stage may release one that is older than the newest.
    pub(super) fn commit_to_deploy(&self) -> String {
        let released = self.conditions.iter().find_map(|condition| match condition {
            Condition::Released(commit) => Some(format!("{commit:.12}")),
            _ => None,
        });
        released.unwrap_or_else(|| "the newest commit".to_owned())
    }

    /// Returns the sync of a commit that no known gate refuses.
    pub(super) fn deployment(&self, next: &NextCommit) -> Option<Step> {
        if let Some(review) = self.review_after_restore() {
            return Some(review);
        }
        let is_held = [Kind::Stopped, Kind::StopDue, Kind::Pinned, Kind::GitDown]
            .into_iter()
            .any(|kind| self.has(kind));
        if self.failed.is_none() && (is_held || self.has(Kind::Applying)) {
            return None;
        }
        match &next.attempt {
            Some(attempt) if !self.may_fix(attempt) => None,
            // The plan names the change, before it offers the sync.
            _ if self.has(Kind::Reintroduced) => Some(check_for_relapse()),
            Some(attempt) if attempt.plan.is_some() && !attempt.is_of_other_branch && !is_held => {
                self.sync_of(attempt, "deploy", &self.commit_to_deploy())
            }
            _ => Some(Step::inspect("preview the next sync", Subject::Plan)),
        }
    }

    /// Returns the sync that a plan has shown, with its consequences; `None` if it would keep a failure.
    ///
    /// A sync with overrides, or during a pause, names its commit instead of `object`.
    fn sync_of(&self, planned: &Attempt, verb: &str, object: &str) -> Option<Step> {
        if !self.may_fix(planned) {
            return None;
        }
        let with_overrides = planned
            .requested
            .clone()
            .filter(|it| it.overrides != Overrides::default());
        let overwrites_unasked = with_overrides.is_none() && planned.plan.as_ref()?.destroys_other_data;
        let is_paused = self.has(Kind::SyncsPaused) || self.has(Kind::HostsPaused);
        let mut step = match with_overrides {
            Some(command) => command.step(Decide, verb),
            // A sync that names no commit would obey the pause.
            None if is_paused => planned.requested.clone()?.step(Decide, verb),
            None => plain_sync(&format!("{verb} {object}")),
        };

        if self.has(Kind::HostsHolding) {
            step = step.which("may have failed before the restore");
            step.kind = Decide;
        }
        if self.has(Kind::HostsPaused) {
            step = step.which("ends the pause of host deploys");
        }
        if self.has(Kind::SyncsPaused) {
            step = step.which("overrides the pause of automatic syncs");
        }
        if overwrites_unasked {
            step = step.which(OVERWRITES);
            step.kind = Decide;
        }
        Some(step)
    }

    /// Returns the step that finishes an interrupted sync or rollback of a commit.
    pub(super) fn completion(&self, commit: Option<&Revision>, deployer: Deployer) -> Step {
        let blocked = self.next_commit().filter(|next| {
            next.attempt
                .as_ref()
                .is_some_and(|attempt| attempt.has_obstacle() || attempt.is_of_other_branch)
        });
        let named = |commit, text| SyncCommand::new(deployer, commit, Overrides::default()).step(Act, text);
        match (commit, blocked) {
            (Some(commit), _) if deployer == Deployer::Rollback => named(commit, "finish the rollback to"),
            _ if self.has(Kind::GitDown) => Step::new(
                StepKind::Wait,
                "finish the sync once the repository can be fetched again",
            )
            .showing(Subject::Fetch),
            (Some(commit), Some(next)) if next.commit.as_ref() != Some(commit) => {
                named(commit, "finish the sync of")
            }
            (_, Some(_)) => Step::inspect("see why the sync cannot be finished", Subject::Plan),
            (_, None) => plain_sync("finish the sync"),
        }
    }

    /// Returns the step for a commit whose reload or verdict is due.
    pub(super) fn until_verdict(&self, kind: Kind) -> Option<Step> {
        let (wait, sync) = match kind {
            Kind::ReloadDelayed | Kind::Watching if self.has(Kind::SearchFails) => return None,
            Kind::ReloadDelayed => (
                "wait for a daemon or the next sync to retry the reload",
                "finish the reload for",
            ),
            Kind::Reloading => ("wait for the reload", "finish the reload for"),
            // The sync of the next commit replaces this one.
            _ if self.has(Kind::Behind) && self.has(Kind::NoDaemon) => return None,
            _ => (
                "wait for the verdict from a daemon or a sync",
                "get the verdict on",
            ),
        };
        Some(self.awaited(wait, sync))
    }

    /// Returns the step for the owed reindexes, unless Solr has yet to load the schema.
    pub(super) fn for_reindex(&self, owed: &[ReindexReport]) -> Option<Step> {
        if self.has(Kind::Reloading) || self.has(Kind::ReloadDelayed) {
            return None;
        }
        // A reindex empties the collection, which must not rest on an old count: it may be finished.
        if self.has(Kind::NoDaemon) {
            return Some(self.awaited(
                "wait for the next count",
                "count the old documents again, and see how to reindex them, with a sync of",
            ));
        }
        let has_old_documents = |it: &&ReindexReport| {
            it.is_count_recent && it.obstacle.is_none() && it.documents.is_some_and(|count| count.old > 0)
        };
        let names = Vec::from_iter(owed.iter().filter(has_old_documents).map(|it| &it.collection));
        if !names.is_empty() {
            let names = listed(&names, NAMED_MAX);
            return Some(Step::new(
                Decide,
                format!(
                    "reindex {} from your source data: {HOW_TO_REINDEX}",
                    printable(&names)
                ),
            ));
        }

        if owed.iter().any(|it| it.obstacle.is_some()) {
            return Some(Step::new(
                Decide,
                "remove the cause that keeps the reindex from ending",
            ));
        }
        Some(Step::new(
            StepKind::Wait,
            "wait until the daemon has counted the old documents",
        ))
    }

    /// Returns the steps for a commit whose check fails during its reindex.
    pub(super) fn for_refill(&self, collections: &str) -> Vec<Step> {
        if self.has(Kind::ReindexOwed) {
            return Vec::new();
        }
        let refill = Step::new(Decide, format!("index all documents of {collections} again"));
        [refill]
            .into_iter()
            .chain(self.until_verdict(Kind::Watching))
            .collect()
    }

    /// Returns the wait for a daemon's work, or the sync that does it if there is no daemon.
    pub(super) fn awaited(&self, wait: &str, sync: &str) -> Step {
        self.missing_daemon()
            .and_then(|daemon| daemon::continuation(daemon, sync))
            .unwrap_or_else(|| Step::new(StepKind::Wait, wait))
    }
}

/// Returns the sync of the newest commit. It passes every gate, and naming the commit would need a higher role.
fn plain_sync(text: &str) -> Step {
    Step::new(Act, text).running(Action::Sync(SyncBody::default()))
}

pub(super) fn for_failing_fetch(failure: &GitFailure) -> Step {
    let step = match &failure.fix {
        Some(fix) => Step::new(Decide, format!("{fix}; then fetch again")),
        None => Step::new(StepKind::Wait, "fetch again once git is reachable"),
    };
    step.showing(Subject::Fetch)
}

pub(super) fn held_back(HeldBack { commit, wait, .. }: &HeldBack) -> Step {
    match wait {
        Wait::Approval { stage } => safe_steps::approve(stage, commit),
        Wait::Rejected(_) => push_fix(),
        _ => Step::new(StepKind::Wait, "wait until the stage admits")
            .of(commit)
            .showing(Subject::Progress(commit.clone())),
    }
}
