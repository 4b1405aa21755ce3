//! Drift detection: watches report the writes of other clients, which are then compared with the deployed commit.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::{OnDrift, Problem, ZnodePath};
use treekeeper_plan::acls::AclChange;
use treekeeper_plan::{Change, Plan, SpareReason};
use treekeeper_reconciler::{self as reconciler, Ending, Event, HealScope};
use treekeeper_report::ending::ended;
use treekeeper_status::HEAL_WITHHELD;
use treekeeper_status::drift::{Compared, Drift, UnknownDrift};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::gate::{Automatic, AutomaticWork};
use treekeeper_sync::operation::{Depth, Outcome, Receipt};

use super::process::{CancelOf, ConnectionOf, Process, WatchesOf};
use super::{Daemon, Notice};
use crate::connection::{ClusterClient, Connection, WatchError, WatchedChanges, Watches};
use crate::operate::Backlog;
use crate::runtime::Runtime;
use crate::service::{Service, Task};

/// The most drifted znodes that are published by name.
const DRIFTED_MAX: usize = 1_000;
/// The fraction of the rescan interval after which a comparison rereads the tree. Comparisons run up to 10% early.
const RESCAN_SHARE: f64 = 0.9;

/// Whether a comparison reverts the drift that it finds.
pub(super) enum HealMode {
    Off,
    /// Self-healing, which `on_drift = "never-overwrite"` turns off.
    Automatic(HealScope),
    Requested(HealScope),
}

