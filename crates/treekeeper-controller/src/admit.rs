//! The reads before the admission's decision, and the writes that it asks for.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::ops::RangeInclusive;
use std::sync::Arc;

use futures_util::future::join;
use treekeeper_model::history::{HistoryRecord, Kind};
use treekeeper_model::{Failure, Intent, Observed, Problem, Revision};
use treekeeper_promotion::{Facts, Ledger, LedgerChange};
use treekeeper_status::observation::Records;
use treekeeper_sync::gate::PastSync;
use treekeeper_sync::operation::{Depth, Mode};

use super::connection::{ClusterClient, Connection};
use super::runtime::Runtime;
use super::service::{Cancel, Mirrored, Run, Service};
use super::store::{ledger, records};
use super::{fleet_stop, turn};
use crate::admission::{
    self, Clearance, Evidence, FleetRead, StopResult, SyncRequest, Trigger, Write, WriteResults,
};

/// The result of an admission.
pub(super) struct Admitted {
    pub clearance: Clearance,
    /// The facts of the fleet with the claims on turns, if they were read.
    pub facts: Option<Arc<Facts>>,
    /// The cluster's records, on which the decision rests.
    pub records: Records,
}

/// One admission, with the state that outlasts a lost session.
struct Admitting<'a, S> {
    service: &'a S,
    request: &'a SyncRequest,
    trigger: &'a Trigger,
    facts: Option<Arc<Facts>>,
    resolved: Option<Revision>,
    written: WriteResults,
}

/// Reads the evidence for a request, decides on it, and performs the writes that must come first.
///
/// # Errors
/// Fails if a read or a write fails, or if the decision forbids the operation to start.
pub(super) async fn admit<S: Service>(
    service: &S,
    request: &SyncRequest,
    trigger: &Trigger,
    run: &mut Run<'_, S>,
) -> Result<Admitted, Problem> {
    service.check_settings()?;
    let rules = service.rules();
    let cancel = run.cancel;

    let mut admitting = Admitting {
        service,
        request,
        trigger,
        facts: None,
        resolved: None,
        written: WriteResults::default(),
    };

    // Git and the other clusters can be slow, so they are asked before the cluster's own records are read. Only a
    // stop does not wait for git. If its reading fails, the decision below reads it again.
    let runtime = service.runtime();
    let git = runtime.child(cancel);
    let stop = async {
        if !admission::waits_for_git(request, trigger, &rules) {
            return None;
        }
        let stopped = runtime
            .until_cancelled(cancel, Box::pin(admitting.stopped(run)))
            .await?;
        stopped.ok()?.inspect(|_| runtime.cancel(&git))
    };
    let (stopped, surveyed) = join(stop, survey(service, request, trigger, &git)).await;
    if let Some(admitted) = stopped {
        return Ok(admitted);
    }
    let (facts, resolved) = surveyed?;
    admitting.facts = facts.map(Arc::new);
    admitting.resolved = resolved;

    let settled = async {
        let admitted = admitting.settle(run).await;
        // A daemon must be elected again after it has lost its session.
        if admitted.is_ok() || run.connection.is_usable() || trigger.is_served() {
            return admitted;
        }

        // An operation survives the loss of its session, and so does its admission.
        *run.connection = service.connect().await?;
        admitting.settle(run).await
    };
    let settled = service.runtime().until_cancelled(cancel, settled).await;
    settled.ok_or_else(Failure::interrupted_before_writing)?
}

/// Reads the fleet and resolves the request's revision, as far as the decision needs them.
async fn survey<S: Service>(
    service: &S,
    request: &SyncRequest,
    trigger: &Trigger,
    cancel: &Cancel<S>,
) -> Result<(Option<Facts>, Option<Revision>), Problem> {
    let rules = service.rules();
    let fleet_read = admission::fleet_read(request, trigger, &rules);
    if fleet_read == FleetRead::Facts(None)
        && let Some(id) = &request.revision
        && let Some(Mirrored { commit, tip }) = service.mirrored(id, cancel).await
    {
        return Ok((Some(service.facts(Some(&tip), cancel).await?), Some(commit)));
    }

    let facts = match fleet_read {
        FleetRead::Nothing => None,
        FleetRead::Stops => Some(stops(service, cancel).await),
        FleetRead::Facts(tip) => Some(service.facts(tip.as_ref(), cancel).await?),
    };
    let resolved = if admission::needs_resolving(request, trigger, &rules) {
        Some(service.resolve(request.revision.as_deref(), cancel).await?)
    } else {
        None
    };
    Ok((facts, resolved))
}

