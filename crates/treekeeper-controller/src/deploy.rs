//! The way of a sync or a rollback, from its trigger to its verdict.

use futures_util::future::join;
use treekeeper_model::code::Code;
use treekeeper_model::{Intent, Phrase, Problem, Revision, history, phrase};
use treekeeper_promotion::{ClusterHealth, Facts, Ledger, Member, Unavailable, VerdictState, Wait};
use treekeeper_status::Attempt;
use treekeeper_status::observation::{DaemonPresence, Records};
use treekeeper_sync::action::Deployer;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Mode, Outcome, Receipt, Watcher};
use treekeeper_sync::remedies::{self, Command};

use super::admit::{Admitted, admit};
use super::connection::{ClusterClient, Connection};
use super::operate::{Backlog, finish, finish_forced, may_be_outdated, note_answered_restore, operate};
use super::runtime::Runtime;
use super::service::{Cancel, Run, Service, Session, Task};
use super::store::{ledger, records, status};
use super::watch::{CheckTimer, Watch};
use super::{safeguards, turn};
use crate::admission::{Clearance, ServiceRules, SyncRequest, Trigger, check_reviewed};

/// Runs a sync, a rollback or a plan. Every front end and the daemon's polls call this function.
///
/// # Errors
/// Fails if a gate cannot be evaluated, or if the commit is not the reviewed one. The outcome of the operation itself
/// is in the receipt.
pub async fn sync<S: Service>(
    service: &S,
    request: &SyncRequest,
    trigger: &Trigger,
    run: &mut Run<'_, S>,
) -> Result<Receipt, Problem> {
    let rules = service.rules();

    // 1. Admission chooses the commit and its gates, applies a stored stop, and claims a turn.
    let Admitted {
        clearance,
        facts,
        records,
    } = Box::pin(admit(service, request, trigger, run)).await?;
    if request.intent == Intent::Rollback {
        let mut receipt = Box::pin(roll_back(service, request, &clearance, run)).await;
        receipt.warn_all(idle_rollback_warning(&receipt, &clearance.gates.history));
        if matches!(receipt.outcome, Outcome::Applied | Outcome::Planned) {
            receipt.warn_all(safeguards::unapplied(&records, &rules.safeguards));
        }
        return Ok(receipt);
    }

    // 2. The operation checks all gates, takes the lock, plans, and writes the tree with a record of the owed steps.
    // The cluster then records the safeguards of this configuration.
    let mut receipt = Box::pin(drive(service, request, trigger, (&clearance, &records), run)).await;
    receipt.has_verdicts = rules.has_verdicts(&records);
    if let Some((former, branch)) = &receipt.fetched.branch_change {
        receipt.warn_once(remedies::new_branch(former, branch));
    }

    if request.overrides.prune_roots
        && let Some(Blocker::Pinned { pin }) = receipt
            .found_blockers()
            .iter()
            .find(|it| it.code() == Code::PINNED)
    {
        receipt.warn_once(remedies::pruning_under_pin(&pin.commit));
    }

    let session = run.connection.session();
    let recording = safeguards::record(
        service,
        session,
        request,
        trigger,
        (&records, &rules.safeguards),
        &mut receipt,
    );
    service
        .runtime()
        .until_cancelled(run.cancel, Box::pin(recording))
        .await;

    // 3. The owed reloads and commands run. Outside a stage, `--force` gives a failed commit a new verdict.
    // A sync with nothing to write meets no gate, so it may come from a machine that lacks the safeguards.
    let may_forgive = rules.stage.is_none() && clearance.gates.unguarded.is_empty();
    if clearance.overrides.force.failed && may_forgive && receipt.has_verdicts {
        finish_forced(service, &mut receipt, run).await;
    } else {
        let backlog = if trigger.is_poll() && rules.watch.is_some() {
            Backlog::LeftToWatcher
        } else {
            Backlog::Run
        };
        finish(service, &mut receipt, backlog, run).await;
    }

    // 4. The stage learns whether the commit's files are valid, and gets an unused turn back.
    if let Some(stage) = &rules.stage
        && (request.mode == Mode::Apply || matches!(trigger, Trigger::LeaderPoll(_)))
    {
        let session = run.connection.session();
        if let Err(why) = note_files(session, &stage.cluster, trigger, &clearance, &receipt).await {
            receipt.warn_once(format!("cannot record the commit's failure: {why}"));
        }
        if receipt.writes.transactions == 0
            && let Some(facts) = &facts
        {
            // If this fails, the leader's next poll retries.
            let released = turn::release(service, facts, &stage.cluster, session);
            service.runtime().until_cancelled(run.cancel, released).await;
        }
    }

    // 5. The health watch gives the verdict. An operator's sync begins it here, and rolls back a refused commit at once;
    // the daemon's watcher or the waiting command takes all further steps with `Watch::step`.
    if *trigger == Trigger::Command && needs_verdict(request, &receipt, &records, &rules) {
        receipt.watcher = Some(match records.daemon {
            DaemonPresence::Running => Watcher::Daemon,
            _ => Watcher::Command,
        });
    }
    if !trigger.is_poll()
        && let Some(watch) = Watch::of(service, &CheckTimer::default(), run.cancel)
    {
        Box::pin(watch.conclude(run.connection, &mut receipt)).await;
    }
    Ok(receipt)
}

