//! The execution of an operation together with its follow-up steps.

use treekeeper_model::cluster::{OWN_PATH, StateNode};
use treekeeper_model::{Observed, Phrase, Problem};
use treekeeper_plan::Plan;
use treekeeper_report::conclusion::Conclusion;
use treekeeper_sync::action::{Action, ActionRequest};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::intervention::{self, Ending};
use treekeeper_sync::operation::{Depth, FollowUpEnd, Outcome, Receipt, Timestamp};
use treekeeper_sync::remedies::Command;

use super::connection::{ClusterClient, Connection};
use super::runtime::Runtime;
use super::service::{Cancel, Run, Service, Task};
use super::steps::Steps;
use super::store::{audit, ledger, records};

/// The treatment of the steps that earlier operations have left owed, by an operation that writes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backlog {
    Run,
    /// The daemon's watcher retries them, so that automatic work never waits for Solr.
    LeftToWatcher,
}

/// Runs an operation, and then the steps that are owed.
pub async fn operate<S: Service>(
    service: &S,
    task: Task<'_>,
    backlog: Backlog,
    run: &mut Run<'_, S>,
) -> Receipt {
    let mut receipt = Box::pin(service.drive(task, run)).await;
    finish(service, &mut receipt, backlog, run).await;
    receipt
}

/// Runs the follow-up steps of an operation.
pub async fn finish<S: Service>(service: &S, receipt: &mut Receipt, backlog: Backlog, run: &Run<'_, S>) {
    Box::pin(audit_allowances(service, receipt, run)).await;
    Box::pin(note_answered_restore(service, receipt, run)).await;
    // A refusal for a restore needs no warning of it.
    if receipt.restored_generation().is_none() && !may_be_outdated(service, receipt, run).await {
        service.remember(receipt);
    }

    if backlog == Backlog::Run || matches!(receipt.outcome, Outcome::Applied) {
        follow_up(service, receipt, run).await;
    }
}

/// Ends this machine's warning of a restore once that is answered, or if the cluster was rebuilt instead. The status
/// reports the answer of a daemon.
pub(super) async fn note_answered_restore<S: Service>(service: &S, receipt: &Receipt, run: &Run<'_, S>) {
    if older_generation(service, receipt).is_none() {
        return;
    }

    let session = run.connection.session();
    let read = async { Ok::<_, Problem>((records::read(session).await?, build_time(session).await?)) };
    if let Some(Ok((records, built))) = service.runtime().until_cancelled(run.cancel, read).await {
        service.seen_generations(&records);
        if let Some(built) = built {
            service.notice_rebuild(built);
        }
    }
}

/// Returns when treekeeper's znodes were created, if syncs have written all generations since.
///
/// A restore of the servers keeps that time. A tool that copies znodes creates the state with one write.
async fn build_time(session: &impl ClusterClient) -> Result<Option<Timestamp>, Problem> {
    let cluster = session.read_cluster(Depth::Versions).await?;
    let is_written_here = match &cluster.state {
        Observed::Known(StateNode::Present(state, writes)) => {
            u64::from(writes.0.unsigned_abs()) >= state.generation
        }
        _ => false,
    };
    if !is_written_here {
        return Ok(None);
    }

    let created = session.stat(OWN_PATH).await?;
    Ok(created.and_then(|stat| Timestamp::from_millisecond(stat.ctime_ms).ok()))
}

/// Returns whether an operation may have read an older generation only because another process has synced since.
pub(super) async fn may_be_outdated<S: Service>(service: &S, receipt: &Receipt, run: &Run<'_, S>) -> bool {
    if older_generation(service, receipt).is_none() || matches!(receipt.outcome, Outcome::Applied) {
        return false;
    }

    let last = service.last_generation();
    let session = run.connection.session();
    let read = async {
        session.await_leader().await?;
        session.read_cluster(Depth::Versions).await
    };
    let Some(Ok(cluster)) = service.runtime().until_cancelled(run.cancel, read).await else {
        return true;
    };
    cluster.known_state().is_none_or(|state| state.generation >= last)
}

