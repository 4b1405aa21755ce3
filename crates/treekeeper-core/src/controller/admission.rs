//! Restricts the commits that a sync or a rollback may deploy, by the rules of the cluster's stage and by its ledger,
//! which stores the health verdict of each commit. It also records invalid commits and lifted failures in the ledger.

use super::connection::ClusterClient;
use super::service::ServiceRules;
use super::store::ledger;
use crate::code::Code;
use crate::gate::Withheld;
use crate::model::remedy::LiftBlocker;
use crate::model::{Intent, Revision, printable};
use crate::operation::{Mode, Outcome, Receipt, Timestamp};
use crate::promotion::{Facts, Ledger, Member, SyncTarget, VerdictState, Wait};
use crate::report::ending::Ending;
use crate::report::problem::Problem;

use super::request::SyncRequest;

/// Adds the gates of a watched cluster's verdicts to a request.
///
/// Before a deployment the ledger is also stored, so that it records both the commit that is about to be replaced and
/// the commit that the stage has admitted. A host's failure is recorded before a sync can lift the stop that reports it.
///
/// # Errors
/// Fails if the ledger cannot be read or written. A rollback ignores that error, because it must never be prevented.
pub async fn add_verdict_gates(
    session: &impl ClusterClient,
    request: &mut SyncRequest,
    mode: Mode,
    rules: &ServiceRules,
) -> Result<(), Problem> {
    let (stage, Some(watch)) = (rules.stage.as_ref(), &rules.watch) else {
        return Ok(());
    };
    let may_lift_stop = request.grants.force || request.intent == Intent::Rollback;
    let admitted = request.revision.as_deref().and_then(Revision::parse);
    let admitted = admitted.filter(|_| request.admission.withheld.is_empty());
    let admit = |ledger: &mut Ledger, cluster: &_| {
        if may_lift_stop {
            ledger.note_failed_hosts(cluster, (&rules.hosts, watch), session.time());
        }
        if let Some(stage) = stage {
            ledger.admit(stage, admitted.as_ref());
        }
    };
    let read = match mode {
        Mode::Apply => ledger::update(session, admit).await,
        Mode::DryRun | Mode::Plan => ledger::read(session).await,
    };
    let (ledger, current) = match read {
        Err(_) if request.intent == Intent::Rollback => (Ledger::default(), None),
        read => read.map(|(ledger, cluster)| (ledger, cluster.current()))?,
    };
    match (stage.is_some(), request.intent) {
        (false, _) if request.grants.force || request.is_named() => return Ok(()),
        (false, _) => without_failed(request, &ledger),
        (true, Intent::Rollback) => restrict_rollback_targets(request, &ledger),
        (true, Intent::Deploy | Intent::Repair) => without_rejected(request, &ledger),
    }
    // The cluster's commit can fail and be rolled back before this sync has the lock.
    let undone = current.filter(|_| mode == Mode::Apply).map(|commit| Withheld {
        commit,
        why: "it was replaced during this sync".to_owned(),
        lift: LiftBlocker::FailedCommit,
    });
    request.admission.withheld.extend(undone);
    Ok(())
}

/// Withholds the commits that a cluster of a stage has rejected since the stage's facts were read.
fn without_rejected(request: &mut SyncRequest, ledger: &Ledger) {
    let rejected = ledger.verdicts.iter().filter(|it| it.is_rejected());
    request
        .admission
        .withheld
        .extend(rejected.map(|verdict| Withheld {
            commit: verdict.commit.clone(),
            why: "it failed or was rolled back here".to_owned(),
            lift: LiftBlocker::Promotion(None),
        }));
}

/// Prevents a configuration without stages from deploying to a cluster whose ledger records a stage.
///
/// `section` is the cluster's name if a daemon serves it from a section. Such a daemon removes the cluster from its
/// stage.
///
/// # Errors
/// Fails if the ledger cannot be written, or, except for a rollback or with `outside_stages`, cannot be read.
pub async fn without_stage(
    session: &impl ClusterClient,
    request: &mut SyncRequest,
    mode: Mode,
    (stored, section): (Result<Option<Ledger>, Problem>, Option<&str>),
) -> Result<(), Problem> {
    let is_free = request.intent == Intent::Rollback || request.outside_stages;
    let ledger = stored
        .or_else(|problem| if is_free { Ok(None) } else { Err(problem) })?
        .unwrap_or_default();
    let Some(stage) = &ledger.stage else {
        return Ok(());
    };
    if section == Some(&stage.cluster)
        || (request.outside_stages && request.grants.adopt && mode == Mode::Apply)
    {
        ledger::update(session, |ledger, _| ledger.stage = None).await?;
    } else if request.intent == Intent::Rollback {
        restrict_rollback_targets(request, &ledger);
    } else if !request.outside_stages {
        let stage = printable(&stage.name);
        let why = format!("the cluster belongs to stage {stage}, which this configuration does not give it");
        request.admission.closed = Some((why, LiftBlocker::OutsideStages));
    }
    Ok(())
}

