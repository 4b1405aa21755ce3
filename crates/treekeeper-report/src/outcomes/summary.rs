//! The summary that a command prints when it finishes.

use std::sync::Arc;

use treekeeper_model::subjects::quoted_subject;
use treekeeper_model::{
    CommandLine, NAMED_MAX, Phrase, Revision, counted, listed, phrase, printable, short_version,
};
use treekeeper_plan::display::{conflict_texts, escaped, kept_text, reverted_text};
use treekeeper_plan::{Change, Counts, Orphan, OrphanReason, Plan, spared_texts};
use treekeeper_status::drift::and_acls;
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_sync::remedies::safe_steps;

use crate::follow_up;
use crate::line::Line;

/// The most ACLs that are reported; more would hide the result.
const ACLS_SHOWN_MAX: usize = 5;

/// The most changed znodes that are listed, unless all are requested.
pub const CHANGES_SHOWN_MAX: usize = 10;

/// Returns the znodes that were changed, at most `shown_max` of them, and how many more there are.
pub fn changes(receipt: &Receipt, shown_max: usize) -> Vec<Line> {
    if !matches!(receipt.outcome, Outcome::Applied) || shown_max == 0 {
        return Vec::new();
    }
    let Some(plan) = &receipt.plan else {
        return Vec::new();
    };

    let line = |(_, change): (usize, &Change)| {
        let sign = match change {
            Change::Create { .. } => '+',
            Change::Set { .. } => '~',
            Change::Delete { .. } => '-',
        };
        Line::Text(format!("{sign} {}", escaped(change.path().as_str())))
    };
    let acls = plan.acls.changes.iter();
    let acls = acls.map(|change| Line::Text(format!("~ {} (ACL)", escaped(change.path.as_str()))));
    let shown = plan.for_reading().map(line).chain(acls).take(shown_max);
    let more = (plan.changes.len() + plan.acls.changes.len()).saturating_sub(shown_max);
    let more = (more > 0).then(|| {
        Line::Text(format!(
            "and {}: -v shows the full list",
            counted(more, "more znode")
        ))
    });
    shown.chain(more).collect()
}

/// Returns the summary of an operation, without the details that the log already shows. `verb` starts the sentence.
pub fn lines(receipt: &Receipt, verb: &str) -> Vec<Line> {
    [written(receipt, verb), followed_up(receipt)].concat()
}

/// Returns the lines about the steps that were done, and about the rollback that they caused.
pub fn followed_up(receipt: &Receipt) -> Vec<Line> {
    let reloaded = &receipt.follow_up.reloaded;
    let mut lines = Vec::from_iter(
        (!reloaded.is_empty()).then(|| Line::Text(format!("Reloaded {}.", treekeeper_solr::named(reloaded)))),
    );
    if let Some(rollback) = &receipt.follow_up.rollback {
        lines.extend(self::lines(rollback, "Rolled back"));
    }
    lines
}

/// Returns the notes about the drift that an operation has kept or overwritten.
pub fn drift_notes(receipt: &Receipt) -> Vec<Line> {
    let Some(plan) = &receipt.plan else {
        return Vec::new();
    };
    let notes = kept_text(plan)
        .into_iter()
        .chain(reverted_text(plan))
        .chain(conflict_texts(plan).take(CHANGES_SHOWN_MAX));
    notes.map(|text| Line::Text(format!("note: {text}"))).collect()
}