/// Runs the operation of a sync. A command that names no commit is refused if this machine notices a restore of
/// ZooKeeper; a daemon pauses the cluster instead.
async fn drive<S: Service>(
    service: &S,
    request: &SyncRequest,
    trigger: &Trigger,
    (clearance, records): (&Clearance, &Records),
    run: &mut Run<'_, S>,
) -> Receipt {
    let seen = service.seen_generations(records);
    let mut clearance = clearance.clone();
    if matches!(trigger, Trigger::Command | Trigger::Status(_)) && request.names_no_commit() {
        clearance.gates.seen = seen;
    }

    let mut receipt = service.drive(Task::Sync(request, &clearance), run).await;
    // A rebuilt cluster, and a server that lags behind the leader, also show an older state.
    if receipt.restored_generation().is_some() {
        Box::pin(note_answered_restore(service, &receipt, run)).await;
        clearance.gates.seen = service.seen_generations(records);
        if clearance.gates.seen != seen || may_be_outdated(service, &receipt, run).await {
            receipt = service.drive(Task::Sync(request, &clearance), run).await;
        }
    }
    if let Some(generation) = receipt.restored_generation() {
        service.notice_restore(generation, records);
    }
    receipt
}

/// Returns whether the commit of a sync still needs a verdict.
fn needs_verdict(request: &SyncRequest, receipt: &Receipt, records: &Records, rules: &ServiceRules) -> bool {
    if request.mode != Mode::Apply {
        return false;
    }

    let ledger = records.ledger.known().ok().and_then(Option::as_deref);
    let has_passed = ledger.is_some_and(|ledger| {
        let verdict = ledger
            .current_verdict()
            .filter(|it| it.state == VerdictState::Passed);
        verdict.is_some_and(|it| receipt.revision.as_ref() == Some(&it.commit))
            && ledger.rechecked().is_none()
    });

    // Without `[health]`, only the hosts decide, and naming the deployed commit asks for their verdict.
    let names_deployed = request.revision.is_some() && matches!(receipt.outcome, Outcome::InSync);
    !has_passed && (rules.safeguards.has_health() || (rules.watch.is_some() && names_deployed))
}

/// Runs an admitted rollback with its steps, and warns if its target has failed anywhere.
async fn roll_back<S: Service>(
    service: &S,
    request: &SyncRequest,
    clearance: &Clearance,
    run: &mut Run<'_, S>,
) -> Receipt {
    let task = Task::Sync(request, clearance);
    let session = run.connection.session().clone();
    let verdicts = verdicts(service, &session, run.cancel);
    let (mut receipt, verdicts) = join(operate(service, task, Backlog::Run, run), verdicts).await;
    // A preview lists the blockers that would refuse its rollback, whose options can override most of them.
    let is_final = |blocker: &Blocker| remedies::overrides_of(&blocker.lift(), Deployer::Rollback).is_empty();
    let would_be_refused = receipt.checks.removes_added_roots && receipt.blockers.iter().any(is_final);
    if would_be_refused || receipt.may_work_without_removals() {
        let mut clearance = clearance.clone();
        clearance.gates.is_reviewed = matches!(receipt.outcome, Outcome::Failed(_));
        clearance.gates.undone_syncs.clear();
        clearance.gates.past_syncs.clear();
        receipt = Box::pin(operate(
            service,
            Task::Sync(request, &clearance),
            Backlog::Run,
            run,
        ))
        .await;
    }

    let warning = receipt.revision.as_ref().and_then(|commit| {
        let has_failed = history::has_failed_on_hosts(clearance.gates.history.iter(), commit.as_str());
        let on_hosts = has_failed.then(|| phrase!("{} failed on the hosts of this cluster", commit));
        verdicts.failure_warning(commit).or(on_hosts)
    });
    receipt.warn_all(warning);
    for member in &verdicts.members {
        if let Some(Unavailable::Unreadable(why)) = &member.unavailable {
            receipt.warn_once(phrase!(
                "cannot determine whether the target failed in {}: {}",
                Phrase::clusters(&[&member.name]),
                why
            ));
        }
    }
    receipt
}

