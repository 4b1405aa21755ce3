//! A plan for readers who may not see secrets. Every rendering masks secrets, unless a command asks to reveal them.

use std::fmt::{self, Write};
use std::sync::Arc;

use treekeeper_model::{Failure, ZnodePath};
use treekeeper_plan::display::{Colour, change_lines, rest_lines, summary};
use treekeeper_plan::json::{PlanAnnotations, write_plan_with};
use treekeeper_plan::{Change, DisplayOptions, LastWrite, Origin, Plan, Secrets, Style};
use treekeeper_promotion::HiddenNames;
use treekeeper_secrets::{HashKey, SecretNames};
use treekeeper_status::outcome::reasons;
use treekeeper_status::{Attempt, next};
use treekeeper_sync::action::Step;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_sync::remedies::Command;

use super::plan::{PlanView, write_done, write_json, write_text};
use crate::base::BaseReport;
use crate::ending::{self, Ending};
use crate::hint::Invocation;
use crate::snapshot::SnapshotReport;

/// The kind of changes that a plan shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlanKind {
    /// The changes that a sync would make, and the gates that would refuse it.
    Pending,
    /// The run of a command, or its dry run.
    Run(Command),
    /// The changes that other clients have made.
    Drift,
    /// The changes that a past deployment has made.
    Done,
}

/// A plan with masked secrets, and the outcome of the operation that made it.
#[derive(Clone)]
pub struct MaskedPlan {
    pub(crate) receipt: Receipt,
    pub(crate) plan: Arc<Plan>,
    pub(crate) kind: PlanKind,
    key: HashKey,
    /// Whether the user has asked for secrets on a terminal.
    is_revealed: bool,
    /// Whether long values are shown in full.
    is_full: bool,
    /// Whether the changes go from git to the live data.
    is_from_git: bool,
    /// Whether the server check was requested, so that the exit code is that of a sync.
    pub is_checked: bool,
    /// Whether the operator has named a branch.
    pub names_branch: bool,
    /// Whether the plan was saved, so that `apply` is its next step.
    pub is_saved: bool,
    /// The snapshot that was planned against instead of the live tree.
    pub against: Option<SnapshotReport>,
    /// The merge base that was planned against instead of a cluster.
    pub base: Option<BaseReport>,
    /// The working tree that was planned instead of a commit.
    pub(crate) directory: Option<String>,
}

/// A change, without its data.
#[derive(Clone, Copy, Debug)]
pub struct ListedChange<'a> {
    /// The position of the change in the plan.
    pub place: usize,
    pub path: &'a ZnodePath,
    /// `create`, `change` or `delete`.
    pub action: &'static str,
    /// The origin of the change, if the plan has drift beside the changes of a commit.
    pub origin: Option<Origin>,
}

/// The options that select the messages after a plan.
#[derive(Clone, Copy, Debug)]
pub struct MessageOptions {
    /// Whether the plan is printed as text.
    pub is_text: bool,
    /// Whether it is printed as a comment, which has its own hints.
    pub is_markdown: bool,
    /// Whether summaries are left out.
    pub quiet: bool,
}

impl MaskedPlan {
    /// Returns the plan of a receipt. `key` must be random.
    pub fn new(receipt: Receipt, kind: PlanKind, key: HashKey) -> MaskedPlan {
        let plan = receipt.plan.clone().unwrap_or_default();
        MaskedPlan {
            receipt,
            plan,
            kind,
            key,
            is_revealed: false,
            is_full: false,
            is_from_git: false,
            is_checked: false,
            names_branch: false,
            is_saved: false,
            against: None,
            base: None,
            directory: None,
        }
    }

    /// Marks the plan as made from a working tree, whose commit was temporary.
    pub fn name_directory(&mut self, directory: String) {
        self.directory = Some(directory);
        self.receipt.revision = None;
        self.receipt.fetched.branch = None;
    }

    /// Adds a warning.
    pub fn warn(&mut self, warning: String) {
        self.receipt.warn_once(warning);
    }

    /// Returns the plan without the hidden names in its messages. Its changes stay as they are.
    #[must_use]
    pub fn concealed(&self, hidden: &HiddenNames) -> MaskedPlan {
        let mut plan = self.clone();
        let receipt = &mut plan.receipt;
        if let Outcome::Refused(blockers) = &mut receipt.outcome {
            hidden.conceal_blockers(blockers);
        }
        hidden.conceal_blockers(&mut receipt.blockers);
        hidden.conceal_blockers(&mut receipt.guidance.later_blockers);
        for warning in &mut receipt.warnings {
            *warning = hidden.phrase(warning);
        }
        plan
    }

