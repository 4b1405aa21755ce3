//! The outcome of an operation with its reasons and codes, as JSON and as text.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::{Remedy, Retry};
use treekeeper_model::{Allowed, Phrase, Revision, phrase};
use treekeeper_plan::saved::StaleItem;
use treekeeper_reconciler as reconciler;
use treekeeper_status::outcome::blockers::{Reason, reasons, reasons_with_hosts_counted};
use treekeeper_sync::action::Step;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Backup, LockHeld, Outcome, Receipt, Restricted, Stale};

use super::check::ServerCheck;
use super::follow_up;
use crate::base::BaseReport;

pub(crate) use crate::cluster::backup::backup;
use treekeeper_solr::{NeededReload, SchemaFinding};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_status::outcome::reasons::{codes, needs_another_commit, sentences, word};
use treekeeper_status::{Attempt, next};
use treekeeper_sync::remedies::{Command, sentence};

use crate::diagnostics::{self, NOTHING_WRITTEN};
use crate::line::{self, Line, Word};
use crate::lock::CandidateReport;
use crate::reply::SCHEMA;
use crate::snapshot::SnapshotReport;

/// The most stale items that are listed; more would hide the first.
const STALE_LISTED_MAX: usize = 100;

/// The outcome of an operation and its reasons. For a plan, the reasons are the blockers of a sync.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Ending {
    /// The version of this interface; it is raised when a field changes its meaning or is removed.
    #[schemars(extend("const" = SCHEMA))]
    pub schema: u32,
    pub outcome: OutcomeWord,
    /// The reasons, one sentence each.
    pub reasons: Vec<Phrase>,
    /// The codes of the reasons for `explain`, each once, sorted.
    pub codes: Vec<Code>,
    /// Warnings, which do not make the operation fail.
    pub warnings: Vec<String>,
    /// The Solr collections that need a reload, by configset.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reloads: Vec<NeededReload>,
    /// The changes of Solr's configsets that can do harm; each is also a reason or a warning.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub schema_findings: Vec<SchemaFinding>,
    /// The Solr collections that were reloaded.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reloaded: Vec<String>,
    /// The commit that the cluster returned to after a refused reload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolled_back_to: Option<Revision>,
    /// Which new znodes are not open to everybody, by ACL.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub restricted: Vec<Restricted>,
    /// The actual or planned backup of overwritten znodes that git cannot restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<Backup>,
    /// The commit, once it was resolved.
    #[schemars(with = "Option<String>")]
    pub commit: Option<Revision>,
    /// The deployed commit, if `/hosts` stays at it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub stays_at: Option<Revision>,
    /// The commit's branch, unless the commit was named.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// The result of the server check, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<ServerCheck>,
    /// The holder of the lock, if the lock is the reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holder: Option<CandidateReport>,
    /// The changes since a stale plan was saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moved: Option<Vec<StaleItem>>,
    /// The snapshot that was planned over, if it was not the live tree.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<SnapshotReport>,
    /// The merge base that was planned against instead of a cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base: Option<BaseReport>,
    /// The working tree that was planned instead of a commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    /// A transaction that the tree of a plan includes, if a daemon has planned it; it may include later ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zxid: Option<i64>,
}

impl Ending {
    /// Returns the outcome of an operation, with secrets masked.
    pub fn of(receipt: &Receipt) -> Ending {
        Ending {
            schema: SCHEMA,
            outcome: word(&receipt.outcome),
            reasons: sentences(receipt),
            codes: codes(receipt),
            warnings: receipt
                .all_warnings()
                .into_iter()
                .map(String::from)
                .chain(receipt.notes.clone())
                .chain(follow_up::manual_reloads(receipt))
                .chain(receipt.all_notices())
                .chain(receipt.fetched.unfollowed.clone())
                .collect(),
            reloads: receipt.checks.reloads.clone(),
            schema_findings: receipt.checks.schema_findings.clone(),
            reloaded: receipt.follow_up.reloaded.clone(),
            rolled_back_to: receipt
                .follow_up
                .rollback
                .as_ref()
                .and_then(|it| it.revision.clone()),
            restricted: receipt.writes.restricted.clone(),
            backup: receipt.backup.clone(),
            commit: receipt.revision.clone(),
            branch: receipt.fetched.branch.clone(),
            stays_at: receipt.stays_at.clone(),
            check: receipt.preview.server_check.as_ref().map(ServerCheck::of),
            holder: match &receipt.outcome {
                Outcome::LockHeld(held) => held.holder.as_ref().map(CandidateReport::of),
                _ => None,
            },
            moved: match &receipt.outcome {
                Outcome::Stale(stale) => Some(stale.items.clone()),
                _ => None,
            },
            snapshot: None,
            base: None,
            directory: None,
            // The zxid dates the tree that was planned, which an applied plan has changed since.
            zxid: match receipt.outcome {
                Outcome::Applied => None,
                _ => receipt.writes.zxid.map(|zxid| zxid.0),
            },
        }
    }

    /// Returns the outcome of a command, in which a refused or owed reload counts as the outcome.
    pub fn of_command(receipt: &Receipt) -> Ending {
        let mut ending = Ending::of(receipt);
        if let Some((exit, code, why)) = treekeeper_status::outcome::exit::follow_up_failure(receipt) {
            ending.outcome = if exit == Exit::Unknown {
                OutcomeWord::Unknown
            } else {
                OutcomeWord::Failed
            };
            ending.reasons = vec![why.to_owned().into()];
            ending.codes = vec![code];
        }
        let warnings = follow_up::errors(receipt)
            .into_iter()
            .filter(|it| matches!(it, Line::Warning(_)));
        ending.warnings.extend(warnings.map(|it| it.text().to_owned()));
        ending
    }
}