/// Returns the warnings and notes about an operation's writes, followed by their summary.
fn written(receipt: &Receipt, verb: &str) -> Vec<Line> {
    let mut lines = Vec::new();
    if receipt.before.altered_by_hand && !matches!(receipt.outcome, Outcome::InSync) {
        lines.push(Line::warning(
            "the cluster version was changed manually after the last sync",
        ));
    }
    lines.extend(
        same_tree(receipt)
            .map(Line::Text)
            .or_else(|| not_compared(receipt).map(Line::Note)),
    );

    if !receipt.outcome.is_success() {
        return lines;
    }
    // If the commit has the deployed tree, `same_tree` has already reported that.
    let has_written = |plan: &&Arc<Plan>| {
        matches!(receipt.outcome, Outcome::Applied) && (receipt.stays_at.is_none() || !plan.is_empty())
    };
    let Some(plan) = receipt.plan.as_ref().filter(has_written) else {
        lines.splice(..0, notes(receipt));
        return lines;
    };

    // Spared znodes stay although no file defines them.
    let spared = spared_texts(&plan.spared).into_iter();
    let noted = spared
        .chain(receipt.notes.iter().cloned())
        .chain(follow_up::manual_reloads(receipt));
    lines.extend(noted.map(|text| Line::Text(format!("note: {text}"))));
    lines.extend(drift_notes(receipt));
    lines.extend(restricted(receipt).into_iter().map(Line::Text));
    if let count @ 1.. = plan.acls.reported.len() {
        let acls = counted(count, "ACL");
        lines.push(Line::Note(phrase!(
            "note: the rules are not enforced for {}; `treekeeper diff` shows the differences",
            acls
        )));
    }

    let rolled_back_to = if receipt.is_rollback {
        receipt.revision.as_ref()
    } else {
        None
    };
    lines.extend(orphans(&plan.orphans, rolled_back_to));
    lines.extend(super::ending::to_allow(receipt.acceptable_allowances(), false));
    lines.push(Line::Text(applied(receipt, plan, verb)));
    lines
}

/// Returns notes of the top-level znodes that stay although the files no longer define them.
fn orphans(orphans: &[Orphan], rolled_back_to: Option<&Revision>) -> Vec<Line> {
    let path = |orphan: &Orphan| printable(orphan.path.as_str()).into_owned();
    // The roots that a rollback leaves return with the next commit, so nobody needs to release them.
    let release = |them: &str| match rolled_back_to {
        Some(_) => String::new(),
        None => format!("; to keep {them} for good, add {them} to `ignore` in [ownership]"),
    };
    let shown = orphans
        .iter()
        .filter(|orphan| orphan.stays != OrphanReason::Protected);
    let reasons = shown.filter_map(|orphan| {
        let path = path(orphan);
        let reason = orphan.stays.reason()?;
        let note = format!("note: {path} is no longer in the files, but is kept: {reason}");
        // A rule for this znode would also cover the mounts below it.
        if orphan.stays == OrphanReason::Mounted {
            return Some(note);
        }
        Some(note + &release("it"))
    });

    let prunable: Vec<String> = orphans
        .iter()
        .filter(|it| it.stays == OrphanReason::NotRequested)
        .map(path)
        .collect();
    let (verb, them) = match prunable.len() {
        1 => ("is no longer in the files, but is kept", "it"),
        _ => ("are no longer in the files, but are kept", "them"),
    };
    let prune_note = (!prunable.is_empty()).then(|| {
        let named = listed(&prunable, NAMED_MAX);
        let revision = rolled_back_to.map(|commit| ["--revision".to_owned(), format!("{commit:.12}")]);
        let plan = CommandLine::new("plan --prune-roots").with_all(revision.into_iter().flatten());
        Phrase::default()
            .words(&format!("note: {named} {verb}{}; ", release(them)))
            .command(plan)
            .words(&format!(" shows how to delete {them}"))
    });
    reasons
        .map(Line::Text)
        .chain(prune_note.map(Line::Note))
        .collect()
}

/// Returns who can read the new znodes that are not open to everybody.
pub fn restricted(receipt: &Receipt) -> Vec<String> {
    let (shown, rest) = receipt
        .writes
        .restricted
        .split_at(receipt.writes.restricted.len().min(ACLS_SHOWN_MAX));
    let mut notes: Vec<String> = shown.iter().map(|acl| format!("note: {acl}")).collect();
    if !rest.is_empty() {
        let znodes = rest.iter().map(|acl| acl.znodes).sum();
        notes.push(format!(
            "note: other restricted ACLs apply to {}",
            counted(znodes, "more new znode")
        ));
    }
    notes
}

