//! The storage of step results: in the verdict, in the log of failures, and in the record of the steps that are still
//! owed.

use treekeeper_model::follow_up::{
    Attempt, FailureLog, FollowUpStep, FollowUps, Owed, StepFailure, StepResult,
};
use treekeeper_model::history::Kind;
use treekeeper_model::reindex::REINDEX_PATH;
use treekeeper_model::safeguards::{Safeguard, Safeguards};
use treekeeper_model::skipped::SkippedReplicas;
use treekeeper_model::{DataVersion, NAMED_MAX, Observed, Problem, Revision, listed, printable};
use treekeeper_promotion::{Ledger, OnFailure, VerdictState};
use treekeeper_sync::operation::{FollowUpEnd, Receipt, Timestamp};

use super::{Steps, reindexes};
use crate::connection::ClusterClient;
use crate::service::{Round, Service};
use crate::store::{follow_ups, ledger, records};

/// Drops the owed steps and reindexes that the `kept` safeguards do not cover, and clears their failures from the status.
/// Returns their names, if there were any.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn drop_owed(session: &impl ClusterClient, kept: &Safeguards) -> Result<Option<String>, Problem> {
    let stored = follow_ups::read(session, None).await?;
    let steps = stored.known_owed().into_iter().flat_map(|it| &it.steps).cloned();
    let (left, dropped): (Vec<_>, Vec<_>) = steps.partition(|step| kept.covers(&step.safeguard()));
    let mut names = Vec::from_iter(dropped.iter().map(FollowUpStep::name));

    let keeps_none = !kept.list.iter().any(Safeguard::is_step);
    let close = |log: &mut FailureLog| {
        for failure in &mut log.failures {
            failure.is_open &= !keeps_none && !names.contains(&failure.step);
        }
    };
    log(session, close).await?;

    if !dropped.is_empty() || (keeps_none && !stored.records.is_empty()) {
        // The ledger notes that the commit was not loaded, so that no rollback chooses it.
        ledger::update(session, |_, _| {}).await?;
        match stored.known_owed() {
            Some(owed) => {
                let rest = Owed {
                    steps: left,
                    ..owed.clone()
                };
                replace(session, &stored.records, rest).await?;
            }
            None => {
                names.push("the owed steps".to_owned());
                for path in &stored.records {
                    session.delete(path).await?;
                }
            }
        }
    }

    if !kept.covers(&Safeguard::Solr) {
        names.extend(drop_solr_records(session, &stored).await?);
    }
    Ok((!names.is_empty()).then(|| names.join(", ")))
}

/// Drops the reloads of skipped replicas and the reindexes, and returns their names.
async fn drop_solr_records(session: &impl ClusterClient, stored: &FollowUps) -> Result<Vec<String>, Problem> {
    let mut names = Vec::new();
    if stored.known_skipped().is_some() {
        records::update(session, |skipped: &mut SkippedReplicas| {
            skipped.configsets.clear()
        })
        .await?;
        names.push("the reloads of the skipped replicas".to_owned());
    }

    if !stored.known_reindexes().is_empty() || stored.reindexes.fault().is_some() {
        session.delete(REINDEX_PATH).await?;
    }
    let collections = Vec::from_iter(stored.owed_reindexes().map(|it| printable(&it.collection)));
    if !collections.is_empty() {
        names.push(format!("the reindex of {}", listed(&collections, NAMED_MAX)));
    }
    Ok(names)
}

