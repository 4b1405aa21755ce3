//! Step 2: the commit to deploy, and its relation to the deployed one.

mod source;
pub(crate) mod versions;

use treekeeper_model::code::Code;
use treekeeper_model::remedy::FileRemedy;
use treekeeper_model::{Failure, Intent, Relation, Revision};

use self::versions::Versions;
use super::read::Reading;
use super::read::unusable::unusable_hosts;
use super::run::{End, Run};
use super::{CommitChoice, Event, Fetched, KnownCommits, Mode, Outcome, Scope, SyncOptions};
use crate::gate::Target;

/// The commit to deploy.
pub struct Resolved {
    pub target: Target,
    /// The directory of the commit's files, if they have moved since.
    former_path: Option<String>,
    pub refetches: Refetches,
}

/// The fetches that were repeated because another syncer was faster; each is repeated only once.
#[derive(Clone, Copy, Default)]
pub struct Refetches {
    after_fetch: bool,
    pub under_lock: bool,
}

impl Resolved {
    /// Returns the commit beside the versions in a cluster.
    pub(crate) fn versions<'a>(&'a self, reading: &'a Reading<'_>) -> Versions<'a> {
        Versions {
            options: &reading.operation.options,
            policy: &reading.policy,
            cluster: &reading.cluster,
            target: &self.target,
            former_path: self.former_path.as_deref(),
            digest: None,
            reencrypts: None,
            allowances: &[],
        }
    }
}

/// Fetches the commit, and ends the sync if it is deployed already.
pub(crate) async fn resolve(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    mut refetches: Refetches,
) -> Result<Resolved, End> {
    let options = &reading.operation.options;
    let resolved = loop {
        let mut resolved = fetch(run, reading, refetches).await?;
        let Some(deployed) = reading.cluster.deployed() else {
            break resolved;
        };
        if options.lacks_history {
            run.receipt.warn_once(format!(
                "this clone is shallow or partial, so the files were not checked against the history of the \
                 deployed commit {deployed:.12}, and drift can appear as changes; check out with \
                 `fetch-depth: 0` and no filter"
            ));
            break resolved;
        }

        let relation = relate(run, reading, &deployed, &resolved.target.revision).await?;
        if !may_be_outdated(relation, options) || refetches.after_fetch {
            resolved.target.relation = Some((relation, deployed));
            break resolved;
        }
        refetches.after_fetch = true;
    };
    if options.mode == Mode::Plan {
        return Ok(resolved);
    }

    let version = reading
        .cluster
        .version()
        .map_err(|fault| End::Failed(unusable_hosts(&reading.cluster, &fault)))?;
    run.shell.log(Event::VcsVersion(resolved.target.revision.clone()));
    run.shell.log(Event::ZkVersion(version));

    let versions = resolved.versions(reading);
    if versions.is_already_deployed() && !versions.changes_branch() {
        run.receipt.stays_at = versions.stays_at();
        return Err(End::with(Outcome::InSync));
    }
    Ok(resolved)
}

/// Returns the relation of the target to the deployed commit.
pub(crate) async fn relate(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    deployed: &Revision,
    target: &Revision,
) -> Result<Relation, End> {
    if deployed == target {
        return Ok(Relation::Same);
    }
    let is_forward = |relation| matches!(relation, Relation::Same | Relation::Forward);
    let relation = run.shell.relate(deployed.clone(), target.clone()).await?;
    if is_forward(relation) || reading.policy.intent == Intent::Rollback {
        return Ok(relation);
    }

    // A later commit may have been synced without changing the tree or `/hosts`. Its descendants go forward, also if
    // a force push has removed the deployed commit.
    if let Some(seen) = reading.cluster.current()
        && seen != *deployed
        && is_forward(run.shell.relate(seen, target.clone()).await?)
    {
        return Ok(Relation::Forward);
    }
    Ok(relation)
}

/// Returns whether another syncer may have deployed a commit that is newer than the fetch.
pub(crate) fn may_be_outdated(relation: Relation, options: &SyncOptions) -> bool {
    matches!(relation, Relation::Backward | Relation::Unknown) && options.wanted == CommitChoice::Newest
}

/// Returns the commit that the live tree is compared with. A sync may have begun since the caller read the cluster.
fn compared_commit(reading: &Reading<'_>) -> Result<Revision, End> {
    let unavailable = |why: &str| {
        let message = format!("cannot compare the live tree with a commit: {why}");
        End::Failed(Failure::new(message).with_code(Code::NOTHING_TO_COMPARE))
    };
    let cluster = &reading.cluster;
    if cluster.state.is_applying() {
        return Err(unavailable("a sync is incomplete"));
    }
    let meaning = reading.operation.options.meaning();
    if cluster
        .known_state()
        .is_some_and(|state| state.other_meaning(&meaning).is_some())
    {
        return Err(unavailable("a sync has changed how the files are read"));
    }
    cluster
        .compared_commit()
        .ok_or_else(|| unavailable("no commit is deployed"))
}

async fn fetch(run: &mut Run<'_>, reading: &Reading<'_>, refetches: Refetches) -> Result<Resolved, End> {
    let options = &reading.operation.options;
    // A plan always reads the tree; a dry run reads it only if the versions differ.
    let prefetch = match options.mode {
        Mode::Plan => reading.prefetch_scope(run),
        Mode::DryRun | Mode::Apply => Scope::default(),
    };
    let mut known = KnownCommits::of(&reading.cluster);
    if options.wanted == CommitChoice::Deployed {
        known.chosen = Some(compared_commit(reading)?);
    }
    let Fetched {
        revision,
        mut repository,
        branch,
    } = run.shell.fetch(known, prefetch).await?;

    // A repository is identified by its root commit, which a shallow clone lacks, so trust the state.
    if options.lacks_history
        && let Some(recorded) = reading
            .cluster
            .known_state()
            .and_then(|state| state.repository.clone())
    {
        repository = recorded;
    }

    run.receipt.revision = Some(revision.clone());
    run.receipt.fetched.branch = branch.as_ref().map(|branch| branch.name.clone());
    let target = Target {
        revision,
        repository,
        meaning: options.meaning(),
        relation: None,
        branch,
    };
    let mut resolved = Resolved {
        target,
        former_path: None,
        refetches,
    };

    run.receipt.fetched.is_of_other_branch = resolved.versions(reading).changes_branch();
    // If the files have moved since this commit was deployed, they are read from their old directory.
    resolved.former_path = resolved.versions(reading).find_former_path();
    if let Some(fault) = &options.admission.history_fault {
        run.receipt.warn_once(format!(
            "the rollback cannot use the directories and backups of earlier syncs: {fault}"
        ));
    }

    let ours = &resolved.target.repository;
    if let Some(saved) = &reading.operation.saved
        && saved.repository != *ours
    {
        let message = format!(
            "the plan was created from another repository (root commit {:.12}; this repository has \
             {ours:.12})",
            saved.repository
        );
        return Err(End::Failed(
            Failure::new(message)
                .with_code(Code::OTHER_REPOSITORY)
                .with_remedy(FileRemedy::OtherRepository),
        ));
    }
    Ok(resolved)
}