/// Returns the times of the syncs whose additions a manual rollback removes: the latest deployment and the failed ones.
fn undone_by_hand(history: &[HistoryRecord], ledger: Option<&Ledger>) -> Vec<RangeInclusive<i64>> {
    let failed: Vec<&str> = ledger
        .into_iter()
        .flat_map(Ledger::unresolved_failures)
        .map(Revision::as_str)
        .collect();
    let readable = history
        .iter()
        .rev()
        .map_while(|record| Some((record.entry.as_ref().ok()?, record.created_ms)));
    let deployments = readable.filter(|(entry, _)| entry.kind.is_deployment() && !entry.interrupted);

    let mut times = Vec::new();
    for (entry, ended_ms) in deployments {
        let is_latest = times.is_empty();
        if is_latest {
            // An interrupted sync has no entry yet.
            times.push(ended_ms.saturating_add(1)..=i64::MAX);
        }
        // The roots that a rollback has brought back are established ones.
        if entry.kind != Kind::Rollback
            && entry.locked_ms > 0
            && (is_latest || failed.contains(&entry.commit.as_str()))
        {
            times.push(entry.locked_ms..=ended_ms);
        }
    }
    times
}

/// Returns the facts that need no git, which include the stored stops.
async fn stops<S: Service>(service: &S, cancel: &Cancel<S>) -> Facts {
    Facts {
        members: service.members(cancel).await,
        ..Facts::default()
    }
}