/// Converts the outcome of an operation to the reconciler's outcome of a task.
pub fn ended(receipt: &Receipt) -> reconciler::Ending {
    match &receipt.outcome {
        Outcome::InSync | Outcome::Planned | Outcome::Applied => reconciler::Ending::Succeeded,
        Outcome::Refused(_) | Outcome::Stale(_) | Outcome::LockHeld(_) => reconciler::Ending::Blocked,
        outcome if needs_another_commit(outcome) => reconciler::Ending::Rejected,
        _ => reconciler::Ending::Failed,
    }
}

/// Returns the messages about an operation's outcome, worded for `command`.
pub fn lines(receipt: &Receipt, command: Command) -> Vec<Line> {
    let mut lines: Vec<Line> = receipt.all_warnings().into_iter().map(Line::warning).collect();
    if matches!(receipt.outcome, Outcome::Planned) {
        lines.extend(follow_up::manual_reloads(receipt).map(Line::warning));
    }
    lines.extend(
        receipt
            .all_notices()
            .map(|note| Line::Text(format!("note: {note}"))),
    );
    // A daemon logs this note once, and not with each outcome.
    if command != Command::Serve {
        lines.extend(receipt.fetched.unfollowed.clone().map(Line::warning));
    }
    lines.extend(backup(receipt));
    lines.extend(match &receipt.outcome {
        Outcome::InSync | Outcome::Planned | Outcome::Applied => Vec::new(),
        Outcome::Refused(_) => refused(receipt, command),
        Outcome::Stale(found) => stale(found, command),
        Outcome::LockHeld(held) => vec![
            Line::refused(LockHeld::CODE, held.to_string()),
            Line::Hint(sentence(&held.remedy(), command)),
        ],
        Outcome::Invalid(found) => diagnostics::lines(found, &receipt.secrets, NOTHING_WRITTEN),
        Outcome::Failed(failure) | Outcome::Unknown(failure) => {
            let mut failure = failure.clone();
            if let Some(step) = next::after_interruption(receipt, command) {
                failure
                    .remedies
                    .retain(|remedy| !matches!(remedy, Remedy::Retry(Retry::ForTheRest | Retry::BySync)));
                failure.remedies.push(Remedy::custom(step.phrase()));
            }
            line::of_failure(Word::Error, &failure, command)
        }
    });
    lines
}

/// Returns the messages about the blockers of a sync, with hints to resolve them.
fn refused(receipt: &Receipt, command: Command) -> Vec<Line> {
    let mut lines = Vec::new();
    for Reason { code, text, details } in reasons_with_hosts_counted(receipt.found_blockers()) {
        lines.push(Line::refused(code, text));
        lines.extend(details.iter().map(|line| Line::Text(format!("  {line}"))));
    }
    if !receipt.guidance.later_blockers.is_empty() {
        lines.extend(listing(
            "The operation would also be blocked by:",
            &receipt.guidance.later_blockers,
        ));
    }
    lines.extend(to_allow(receipt.acceptable_allowances(), false));
    lines.extend(steps(receipt, command).iter().map(Line::of_step));
    lines
}

/// Returns the lines that ask for these `[[allow]]` entries; none if there is no entry.
pub(crate) fn to_allow<'a>(entries: impl IntoIterator<Item = &'a Allowed>, is_of_base: bool) -> Vec<Line> {
    let mut lines = Vec::new();
    for (introduction, entries) in treekeeper_status::outcome::blockers::to_allow(entries, is_of_base) {
        lines.push(Line::Text(introduction.to_owned()));
        let templates = entries.into_iter().flat_map(Allowed::template);
        lines.extend(templates.map(|line| Line::Text(format!("  {line}"))));
    }
    lines
}

/// Returns the next steps for a receipt's blockers.
pub(crate) fn steps(receipt: &Receipt, command: Command) -> Vec<Step> {
    match &receipt.guidance.next_steps {
        Some(steps) => steps.clone(),
        None if receipt.found_blockers().is_empty() => Vec::new(),
        None => next::after_refusal(Attempt::of(receipt, command), &[]),
    }
}

/// Returns the messages about the changes since a plan was saved.
fn stale(found: &Stale, command: Command) -> Vec<Line> {
    let mut lines = vec![Line::refused(Stale::CODE, found.message())];
    if !found.is_done {
        let shown = found.items.iter().take(STALE_LISTED_MAX);
        lines.extend(shown.map(|moved| Line::Text(format!("  - {moved}"))));
        if let Some(more) = found
            .items
            .len()
            .checked_sub(STALE_LISTED_MAX)
            .filter(|more| *more > 0)
        {
            lines.push(Line::Text(format!(
                "  - and {more} more; `--json` shows the full list"
            )));
        }
    }
    lines.push(Line::Hint(sentence(&found.remedy(), command)));
    lines
}

/// Returns the messages about the blockers that would refuse a sync of a previewed plan.
pub(crate) fn would_be_refused(receipt: &Receipt, command: Command) -> Vec<Line> {
    if receipt.blockers.is_empty() {
        return Vec::new();
    }
    let heading = match command {
        Command::Rollback => "The rollback would be blocked now:",
        _ => "A sync would be blocked now:",
    };
    listing(heading, &receipt.blockers)
}

/// Returns a heading and a list of blockers.
pub(crate) fn listing(heading: &str, blockers: &[Blocker]) -> Vec<Line> {
    let mut lines = vec![Line::Text(heading.to_owned())];
    for Reason { code, text, details } in reasons(blockers) {
        lines.push(Line::Note(phrase!("  - [{}] {}", code.as_str(), text)));
        lines.extend(details.iter().map(|line| Line::Text(format!("    {line}"))));
    }
    lines
}