    /// Returns the receipt, with unmasked data, for a command that saves the plan.
    pub fn unmasked(&self) -> &Receipt {
        &self.receipt
    }

    /// Shows the secrets in text and JSON, for `--show-secrets` on a terminal.
    pub fn reveal(&mut self) {
        self.is_revealed = true;
    }

    /// Returns the plan that a past deployment has applied.
    pub fn done(plan: Plan, names: &SecretNames, key: HashKey) -> MaskedPlan {
        let receipt = Receipt {
            plan: Some(Arc::new(plan)),
            secrets: names.clone(),
            ..Receipt::default()
        };
        MaskedPlan::new(receipt, PlanKind::Done, key)
    }

    /// Returns the kind of plan.
    pub fn kind(&self) -> PlanKind {
        self.kind
    }

    /// Returns whether the plan is that of a command's run or dry run.
    pub fn is_dry_run(&self) -> bool {
        matches!(self.kind, PlanKind::Run(_))
    }

    /// Returns the outcome of the operation.
    pub fn ending(&self) -> Ending {
        Ending::of(&self.receipt)
    }

    /// Returns the failure of the operation, if it failed.
    pub fn failure(&self) -> Option<&Failure> {
        match &self.receipt.outcome {
            Outcome::Failed(failure) => Some(failure),
            _ => None,
        }
    }

    /// Returns whether an error, such as an invalid file, has prevented the plan.
    pub fn has_error(&self) -> bool {
        let outcome = &self.receipt.outcome;
        self.receipt.plan.is_none() && !outcome.is_success() && !matches!(outcome, Outcome::Refused(_))
    }

    /// Returns the blockers that refuse the plan, or would refuse it.
    pub fn blockers(&self) -> &[Blocker] {
        match &self.receipt.outcome {
            Outcome::Refused(blockers) => blockers,
            _ if self.kind == PlanKind::Drift => &[],
            _ => &self.receipt.blockers,
        }
    }

    /// Returns the facts of the operation.
    pub fn attempt(&self) -> Attempt {
        Attempt::of(&self.receipt, self.command())
    }

    /// Returns whether the plan is of files that the cluster is not meant to deploy yet.
    fn is_review(&self) -> bool {
        let is_named = self.names_branch
            || self.receipt.fetched.is_of_other_branch
            || self.receipt.guidance.requested.revision.is_some();
        let is_offline = self.against.is_some() || self.base.is_some();
        self.kind == PlanKind::Pending && (is_named || is_offline || self.directory.is_some())
    }

    /// Returns the next steps after the plan.
    pub fn steps(&self) -> Vec<Step> {
        match self.kind {
            _ if self.is_review() => next::in_review(self.blockers()),
            PlanKind::Pending if self.is_saved && self.blockers().is_empty() => Vec::new(),
            PlanKind::Drift if self.plan.is_empty() && self.plan.has_differences() => {
                vec![next::for_reported_acls()]
            }
            PlanKind::Drift | PlanKind::Done => self.receipt.guidance.next_steps.clone().unwrap_or_default(),
            PlanKind::Run(Command::Rollback) if self.blockers().is_empty() => {
                Vec::from_iter(next::after_preview(&self.attempt()))
            }
            PlanKind::Pending | PlanKind::Run(_) => ending::steps(&self.receipt, self.command()),
        }
    }

    /// See [`Plan::fingerprint`].
    pub fn fingerprint(&self, unbound: &[ZnodePath]) -> String {
        self.plan.fingerprint(unbound, &self.receipt.secrets)
    }

    /// See [`Plan::departures`].
    pub fn departures(&self, fingerprint: &str) -> Option<Vec<ZnodePath>> {
        self.plan.departures(fingerprint, &self.receipt.secrets)
    }

    /// Returns the summary line; `None` if no plan was made.
    pub fn summary(&self) -> Option<String> {
        self.receipt
            .plan
            .as_ref()
            .map(|plan| summary(plan, &self.receipt.writes.batches))
    }

    /// Returns the number of changes and differing ACLs.
    pub fn count(&self) -> usize {
        self.plan.changes.len() + self.plan.acls.differing()
    }

