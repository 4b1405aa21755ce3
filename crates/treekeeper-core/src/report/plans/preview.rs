//! The messages and the exit code that accompany a plan, whether a command or a daemon has made it.

use super::masked_plan::{MaskedPlan, PlanKind};
use crate::model::printable;
use crate::operation::Outcome;
use crate::report::exit::Exit;
use crate::report::follow_up::manual_reloads;
use crate::report::{Command, Line, check, ending, summary};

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
        let subject = match (&self.directory, &self.receipt.revision) {
            _ if !is_text || !self.is_made() => None,
            (_, Some(revision)) if self.kind == PlanKind::Run(Command::Rollback) => {
                let subject = self
                    .subject
                    .as_ref()
                    .map(|subject| format!(" ({subject})"))
                    .unwrap_or_default();
                Some(format!("Plan for a rollback to {revision:.12}{subject}:"))
            }
            _ if self.kind != PlanKind::Pending => None,
            (Some(directory), _) => Some(format!("Plan for the files in {}:", printable(directory))),
            (None, revision) => revision.as_ref().map(|revision| {
                format!(
                    "Plan for commit {revision:.12}{}:",
                    summary::branch(&self.receipt)
                )
            }),
        };
        against.chain(subject).map(Line::Text).collect()
    }

    /// Returns the line after a plan that the server check has accepted.
    pub fn accepted(&self) -> Option<String> {
        let found = self.receipt.server_check.as_ref();
        found.filter(|found| found.refusal.is_none()).map(check::accepted)
    }

    /// Returns the messages after the plan; `quiet` leaves out the summaries.
    pub fn messages(&self, is_text: bool, quiet: bool) -> Vec<Line> {
        let (receipt, command) = (&self.receipt, self.command());
        let mut lines = Vec::new();
        match self.kind {
            PlanKind::Run(_) => {
                lines = ending::lines(receipt, command);
                lines.extend(summary::lines(receipt, "").into_iter().filter(|_| !quiet));
            }
            PlanKind::Done => return receipt.warnings.iter().cloned().map(Line::Warning).collect(),
            _ if !self.is_made() => return ending::lines(receipt, command),
            PlanKind::Drift => return self.repair_hint().filter(|_| !quiet).into_iter().collect(),
            PlanKind::Pending => {
                lines.extend(
                    receipt
                        .warnings
                        .iter()
                        .cloned()
                        .chain(manual_reloads(receipt))
                        .map(Line::Warning),
                );
                lines.extend(summary::notes(receipt));
                lines.extend(ending::backup(receipt).filter(|_| !quiet));
                let notes = summary::restricted(receipt).into_iter().filter(|_| is_text);
                lines.extend(notes.chain(summary::same_tree(receipt)).map(Line::Text));
                lines.extend(summary::needs_repair(receipt).filter(|_| !quiet));
                let altered = "the version has been changed manually since the last sync";
                lines.extend(receipt.altered_by_hand.then(|| Line::Warning(altered.to_owned())));
            }
        }
        let refusal = receipt
            .server_check
            .iter()
            .filter_map(|found| found.refusal.as_ref());
        lines.extend(refusal.flat_map(|refusal| check::refused(refusal, command)));
        lines.extend(ending::would_be_refused(&receipt.blockers, command));
        lines
    }

    /// Returns the exit code; with `exit_code`, 2 if anything differs.
    pub fn exit(&self, exit_code: bool) -> Exit {
        let (receipt, is_drift) = (&self.receipt, self.kind == PlanKind::Drift);
        let is_judged = self.is_checked || self.kind == PlanKind::Run(Command::Rollback);
        let differs = if is_drift {
            self.plan.has_differences()
        } else {
            !self.plan.is_empty()
        };
        match Exit::of_receipt(receipt) {
            Exit::Done
                if receipt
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

    fn repair_hint(&self) -> Option<Line> {
        let deployed = self.receipt.revision.as_ref().filter(|_| !self.plan.is_empty())?;
        Some(Line::Hint(format!(
            "these changes would revert the live tree to {deployed:.12}; apply them with `treekeeper sync --repair \
             --revision {deployed:.12}`"
        )))
    }
}
