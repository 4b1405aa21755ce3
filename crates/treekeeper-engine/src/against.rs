//! Drives a plan without ZooKeeper: a snapshot answers the operation's requests.

use std::future::ready;
use std::sync::Arc;

use futures_util::FutureExt;
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::{Failure, LiveTree, Relation, Revision, ZnodePath, phrase};
use treekeeper_plan::snapshot::Snapshot;
use treekeeper_plan::{Change, Plan};
use treekeeper_sources::Rules;
use treekeeper_sync::operation::{
    Depth, Evaluation, Event, Fetched, FilesRequest, KnownCommits, OnlineShell, Pending, Receipt, Scope,
    Shell, Timestamp,
};

use super::annotate::annotate;
use super::{Job, RepositorySource, no_repository};

/// Runs a read-only job to completion, passing each event to `on_event` as it happens.
pub fn run_against(job: Job, snapshot: &Snapshot, on_event: &mut dyn FnMut(&Event)) -> Receipt {
    let mut shell = Offline {
        snapshot,
        repository: job.repository,
        on_event,
        rules: Arc::default(),
    };
    let receipt = job.operation.run(&mut shell, &mut None).now_or_never();
    let mut receipt = receipt.unwrap_or_else(|| unreachable!("every answer is ready at once"));

    if let Some(repository) = &mut shell.repository {
        if let Some(plan) = &mut receipt.plan {
            show_deployed_values(Arc::make_mut(plan), snapshot, repository, &shell.rules);
        }
        // Git knows where missing files were moved, and which added files no mount covers.
        annotate(&mut receipt, repository, &shell.rules);
    }
    receipt
}

/// A shell that answers from a snapshot and git.
struct Offline<'a> {
    snapshot: &'a Snapshot,
    repository: Option<RepositorySource>,
    on_event: &'a mut dyn FnMut(&Event),
    /// The rules of the last commit that was read, with which the deployed one is read at the end.
    rules: Arc<Rules>,
}

impl Offline<'_> {
    fn git(&mut self) -> Result<&mut RepositorySource, Failure> {
        self.repository.as_mut().ok_or_else(no_repository)
    }
}

impl Shell for Offline<'_> {
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }

    fn log(&mut self, event: Event) {
        (self.on_event)(&event);
    }

    fn read_cluster(&mut self, _: Depth) -> Pending<'_, ClusterReading> {
        answer(Ok(self.snapshot.cluster.clone()))
    }

    fn fetch(&mut self, known: KnownCommits, _: Scope) -> Pending<'_, Fetched> {
        answer(self.git().and_then(|git| git.fetch_target(&known)))
    }

    fn relate(&mut self, deployed: Revision, target: Revision) -> Pending<'_, Relation> {
        answer(self.git().and_then(|git| git.relation(&deployed, &target)))
    }

    fn list_between(
        &mut self,
        deployed: Revision,
        target: Revision,
        commits_max: usize,
    ) -> Pending<'_, Vec<Revision>> {
        answer(
            self.git()
                .and_then(|git| git.between(&deployed, &target, commits_max)),
        )
    }

    fn first_parent(&mut self, commit: Revision) -> Pending<'_, Option<Revision>> {
        answer(self.git().and_then(|git| git.first_parent(&commit)))
    }

    fn edited_files(&mut self, old: Revision, new: Revision) -> Pending<'_, Option<Vec<String>>> {
        answer(self.git().and_then(|git| git.edited_files(&old, &new)))
    }

    fn read_files(&mut self, request: FilesRequest) -> Pending<'_, Evaluation> {
        self.rules = Arc::clone(&request.rules);
        let rules = if request.was_deployed {
            Arc::new(request.rules.without_write_limits())
        } else {
            request.rules
        };
        answer(
            self.git().and_then(|git| {
                git.read_desired_at(request.path, &request.revision, &rules, &Arc::default())
            }),
        )
    }

    fn observe(&mut self, scope: Scope) -> Pending<'_, LiveTree> {
        answer(
            self.snapshot
                .observe(&scope.subtrees, &scope.nodes)
                .map_err(|lacking| not_in_snapshot(&lacking)),
        )
    }

    fn online(&mut self) -> Result<&mut dyn OnlineShell, Failure> {
        Err(Failure::new("a snapshot can be used only to plan"))
    }
}

fn answer<'a, T: 'a>(result: Result<T, Failure>) -> Pending<'a, T> {
    Box::pin(ready(result))
}

fn not_in_snapshot(lacking: &ZnodePath) -> Failure {
    let shown = treekeeper_model::printable(lacking.as_str()).into_owned();
    Failure::new(format!(
        "{shown} exists in the cluster and in the commit but is missing from the snapshot"
    ))
    .with_code(Code::SNAPSHOT_LACKS)
    .with_hint(phrase!(
        "create a snapshot that includes the znode: `treekeeper export --snapshot FILE {}`",
        lacking.as_str()
    ))
}

/// Replaces the snapshot's hashes in the plan with the original values, where these match the deployed commit.
///
/// If the deployed commit can't be read, the hashes remain.
fn show_deployed_values(
    plan: &mut Plan,
    snapshot: &Snapshot,
    repository: &mut RepositorySource,
    rules: &Arc<Rules>,
) {
    let has_sets = plan
        .changes
        .iter()
        .any(|change| matches!(change, Change::Set { .. }));
    if !has_sets {
        return;
    }
    let Some(deployed) = snapshot.cluster.deployed() else {
        return;
    };

    let read = repository.read_desired(&deployed, rules, &Arc::default());
    let Ok(Ok(files)) = read else {
        return;
    };
    let desired = files.desired;

    for change in &mut plan.changes {
        if let Change::Set { path, old, .. } = change
            && let Some(id) = desired.tree.find(path)
        {
            // A property whose hash matches the deployed value gets that value back.
            *old = snapshot
                .redaction
                .beside(old, &desired.tree.content(id).data)
                .into();
        }
    }
}