impl<S: Service> Admitting<'_, S> {
    /// Applies a stored stop, and returns the terms of the sync if a stop refuses it.
    async fn stopped(&mut self, run: &mut Run<'_, S>) -> Result<Option<Admitted>, Problem> {
        self.facts = Some(Arc::new(stops(self.service, run.cancel).await));
        let mut evidence = self.read(run.connection.session()).await?;
        if let Some(write) = admission::stop_write(self.request, &evidence) {
            Box::pin(self.perform(write, &mut evidence, run)).await?;
            self.written.clone_from(&evidence.written);
        }

        let cluster = run.connection.session().read_cluster(Depth::Versions).await?;
        let clearance = admission::stopped(self.request, &evidence, &cluster);
        Ok(clearance.map(|clearance| Admitted {
            clearance,
            facts: None,
            records: evidence.records,
        }))
    }

    /// Decides again after each write, until none is left. Each kind of write is performed once.
    async fn settle(&mut self, run: &mut Run<'_, S>) -> Result<Admitted, Problem> {
        // A rollback must also work without the history.
        let history = match self.request.intent {
            Intent::Rollback => run.connection.session().history().await?,
            Intent::Deploy | Intent::Repair => Observed::Known(Vec::new()),
        };

        let mut evidence = self.read(run.connection.session()).await?;
        let mut performed = Vec::new();
        loop {
            let decision = admission::decide(self.request, self.trigger, &evidence);
            let mut writes = decision.writes.into_iter();
            let Some(write) = writes.find(|write| !performed.contains(&discriminant(write))) else {
                let mut clearance = decision.clearance?;
                clearance.gates.history = history
                    .partial()
                    .into_iter()
                    .flatten()
                    .filter_map(|record| record.entry.clone().ok())
                    .collect();
                clearance.gates.history_fault = history.fault().cloned();
                if clearance.gates.undoes.is_none()
                    && let Ok(history) = history.known()
                {
                    let ledger = evidence.records.ledger.known().ok().and_then(Option::as_deref);
                    clearance.gates.undone_syncs = undone_by_hand(history, ledger);
                }
                // Without `undone_syncs`, a rollback removes no root.
                if !clearance.gates.undone_syncs.is_empty() {
                    let records = history.partial().into_iter().flatten();
                    clearance.gates.past_syncs = records.filter_map(PastSync::of).collect();
                }
                return Ok(Admitted {
                    clearance,
                    facts: self.facts.clone(),
                    records: evidence.records,
                });
            };

            performed.push(discriminant(&write));
            Box::pin(self.perform(write, &mut evidence, run)).await?;
            self.written.clone_from(&evidence.written);
        }
    }

    async fn read(&self, session: &impl ClusterClient) -> Result<Evidence, Problem> {
        let rules = self.service.rules();
        let mut records = records::read(session).await?;

        // A sync brings the ledger up to date by storing it, and a preview does that in memory.
        if self.request.mode != Mode::Apply
            && rules.has_verdicts(&records)
            && let Ok(stored) = records.ledger.known()
        {
            let cluster = session.read_cluster(Depth::Permitted).await?;
            let mut ledger = ledger::followed(session, stored.as_deref(), &cluster).await?;
            if !self.request.retried.is_empty() {
                let retry = LedgerChange::Retry(self.request.retried.clone());
                ledger.apply("", &retry, &cluster, session.time());
            }
            records.ledger = Observed::Known(Some(Arc::new(ledger)));
        }

        // A pause leaves no tree between two commits.
        let pauses = records.pauses.partial();
        let is_paused = pauses.is_some_and(|pauses| pauses.syncing_until(session.time()).is_some());
        let mut interrupted = None;
        if is_paused && self.request.obeys_pauses(self.trigger) {
            let cluster = session.read_cluster(Depth::Versions).await?;
            interrupted = cluster.known_state().and_then(|state| state.to.clone());
        }

        Ok(Evidence {
            interrupted,
            rules,
            now: session.time(),
            facts: self.facts.clone(),
            resolved: self.resolved.clone(),
            records,
            written: self.written.clone(),
        })
    }

    /// Returns the target of a rollback and the commits that it undoes, if the verdicts cannot tell which those are. A
    /// failure gives `None`, because nothing may prevent a rollback.
    async fn rollback_without_verdict(
        &self,
        records: &Records,
        run: &Run<'_, S>,
    ) -> Option<(Revision, BTreeSet<Revision>)> {
        let named = self.request.revision.as_deref()?;
        let ledger = records.ledger.known().ok()?.as_deref()?;
        let has_verdict = ledger.verdicts.iter().any(|it| it.commit.has_id(named));
        if self.request.intent != Intent::Rollback || has_verdict {
            return None;
        }

        // Both commits are looked up in the mirror first.
        let cluster = run
            .connection
            .session()
            .read_cluster(Depth::Versions)
            .await
            .ok()?;
        let deployed = cluster.current()?;
        let target = self.service.resolve(Some(named), run.cancel).await.ok()?;
        self.service
            .resolve(Some(deployed.as_str()), run.cancel)
            .await
            .ok()?;
        let divergence = self.service.divergence(&target, &deployed).await.ok()?;
        Some((target, divergence.newer))
    }

    /// Performs a write, and adds its result to the evidence.
    async fn perform(
        &mut self,
        write: Write,
        Evidence {
            rules,
            records,
            written,
            ..
        }: &mut Evidence,
        run: &mut Run<'_, S>,
    ) -> Result<(), Problem> {
        let cluster = rules.section.as_deref().unwrap_or_default();
        match write {
            Write::ApplyStop(stop) => {
                // If the session is lost now, the stop may have been applied.
                self.written.stop = Some(StopResult::Applied);
                let result =
                    fleet_stop::apply(self.service, cluster, &stop, run.connection, run.cancel).await?;
                written.stop.get_or_insert(result);
            }
            Write::ClaimTurn(commit) => {
                let Some(facts) = &mut self.facts else {
                    unreachable!("only the facts call for a turn")
                };
                written.turn = Some(turn::claim(self.service, Arc::make_mut(facts), cluster, &commit).await);
            }
            Write::LeaveStage => {
                ledger::update(run.connection.session(), |ledger, _| ledger.stage = None).await?;
            }
            Write::StoreLedger {
                admitted,
                may_lift_stop,
            } => {
                let rollback = Box::pin(self.rollback_without_verdict(records, run)).await;
                let session = run.connection.session();
                let stored = ledger::update_verdicts(self.service, session, |ledger, reading| {
                    // Record a host's failed deploy now, because this sync may lift the stop that reports it.
                    if may_lift_stop {
                        let watch = rules.watch.unwrap_or_default();
                        ledger.note_failed_hosts(reading, &rules.hosts, &watch, session.time());
                    }
                    if let Some(stage) = &rules.stage {
                        ledger.admit(stage, admitted.as_ref());
                        ledger.is_stage_rolling_back = self.request.is_of_stage;
                    }
                    if let Some((target, undone)) = &rollback {
                        ledger.start_rollback(target, undone);
                    }
                });
                match stored.await {
                    Ok((ledger, reading)) => {
                        records.ledger = Observed::Known(Some(Arc::new(ledger)));
                        written.replaced = reading.current();
                    }
                    // A rollback must never be prevented.
                    Err(_) if self.request.intent == Intent::Rollback => {}
                    Err(problem) => return Err(problem),
                }
            }
        }
        Ok(())
    }
}