/// Stores the results of an attempt, made while the cluster had `commit`.
pub(super) async fn record(
    steps: &Steps<'_, impl Service>,
    stored: &FollowUps,
    owed: &Owed,
    commit: Option<Revision>,
    Round {
        mut results,
        is_fix,
        replicas,
        is_postponed,
    }: Round,
) -> Result<FollowUpEnd, Problem> {
    let session = steps.session;
    // Results are ordered by severity: done, broken before, no verdict, refused.
    let worst = results.iter().map(|(_, result)| result).max().cloned();
    // After a rollback, a refusal means that the application still runs the bad commit, so the step stays owed.
    let is_retried = owed.kind == Kind::Rollback && matches!(worst, Some(StepResult::Refused(_)));
    // Only the steps of a deployment judge the commit. A refusal fails it, and the repair of a broken
    // collection (`is_fix`) is noted because a rollback past the commit would break that again.
    let judged = if owed.deploys && !is_retried {
        commit.as_ref()
    } else {
        None
    };
    let failed = match (judged, &worst) {
        (Some(commit), Some(StepResult::Refused(reason))) => {
            refuse(steps, owed, &results, commit, reason).await?
        }
        (Some(commit), _) if is_fix => {
            ledger::update(session, |ledger, _| ledger.note_fix(commit)).await?;
            None
        }
        _ => None,
    };

    // Update the log of failures, and the list of Solr replicas that still need a reload.
    let note = |log: &mut FailureLog| {
        for (step, result) in &results {
            note(
                log,
                step.name(),
                result,
                &owed.sync_ids,
                commit.clone(),
                session.time(),
            );
        }
    };
    log(session, note).await?;
    if !replicas.skipped.is_empty() || stored.known_skipped().is_some() {
        records::update(session, |skipped: &mut SkippedReplicas| skipped.apply(&replicas)).await?;
    }

    reindexes::note_reloads(session, stored, &mut results).await?;

    // The unfinished steps replace the stored records. A step that has failed the commit stays owed, so that
    // the next commit cannot pass with the refused files.
    let why_still_owed = |result: &StepResult| match result {
        StepResult::NoVerdict(why) => Some(why.clone()),
        StepResult::Refused(why) => (failed.is_some() || is_retried).then(|| why.clone()),
        StepResult::Done | StepResult::BrokenBefore(_) => None,
    };
    let left = results
        .iter()
        .filter(|(_, result)| why_still_owed(result).is_some());
    // A step without a verdict sorts before a refused one.
    let mildest = left.clone().map(|(_, result)| result).min();
    let left = Owed {
        steps: left.map(|(step, _)| step.clone()).collect(),
        attempt: mildest.map(|result| Attempt {
            at: session.time(),
            // Postponed steps did not run, because the cluster is stopped or a sync is incomplete.
            count: if is_postponed {
                0
            } else {
                owed.attempt
                    .as_ref()
                    .map_or(1, |last| last.count.saturating_add(1))
            },
            reason: why_still_owed(result).unwrap_or_default(),
            refused: if !is_retried && matches!(result, StepResult::Refused(_)) {
                commit.clone()
            } else {
                None
            },
            refusals: owed
                .attempt
                .as_ref()
                .map_or(0, |last| last.refusals)
                .saturating_add(is_retried.into()),
        }),
        ..owed.clone()
    };
    let left = replace(session, &stored.records, left).await?;

    // One collection that loads a configset proves its files, whatever is wrong with the others.
    let is_proven = results.iter().all(|(step, result)| {
        *result == StepResult::Done || matches!(step, FollowUpStep::Reload(reload) if !reload.done.is_empty())
    });
    Ok(match (worst, left.due(None)) {
        (Some(StepResult::Refused(reason)), _) => FollowUpEnd::Refused(failed.unwrap_or(reason)),
        (_, Some(due)) => FollowUpEnd::Owed(due.into()),
        (_, None) => {
            if is_proven && let Some(commit) = &commit {
                ledger::update(session, |ledger, _| ledger.note_loaded(commit)).await?;
            }
            FollowUpEnd::Done
        }
    })
}

