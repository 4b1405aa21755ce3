//! The messages and the exit code that accompany a plan, whether a command or a daemon has made it.

use treekeeper_model::subjects::named_commit;
use treekeeper_model::{AllowKind, Revision, printable};
use treekeeper_status::next;
use treekeeper_status::outcome::blockers::without_hint_to_allow;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::operation::Outcome;
use treekeeper_sync::remedies::Command;

use super::masked_plan::{MaskedPlan, MessageOptions, PlanKind};
use crate::base::BaseReport;
use crate::follow_up::manual_reloads;
use crate::{Line, check, ending, summary};

impl MaskedPlan {
    /// Returns whether there is a plan to print as text.
    pub fn is_made(&self) -> bool {
        let is_planned = matches!(self.receipt.outcome, Outcome::Planned);
        self.receipt.plan.is_some() && (is_planned || matches!(self.kind, PlanKind::Run(_) | PlanKind::Done))
    }

    /// Returns the lines before the plan, which name its subject.
    pub fn heading(&self, is_text: bool) -> Vec<Line> {
        let against = self
            .against
            .iter()
            .map(|it| format!("Planned against {}, by {}.", it.reported(), it.by));
        let base = self.base.iter().map(|base| {
            format!(
                "Planned against the merge base {}; the cluster was not read.",
                base.name()
            )
        });
        let name = |commit: &Revision| named_commit(commit.as_str(), self.receipt.fetched.subject.as_deref());
        let subject = match (&self.directory, &self.receipt.revision) {
            _ if !is_text || !self.is_made() => None,
            (_, Some(revision)) if self.kind == PlanKind::Run(Command::Rollback) => {
                Some(format!("Plan for a rollback to {}:", name(revision)))
            }
            _ if self.kind != PlanKind::Pending => None,
            (Some(directory), _) => Some(format!("Plan for the files in {}:", printable(directory))),
            (None, revision) => revision.as_ref().map(|revision| {
                format!(
                    "Plan for commit {}{}:",
                    name(revision),
                    summary::branch(&self.receipt)
                )
            }),
        };
        against.chain(base).chain(subject).map(Line::Text).collect()
    }

    /// Returns the line after a plan that the server check has accepted.
    pub fn accepted(&self) -> Option<String> {
        let found = self.receipt.preview.server_check.as_ref();
        found.filter(|found| found.refusal.is_none()).map(check::accepted)
    }

    /// Returns the messages after the plan.
    pub fn messages(&self, options: MessageOptions) -> Vec<Line> {
        let MessageOptions {
            is_text,
            is_markdown,
            quiet,
        } = options;
        let receipt = &self.receipt;
        let command = self.command();
        let mut lines = Vec::new();
        match self.kind {
            // The plan belongs to a command's run or dry run.
            PlanKind::Run(_) => {
                lines = ending::lines(receipt, command);
                if !quiet {
                    lines.extend(summary::lines(receipt, ""));
                }
            }
            // The plan shows a past deployment.
            PlanKind::Done => return receipt.warnings.iter().cloned().map(Line::warning).collect(),
            // There is no plan, so the messages say why.
            _ if !self.is_made() => {
                lines = ending::lines(receipt, command);
                if receipt.found_blockers().is_empty() && !is_markdown {
                    lines.extend(self.steps().iter().map(Line::of_step));
                }
                return lines;
            }
            PlanKind::Drift if receipt.is_overtaken => {
                return receipt.warnings.iter().cloned().map(Line::warning).collect();
            }
            PlanKind::Drift if quiet || is_markdown || !self.plan.has_differences() => return lines,
            PlanKind::Drift => return self.repair_hints(),
            // The plan shows the changes that a sync would make.
            PlanKind::Pending => {
                lines.extend(
                    receipt
                        .all_warnings()
                        .into_iter()
                        .map(String::from)
                        .chain(manual_reloads(receipt))
                        .chain(receipt.fetched.unfollowed.clone())
                        .map(Line::warning),
                );
                lines.extend(
                    receipt
                        .all_notices()
                        .map(|note| Line::Text(format!("note: {note}"))),
                );
                lines.extend(summary::notes(receipt));
                if !quiet {
                    lines.extend(ending::backup(receipt));
                }
                if is_text {
                    lines.extend(summary::restricted(receipt).into_iter().map(Line::Text));
                }
                lines.extend(summary::same_tree(receipt).map(Line::Text));
                if !quiet {
                    lines.extend(summary::needs_repair(receipt));
                }
                if receipt.before.altered_by_hand {
                    let altered = "the cluster version was changed manually after the last sync";
                    lines.push(Line::Warning(altered.to_owned().into()));
                }
            }
        }

        let refusal = receipt
            .preview
            .server_check
            .iter()
            .filter_map(|found| found.refusal.as_ref());
        lines.extend(refusal.flat_map(|refusal| check::refused(refusal, command)));
        lines.extend(ending::would_be_refused(receipt, command));
        // An orphan blocks nothing, and its own line names the flag for a cluster that may refuse the entry.
        let is_only_pruning = receipt
            .checks
            .missing_allowances
            .iter()
            .all(|entry| entry.kind() == AllowKind::Prune);
        if !is_markdown && (!is_only_pruning || !receipt.acceptable_allowances().is_empty()) {
            lines.extend(ending::to_allow(
                &receipt.checks.missing_allowances,
                self.base.is_some(),
            ));
        }
        let is_optional =
            self.kind == PlanKind::Pending && receipt.blockers.is_empty() && !receipt.preview.needs_repair;
        if matches!(receipt.outcome, Outcome::Planned) && !(quiet && is_optional) {
            let steps = match self.base {
                Some(_) => next::in_review(&without_hint_to_allow(receipt, self.blockers(), true)),
                None => self.steps(),
            };
            lines.extend(steps.iter().map(Line::of_step));
        }
        lines.retain(|line| !(is_markdown && matches!(line, Line::Hint(_))));
        lines
    }

    /// Returns the exit code; with `exit_code`, 2 if anything differs.
    pub fn exit(&self, exit_code: bool) -> Exit {
        let receipt = &self.receipt;
        let is_drift = self.kind == PlanKind::Drift;
        let is_judged = self.is_checked || self.kind == PlanKind::Run(Command::Rollback);
        let differs = if is_drift {
            self.plan.has_differences()
        } else {
            !self.plan.is_empty() || self.base.as_ref().is_some_and(BaseReport::has_unplanned_changes)
        };
        match Exit::of_receipt(receipt) {
            Exit::Done
                if receipt
                    .preview
                    .server_check
                    .as_ref()
                    .is_some_and(|it| it.refusal.is_some()) =>
            {
                Exit::Error
            }
            Exit::Done if is_judged && !receipt.blockers.is_empty() => Exit::of_refusal(&receipt.blockers),
            Exit::Done if exit_code && differs => Exit::Differences,
            exit => exit,
        }
    }

    fn repair_hints(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        if !self.receipt.guidance.later_blockers.is_empty() {
            lines = ending::listing(
                "A repair would be blocked now:",
                &self.receipt.guidance.later_blockers,
            );
        }
        lines.extend(self.steps().iter().map(Line::of_step));
        lines
    }
}
