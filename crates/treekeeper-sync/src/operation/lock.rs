//! Step 5: the cluster lock, and the repetition of the gates once no other client can pass them.

use std::mem::take;

use treekeeper_model::cluster::{ClusterReading, LockStyle, OWN_PATH};
use treekeeper_model::code::Code;
use treekeeper_model::remedy::{Inspect, Retry};
use treekeeper_model::{DataVersion, Failure, ZnodePath};

use super::evaluate::{self, Evaluated, Subject};
use super::progress::Progress;
use super::read::Reading;
use super::run::{End, Run, Setback};
use super::{Depth, Event, LockAnswer, Op, OpFault, Outcome, Scope, Timestamp, fetch, gates};

/// The cluster lock.
#[derive(Default)]
pub struct Lock {
    /// The znodes that every transaction checks.
    pub candidates: Vec<ZnodePath>,
    pub is_lost: bool,
    pub requested_at: Timestamp,
    /// The same time by the server's clock, in milliseconds since 1970.
    pub since_ms: i64,
    /// A reading that a barrier has made under the lock, and that the next attempt need not repeat.
    pub barrier_reading: Option<ClusterReading>,
}

impl Lock {
    /// Notes that the lock was lost, and returns the end of the operation.
    pub(crate) fn lose(&mut self, progress: &Progress<'_>) -> End {
        self.is_lost = true;
        let failure = Failure::new("the cluster lock was lost while the plan was being applied");
        let failure = failure.with_code(Code::LOCK_LOST);
        End::Failed(match progress.batches {
            None => failure.with_remedy(Retry::WithTheLock),
            Some(_) => failure.with_remedy(Inspect::LockHolder),
        })
    }

    /// Returns whether a transaction was rejected by its fence, which is its first operations.
    pub(crate) fn has_failed_fence(&self, operation: usize, cause: &OpFault) -> bool {
        operation < self.candidates.len() && matches!(cause, OpFault::NoNode | OpFault::BadVersion)
    }

    /// Deletes the candidates in reverse order, so that the lock is free when the last transaction is applied.
    pub(crate) fn release_ops(&self) -> Vec<Op> {
        self.candidates
            .iter()
            .rev()
            .map(|path| Op::Delete(path.clone(), DataVersion(0)))
            .collect()
    }
}

/// Creates the znodes that a sync needs, and takes the lock.
pub async fn acquire(run: &mut Run<'_>, reading: &Reading<'_>, subject: &Subject<'_>) -> Result<Lock, End> {
    if let Subject::Commit(commit) = subject {
        prepare(run, reading).await?;
        if let Some(digest) = &commit.digest {
            // From here on the operation mostly waits for the servers.
            run.shell.precompute(digest.clone());
        }
    }

    // A sync that changes the lock style must also exclude clients that still use the previous style.
    let policy = &reading.policy;
    let changes_style = policy.overrides.adopt
        && reading
            .cluster
            .known_state()
            .is_some_and(|state| state.lock != policy.lock);
    let style = changes_style.then_some(LockStyle::Both);

    // The tree can be read together with the state, unless it is cached or not needed.
    let prefetch = match subject.deployment(reading) {
        Some(deployment) if run.cache.is_none() && !deployment.versions.only_notes() => {
            deployment.read_scope()
        }
        _ => Scope::default(),
    };

    let requested_at = run.shell.now();
    match run
        .shell
        .online()?
        .acquire_lock(reading.operation.context.lock_wait, style, prefetch)
        .await?
    {
        LockAnswer::Held { candidates, since_ms } => Ok(Lock {
            candidates,
            is_lost: false,
            requested_at,
            since_ms,
            barrier_reading: None,
        }),
        LockAnswer::Busy(holder) => {
            run.shell.log(Event::LockHeld);
            Err(End::with(Outcome::LockHeld(holder)))
        }
    }
}

/// Reads the cluster under the lock, and runs every gate again.
pub(crate) async fn repeat_gates(
    run: &mut Run<'_>,
    reading: &mut Reading<'_>,
    subject: &mut Subject<'_>,
    lock: &mut Lock,
    progress: &mut Progress<'_>,
) -> Result<(), Setback> {
    let depth = match subject {
        Subject::Commit(_) => reading.hosts_depth(),
        // An edit is numbered in the history, and needs no permission to read it.
        Subject::Edit(_) => Depth::Permitted,
    };
    let cluster = match lock.barrier_reading.take() {
        Some(cluster) => cluster,
        None => run.shell.read_cluster(depth).await?,
    };
    reading.update(run, cluster)?;
    let Subject::Commit(commit) = subject else {
        return Ok(gates::check_edit(reading)?);
    };

    if progress.batches.is_some() && !reading.marker_stands() {
        let failure = Failure::new(
            "another client changed the cluster version or state while the batches were being applied",
        );
        return Err(End::Failed(failure.with_code(Code::PLAN_STALE).with_remedy(Inspect::Cluster)).into());
    }
    if reading.cluster.own_nodes().is_none() {
        // `/hosts` or the state was deleted meanwhile.
        progress.count_conflict(OWN_PATH)?;
        prepare(run, reading).await?;
        return Err(Setback::Replan);
    }
    run.receipt.writes.follows_interruption |=
        reading.cluster.state.is_applying() && progress.batches.is_none();

    // Another syncer may have deployed this commit while we waited for the lock. A commit with the deployed tree, or a
    // new branch, must still be noted in the state.
    let versions = commit.deployment(reading).versions;
    run.receipt.stays_at = versions.stays_at();
    let needs_no_note = (run.receipt.stays_at.is_none() || versions.is_noted()) && !versions.changes_branch();
    if versions.is_finished() && needs_no_note && !versions.compares_at_equal_version() {
        return Err(End::with(Outcome::InSync).into());
    }

    relate_again(run, reading, commit).await?;
    progress.note_branch(&commit.deployment(reading).versions);
    Ok(gates::check_commit(run, reading, commit)?)
}

/// Updates the commit's relation, in case another syncer has deployed a different commit meanwhile.
async fn relate_again(
    run: &mut Run<'_>,
    reading: &mut Reading<'_>,
    commit: &mut Evaluated,
) -> Result<(), Setback> {
    let target = &mut commit.resolved.target;
    let Some(deployed) = reading.cluster.deployed() else {
        target.relation = None;
        return Ok(());
    };
    if target
        .relation
        .as_ref()
        .is_some_and(|(_, known)| *known == deployed)
    {
        return Ok(());
    }

    let relation = fetch::relate(run, reading, &deployed, &target.revision).await?;
    let mut refetches = commit.resolved.refetches;
    if !fetch::may_be_outdated(relation, &reading.operation.options) || refetches.under_lock {
        target.relation = Some((relation, deployed));
        return Ok(());
    }

    // We have not seen that commit: repeat steps 2 to 4, with the lock held.
    refetches.under_lock = true;
    let resolved = fetch::resolve(run, reading, refetches).await?;
    *commit = evaluate::read_files(run, reading, resolved, take(&mut commit.earlier)).await?;
    gates::check_hosts(run, reading, commit).await?;
    prepare(run, reading).await?;
    Err(Setback::Replan)
}

async fn prepare(run: &mut Run<'_>, reading: &Reading<'_>) -> Result<(), End> {
    let absent = reading.absent_nodes(run.shell.now());
    if absent.hosts.is_some() || absent.state.is_some() {
        run.shell.online()?.prepare(absent).await?;
    }
    Ok(())
}
