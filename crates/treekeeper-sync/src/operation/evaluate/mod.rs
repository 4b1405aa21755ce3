//! Step 3: the desired tree of the commit.

pub(crate) mod earlier;
mod encrypted;
mod roots;

use std::sync::Arc;

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::history::{Entry, HISTORY_MAX};
use treekeeper_model::{Bump, DesiredTree, Intent};
use treekeeper_plan::TreeDigest;
use treekeeper_secrets::Redaction;

use self::earlier::EarlierCommits;
use super::fetch::Resolved;
use super::fetch::versions::Versions;
use super::read::Reading;
use super::run::{End, Run};
use super::{CommitFiles, Context, EditOptions, Mode, Outcome, SyncOptions, ValidFiles};
use crate::gate::{Policy, Recurrence, Target, UndoneChange};

/// The source of an operation's changes.
pub enum Subject<'a> {
    Commit(Box<Evaluated>),
    Edit(&'a EditOptions),
}

/// A commit whose files are valid.
pub struct Evaluated {
    pub resolved: Resolved,
    files: ValidFiles,
    /// See [`Versions::digest`].
    pub digest: Option<TreeDigest>,
    /// See [`Versions::reencrypts`].
    reencrypts: Option<String>,
    pub earlier: EarlierCommits,
    /// The failed changes that the commit brings back.
    recurrences: Vec<Recurrence>,
    /// The same for the last rollback, if no failure has caused it. It is no gate.
    rollback_recurrence: Option<Recurrence>,
}

/// A read-only view of an evaluated commit and the cluster that is to get it.
#[derive(Clone, Copy)]
pub struct Deployment<'a> {
    pub options: &'a SyncOptions,
    pub context: &'a Context,
    pub policy: &'a Policy,
    pub redaction: Option<&'a Redaction>,
    pub cluster: &'a ClusterReading,
    pub target: &'a Target,
    pub versions: Versions<'a>,
    pub files: &'a ValidFiles,
    pub desired: &'a Arc<DesiredTree>,
    pub earlier: &'a EarlierCommits,
    pub recurrences: &'a [Recurrence],
    pub rollback_recurrence: Option<&'a Recurrence>,
}

/// Reads and checks the files of the commit.
pub(crate) async fn read_files(
    run: &mut Run<'_>,
    reading: &Reading<'_>,
    resolved: Resolved,
    earlier: EarlierCommits,
) -> Result<Evaluated, End> {
    let options = &reading.operation.options;
    let request = resolved
        .versions(reading)
        .files_request(resolved.target.revision.clone(), reading.prefetch_scope(run));
    let files = run
        .shell
        .read_files(request)
        .await?
        .map_err(|diagnostics| End::with(Outcome::Invalid(diagnostics)))?;

    run.receipt.files = CommitFiles {
        roots: Arc::clone(&files.desired.roots),
        sources: Arc::clone(&files.names),
        mounts: Arc::clone(&files.mounts),
        has_configset: reading.operation.context.follow_ups.reloads_solr && has_configset(&files.desired),
    };
    for mounted in files.desired.mounted.iter() {
        run.receipt.warn_all(mounted.warnings.left_out.iter().cloned());
    }

    let needs_digest = options.mode == Mode::Apply || options.bump == Bump::Tree;
    let mut commit = Evaluated {
        resolved,
        digest: needs_digest.then(|| TreeDigest::of(&files.desired)),
        files,
        reencrypts: None,
        recurrences: Vec::new(),
        rollback_recurrence: None,
        earlier,
    };
    let deployment = commit.deployment(reading);
    if let Some(failure) = deployment
        .defines_hosts()
        .or_else(|| deployment.owns_run_time_data(&mut run.receipt))
        .or_else(|| deployment.lacks_tree_files())
        .or_else(|| deployment.lacks_plaintext(&mut run.receipt))
    {
        return Err(End::Failed(failure));
    }

    commit.reencrypts = encrypted::reencrypted_digest(run, reading, &mut commit).await?;
    for change in &options.admission.undone {
        let recurrence = commit.recurrence_of(change, run, reading).await?;
        commit.recurrences.extend(recurrence);
    }
    if let Some(change) = commit.deployment(reading).change_undone_by_hand() {
        commit.rollback_recurrence = commit.recurrence_of(&change, run, reading).await?;
    }
    Ok(commit)
}

fn has_configset(DesiredTree { tree, .. }: &DesiredTree) -> bool {
    tree.walk()
        .any(|id| tree.name(id) == "configs" && tree.children(id).next().is_some())
}

impl Deployment<'_> {
    /// Returns whether this is a rollback to a commit that the cluster has had, or may have had before its history.
    pub(crate) fn returns_to_deployed(&self) -> bool {
        let admission = &self.options.admission;
        let target = self.target.revision.as_str();
        let names_target = |entry: &Entry| entry.commit == target || entry.from.as_deref() == Some(target);
        let is_partial = admission.history_fault.is_some() || admission.history.len() >= HISTORY_MAX;
        let is_current = self.cluster.current().as_ref() == Some(&self.target.revision);
        self.policy.intent == Intent::Rollback
            && (is_partial
                || is_current
                || admission.undoes.is_some()
                || admission.history.iter().any(names_target))
    }

    /// Returns whether the plan is against the base of a pull request instead of a cluster.
    pub(crate) fn is_against_base(&self) -> bool {
        self.redaction.is_some_and(Redaction::is_none)
    }
}

impl Subject<'_> {
    /// Returns the deployment, unless this is an edit.
    pub fn deployment<'a>(&'a self, reading: &'a Reading<'_>) -> Option<Deployment<'a>> {
        match self {
            Subject::Commit(commit) => Some(commit.deployment(reading)),
            Subject::Edit(_) => None,
        }
    }
}

impl Evaluated {
    /// Compares the commit with a change that was rolled back, if the commits of that change can be read.
    async fn recurrence_of(
        &mut self,
        change: &UndoneChange,
        run: &mut Run<'_>,
        reading: &Reading<'_>,
    ) -> Result<Option<Recurrence>, End> {
        while let Some(unread) = self
            .deployment(reading)
            .first_unread([change.since.clone(), change.failed.clone()])
        {
            self.read_earlier(run, reading, unread).await?;
        }

        let deployment = self.deployment(reading);
        let trees = deployment
            .tree_of(&change.since)
            .zip(deployment.tree_of(&change.failed));
        Ok(trees.and_then(|(since, failed)| change.recurrence(since, failed, deployment.desired)))
    }

    /// Returns the deployment of this commit to a cluster.
    pub fn deployment<'a>(&'a self, reading: &'a Reading<'_>) -> Deployment<'a> {
        Deployment {
            options: &reading.operation.options,
            context: &reading.operation.context,
            policy: &reading.policy,
            redaction: reading.operation.redaction.as_ref(),
            cluster: &reading.cluster,
            target: &self.resolved.target,
            versions: Versions {
                digest: self.digest.as_ref(),
                reencrypts: self.reencrypts.as_deref(),
                allowances: &self.files.desired.allowances,
                ..self.resolved.versions(reading)
            },
            files: &self.files,
            desired: &self.files.desired,
            earlier: &self.earlier,
            recurrences: &self.recurrences,
            rollback_recurrence: self.rollback_recurrence.as_ref(),
        }
    }
}