impl<P: Process> Daemon<P> {
    /// Compares the entire tree with the deployed commit, and reverts drift as `healing` permits. Also returns the
    /// receipts of the heals.
    pub(super) async fn compare(
        &mut self,
        healing: HealMode,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<(Ending, Vec<Receipt>), Problem> {
        // Watches should report every change, and the rescan is a safeguard in case they do not.
        connection.rescan(self.schedule.rescan.mul_f64(RESCAN_SHARE));
        let deployed = match compared(connection.session()).await? {
            Ok(deployed) => deployed,
            Err(reason) => {
                self.found(Drift::Unknown(reason)).await;
                return Ok((Ending::Succeeded, Vec::new()));
            }
        };

        self.compared = Some(deployed.clone());
        let receipt = self.measure(&deployed, None, connection, cancel).await;
        // Compute the desired tree's digest in the background, before a sync needs it.
        connection.hash_ahead();
        self.note_roots(&receipt);
        let mut heals = Vec::new();
        let Some(drift) = Drift::measured_from(&deployed, &receipt) else {
            // Another client has deployed meanwhile, and the status must get its commit first.
            self.handle_event(Event::CompareBy(self.now()));
            return Ok((Ending::Succeeded, heals));
        };

        // A requested heal also runs the reloads and commands that earlier syncs still owe. Automatic work
        // leaves them to the watcher, so that it never waits for Solr.
        let automatic = match &healing {
            HealMode::Automatic(scope) => Some(Automatic {
                work: AutomaticWork::Heal,
                since: self.runtime.time(),
                spared: scope.held.clone(),
            }),
            HealMode::Requested(_) | HealMode::Off => None,
        };
        let is_requested = matches!(healing, HealMode::Requested(_));
        let bounds = self.bounds(healing, &receipt, &drift);
        self.found(drift.clone()).await;

        if let Some(bounds) = bounds
            && drift.is_found()
        {
            // If an application has refused the deployed files and no rollback was possible, the drift is a
            // restored backup or an operator's fix, and must stay.
            let unrepairable = self
                .known
                .reading()
                .and_then(|reading| reading.ledger()?.why_unrepairable());
            let refusal = match unrepairable {
                Some(why) => Some(
                    Problem::refused(why)
                        .with_code(Code::FAILED_COMMIT)
                        .with_hint("push a fix"),
                ),
                None => {
                    let why = self.why_unguarded(connection.session()).await?;
                    why.map(|why| Problem::refused(why).with_code(Code::SAFEGUARDS))
                }
            };
            match refusal {
                Some(refusal) if is_requested => return Err(refusal),
                Some(refusal) => self.known.daemon.heal_failure = Some(refusal.message().to_owned()),
                None => {
                    heals = self
                        .heal(&bounds, &deployed, &receipt, automatic, connection, cancel)
                        .await?
                }
            }
        }

        // A heal may have reverted only a part of the drift.
        if heals.iter().any(|heal| matches!(heal.outcome, Outcome::Applied)) {
            let receipt = self.measure(&deployed, None, connection, cancel).await;
            match Drift::measured_from(&deployed, &receipt) {
                Some(left) => self.found(left).await,
                None => self.handle_event(Event::CompareBy(self.now())),
            }
        }
        Ok((ended(heals.last().unwrap_or(&receipt)), heals))
    }

    /// Returns the scope in which the measured drift may be reverted, and warns if `on_drift` forbids healing.
    fn bounds(&mut self, healing: HealMode, measured: &Receipt, drift: &Drift) -> Option<HealScope> {
        let mode = self.service.on_drift(measured.checks.repository_on_drift);
        let is_withheld = matches!(healing, HealMode::Automatic(_)) && mode == OnDrift::NeverOverwrite;
        let was_withheld = std::mem::replace(
            &mut self.known.daemon.is_heal_withheld,
            is_withheld && drift.is_found(),
        );
        if self.known.daemon.is_heal_withheld && !was_withheld {
            self.runtime
                .warn(&format!("The tree has drifted. {HEAL_WITHHELD}"));
        }
        match healing {
            HealMode::Automatic(bounds) | HealMode::Requested(bounds) if !is_withheld => Some(bounds),
            _ => None,
        }
    }

    /// Checks the znodes that the watches reported, and schedules a full comparison only if they may have drifted.
    pub(super) async fn check_changed_znodes(
        &mut self,
        changes: &WatchedChanges,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Ending {
        if changes.hosts {
            self.handle_event(Event::HostsReported);
            self.recheck_blockers();
        }
        let is_written = !changes.paths.is_empty() && self.reconciler.is_comparing();
        if changes.everything || (is_written && self.may_have_drifted(changes, connection, cancel).await) {
            self.handle_event(Event::CompareBy(self.now()));
        }
        Ending::Succeeded
    }

    /// Schedules another poll if a gate blocked the newest commit, since the cause may be gone.
    fn recheck_blockers(&mut self) {
        if self.known.git.poll.as_ref().is_some_and(|poll| poll.is_gated()) {
            self.handle_event(Event::PollBy(self.now()));
        }
    }

    /// Returns whether the changed znodes may differ from the deployed commit. New drift is published at once, at the
    /// cost of reading only these znodes.
    async fn may_have_drifted(
        &mut self,
        changes: &WatchedChanges,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> bool {
        if self.drift().is_found() {
            return true;
        }
        let Some(deployed) = remembered(connection.session()).await else {
            return true;
        };

        // A spared parent is not in the commit, and is kept only for other clients' znodes below it. It
        // becomes drift when the last of them is deleted, so it is compared too.
        let mut widened = changes.clone();
        let parents = self
            .spared_parents
            .iter()
            .filter(|parent| changes.paths.iter().any(|path| path.is_within(parent)));
        widened.paths.extend(parents.cloned());

        let receipt = self
            .measure(&deployed, widened.common(), connection, cancel)
            .await;
        let Some(measured) = Drift::measured_from(&deployed, &receipt) else {
            return true;
        };
        // Nothing had drifted before, so this is all of the drift. Drift that is healed at once is never published.
        let is_news = measured.is_found()
            && matches!(self.drift(), Drift::Known(..))
            && self.schedule.drift == reconciler::Drift::Report;
        if is_news {
            self.name_drifted(&receipt);
            self.found(measured.clone()).await;
            self.known.tree.compared_at = Some(self.time());
        }
        measured.is_found()
            || matches!(
                measured,
                Drift::Unknown(UnknownDrift::Failed(_) | UnknownDrift::Removed(_))
            )
    }

    fn name_drifted(&mut self, measured: &Receipt) {
        if let Some(plan) = &measured.plan {
            self.drifted = paths(&plan.changes, [&plan.acls.changes, &plan.acls.reported]);
        }
    }

    /// Records the roots of the deployed commit that must be watched in addition to the roots in the state.
    pub(super) fn note_roots(&mut self, receipt: &Receipt) {
        if receipt.plan.is_some() {
            self.unlisted_roots = receipt.unlisted_roots(self.known.state());
        }
    }

    /// Records the drift that remains after a sync.
    pub(super) fn note_deployed(&mut self, plan: &Plan) {
        self.drifted = paths(&plan.kept_drift, [&plan.acls.reported]);
        self.spared_parents.extend(spared_parents(plan));
        if let Some((cluster, _)) = &mut self.known.cluster {
            cluster.drift = Drift::of(&plan.kept_drift, plan.acls.reported.len());
        }

        // A sync keeps drift, and no watch reports it again.
        if self.reconciler.is_healing() && !plan.kept_drift.is_empty() {
            self.handle_event(Event::CompareBy(self.now()));
        }
    }

    /// Plans the deployed commit against the live tree, or against the subtree `within`.
    async fn measure(
        &mut self,
        deployed: &Compared,
        within: Option<ZnodePath>,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Receipt {
        let is_whole = within.is_none();
        let receipt = self
            .drive(
                Task::Compare(deployed, within),
                Backlog::LeftToWatcher,
                connection,
                cancel,
            )
            .await;

        if is_whole {
            self.name_drifted(&receipt);
            self.spared_parents.clear();
        }
        self.spared_parents
            .extend(receipt.plan.iter().flat_map(|plan| spared_parents(plan)));
        receipt
    }

    /// Records the measured drift, and logs it if it has changed.
    pub(super) async fn found(&mut self, drift: Drift) {
        if drift != self.drift() {
            self.process.announce(Notice::Compared(drift.clone())).await;
            if let Some((cluster, _)) = &mut self.known.cluster {
                cluster.drift = drift.clone();
            }
            self.recheck_blockers();
        }
        if !drift.is_found() {
            self.known.daemon.contested.clear();
            self.known.daemon.heal_failure = None;
            self.failed_heal = None;
        }
    }

    /// Returns the last known drift.
    pub(super) fn drift(&self) -> Drift {
        let known = self.known.cluster.as_ref();
        known.map_or(Drift::Unknown(UnknownDrift::NotCompared), |(cluster, _)| {
            cluster.drift.clone()
        })
    }

    /// Watches the managed tree and the hosts on this session. Without watches, only rescans detect drift.
    pub(super) async fn watch(&mut self, connection: &ConnectionOf<P>, cluster: &ClusterReading) {
        let session = connection.session();
        let state = cluster.known_state();
        let roots: BTreeSet<ZnodePath> = state
            .iter()
            .flat_map(|state| &*state.roots)
            .chain(&self.unlisted_roots)
            .map(|root| ZnodePath::root().join(root))
            .collect();
        let is_watched = |watching: &WatchesOf<P>| watching.is_of(session.id(), &roots);
        if self.watching.as_deref().is_some_and(is_watched) {
            return;
        }

        let was_watching = self.watching.take().is_some();
        match connection
            .watch(cluster.hosts_path.path(), roots, &self.controls.aborts)
            .await
        {
            Ok(watching) => {
                self.watching = Some(Arc::new(watching));
                self.handle_event(Event::CoordinationChanged);
            }
            Err(WatchError::Unsupported(lack)) => {
                if self.unwatched_session.replace(session.id()) != Some(session.id()) {
                    self.runtime
                        .warn(&format!("{lack}, so drift is detected only at each rescan"));
                }
            }
            // `watching` stays empty, so the next call tries again.
            Err(WatchError::Failed) => {}
        }

        if was_watching || self.watching.is_some() {
            // The events of the old watches are lost, and writes before the new watches were not reported.
            let now = self.now();
            self.handle_event(Event::CompareBy(now));
        }
    }
}

/// Returns the drifted znodes that are published by name.
fn paths<const N: usize>(changes: &[Change], acls: [&Vec<AclChange>; N]) -> Arc<[ZnodePath]> {
    let acls = acls.into_iter().flatten().map(|change| &change.path);
    changes
        .iter()
        .map(Change::path)
        .chain(acls)
        .take(DRIFTED_MAX)
        .cloned()
        .collect()
}

/// Returns the deployed commit from the watch cache, or the reason why there is no commit to compare with.
///
/// A deployment writes the state before the tree, so its commit appears here no later than any of its changes is read.
async fn compared<C: ClusterClient>(session: &C) -> Result<Result<Compared, UnknownDrift>, C::Error> {
    let cluster = match session.read_cluster(Depth::Versions).await {
        Err(error) if C::is_denied(&error) => session.read_cluster(Depth::Permitted).await?,
        read => read?,
    };
    Ok(Compared::of(&cluster))
}

/// Returns the deployed commit, if any. Errors are ignored, because the next comparison reports them.
async fn remembered(session: &impl ClusterClient) -> Option<Compared> {
    compared(session).await.ok()?.ok()
}

/// Returns the znodes that a plan spares only for the sake of their descendants.
fn spared_parents(plan: &Plan) -> impl Iterator<Item = ZnodePath> {
    use SpareReason::{HoldsEphemeral, HoldsOwned, HoldsProtected};
    let parents = plan
        .spared
        .iter()
        .filter(|spared| matches!(spared.reason, HoldsEphemeral | HoldsOwned | HoldsProtected));
    parents.map(|spared| spared.path.clone())
}
