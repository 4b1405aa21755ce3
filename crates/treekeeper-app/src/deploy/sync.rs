//! Builds the jobs that compare or deploy a commit: syncs, plans, saved plans, drift checks and heals.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_controller::admission::{Clearance, SyncRequest};
use treekeeper_engine::Job;
use treekeeper_model::{Bump, Intent, OnDrift, Revision, ZnodePath};
use treekeeper_plan::DriftFingerprint;
use treekeeper_plan::saved::SavedPlan;
use treekeeper_plan::snapshot::Snapshot;
use treekeeper_status::drift::Compared;
use treekeeper_sync::action::{Override, Overrides};
use treekeeper_sync::gate::Automatic;
use treekeeper_sync::operation::{CommitChoice, Mode, Operation, SyncOptions};

use super::syncer::Syncer;
use crate::repository::Repository;
use crate::repository::memory::GenerationRecord;

/// Returns the job that syncs, rolls back, applies a saved plan, or only plans.
pub fn sync(syncer: &Syncer, repository: &Repository, request: &SyncRequest, clearance: &Clearance) -> Job {
    if let Some(saved) = &request.saved {
        return apply(syncer, repository, saved, request, clearance);
    }
    let operation = operation(syncer, repository, request, clearance);
    // Reuse the fetch that a command began while it was connecting.
    let mut source = repository
        .source(clearance.revision.as_deref())
        .continuing(repository.take_fetch());
    // Unless the operator named a commit, it comes from the branch, even if a stage chose it.
    if request.revision.is_none() {
        source = source.of_branch();
    }

    syncer.job(
        if request.check {
            operation.with_server_check()
        } else {
            operation
        },
        Some(
            if clearance.is_fetched && clearance.revision.as_deref().and_then(Revision::parse).is_some() {
                // A commit id cannot move, so no fetch is needed if the mirror has it.
                source.mirror_first()
            } else if request.intent == Intent::Rollback {
                // A rollback must work from the mirror while the git server is down.
                source.with_optional_fetch()
            } else {
                source
            },
        ),
    )
}

/// Returns the job that plans the deployed commit again, or only the subtree `within`. The changes of that plan are the
/// drift. If a sync overtakes the job, it compares the new commit, which its receipt names.
pub fn drift(
    syncer: &Syncer,
    repository: &Repository,
    deployed: &Compared,
    within: Option<ZnodePath>,
) -> Job {
    again(syncer, repository, deployed, Mode::Plan, |options| {
        options.within = within;
        options.is_comparison = true;
        options.wanted = CommitChoice::Deployed;
    })
}

/// Returns the job that compares the live tree, or the subtree `within`, with a commit that is not deployed.
pub fn comparison(
    syncer: &Syncer,
    repository: &Repository,
    commit: &Compared,
    within: Option<ZnodePath>,
) -> Job {
    again(syncer, repository, commit, Mode::Plan, |options| {
        options.within = within;
        options.is_comparison = true;
    })
}

/// Returns the job that reverts exactly this drift to the deployed commit.
pub(crate) fn heal(
    syncer: &Syncer,
    repository: &Repository,
    deployed: &Compared,
    reverts: BTreeSet<DriftFingerprint>,
    automatic: Option<Automatic>,
    mode: Mode,
) -> Job {
    again(syncer, repository, deployed, mode, |options| {
        options.policy.intent = Intent::Repair;
        options.reverts = Some(reverts);
        options.admission.automatic = automatic;
    })
}

/// Returns a job that compares the tree with the deployed commit, or applies that commit again.
fn again(
    syncer: &Syncer,
    repository: &Repository,
    deployed: &Compared,
    mode: Mode,
    adjust: impl FnOnce(&mut SyncOptions),
) -> Job {
    let request = SyncRequest {
        mode,
        revision: Some(deployed.source.as_str().to_owned()),
        overrides: Overrides::from_iter([Override::OnDrift(OnDrift::Overwrite)]),
        ..SyncRequest::default()
    };
    let mut options = options(syncer, repository, &request, &Clearance::ungated(&request));
    adjust(&mut options);
    if deployed.source != deployed.revision {
        // The files come from a later commit with the same tree. A heal must not move the version of the
        // hosts to that commit.
        options.bump = Bump::Tree;
    }

    let mut repository = repository.clone();
    // Read the commit with the settings of the sync that deployed it, which may differ from this machine's.
    if let Some(meaning) = &deployed.meaning {
        repository = repository.at(&meaning.path);
        options.path.clone_from(&meaning.path);
        options.rules.overlay = meaning.overlay;
        options.rules.mounts.clone_from(&meaning.mounts);
    }

    let context = syncer.context();
    syncer.job(
        Operation::sync(options, context),
        Some(repository.source(request.revision.as_deref()).with_quick_fetch()),
    )
}

/// Returns the job that applies exactly a saved plan or nothing. The plan's revision overrides that of `request`.
fn apply(
    syncer: &Syncer,
    repository: &Repository,
    saved: &Arc<SavedPlan>,
    request: &SyncRequest,
    clearance: &Clearance,
) -> Job {
    let mut source = repository.source(Some(saved.revision.as_str())).mirror_first();
    if repository.branch().is_some() {
        source = source.of_branch();
    }

    let mut options = options(syncer, repository, request, clearance);
    // A mode that keeps drift has shaped the saved operations, so it cannot be replaced: a stricter machine can
    // only refuse their conflicts. The other modes plan the whole tree, so the request or a configured `refuse`
    // can override them. The saved mode already includes the repository's setting.
    options.refuses_conflicts =
        saved.options.on_drift == OnDrift::Keep && options.on_drift > Some(OnDrift::Keep);
    options.on_drift = Some(match (saved.options.on_drift, request.overrides.on_drift) {
        (saved, _) if saved.keeps() => saved,
        (_, Some(requested)) => requested,
        (_, None) if options.on_drift == Some(OnDrift::Refuse) => OnDrift::Refuse,
        (saved, None) => saved,
    });
    let context = syncer.context();
    syncer.job(
        Operation::apply(Arc::clone(saved), options, context),
        Some(source),
    )
}

/// Plans against a snapshot, without ZooKeeper.
pub(crate) fn plan_against(
    syncer: &Syncer,
    repository: &Repository,
    snapshot: &Snapshot,
    request: &SyncRequest,
) -> Job {
    syncer.job(
        operation(syncer, repository, request, &Clearance::ungated(request))
            .under(snapshot.redaction.clone())
            .assuming_indexes(request.check),
        Some(repository.source(request.revision.as_deref())),
    )
}

fn operation(
    syncer: &Syncer,
    repository: &Repository,
    request: &SyncRequest,
    clearance: &Clearance,
) -> Operation {
    let mut context = syncer.context();
    context.lock_wait = context.lock_wait.max(request.lock_wait_min);
    Operation::sync(options(syncer, repository, request, clearance), context)
}

fn options(
    syncer: &Syncer,
    repository: &Repository,
    request: &SyncRequest,
    clearance: &Clearance,
) -> SyncOptions {
    SyncOptions {
        path: repository.path().to_owned(),
        lacks_history: repository.lacks_history(),
        was_synced: syncer.memory.as_ref().is_some_and(GenerationRecord::was_synced),
        ..syncer.policy.options(request, clearance)
    }
}
