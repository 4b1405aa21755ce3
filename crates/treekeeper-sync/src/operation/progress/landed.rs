//! The parts of earlier plans that an operation has applied before it had to plan again. Its receipt includes them.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_model::ZnodePath;
use treekeeper_plan::{self as plan, BatchLimits, Change, Counts, Plan};
use treekeeper_solr::{NeededReload, SchemaFinding};

use super::Progress;
use crate::operation::{Commitment, Goal, Receipt};

/// The applied transactions of the plans that were not completed.
#[derive(Debug, Default)]
pub struct Landed {
    pub transactions: usize,
    pub counts: Counts,
    /// The znodes whose ACLs those transactions were to change.
    pub acls: BTreeSet<ZnodePath>,
    /// Whether it is still unknown how much of an edit's last commitment was applied.
    pub is_unanswered: bool,
    plan: Plan,
    reloads: Vec<NeededReload>,
    findings: Vec<SchemaFinding>,
}

impl Landed {
    /// Adds the first transactions of a commitment, with the findings about its plan.
    pub fn add(&mut self, commitment: &Commitment, transactions: usize, receipt: &Receipt) {
        if transactions == 0 {
            return;
        }

        let applied = commitment.transactions().iter().take(transactions);
        let end = applied
            .map(|transaction| transaction.changes.end)
            .max()
            .unwrap_or(0);
        let calls = (0..transactions).flat_map(|index| commitment.acl_calls(index));
        let with_acl: BTreeSet<&ZnodePath> = calls.map(|call| &call.path).collect();
        let mut part = Plan::clone(commitment.plan());
        part.changes.truncate(end);
        part.acls.changes.retain(|change| with_acl.contains(&change.path));

        let counts = part.counts();
        self.counts.create += counts.create;
        self.counts.set += counts.set;
        self.counts.delete += counts.delete;
        self.acls.extend(with_acl.into_iter().cloned());
        self.transactions += transactions;
        include(&mut self.plan, part);
        self.reloads.extend(receipt.checks.reloads.iter().cloned());
        self.findings
            .extend(receipt.checks.schema_findings.iter().cloned());
    }

    /// Adds the earlier parts to the last plan and to the receipt.
    pub fn complete(self, last: &mut Arc<Plan>, receipt: &mut Receipt, limits: &BatchLimits) {
        if self.transactions == 0 {
            return;
        }

        include(Arc::make_mut(last), self.plan);
        receipt.writes.batches = plan::batches(last, limits).unwrap_or_default();
        for reload in self.reloads {
            if receipt
                .checks
                .reloads
                .iter()
                .all(|known| known.configset != reload.configset)
            {
                receipt.checks.reloads.push(reload);
            }
        }
        for finding in self.findings {
            if !receipt.checks.schema_findings.contains(&finding) {
                receipt.checks.schema_findings.push(finding);
            }
        }
    }
}

impl Progress<'_> {
    /// Records that only the first `transactions` transactions of a commitment were applied.
    pub(crate) fn record_applied(&mut self, transactions: usize, receipt: &Receipt) {
        let Some(commitment) = &self.sent else {
            return;
        };

        self.landed.add(commitment, transactions, receipt);

        // The tails hold the writes to the backup store, such as evictions.
        let tails = commitment
            .transactions()
            .iter()
            .take(transactions)
            .flat_map(|it| &it.tail);
        self.note_stored(&tails.map(|op| op.path().clone()).collect::<Vec<_>>());
    }

    /// Records that this many transactions were applied; zero keeps the earlier progress.
    pub fn advance(&mut self, transactions: usize, receipt: &Receipt) {
        self.record_applied(transactions, receipt);
        if transactions == 0 {
            return;
        }
        let Some(commitment) = &self.sent else {
            return;
        };
        let all = commitment.transactions().len();
        self.batches = Some(match self.operation.goal {
            // The marker and the final transaction are not batches.
            Goal::Sync => (transactions - 1, all.saturating_sub(2)),
            Goal::Edit(_) => (transactions, all),
        });
    }

    /// Records the transactions of an edit whose reply was lost: the new plan no longer has their changes.
    pub(crate) fn record_unanswered(&mut self, remaining: &Plan, receipt: &Receipt) {
        if !std::mem::take(&mut self.landed.is_unanswered) {
            return;
        }
        let Some(sent) = &self.sent else {
            return;
        };

        let pending: BTreeSet<&ZnodePath> = remaining.changes.iter().map(Change::path).collect();
        let last_applied = sent.transactions().iter().rposition(|transaction| {
            sent.plan().changes[transaction.changes.clone()]
                .iter()
                .any(|change| !pending.contains(change.path()))
        });
        self.record_applied(last_applied.map_or(0, |index| index + 1), receipt);
    }
}

/// Adds the changes of `part` that a plan lacks, with the facts that are needed to show and mask them.
fn include(plan: &mut Plan, part: Plan) {
    let written = part.changes.iter().map(Change::path);
    plan.reverted_drift.extend(
        written
            .clone()
            .filter(|path| part.reverted_drift.contains(path))
            .cloned(),
    );
    plan.conflicts
        .extend(written.filter(|path| part.conflicts.contains(path)).cloned());
    plan.neighbors.extend(part.neighbors);

    // A later plan has counted the znodes that were already written as unchanged.
    let before = plan.counts();
    plan.changes.extend(part.changes);
    Change::sort(&mut plan.changes);
    let after = plan.counts();
    plan.unchanged = (plan.unchanged + before.create + before.set).saturating_sub(after.create + after.set);

    plan.acls.created.extend(part.acls.created);
    plan.acls.changes.extend(part.acls.changes);
    plan.acls.changes.sort_by(|one, other| one.path.cmp(&other.path));
    plan.acls.changes.dedup_by(|one, other| one.path == other.path);
}
