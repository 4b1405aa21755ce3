//! The parts of earlier plans that an operation has applied before it had to plan again. Its receipt includes them.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Commitment, Operation, Receipt};
use crate::model::ZnodePath;
use crate::plan::{self, BatchLimits, Change, Plan};
use crate::solr::{NeededReload, SchemaFinding};

/// The applied transactions of the plans that were not completed.
#[derive(Debug, Default)]
pub(super) struct Landed {
    pub transactions: usize,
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
        let calls = (0..transactions).flat_map(|index| commitment.acl_calls(index));
        let with_acl: BTreeSet<&ZnodePath> = calls.map(|call| &call.path).collect();
        let mut part = Plan::clone(commitment.plan());
        part.changes.truncate(
            applied
                .map(|transaction| transaction.changes.end)
                .max()
                .unwrap_or(0),
        );
        part.acls.changes.retain(|change| with_acl.contains(&change.path));

        self.transactions += transactions;
        include(&mut self.plan, part);
        self.reloads.extend(receipt.reloads.iter().cloned());
        self.findings.extend(receipt.schema_findings.iter().cloned());
    }

    /// Adds the earlier parts to the last plan and to the receipt.
    pub fn complete(self, last: &mut Arc<Plan>, receipt: &mut Receipt, limits: &BatchLimits) {
        if self.transactions == 0 {
            return;
        }

        include(Arc::make_mut(last), self.plan);
        receipt.batches = plan::batches(last, limits).unwrap_or_default();
        for reload in self.reloads {
            if receipt
                .reloads
                .iter()
                .all(|known| known.configset != reload.configset)
            {
                receipt.reloads.push(reload);
            }
        }
        for finding in self.findings {
            if !receipt.schema_findings.contains(&finding) {
                receipt.schema_findings.push(finding);
            }
        }
    }
}

impl Operation {
    /// Records the transactions of an edit whose reply was lost: the new plan no longer has their changes.
    pub(super) fn record_unanswered(&mut self, remaining: &Plan) {
        if !std::mem::take(&mut self.attempt.is_unanswered) {
            return;
        }
        let Some(sent) = &self.attempt.commitment else {
            return;
        };

        let pending: BTreeSet<&ZnodePath> = remaining.changes.iter().map(Change::path).collect();
        let last_applied = sent.transactions().iter().rposition(|transaction| {
            sent.plan().changes[transaction.changes.clone()]
                .iter()
                .any(|change| !pending.contains(change.path()))
        });
        self.record_applied(last_applied.map_or(0, |index| index + 1));
    }
}

/// Adds the changes of `part` that a plan lacks, with the facts that are needed to show and mask them.
fn include(plan: &mut Plan, part: Plan) {
    let written = part.changes.iter().map(Change::path);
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
