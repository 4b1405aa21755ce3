//! The `[[allow]]` entries of a commit: which of them count, what they lift, and why the others do not.

use std::collections::BTreeSet;

use treekeeper_model::{AllowKind, Allowance, Allowed, Intent, Relation, ZnodePath};
use treekeeper_plan::{Orphan, OrphanReason, OverBudget, Plan, Removals};
use treekeeper_solr::FindingKind;

use super::configsets::SolrCheck;
use crate::operation::Receipt;
use crate::operation::evaluate::Deployment;

/// Why an entry does not count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unused {
    Deployed,
    NoDeployedCommit,
    NotAccepted,
}

impl<'a> Deployment<'a> {
    /// Returns the entries of a commit that the cluster advances to.
    pub(crate) fn declared_allowances(&self) -> &'a [Allowance] {
        if self.advances() {
            &self.desired.allowances
        } else {
            &[]
        }
    }

    /// Returns the entries that count.
    pub fn allowances(&self) -> impl Iterator<Item = &'a Allowance> {
        self.declared_allowances()
            .iter()
            .filter(|entry| self.why_unused(entry).is_none())
    }

    fn advances(&self) -> bool {
        self.policy.intent != Intent::Rollback
            && !matches!(
                self.target.relation,
                Some((Relation::Backward | Relation::Same, _))
            )
            && self.cluster.current().as_ref() != Some(&self.target.revision)
    }

    fn why_unused(&self, entry: &Allowance) -> Option<Unused> {
        let is_comparable = !self.versions.is_other_meaning() || self.versions.moved_from().is_some();
        match self.deployed_tree().filter(|_| is_comparable) {
            None => Some(Unused::NoDeployedCommit),
            Some(deployed) if deployed.allowances.contains(entry) => Some(Unused::Deployed),
            Some(_) => {
                (!self.options.allow_from_git.contains(&entry.allowed.kind())).then_some(Unused::NotAccepted)
            }
        }
    }

    /// Returns the violations of the delete budget, without the deletions that entries cover, and suggests the
    /// entries that the commit lacks.
    pub(crate) fn over_budget(&self, plan: &Plan, receipt: &mut Receipt) -> Vec<OverBudget> {
        let is_suggested = |orphan: &&Orphan| {
            receipt
                .checks
                .missing_allowances
                .contains(&Allowed::Prune(orphan.path.clone()))
        };
        let to_prune: Vec<&Orphan> = plan.orphans.iter().filter(is_suggested).collect();
        if plan.losses.is_empty() && to_prune.is_empty() {
            return Vec::new();
        }
        let mut removals = Removals::of(plan, self.desired);
        let mut all = self.violations(removals.clone());

        // Suggest entries for the plan that the suggested `prune` entries would give, so that one round is enough.
        for orphan in &to_prune {
            removals.add(orphan);
            removals.lift_percentage(&orphan.path);
        }
        for needed in self.violations(removals.clone()) {
            let entries = needed_deletes(&needed, &removals).into_iter();
            let unused: Vec<String> = entries.flat_map(|entry| self.explain(entry, receipt)).collect();
            if let Some(over) = all.iter_mut().find(|over| over.lost == needed.lost) {
                over.unused_allowances = unused;
            }
        }
        all
    }

    /// Returns the violations of the delete budget that remain after the entries that count.
    fn violations(&self, mut removals: Removals) -> Vec<OverBudget> {
        let budget = &self.context.delete_budget;
        let mut deletes = Vec::new();
        for entry in self.allowances() {
            match &entry.allowed {
                // The percentage of a root that the files still define stays.
                Allowed::Prune(root) if self.desired.root_of(root).is_none() => {
                    removals.lift_percentage(root)
                }
                Allowed::Delete { under, count } => deletes.push((under, *count)),
                Allowed::Prune(_) | Allowed::Reindex(_) => {}
            }
        }

        // Inner subtrees come first, because the entry of an outer one can also cover other znodes.
        deletes.sort();
        for (under, count) in deletes.into_iter().rev() {
            removals.cover(under, count, budget);
        }
        removals.over_budget(budget, self.policy.overrides.allow_delete)
    }

    /// Records the entries that take effect, and explains the others where the plan would need them.
    pub(crate) fn report_allowances(&self, plan: &mut Plan, solr: &SolrCheck, receipt: &mut Receipt) {
        receipt.checks.missing_allowances.clear();
        receipt
            .checks
            .allow_from_git
            .clone_from(&self.options.allow_from_git);
        let mut reindexed = solr.reindexed.clone();
        let mut findings = std::mem::take(&mut receipt.checks.schema_findings);
        for finding in &mut findings {
            let name = ZnodePath::spelled(&finding.configset).name().to_owned();
            let needed = Allowed::Reindex(name.clone());
            if finding.breaks_index() {
                finding.unused_allowances = self.explain(needed, receipt);
            } else if self.redaction.is_some() && finding.kind == FindingKind::Index {
                // A snapshot has no indexes, so the finding blocks only the real sync.
                reindexed.push(name);
                let excuses = self.explain(needed, receipt);
                receipt.warn_all(excuses);
            }
        }
        receipt.checks.schema_findings = findings;

        for orphan in plan
            .orphans
            .iter()
            .filter(|orphan| matches!(orphan.stays, OrphanReason::NotRequested | OrphanReason::Foreign))
        {
            let needed = Allowed::Prune(orphan.path.clone());
            for entry in self
                .declared_allowances()
                .iter()
                .filter(|entry| entry.allowed == needed)
            {
                receipt.warn_once(self.excuse(entry));
            }
            if orphan.stays == OrphanReason::NotRequested && self.suggests_pruning(orphan) {
                self.explain(needed, receipt);
            }
        }

        let mut kinds = BTreeSet::new();
        for entry in self.allowances() {
            if self.takes_effect(entry, plan, &reindexed) {
                kinds.insert(format!("\"{}\"", entry.allowed.kind()));
                plan.allowed.push(entry.to_string());
            } else if self.is_against_base() {
                // The base may have a change that a cluster still refuses.
                receipt.warn_once(format!(
                    "the [[allow]] with {entry} is not needed for these changes, but can admit an \
                     earlier one that a cluster has refused"
                ));
            } else {
                receipt.note_once([format!(
                    "the [[allow]] with {entry} has no effect in this sync but will count as used"
                )]);
            }
        }
        receipt.note_once(plan.allowed_notes());
        if self.is_against_base() && !kinds.is_empty() {
            let kinds = Vec::from_iter(kinds).join(", ");
            receipt.note_once([format!(
                "the cluster's machine configuration must have {kinds} in `allow_from_git`"
            )]);
        }
    }

    /// Returns whether the `prune` entry of an orphan is suggested, although an orphan blocks nothing.
    fn suggests_pruning(&self, orphan: &Orphan) -> bool {
        let state = self.cluster.known_state();
        let is_new = state.is_none_or(|state| !state.orphans.contains(&orphan.path.as_str()[1..]));
        // A plan against a snapshot does not know which entries the cluster accepts.
        self.options.allow_from_git.contains(&AllowKind::Prune) || (is_new && self.redaction.is_some())
    }

    fn takes_effect(&self, entry: &'a Allowance, plan: &Plan, reindexed: &[String]) -> bool {
        let earlier = self
            .cluster
            .known_state()
            .and_then(|state| state.allowed.as_ref());
        let loses_under = |top: &ZnodePath| {
            let mut changes = plan.changes.iter();
            changes.any(|change| change.path().is_within(top) && change.losses(self.desired) != (0, 0))
        };
        match &entry.allowed {
            _ if self.cluster.state.is_applying()
                && earlier.is_some_and(|used| used.entries.contains(&entry.to_string())) =>
            {
                true
            }
            Allowed::Reindex(name) => reindexed.contains(name),
            Allowed::Prune(root) => {
                self.possible_orphans().contains(&root.as_str()[1..]) && loses_under(root)
            }
            Allowed::Delete { under, count } => {
                let over = plan.over_budget(&self.context.delete_budget, self.policy.overrides.allow_delete);
                *count > 0 && !over.is_empty() && loses_under(under)
            }
        }
    }

    /// Returns why the entries about the same subject do not allow a change, and suggests one if the commit lacks it.
    fn explain(&self, needed: Allowed, receipt: &mut Receipt) -> Vec<String> {
        let matching = self
            .declared_allowances()
            .iter()
            .filter(|entry| match (&entry.allowed, &needed) {
                (Allowed::Delete { under: one, .. }, Allowed::Delete { under: other, .. }) => {
                    one.is_within(other) || other.is_within(one)
                }
                (allowed, needed) => allowed == needed,
            });
        let (used, new): (Vec<_>, Vec<_>) =
            matching.partition(|entry| self.why_unused(entry) == Some(Unused::Deployed));
        if new
            .iter()
            .any(|entry| entry.allowed == needed && self.why_unused(entry).is_none())
        {
            return Vec::new();
        }

        if self.advances()
            && new.iter().all(|entry| self.why_unused(entry).is_none())
            && !receipt.checks.missing_allowances.contains(&needed)
        {
            receipt.checks.missing_allowances.push(needed);
        }
        Vec::from_iter(new.last().or(used.last()).map(|entry| self.excuse(entry)))
    }

    fn excuse(&self, entry: &Allowance) -> String {
        let kind = entry.allowed.kind();
        let why = match self.why_unused(entry) {
            Some(Unused::Deployed) if !self.options.allow_from_git.contains(&kind) => {
                format!("was already used, and `allow_from_git` does not include \"{kind}\"")
            }
            Some(Unused::Deployed) => {
                "was already used by the deployed commit; add an entry with a new reason".to_owned()
            }
            Some(Unused::NoDeployedCommit) => "is ignored, because no deployed commit can be read".to_owned(),
            Some(Unused::NotAccepted) => {
                format!("is not accepted here: `allow_from_git` does not include \"{kind}\"")
            }
            None => "does not cover enough of these deletions".to_owned(),
        };
        format!("the [[allow]] with {entry} {why}")
    }
}

/// Returns the `delete` entries that would end a violation of the budget.
fn needed_deletes(over: &OverBudget, removals: &Removals) -> Vec<Allowed> {
    let mut subtrees = Vec::new();
    for root in over.excessive_roots() {
        // One entry covers the pruned roots of one parent, such as several retired services.
        let parent = root
            .parent()
            .filter(|parent| !parent.is_root() && over.has_no_percentage(&root));
        let top = parent.unwrap_or(root);
        subtrees.push(removals.top_within(&top).unwrap_or(top));
    }

    subtrees.sort();
    subtrees.dedup_by(|inner, outer| inner.is_within(outer));
    let entry = |under: ZnodePath| Allowed::Delete {
        count: removals.count_under(&under),
        under,
    };
    subtrees.into_iter().map(entry).collect()
}
