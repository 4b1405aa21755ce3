//! Self-healing: the daemon reverts drift to the deployed commit, and counts the heals across leaders.

use std::collections::BTreeSet;

use treekeeper_model::code::Code;
use treekeeper_model::{Problem, printable};
use treekeeper_plan::{Change, DriftFingerprint, Plan};
use treekeeper_reconciler::{Event, HealScope, Heals};
use treekeeper_report::ending;
use treekeeper_status::Attempt;
use treekeeper_status::drift::Compared;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_sync::gate::Automatic;
use treekeeper_sync::operation::{Denial, Outcome, Receipt, Right};
use treekeeper_sync::remedies::Command;

use super::process::{CancelOf, ConnectionOf, Process, Progress, SessionOf};
use super::{Daemon, Notice, UNWATCHED_PAUSE};
use crate::connection::{ClusterClient, Connection};
use crate::operate::Backlog;
use crate::runtime::Runtime;
use crate::service::{Service, Task};
use crate::store::records;

/// The most attempts at one heal. Each omits the changes for which the previous attempt was refused or denied.
const ATTEMPTS_MAX: usize = 4;

impl<P: Process> Daemon<P> {
    /// Reverts the changes in `measured` that are due for healing, and returns the receipt of each attempt.
    pub(super) async fn heal(
        &mut self,
        bounds: &HealScope,
        deployed: &Compared,
        measured: &Receipt,
        automatic: Option<Automatic>,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<Vec<Receipt>, Problem> {
        let Some(plan) = &measured.plan else {
            return Ok(Vec::new());
        };

        let now = self.now();
        let heals = self.heals(connection.session()).await?;
        // The record of earlier heals decides which changes are reverted now, and which have to wait.
        let verdict = heals.judge(plan, &deployed.revision, bounds, now);
        if let Some(at) = verdict.again_at {
            self.handle_event(Event::CompareBy(at));
        }

        // A znode is contested if another client changes it again after every heal.
        let contested = verdict
            .contested
            .iter()
            .map(|path| printable(path.as_str()).into_owned());
        let contested: Vec<String> = contested.collect();
        if self.known.daemon.contested != contested {
            self.known.daemon.contested.clone_from(&contested);
            self.process.announce(Notice::Contested(contested)).await;
        }

        self.known.daemon.heal_failure = None;
        self.failed_heal = None;
        // Each mark is the fingerprint of one change to revert.
        let mut marks = verdict.healing;
        let mut receipts = Vec::new();
        while !marks.is_empty() && receipts.len() < ATTEMPTS_MAX {
            let receipt = self
                .revert(marks.clone(), deployed, automatic.clone(), connection, cancel)
                .await?;
            if receipt.has_yielded_to_pause() {
                self.handle_event(Event::CompareBy(self.now()));
                break;
            }
            let is_outdated = matches!(receipt.outcome, Outcome::Stale(_));
            if !receipt.outcome.is_success() && !is_outdated && self.known.daemon.heal_failure.is_none() {
                let ending = ending::Ending::of(&receipt);
                self.known.daemon.heal_failure = ending.reasons.into_iter().next().map(String::from);
                self.failed_heal = Some(Attempt::of(&receipt, Command::Serve));
            }

            // Changes that are refused must not hold up the others.
            let rest = &marks & &unaffected(plan, &receipt, connection.session()).await?;
            receipts.push(receipt);
            if rest.len() == marks.len() {
                break;
            }
            marks = rest;
        }
        Ok(receipts)
    }

    /// Schedules the heal that a stop, the lock or the hosts have blocked, if a new reading shows that they no longer do.
    pub(super) fn retry_blocked_heal(&mut self, reading: &ReadingWithDrift) {
        let Some(heal) = &self.failed_heal else {
            return;
        };

        if heal.is_lifted(reading, self.time()) {
            self.failed_heal = None;
            self.handle_event(Event::CompareBy(self.now()));
        } else if heal.codes.contains(&Code::LOCK_HELD) {
            // No watch reports the end of the lock.
            self.handle_event(Event::ReadBy(self.now() + UNWATCHED_PAUSE));
        }
    }

    /// Returns why the daemon may not heal. A heal passes no admission, and needs the cluster's safeguards as a sync
    /// does.
    pub(super) async fn why_unguarded(&self, session: &SessionOf<P>) -> Result<Option<String>, Problem> {
        let records = records::read(session).await?;
        let fault = records.safeguards.fault().map(ToString::to_string);
        Ok(fault.or_else(|| self.service.rules().why_unguarded(&records)))
    }

    /// Makes one attempt to revert the drift with these fingerprints.
    async fn revert(
        &mut self,
        marks: BTreeSet<DriftFingerprint>,
        deployed: &Compared,
        automatic: Option<Automatic>,
        connection: &mut ConnectionOf<P>,
        cancel: &CancelOf<P>,
    ) -> Result<Receipt, Problem> {
        // The attempt is stored first, so that the next leader counts it even if this one crashes.
        let now = self.now();
        let mut heals = self.heals(connection.session()).await?.clone();
        heals.healed(marks.clone(), now);
        self.replica
            .keep_heals(connection.session(), &heals, now, self.runtime.time())
            .await?;

        let backlog = if automatic.is_some() {
            Backlog::LeftToWatcher
        } else {
            Backlog::Run
        };
        let receipt = self
            .drive(
                Task::Heal(deployed, marks, automatic),
                backlog,
                connection,
                cancel,
            )
            .await;
        if receipt.has_yielded_to_pause() {
            return Ok(receipt);
        }
        if receipt.writes.transactions > 0 {
            // Even a transaction without a reply may have reverted the changes.
            self.replica.heals = Some(heals);
        }

        self.process
            .record(Progress::Healed(&receipt, self.now().saturating_sub(now)));
        self.process
            .announce(Notice::Healed(Box::new(receipt.clone())))
            .await;
        Ok(receipt)
    }

    /// Returns the heals of the last hour, including the previous leader's.
    pub(super) async fn heals(&mut self, session: &SessionOf<P>) -> Result<&mut Heals, Problem> {
        let now = self.now();
        let time = self.replica.server_time(session).unwrap_or(self.runtime.time());
        match &mut self.replica.heals {
            Some(heals) => Ok(heals),
            unread => {
                let records = records::read(session).await?;
                Ok(unread.insert(Heals::inherited(records.heals.known()?, now, time)))
            }
        }
    }
}

/// Returns the changes of `plan` that are worth retrying after an attempt that ended with `receipt`.
async fn unaffected(
    plan: &Plan,
    receipt: &Receipt,
    session: &impl ClusterClient,
) -> Result<BTreeSet<DriftFingerprint>, Problem> {
    let changes = plan.changes.iter();
    Ok(match &receipt.outcome {
        // The delete budget and protections refuse only deletions.
        Outcome::Refused(_) => changes
            .filter(|change| change.data().is_some())
            .map(Change::mark)
            .collect(),
        Outcome::Failed(failure) if failure.code == Some(Code::DENIED) => {
            let denied = session.denials(receipt.plan.as_deref().unwrap_or(plan)).await?;
            let is_allowed = |change: &&Change| !denied.iter().any(|denial| prevents(denial, change));
            changes.filter(is_allowed).map(Change::mark).collect()
        }
        _ => BTreeSet::new(),
    })
}

fn prevents(denial: &Denial, change: &Change) -> bool {
    let path = change.path();
    let at = &denial.path;
    match (denial.right, change) {
        (Right::Set, Change::Set { .. }) => path == at,
        (Right::CreateIn, Change::Create { .. }) => path.is_within(at),
        // A znode cannot be deleted while it has a descendant.
        (Right::DeleteIn, Change::Delete { .. }) => path.is_within(at) || at.is_within(path),
        (Right::Read | Right::Write, _) => path.is_within(at),
        _ => false,
    }
}