    /// Returns the changes in display order.
    pub fn changes(&self) -> impl Iterator<Item = ListedChange<'_>> {
        let origins = self.options().origins.filter(|origins| origins.has_drift());
        self.plan.for_reading().map(move |(place, change)| ListedChange {
            place,
            path: change.path(),
            action: change.action(),
            origin: origins.and_then(|origins| origins.at(place)),
        })
    }

    /// Returns the lines of one change.
    pub fn lines_of(&self, change: &ListedChange<'_>) -> Vec<(Colour, String)> {
        change_lines(&self.plan, change.place, &self.options())
    }

    /// Returns the plan with its long values shown in full.
    #[must_use]
    pub fn in_full(&self) -> MaskedPlan {
        MaskedPlan {
            is_full: true,
            ..self.clone()
        }
    }

    /// Returns a comparison in which each changed znode goes from its data in git to its live data.
    #[must_use]
    pub fn as_drift(&self) -> MaskedPlan {
        let mut plan = Plan::clone(&self.plan);
        for change in &mut plan.changes {
            if let Change::Set { data, old, .. } = change {
                std::mem::swap(data, old);
            }
        }
        MaskedPlan {
            plan: Arc::new(plan),
            is_from_git: true,
            ..self.clone()
        }
    }

    /// Returns the last write of a change's znode, if the plan shows drift.
    pub fn last_write(&self, change: &ListedChange<'_>) -> Option<LastWrite> {
        *self.options().last_writes.get(change.place)?
    }

    /// Returns the lines about the znodes that are kept, and about the obstacles to the plan.
    pub fn rest_lines(&self) -> Vec<(Colour, String)> {
        rest_lines(&self.plan, &self.options())
    }

    /// Writes the plan as `--json` does, with at most `items_max` items of each list. For a past deployment, writes
    /// only the changes.
    pub fn write_json(&self, out: &mut impl Write, items_max: usize) -> fmt::Result {
        let view = self.view(Some(items_max).filter(|max| *max < usize::MAX));
        if self.kind != PlanKind::Done {
            return write_json(out, &self.receipt, &view);
        }
        let about = PlanAnnotations {
            items_max: view.items_max,
            ..PlanAnnotations::default()
        };
        write_plan_with(out, &self.plan, &[], about, view.secrets)
    }

    /// Writes the plan as text. `full` shows long values in full.
    pub fn write_text(&self, out: &mut impl Write, style: Style, full: bool) -> fmt::Result {
        let view = self.view(None);
        let view = PlanView {
            value_width: if full { None } else { view.value_width },
            ..view
        };
        match self.kind {
            PlanKind::Done => write_done(out, &self.plan, &view, style),
            _ => write_text(out, &self.receipt, &view, style),
        }
    }

    /// Returns the plan as a pull request comment.
    pub fn markdown(&self, reader: &Invocation) -> String {
        // A comment is not shown on the user's own terminal.
        let secrets = Secrets::Hashed(&self.receipt.secrets, &self.key);
        super::markdown::comment(
            &self.receipt,
            &PlanView {
                secrets,
                ..self.view(None)
            },
            reader,
        )
    }

    /// Returns whether another cluster's plan makes the same changes, and would be blocked for the same reasons.
    pub fn is_like(&self, other: &MaskedPlan) -> bool {
        let is_same = |pair: (&Change, &Change)| match pair {
            (Change::Set { old, .. }, Change::Set { old: other, .. }) if old != other => false,
            (one, other) => {
                (one.path(), one.action(), one.data()) == (other.path(), other.action(), other.data())
            }
        };
        let rest = |it: &MaskedPlan| {
            (
                reasons::sentences(&it.receipt),
                it.receipt.revision.clone(),
                it.rest_lines(),
                it.receipt.without_effect.clone(),
            )
        };
        self.plan.changes.len() == other.plan.changes.len()
            && self.plan.changes.iter().zip(&other.plan.changes).all(is_same)
            && rest(self) == rest(other)
    }

    fn view(&self, items_max: Option<usize>) -> PlanView<'_> {
        PlanView {
            secrets: if self.is_revealed {
                Secrets::Shown
            } else {
                Secrets::Hashed(&self.receipt.secrets, &self.key)
            },
            value_width: if self.is_full {
                None
            } else {
                DisplayOptions::default().value_width
            },
            is_drift: self.kind == PlanKind::Drift,
            snapshot: self.against.as_ref(),
            base: self.base.as_ref(),
            directory: self.directory.as_deref(),
            items_max,
        }
    }

    /// Returns the command for which the next steps are worded.
    pub fn command(&self) -> Command {
        match self.kind {
            PlanKind::Run(command) => command,
            _ => Command::Plan,
        }
    }

    fn options(&self) -> DisplayOptions<'_> {
        let view = self.view(None);
        DisplayOptions {
            secrets: view.secrets,
            origins: if view.is_drift {
                None
            } else {
                self.receipt.preview.origins.as_ref()
            },
            is_drift: view.is_drift,
            is_from_git: self.is_from_git,
            last_writes: view.last_writes(&self.receipt),
            is_done: self.kind == PlanKind::Done,
            value_width: view.value_width,
            ..DisplayOptions::default()
        }
    }
}

impl fmt::Debug for MaskedPlan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "MaskedPlan({} changes)", self.count())
    }
}
