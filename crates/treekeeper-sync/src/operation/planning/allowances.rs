//! The `[[allow]]` entries of a commit: which of them count, what they lift, and why the others do not.

use treekeeper_model::{AllowKind, Allowance, Allowed, Intent, ZnodePath};

use super::configsets::SolrCheck;
use crate::gate::Relation;
use crate::operation::Receipt;
use crate::operation::evaluate::Deployment;
use crate::plan::{self, Change, OrphanReason, OverBudget, Plan};
use crate::solr::FindingKind;

/// Why an entry does not count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unused {
    Deployed,
    NoDeployedCommit,
    NotAccepted,
}

impl<'a> Deployment<'a> {
    /// Returns the entries of a commit that the cluster advances to.
    pub fn declared_allowances(&self) -> &'a [Allowance] {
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

    /// Returns the violations of the delete budget, without the deletions that entries cover.
    pub fn over_budget(&self, plan: &Plan, receipt: &mut Receipt) -> Vec<OverBudget> {
        let mut all = self.over_budget_with(plan, &self.covering(plan));
        for over in &mut all {
            for root in over.excessive_roots() {
                let under = self.top_of_losses(plan, &root).unwrap_or(root);
                let count = self.losses_under(plan, &under);
                over.unused_allowances
                    .extend(self.explain(Allowed::Delete { count, under }, receipt));
            }
        }
        all
    }

    fn over_budget_with(&self, plan: &Plan, covered: &[&ZnodePath]) -> Vec<OverBudget> {
        let mut rest = Plan {
            losses: plan.losses.clone(),
            ..Plan::default()
        };
        let is_covered = |change: &&Change| covered.iter().any(|top| change.path().is_within(top));
        plan::discount(
            &mut rest.losses,
            plan.changes.iter().filter(is_covered),
            self.desired,
        );
        rest.over_budget(&self.context.delete_budget, self.policy.overrides.allow_delete)
    }

    /// Returns the subtrees whose losses are within the count of an entry.
    fn covering(&self, plan: &Plan) -> Vec<&'a ZnodePath> {
        self.allowances()
            .filter_map(|entry| self.covered_by(entry, plan))
            .collect()
    }

    fn covered_by(&self, entry: &'a Allowance, plan: &Plan) -> Option<&'a ZnodePath> {
        let Allowed::Delete { under, .. } = &entry.allowed else {
            return None;
        };

        // A later stage can get the entries of several commits in one sync.
        let total = self
            .allowances()
            .fold(0_usize, |total, entry| match &entry.allowed {
                Allowed::Delete { count, under: other } if other == under => total.saturating_add(*count),
                _ => total,
            });
        (1..=total)
            .contains(&self.losses_under(plan, under))
            .then_some(under)
    }

    /// Returns the smallest subtree that has all losses of a root.
    fn top_of_losses(&self, plan: &Plan, root: &ZnodePath) -> Option<ZnodePath> {
        let losing = plan
            .changes
            .iter()
            .filter(|change| change.path().is_within(root) && change.losses(self.desired) != (0, 0));
        let mut paths = losing.map(Change::path);
        let mut top = paths.next()?.clone();
        for path in paths {
            while !path.is_within(&top) {
                top = top.parent()?;
            }
        }
        Some(top)
    }

    /// Returns the number of znodes that a subtree loses, or that of its properties if it is greater.
    fn losses_under(&self, plan: &Plan, top: &ZnodePath) -> usize {
        let changes = plan.changes.iter().filter(|change| change.path().is_within(top));
        let (znodes, properties) = changes
            .map(|change| change.losses(self.desired))
            .fold((0, 0), |sum, lost| (sum.0 + lost.0, sum.1 + lost.1));
        znodes.max(properties)
    }

    /// Records the entries that take effect, and explains the others where the plan would need them.
    pub fn report_allowances(&self, plan: &mut Plan, solr: &SolrCheck, receipt: &mut Receipt) {
        receipt.missing_allowances.clear();
        receipt.allow_from_git.clone_from(&self.options.allow_from_git);
        let mut reindexed = solr.reindexed.clone();
        let mut findings = std::mem::take(&mut receipt.schema_findings);
        for finding in &mut findings {
            let name = ZnodePath::spelled(&finding.configset).name().to_owned();
            let needed = Allowed::Reindex(name.clone());
            if finding.blocks {
                finding.unused_allowances = self.explain(needed, receipt);
            } else if self.redaction.is_some() && finding.kind == FindingKind::Index {
                // A snapshot has no indexes, so the finding blocks only the real sync.
                reindexed.push(name);
                self.explain(needed, receipt)
                    .into_iter()
                    .for_each(|why| receipt.warn_once(why));
            }
        }
        receipt.schema_findings = findings;

        for orphan in plan
            .orphans
            .iter()
            .filter(|orphan| orphan.stays == OrphanReason::NotRequested)
        {
            let needed = Allowed::Prune(orphan.path.clone());
            for entry in self
                .declared_allowances()
                .iter()
                .filter(|entry| entry.allowed == needed)
            {
                receipt.warn_once(self.excuse(entry));
            }
            // An orphan blocks nothing, so its entry is suggested only where it would count.
            if self.options.allow_from_git.contains(&AllowKind::Prune) {
                self.explain(needed, receipt);
            }
        }

        for entry in self.allowances() {
            if self.takes_effect(entry, plan, &reindexed) {
                plan.allowed.push(entry.to_string());
            } else {
                receipt.note_once([format!(
                    "the [[allow]] with {entry} has no effect in this sync, which uses it up"
                )]);
            }
        }
        receipt.note_once(plan.allowed_notes());
    }

    fn takes_effect(&self, entry: &'a Allowance, plan: &Plan, reindexed: &[String]) -> bool {
        let earlier = self
            .cluster
            .state
            .state()
            .and_then(|state| state.allowed.as_ref());
        match &entry.allowed {
            _ if self.cluster.state.is_applying()
                && earlier.is_some_and(|used| used.entries.contains(&entry.to_string())) =>
            {
                true
            }
            Allowed::Reindex(name) => reindexed.contains(name),
            Allowed::Prune(root) => {
                self.possible_orphans().contains(&root.as_str()[1..]) && self.losses_under(plan, root) > 0
            }
            Allowed::Delete { .. } => {
                self.covered_by(entry, plan).is_some() && !self.over_budget_with(plan, &[]).is_empty()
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
            && !receipt.missing_allowances.contains(&needed)
        {
            receipt.missing_allowances.push(needed);
        }
        Vec::from_iter(new.last().or(used.last()).map(|entry| self.excuse(entry)))
    }

    fn excuse(&self, entry: &Allowance) -> String {
        let kind = entry.allowed.kind();
        let why = match self.why_unused(entry) {
            Some(Unused::Deployed) if !self.options.allow_from_git.contains(&kind) => {
                format!("is already used, and `allow_from_git` lacks \"{kind}\"")
            }
            Some(Unused::Deployed) => {
                "is already used: the deployed commit has it, so add one with a new reason".to_owned()
            }
            Some(Unused::NoDeployedCommit) => {
                "does not count, because no deployed commit can be read".to_owned()
            }
            Some(Unused::NotAccepted) => format!("is not accepted here: `allow_from_git` lacks \"{kind}\""),
            None => "does not cover these deletions".to_owned(),
        };
        format!("the [[allow]] with {entry} {why}")
    }
}