/// Records whether the files of a stage's commit have errors for this cluster, which fails the commit in the stage.
///
/// # Errors
/// Fails if the ledger cannot be read or written.
pub async fn note_files(
    session: &impl ClusterClient,
    cluster: &str,
    receipt: &Receipt,
    was_rejected: bool,
) -> Result<(), Problem> {
    let ended = Ending::of(receipt);
    // An obstacle is in the live tree, and can go away.
    let error = ended
        .reasons
        .first()
        .filter(|_| ended.needs_another_commit && !ended.codes.contains(&Code::OBSTACLE));
    let is_cleared = was_rejected && matches!(receipt.outcome, Outcome::Planned);
    if let Some(commit) = receipt
        .revision
        .as_ref()
        .filter(|_| error.is_some() || is_cleared)
    {
        let note = |ledger: &mut Ledger, _: &_| {
            ledger.note_files((cluster, commit), error.map(String::as_str), session.time())
        };
        ledger::update(session, note).await?;
    }
    Ok(())
}

/// Withholds the commits that have failed in a cluster that belongs to no stage.
fn without_failed(request: &mut SyncRequest, ledger: &Ledger) {
    let failed = ledger
        .verdicts
        .iter()
        .filter(|it| it.state == VerdictState::Failed);
    request.admission.withheld.extend(failed.map(|verdict| Withheld {
        commit: verdict.commit.clone(),
        why: format!(
            "it failed here before: {}",
            printable(verdict.reason.as_deref().unwrap_or_default())
        ),
        lift: LiftBlocker::FailedCommit,
    }));
    let trees = ledger
        .failed_trees()
        .filter_map(|(commit, tree)| Some((commit.clone(), tree?.to_owned())));
    request.admission.failed_trees = trees.collect();
}

/// Clears the failure of a commit that a forced sync has deployed, so that the commit is watched again.
///
/// # Errors
/// Fails if the ledger cannot be read or written.
pub async fn forgive(session: &impl ClusterClient, receipt: &Receipt) -> Result<(), Problem> {
    if let Some(commit) = receipt.revision.as_ref().filter(|_| receipt.outcome.is_success()) {
        ledger::update(session, |ledger, _| ledger.forgive(commit, session.time())).await?;
    }
    Ok(())
}

/// Restricts the rollback of a cluster in a stage to commits that the cluster has deployed and not rejected.
fn restrict_rollback_targets(request: &mut SyncRequest, ledger: &Ledger) {
    let known = ledger.verdicts.iter().filter(|it| !it.is_rejected());
    request.admission.rollback_targets = Some(known.map(|it| it.commit.clone()).collect());
}

/// Sets the request's commit to the target, and withholds that commit if the target has to wait.
pub fn set_target(request: &mut SyncRequest, SyncTarget { commit, wait }: SyncTarget, stage: Option<&str>) {
    (request.revision, request.is_fetched, request.is_chosen) = (Some(commit.to_string()), true, true);
    let withheld = wait.map(|wait| Withheld {
        lift: remedy(&wait, stage.map(|stage| (stage.to_owned(), commit.clone()))),
        commit,
        why: wait.to_string(),
    });
    request.admission.withheld.extend(withheld);
}

/// Withholds every new commit while another cluster may store a stop for this one that cannot be read.
pub fn without_unread_stops(request: &mut SyncRequest, facts: &Facts, member: &Member) {
    if let Some(wait) = facts.unread_stops(member) {
        request.admission.closed = Some((wait.to_string(), remedy(&wait, None)));
    }
}

/// Returns what ends a wait. `promotion` is the stage and the commit that `promote` would take.
fn remedy(wait: &Wait, promotion: Option<(String, Revision)>) -> LiftBlocker {
    match wait {
        Wait::UnreadStops { cluster, .. } => LiftBlocker::UnreadStops(cluster.clone()),
        _ => LiftBlocker::Promotion(promotion),
    }
}

/// Applies the stage's gates to a manual sync of a cluster. `asked` is the commit that the request names.
///
/// # Errors
/// Fails if the branch has not been fetched yet.
pub fn in_stage(
    request: &mut SyncRequest,
    facts: &Facts,
    cluster: &str,
    asked: Option<&Revision>,
    now: Timestamp,
) -> Result<(), Problem> {
    let member = facts.member(cluster);
    let aim = member.and_then(|member| facts.sync_target(member, asked, now));
    let mut aim = aim.ok_or_else(|| Problem::error("the branch has not been fetched yet"))?;
    let is_repair = request.intent == Intent::Repair && asked.is_none() && aim.wait.is_some();
    if let Some(current) = member.and_then(|member| member.current()).filter(|_| is_repair) {
        aim = SyncTarget {
            commit: current.clone(),
            wait: None,
        };
    }
    set_target(
        request,
        aim,
        member
            .and_then(|it| it.stage)
            .map(|stage| &facts.stages[stage].name[..]),
    );
    Ok(())
}