/// Returns the generation that an operation has read, if this machine had seen a later one before.
fn older_generation(service: &impl Service, receipt: &Receipt) -> Option<u64> {
    let last = service.last_generation().min(receipt.known_generation);
    receipt
        .generation
        .filter(|generation| (1..last).contains(generation))
}

/// Records each `[[allow]]` entry that has taken effect, since a daemon's own sync has no entry in the audit log.
async fn audit_allowances<S: Service>(service: &S, receipt: &Receipt, run: &Run<'_, S>) {
    for note in receipt.synced_plan().into_iter().flat_map(Plan::allowed_notes) {
        let ended = Conclusion::of_receipt(receipt, Command::Sync, "Synced");
        audit_event(
            service,
            run.connection.session(),
            "allow",
            &note,
            &ended,
            "an [[allow]] entry",
        )
        .await;
    }
}

/// Adds an event of this kind and description to the audit log. `subject` names it in the warning of a failure.
pub(super) async fn audit_event(
    service: &impl Service,
    session: &impl ClusterClient,
    kind: &str,
    description: &str,
    ended: &Conclusion,
    subject: &str,
) {
    let runtime = service.runtime();
    let entry = audit::new_entry(runtime, &service.rules().actor, kind, description, None);
    audit::record_or_warn(session, &entry.concluded(ended, runtime.time()), subject).await;
}

/// Raises ALL STOP, or writes a lost pin again, in the name of `by`.
///
/// # Errors
/// Returns why the hold was not written.
pub(super) async fn hold<S: Service>(
    service: &S,
    by: &str,
    command: intervention::Command,
    connection: &mut S::Connection,
    cancel: &Cancel<S>,
) -> Result<Conclusion, Phrase> {
    let request = ActionRequest {
        action: Action::Stop,
        by: by.to_owned(),
        reason: None,
        reviewed: None,
    };
    let service = service.acting(&request, None);
    let ending = Box::pin(service.intervene(connection, command, cancel)).await;

    let conclusion = Conclusion::of_intervention(&ending, &[]);
    match ending {
        Ending::Stopped { .. } | Ending::Repinned => Ok(conclusion),
        _ => Err(conclusion.result),
    }
}

/// Runs the follow-up steps of a forced sync, after clearing an earlier failure of its commit.
pub(super) async fn finish_forced<S: Service>(service: &S, receipt: &mut Receipt, run: &Run<'_, S>) {
    if has_follow_up(service, receipt, run)
        && let Err(problem) = forgive(run.connection.session(), receipt).await
    {
        service.remember(receipt);
        receipt.follow_up.end = FollowUpEnd::Owed(format!("cannot clear the commit's failure: {problem}"));
        return;
    }
    finish(service, receipt, Backlog::Run, run).await;
}

/// Runs the steps that are owed after a sync or a restore, even if it wrote nothing itself.
async fn follow_up<S: Service>(service: &S, receipt: &mut Receipt, run: &Run<'_, S>) {
    if has_follow_up(service, receipt, run) {
        let steps = Steps::new(service, run.connection.session(), run.updates, run.cancel);
        Box::pin(steps.after(receipt)).await;
    }
}

fn has_follow_up<S: Service>(service: &S, receipt: &Receipt, run: &Run<'_, S>) -> bool {
    let is_cut_off = service.runtime().is_cancelled(run.cancel) || !run.connection.is_usable();
    let has_ended_badly = matches!(receipt.outcome, Outcome::Unknown(_) | Outcome::LockHeld(_))
        || (!receipt.outcome.is_success() && is_cut_off);
    receipt.follow_up.sync_id.is_some() && !has_ended_badly
}

/// Clears the failure of a commit that a forced sync has deployed, so that the commit is watched again.
///
/// # Errors
/// Fails if the ledger cannot be read or written.
async fn forgive(session: &impl ClusterClient, receipt: &Receipt) -> Result<(), Problem> {
    if let Some(commit) = &receipt.revision
        && receipt.outcome.is_success()
    {
        ledger::update(session, |ledger, _| ledger.forgive(commit, session.time())).await?;
    }
    Ok(())
}
