//! Syncs and rollbacks, with their gates before the write and their steps after it.

use futures_util::future::join;

use super::connection::{ClusterClient, Connection};
use super::operate::{finish, finish_forced, operate};
use super::request::SyncRequest;
use super::runtime::Runtime;
use super::service::{Cancel, Run, Service, ServiceRules, Session, Task};
use super::store::{records, status};
use super::watch::Watch;
use super::{admission, fleet_stop, turn};
use crate::model::{Intent, Revision};
use crate::operation::{Failure, Mode, Receipt};
use crate::promotion::{ClusterHealth, Facts, Member, SyncTarget, Wait};
use crate::report::problem::Problem;

/// Runs a sync, a rollback or a plan, after adding the pauses and the gates of verdicts and stages to the request.
///
/// # Errors
/// Fails if a gate cannot be evaluated, or if the commit is not the reviewed one. The outcome of the operation itself
/// is in the receipt.
pub async fn sync<S: Service>(
    service: &S,
    mut request: SyncRequest,
    mode: Mode,
    run: &mut Run<'_, S>,
) -> Result<Receipt, Problem> {
    let rules = service.rules();
    let aim = request.aim.clone();
    let facts = Box::pin(admit(service, &mut request, mode, run)).await?;
    let task = Task::Sync(&request, mode);
    if request.intent == Intent::Rollback {
        let (session, cancel) = (run.link.session().clone(), run.cancel);
        let (mut receipt, known) =
            join(operate(service, task, run), verdicts(service, &session, cancel)).await;
        let warning = receipt
            .revision
            .as_ref()
            .and_then(|commit| known.failure_warning(commit));
        receipt.warnings.extend(warning);
        return Ok(receipt);
    }
    let mut receipt = Box::pin(service.drive(task, run)).await;
    if request.grants.force && rules.stage.is_none() && rules.watch.is_some() {
        finish_forced(service, &mut receipt, run).await;
    } else {
        finish(service, &mut receipt, run).await;
    }
    if let Some(stage) = &rules.stage {
        let wait = aim.as_ref().and_then(|aim| aim.wait.as_ref());
        let was_rejected = matches!(wait, Some(Wait::Rejected(it)) if it.cluster == stage.cluster);
        let is_withheld = request
            .admission
            .withheld
            .iter()
            .any(|it| Some(&it.commit) == receipt.revision.as_ref());
        // The leader's poll validates the files even if it only plans, unless the commit has not reached the stage.
        let is_looked_at =
            request.is_of_leader && aim.is_some() && (was_rejected || wait.is_none_or(Wait::is_of_stage));
        if is_looked_at || (mode == Mode::Apply && !is_withheld) {
            let noted =
                admission::note_files(run.link.session(), &stage.cluster, &receipt, was_rejected).await;
            receipt.warnings.extend(
                noted
                    .err()
                    .map(|why| format!("cannot record the commit's failure: {why}")),
            );
        }
    }
    if mode == Mode::Apply || request.is_of_leader {
        Box::pin(release_turn(service, facts.as_ref(), &receipt, run)).await;
    }
    conclude(service, &mut receipt, run).await;
    Ok(receipt)
}

/// Adds the pauses and the gates of verdicts and stages to a request, applies a stop that the cluster has missed, and
/// returns the facts of the fleet on which this was based.
///
/// # Errors
/// See [`sync`].
pub async fn admit<S: Service>(
    service: &S,
    request: &mut SyncRequest,
    mode: Mode,
    run: &mut Run<'_, S>,
) -> Result<Option<Facts>, Problem> {
    service.check_settings()?;
    let (rules, cancel) = (service.rules(), run.cancel);
    // The gates of a fleet do not apply to the plan of a pull request.
    let is_gated = request.intent != Intent::Rollback && (mode != Mode::Plan || request.revision.is_none());
    let mut facts = admit_by_stage(service, request, (mode, is_gated), cancel).await?;
    if rules.stage.is_none() && rules.section.is_some() && is_gated {
        facts = Some(Facts {
            members: service.members(cancel).await,
            ..Facts::default()
        });
    }
    let stored = async {
        if let (Some(facts), Some(name)) = (&facts, &rules.section)
            && let Some(member) = facts.member(name)
        {
            admission::without_unread_stops(request, facts, member);
            if let Some(stop) = facts.stop_due(member).filter(|_| mode == Mode::Apply) {
                let is_new = Box::pin(fleet_stop::apply(service, (name, stop), run.link, cancel)).await?;
                // A forced sync must not override a stop that the operator has not seen yet.
                request.grants.force &= !is_new;
            }
        }
        if let (Some(facts), Some(stage), Mode::Apply) = (&mut facts, &rules.stage, mode) {
            Box::pin(turn::claim(service, facts, stage, request)).await;
        }
        let admitted = admit_by_cluster(&rules, request, mode, run.link.session()).await;
        if admitted.is_ok() || run.link.is_usable() || rules.is_daemon {
            return admitted;
        }
        // An operation survives the loss of its session, and so does its admission.
        *run.link = service.connect().await?;
        admit_by_cluster(&rules, request, mode, run.link.session()).await
    };
    let stored = service.runtime().until_cancelled(cancel, stored).await;
    stored.ok_or_else(Failure::interrupted_before_writing)??;
    if let Some(reviewed) = request.reviewed.take() {
        let actual = service.resolve(request.revision.as_deref(), cancel).await?;
        let which = request
            .revision
            .as_ref()
            .map_or("the newest commit", |_| "the target");
        check_reviewed(&reviewed, &actual, which)?;
        request.revision = Some(reviewed.to_string());
    }
    Ok(facts)
}