/// Returns the lines about the pin of a rollback that succeeded.
pub(crate) fn pin(receipt: &Receipt) -> Vec<Line> {
    if !matches!(receipt.outcome, Outcome::Applied | Outcome::InSync) {
        return Vec::new();
    }
    let Some(revision) = &receipt.revision else {
        return Vec::new();
    };

    vec![
        Line::Text(format!(
            "The cluster is pinned at {revision:.12}, which blocks a plain sync."
        )),
        Line::of_step(&safe_steps::unpin()),
    ]
}

/// Returns the notes of an operation.
pub fn notes(receipt: &Receipt) -> Vec<Line> {
    let mut notes = receipt.notes.clone();
    if matches!(receipt.outcome, Outcome::Applied) {
        notes.extend(follow_up::manual_reloads(receipt));
    }
    notes
        .iter()
        .map(|note| Line::Text(format!("note: {note}")))
        .collect()
}

/// Returns the note that a sync did not compare the tree because the version was equal, if that was the outcome.
fn not_compared(receipt: &Receipt) -> Option<Phrase> {
    let revision = receipt.revision.as_ref()?;
    matches!(receipt.outcome, Outcome::InSync).then(|| {
        phrase!(
            "Already at {}{}. The live tree was not compared; `treekeeper diff` checks for drift.",
            short_version(revision.as_str()),
            branch(receipt)
        )
    })
}

/// Returns the note that a sync would not make the changes of a plan, if that is so.
pub(crate) fn needs_repair(receipt: &Receipt) -> Option<Line> {
    let at = receipt.stays_at.as_ref().or(receipt.revision.as_ref())?;
    receipt.preview.needs_repair.then(|| {
        Line::Text(format!(
            "note: the cluster is already at {at:.12}, so these changes are drift, which a plain sync does \
             not revert"
        ))
    })
}

/// Returns the sentence that a commit leaves the tree as deployed, if it does.
pub(crate) fn same_tree(receipt: &Receipt) -> Option<String> {
    let deployed = receipt.stays_at.as_ref()?;
    let revision = receipt.revision.as_ref()?;
    receipt.outcome.is_success().then(|| {
        format!(
            "{revision:.12} has the same tree as the deployed commit {deployed:.12}, so the cluster version \
             is unchanged (bump = \"tree\")."
        )
    })
}

/// Returns `Synced to 0defaced: 2 created, 1 changed, 0 deleted in 1 transaction.`
pub fn applied(receipt: &Receipt, plan: &Plan, verb: &str) -> String {
    let Counts {
        create,
        set,
        delete,
        acl,
    } = plan.counts();
    let acls = and_acls(acl) + if acl > 0 { " set" } else { "" };
    let revision = receipt
        .revision
        .as_ref()
        .map(|revision| format!(" to {revision:.12}"))
        .unwrap_or_default();
    let transactions = match receipt.writes.transactions {
        0 => String::new(),
        1 => " in 1 transaction".to_owned(),
        several => format!(" in {several} transactions"),
    };

    let branch = receipt
        .fetched
        .branch
        .as_ref()
        .map(|name| format!("branch {}", printable(name)));
    let subject = receipt.fetched.subject.as_deref().map(quoted_subject);
    let origin = match (branch, subject) {
        (Some(branch), Some(subject)) => format!(" ({branch}, {subject})"),
        (Some(one), None) | (None, Some(one)) => format!(" ({one})"),
        (None, None) => String::new(),
    };

    format!(
        "{verb}{revision}: {create} created, {set} changed, {delete} deleted{acls}{transactions}{origin}."
    )
}

/// Names the commit's branch in parentheses, if it has one.
pub(crate) fn branch(receipt: &Receipt) -> String {
    receipt
        .fetched
        .branch
        .as_ref()
        .map(|name| format!(" (branch {})", printable(name)))
        .unwrap_or_default()
}
