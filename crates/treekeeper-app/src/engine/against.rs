//! Drives a plan without ZooKeeper: a snapshot answers the operation's requests.

use std::sync::Arc;

use treekeeper_core::code::Code;
use treekeeper_core::layer::Rules;
use treekeeper_core::model::phrase;
use treekeeper_core::operation::{Answer, Event, Failure, Receipt, Request, Timestamp};
use treekeeper_core::plan::{Change, Plan};
use treekeeper_core::snapshot::Snapshot;

use super::annotate::annotate;
use super::{Job, RepositorySource, no_repository};

/// Runs a read-only job to completion, passing each event to `on_event` as it happens.
pub fn run_against(job: Job, snapshot: &Snapshot, on_event: &mut dyn FnMut(&Event)) -> Receipt {
    let Job {
        mut operation,
        mut repository,
        ..
    } = job;

    let mut answer = Answer::Done;
    let mut rules_read = Arc::default();
    loop {
        let request = operation.next(answer, Timestamp::now());
        operation.take_events().iter().for_each(&mut *on_event);
        answer = match request {
            Request::Done(mut receipt) => {
                if let (Some(plan), Some(repository)) = (&mut receipt.plan, &mut repository) {
                    show_deployed_values(Arc::make_mut(plan), snapshot, repository, &rules_read);
                }
                // Git knows where missing files were moved, and which added files no mount covers.
                if let Some(Ok(mirror)) = repository.as_mut().map(RepositorySource::mirror) {
                    annotate(&mut receipt, mirror);
                }
                return *receipt;
            }
            Request::ReadFiles { ref rules, .. } => {
                // The deployed commit is read with the same rules at the end.
                rules_read = Arc::clone(rules);
                perform(&request, snapshot, repository.as_mut()).unwrap_or_else(Answer::Failed)
            }
            request => perform(&request, snapshot, repository.as_mut()).unwrap_or_else(Answer::Failed),
        };
    }
}

/// Answers a request from the snapshot and git; fails for a request that needs a server.
fn perform(
    request: &Request,
    snapshot: &Snapshot,
    repository: Option<&mut RepositorySource>,
) -> Result<Answer, Failure> {
    let git = || repository.ok_or_else(no_repository);
    Ok(match request {
        Request::ReadCluster(_) => Answer::Cluster(snapshot.cluster.clone()),
        Request::Fetch { known, .. } => git()?.fetch_target(known)?,
        Request::Relate { deployed, target } => Answer::Relation(git()?.relation(deployed, target)?),
        Request::ListBetween {
            deployed,
            target,
            commits_max,
        } => git()?.between(deployed, target, *commits_max)?,
        Request::ReadFiles {
            revision,
            path,
            rules,
            was_deployed,
            ..
        } => {
            let rules = if *was_deployed {
                Arc::new(rules.without_write_limits())
            } else {
                Arc::clone(rules)
            };
            git()?.read_desired_at(path.clone(), revision, &rules, &Arc::default())?
        }
        Request::Observe(scope) => {
            let live = snapshot
                .observe(&scope.subtrees, &scope.nodes)
                .map_err(|lacking| {
                    let shown = treekeeper_core::model::printable(lacking.as_str()).into_owned();
                    Failure::new(format!(
                        "{shown} exists and the commit defines it, but the snapshot does not \
                         contain it"
                    ))
                    .with_code(Code::SNAPSHOT_LACKS)
                    .with_hint(phrase!(
                        "create a snapshot that does: `treekeeper export --snapshot FILE {}`",
                        lacking.as_str()
                    ))
                })?;
            Answer::Observed(Box::new(live))
        }
        other => {
            return Err(Failure::new(format!(
                "a snapshot can only be used to plan, not to {}",
                other.name()
            )));
        }
    })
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
    let Ok(Answer::Desired { desired, .. }) = read else {
        return;
    };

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