/// Releases the turns that the cluster has claimed and not used. If that fails, the leader's next poll retries.
pub async fn release_turn<S: Service>(
    service: &S,
    facts: Option<&Facts>,
    receipt: &Receipt,
    run: &Run<'_, S>,
) {
    if let (Some(facts), Some(stage), 0) = (facts, service.rules().stage, receipt.transactions) {
        let released = turn::release(service, facts, &stage.cluster, run.link.session());
        service.runtime().until_cancelled(run.cancel, released).await;
    }
}

/// Responds to a refused reload. After an automatic sync, the daemon's watcher responds instead.
pub async fn conclude<S: Service>(service: &S, receipt: &mut Receipt, run: &mut Run<'_, S>) {
    if let Some(watch) = Watch::of(service, run.cancel).filter(|_| !service.rules().is_automatic) {
        Box::pin(watch.conclude(run.link, receipt)).await;
    }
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
        let standing = ClusterHealth {
            ledger: stored
                .and_then(|read| read.ok()?.ledger.known().ok()?.clone())
                .unwrap_or_default(),
            ..ClusterHealth::default()
        };
        vec![Member {
            name: "this cluster".to_owned(),
            standing,
            ..Member::default()
        }]
    };
    Facts {
        members,
        ..Facts::default()
    }
}

async fn admit_by_cluster(
    rules: &ServiceRules,
    request: &mut SyncRequest,
    mode: Mode,
    session: &impl ClusterClient,
) -> Result<(), Problem> {
    // The gates of a stage do not apply to the plan of a pull request.
    let is_pull_request = mode == Mode::Plan && request.intent != Intent::Rollback && request.is_named();
    let knows_stage = rules.stage.is_some() || (rules.is_in_stage && mode != Mode::Apply);
    let may_lack_stage = !knows_stage && !is_pull_request;
    let records = records::read(session).await?;
    let held = records.held_drift(session.time());
    // A changed ACL sends no event, so the daemon may have missed a pause since it last read the cluster.
    if let Some(fault) = records
        .pauses
        .fault()
        .filter(|_| request.is_of_leader && mode == Mode::Apply)
    {
        return Err(fault.into());
    }
    // An operator's repair reverts all drift, as a requested heal does.
    request.held = Some(held)
        .filter(|_| request.intent != Intent::Repair)
        .unwrap_or_default();
    if may_lack_stage {
        let stored = match records.ledger.known() {
            Ok(ledger) => Ok(ledger.as_deref().cloned()),
            Err(fault) if fault.is_denied() => Ok(None),
            Err(fault) => Err(fault.into()),
        };
        let served = rules.section.as_deref().filter(|_| rules.is_daemon);
        admission::without_stage(session, request, mode, (stored, served)).await?;
    }
    admission::add_verdict_gates(session, request, mode, rules).await
}

async fn admit_by_stage<S: Service>(
    service: &S,
    request: &mut SyncRequest,
    (mode, is_gated): (Mode, bool),
    cancel: &Cancel<S>,
) -> Result<Option<Facts>, Problem> {
    let ServiceRules { stage, newest, .. } = service.rules();
    match (request.aim.take(), stage, newest) {
        (Some(aim), Some(stage), _) if mode == Mode::Apply || request.is_of_leader => {
            let facts = service.facts(Some(&aim.commit), cancel).await?;
            admission::set_target(request, aim, Some(&stage.name));
            return Ok(Some(facts));
        }
        (Some(aim), stage, _) => admission::set_target(request, aim, stage.as_ref().map(|it| &it.name[..])),
        (None, Some(stage), newest) if is_gated => {
            let facts = service.facts(newest.as_ref(), cancel).await?;
            let asked = match &request.revision {
                Some(revision) => Some(service.resolve(Some(revision), cancel).await?),
                None => None,
            };
            admission::in_stage(
                request,
                &facts,
                &stage.cluster,
                asked.as_ref(),
                service.runtime().time(),
            )?;
            return Ok(Some(facts));
        }
        (None, _, Some(commit)) if request.revision.is_none() => {
            admission::set_target(request, SyncTarget { commit, wait: None }, None);
        }
        _ => {}
    }
    Ok(None)
}

/// Checks that an action would use the commit whose plan was reviewed.
fn check_reviewed(reviewed: &Revision, actual: &Revision, which: &str) -> Result<(), Problem> {
    if reviewed == actual {
        return Ok(());
    }
    let message = format!("the reviewed plan was for {reviewed:.12}, but {which} is now {actual:.12}");
    Err(Problem::refused(message).with_hint("review the plan again"))
}