/// Marks the commit as failed if it caused the refusal. Returns the summary of its verdict if the verdict is a failure.
async fn refuse(
    steps: &Steps<'_, impl Service>,
    owed: &Owed,
    results: &[(FollowUpStep, StepResult)],
    commit: &Revision,
    reason: &str,
) -> Result<Option<String>, Problem> {
    let on_failure = match owed.kind {
        Kind::Sync | Kind::Forced => steps.service.rules().on_refusal,
        _ => Some(OnFailure::Report),
    };
    let configsets = Vec::from_iter(results.iter().filter_map(|result| match result {
        (FollowUpStep::Reload(reload), StepResult::Refused(_)) => Some(reload.configset.clone()),
        _ => None,
    }));
    let refuse = |ledger: &mut Ledger, _: &_| ledger.refuse(commit, reason, &configsets, on_failure);
    let (ledger, _) = ledger::update(steps.session, refuse).await?;
    // A commit that has replaced this one at the last moment may have the same files.
    let is_to_blame = |state| matches!(state, VerdictState::Failed | VerdictState::Superseded);
    let verdict = ledger.verdict(commit).filter(|it| is_to_blame(it.state));
    Ok(verdict.map(|_| format!("{commit:.12} failed: {reason}")))
}

/// Replaces `records` with the single record `left`, or deletes them if `left` has no steps.
async fn replace(session: &impl ClusterClient, records: &[String], left: Owed) -> Result<FollowUps, Problem> {
    let mut kept = FollowUps::absent();
    let mut obsolete = records;
    if !left.steps.is_empty()
        && let Some((newest, older)) = records.split_last()
    {
        session.set(newest, &left.to_bytes(), DataVersion(-1)).await?;
        kept.owed = Observed::Known(Some(left));
        obsolete = older;
    }
    for path in obsolete {
        session.delete(path).await?;
    }
    Ok(kept)
}

/// Records the results of optional commands: each is a step's name with the reason of its failure.
pub(super) async fn log_optional(
    session: &impl ClusterClient,
    receipt: &Receipt,
    results: &[(String, Option<String>)],
) -> Result<(), Problem> {
    if results.is_empty() {
        return Ok(());
    }
    let sync_ids = Vec::from_iter(receipt.follow_up.sync_id.clone());
    let change = |log: &mut FailureLog| {
        for (step, failure) in results {
            let result = failure.clone().map_or(StepResult::Done, StepResult::BrokenBefore);
            note(
                log,
                step.clone(),
                &result,
                &sync_ids,
                commit_of(receipt),
                session.time(),
            );
        }
    };
    log(session, change).await
}

/// Returns the commit that is deployed after an operation.
pub fn commit_of(receipt: &Receipt) -> Option<Revision> {
    let synced = receipt.stays_at.clone().or(receipt.revision.clone());
    synced.or_else(|| receipt.before.from.as_ref()?.revision())
}

/// Returns the outcome of an operation's steps when another process has run them.
pub(super) fn end_by_others(stored: &FollowUps, receipt: &Receipt) -> FollowUpEnd {
    let is_own = |id: &String| Some(id) == receipt.follow_up.sync_id.as_ref();
    let mut failures = match stored.log.known() {
        Ok(log) => log.failures.iter(),
        Err(fault) => return FollowUpEnd::Owed(format!("a reload may have failed: {fault}")),
    };
    let refusal = failures.find(|it| it.is_refusal && it.sync_ids.iter().any(is_own));
    refusal.map_or(FollowUpEnd::Done, |it| FollowUpEnd::Refused(it.to_string()))
}

fn note(
    log: &mut FailureLog,
    step: String,
    result: &StepResult,
    sync_ids: &[String],
    commit: Option<Revision>,
    at: Timestamp,
) {
    match result {
        StepResult::Done => log.close(&step),
        StepResult::NoVerdict(_) => {}
        StepResult::BrokenBefore(reason) | StepResult::Refused(reason) => log.add(StepFailure {
            sync_ids: sync_ids.to_vec(),
            commit,
            step,
            reason: reason.clone(),
            at,
            is_refusal: matches!(result, StepResult::Refused(_)),
            is_open: true,
        }),
    }
}

async fn log(session: &impl ClusterClient, change: impl Fn(&mut FailureLog)) -> Result<(), Problem> {
    records::update(session, change).await.map(drop)
}