/// Warns if a rollback to another commit changes no znode, and names the rollback that would.
fn idle_rollback_warning(receipt: &Receipt, entries: &[history::Entry]) -> Option<String> {
    let target = receipt.revision.as_ref()?;
    let is_deployed = entries
        .last()
        .is_some_and(|entry| entry.commit == target.as_str());
    if is_deployed || !receipt.plan.as_ref()?.is_empty() {
        return None;
    }
    Some(remedies::idle_rollback(
        target,
        history::last_change(entries, target.as_str()),
    ))
}

/// Records whether the files of a stage's commit have errors for this cluster, which fails the commit in the stage.
async fn note_files(
    session: &impl ClusterClient,
    cluster: &str,
    trigger: &Trigger,
    clearance: &Clearance,
    receipt: &Receipt,
) -> Result<(), Problem> {
    let Some(commit) = &receipt.revision else {
        return Ok(());
    };

    // The leader's poll validates the files even if it only plans, unless the commit has not reached the stage.
    let wait = trigger.chosen().and_then(|target| target.wait.as_ref());
    let was_rejected = matches!(wait, Some(Wait::Rejected(rejection)) if rejection.cluster == cluster);
    let has_reached_stage = if trigger.is_poll() {
        was_rejected || wait.is_none_or(Wait::is_of_stage)
    } else {
        clearance
            .gates
            .withheld
            .iter()
            .all(|withheld| withheld.commit != *commit)
    };
    if !has_reached_stage {
        return Ok(());
    }

    // An `OBSTACLE` error is caused by the live tree and can go away, so it does not make the files invalid.
    let ended = Attempt::of(receipt, Command::Sync);
    let is_invalid = ended.needs_another_commit && !ended.codes.contains(&Code::OBSTACLE);
    let error = if is_invalid { ended.errors.first() } else { None };
    // A successful plan lifts this cluster's earlier rejection of the files.
    let is_cleared = was_rejected && matches!(receipt.outcome, Outcome::Planned);
    if error.is_some() || is_cleared {
        let note = |ledger: &mut Ledger, _: &_| {
            ledger.note_files(cluster, commit, error.map(|error| &**error), session.time())
        };
        ledger::update(session, note).await?;
    }
    Ok(())
}

/// Checks that the commit whose drift was reviewed is still deployed.
pub(super) async fn check_deployed(reviewed: &Revision, session: &impl ClusterClient) -> Result<(), Problem> {
    check_reviewed(
        reviewed,
        &status::deployed(session).await?.revision,
        "the deployed commit",
    )
}

/// Returns the verdicts of all readable clusters, or only this cluster's if it belongs to no stage.
async fn verdicts<S: Service>(service: &S, session: &Session<S>, cancel: &Cancel<S>) -> Facts {
    let members = if service.rules().stage.is_some() {
        service.members(cancel).await
    } else {
        let stored = service
            .runtime()
            .until_cancelled(cancel, records::read(session))
            .await;
        let mut member = Member {
            name: "this cluster".to_owned(),
            ..Member::default()
        };
        // A lost session or a cancellation also ends the rollback.
        if let Some(Ok(records)) = stored {
            member.note_health(&records.ledger.map(|ledger| ClusterHealth {
                ledger: ledger.clone().unwrap_or_default(),
                ..ClusterHealth::default()
            }));
        }
        vec![member]
    };
    Facts {
        members,
        ..Facts::default()
    }
}
