//! Warnings about what ownership keeps a sync from writing: edits of `create_only` and ignored files.

use treekeeper_model::code::Code;
use treekeeper_model::{LiveTree, NAMED_REVIEW_MAX, NodeId, OwnershipRule, Share, printable};
use treekeeper_plan::{Plan, owned};

use crate::operation::Mode;
use crate::operation::evaluate::Deployment;
use crate::operation::run::Run;

impl Deployment<'_> {
    /// Returns whether a new commit has files whose edits only the deployed commit can show.
    pub(crate) fn has_owned_files(&self) -> bool {
        let is_new = self.cluster.deployed().as_ref() != Some(&self.target.revision);
        is_new && !owned::defined(&self.with_left_ownership(self.desired)).is_empty()
    }

    /// Warns of each such edit. Without a deployed commit, every difference from the live tree counts as one.
    pub(crate) fn warn_of_owned_edits(&self, plan: &Plan, live: &LiveTree, run: &mut Run<'_>) {
        let desired = self.desired;

        if self.options.is_comparison {
            // A drift check lists the differences for `capture` instead of warning. A daemon, recognized by
            // its diff cache, captures nothing.
            if self.options.mode == Mode::Plan && run.cache.is_none() {
                run.receipt.checks.owned =
                    owned::OwnedDifferences::of(&self.with_left_ownership(desired), live, plan);
            }
            return;
        }
        if !self.has_owned_files() {
            return;
        }

        // The ownership rules of rolled-back commits count too. `compared` is redacted like the live tree.
        let desired = self.with_left_ownership(desired);
        let compared = self.comparable(&desired);
        let deployed = self.deployed_tree();
        let warning = |(id, rule): (NodeId, &OwnershipRule)| {
            let path = desired.tree.path(id);
            let before = deployed.and_then(|old| old.data_at(&path));
            if before.is_some_and(|before| !owned::differs(&desired, id, before)) {
                return None;
            }
            if rule.share == Share::Ignore {
                return Some(format!("{} [{}]", rule.overriding(&path), Code::IGNORED_ZNODE));
            }
            let found = live.content(live.find(&path)?);
            owned::differs(&compared, compared.tree.find(&path)?, &found.data).then(|| {
                format!(
                    "the edit of {} is not applied, because the znode exists and matches {} in \
                     `ownership.create_only`",
                    printable(path.as_str()),
                    printable(&rule.written)
                )
            })
        };

        let mut warnings: Vec<String> = owned::defined(&desired).into_iter().filter_map(warning).collect();
        if let more @ 1.. = warnings.len().saturating_sub(NAMED_REVIEW_MAX) {
            warnings.truncate(NAMED_REVIEW_MAX);
            warnings.push(format!(
                "further edits are not applied because of [ownership] ({more} not shown)"
            ));
        }
        run.receipt.warn_all(warnings);
    }
}
