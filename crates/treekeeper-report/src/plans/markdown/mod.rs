//! A plan as a comment on a pull request: bounded Markdown whose first line is the verdict.
//!
//! Text from outside is written only through `inline` and `fence`, so it can't trigger anything on the code host.

mod fence;
mod findings;
mod inline;
mod length;

pub(crate) use inline::code;
pub(crate) use length::{COMMENT_BYTES_MAX, fitted};

use std::collections::BTreeSet;

use treekeeper_model::subjects::named_commit;
use treekeeper_model::{Allowed, Failure, NAMED_BRIEF_MAX, Phrase, counted};
use treekeeper_plan::display::{summary, write_plan};
use treekeeper_plan::{DisplayOptions, Plan};
use treekeeper_status::next;
use treekeeper_status::outcome::blockers;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{LockHeld, Outcome, Receipt, Refusal};
use treekeeper_sync::remedies::{Command, REST_SHOWN_BY, orphans_go_by, sentences};
use treekeeper_treefile::Diagnostic;

use self::fence::BoundedText;
use self::inline::{prose, sentence, span};
use super::plan::PlanView;
use crate::check::accepted;
use crate::hint::{Invocation, Scope};

/// The whole verdict on a commit without a change, a warning or an error. CI jobs compare the first line with it.
const NOTHING_TO_REVIEW: &str = "Passed: nothing changes";
/// The size of a comment at which its lists end, to leave room for the plan.
const LISTS_BYTES_MAX: usize = 20_000;
/// The most items of a list.
const ITEMS_MAX: usize = 30;
/// Bytes of a hint with its command.
const HINT_BYTES_MAX: usize = 1_000;

/// Renders the plan as a pull request comment.
pub(crate) fn comment(receipt: &Receipt, view: &PlanView<'_>, reader: &Invocation) -> String {
    let failure = match &receipt.outcome {
        Outcome::Planned | Outcome::InSync | Outcome::Applied | Outcome::Refused(_) => {
            return planned(receipt, view, reader);
        }
        Outcome::Invalid(found) => return fitted(&invalid(receipt, found), &footer(receipt, view)),
        Outcome::LockHeld(held) => Failure::new(held.to_string())
            .with_code(LockHeld::CODE)
            .with_remedy(held.remedy()),
        Outcome::Stale(stale) => Failure::new(stale.message()).with_remedy(stale.remedy()),
        Outcome::Failed(failure) | Outcome::Unknown(failure) => failure.clone(),
    };
    without_plan(&failure, reader)
}

/// Returns the comment for a plan that could not be made.
pub fn without_plan(failure: &Failure, reader: &Invocation) -> String {
    let code = failure.code.map(|code| format!(" ({code})"));
    let cause = sentence(&failure.message.without_ending(&['.']));
    let mut out = format!("**Failed: {cause}{}.**\n", code.unwrap_or_default());
    if let Some(text) = &sentences(&failure.remedies, Command::Plan) {
        hint(text, reader, &mut out);
    }
    fitted(&out, "")
}

fn invalid(receipt: &Receipt, found: &[Diagnostic]) -> String {
    let mut out = format!(
        "**Failed: the files have {}.**\n\n",
        counted(found.len(), "error")
    );
    let mut fence = BoundedText::default();
    for diagnostic in found {
        let text = diagnostic.render_masked(&receipt.secrets);
        text.trim_end()
            .lines()
            .chain([""])
            .for_each(|line| fence.push(line));
    }
    fence.end("text", "`treekeeper validate`", &mut out);
    out
}

fn planned(receipt: &Receipt, view: &PlanView<'_>, reader: &Invocation) -> String {
    let plan = receipt.plan.clone().unwrap_or_default();
    // The blockers of the newest commit are irrelevant to drift.
    let blockers = if view.is_drift {
        &[]
    } else {
        receipt.found_blockers()
    };
    let refusal = receipt
        .preview
        .server_check
        .as_ref()
        .and_then(|check| check.refusal.as_ref());
    let warnings = findings::warnings(receipt);

    let mut out = match refusal {
        Some(refusal) => {
            let failure = Failure::new(refusal.message()).with_code(Refusal::CODE);
            without_plan(&failure.with_remedy(refusal.remedy()), reader)
        }
        None if blockers.is_empty() => format!("**{}.**\n", passed(&plan, view, warnings.len())),
        None => String::new(),
    };
    if !blockers.is_empty() {
        out += if out.is_empty() { "" } else { "\n" };
        out += &format!("**Blocked: {}.**\n", findings::verdict(blockers));
        list(&findings::reasons(receipt, blockers), "\n", "reason", &mut out);
    }
    // A pull request comment must not suggest deploying an unmerged commit.
    for step in next::in_review(&blockers::without_hint_to_allow(
        receipt,
        blockers,
        view.base.is_some(),
    )) {
        hint(&step.phrase(), reader, &mut out);
    }
    // The entries follow the reasons or the warnings that they answer.
    let mut entries = allowances(receipt, view);
    if !blockers.is_empty() {
        out += &std::mem::take(&mut entries);
    }

    // A reviewer must not overlook the deletes.
    let (_, _, deletes) = plan.parts();
    if !deletes.is_empty() {
        out += &format!("\n**Deletes {}:**\n\n", counted(deletes.len(), "znode"));
        let paths = deletes.iter().rev().map(|change| code(change.path().as_str()));
        list(&Vec::from_iter(paths), "- ", "delete", &mut out);
    }

    let (shown, folded) = warnings.split_at(warnings.len().min(NAMED_BRIEF_MAX));
    list(shown, "\nWarning: ", "warning", &mut out);
    if !folded.is_empty() {
        out += &format!(
            "\n<details>\n<summary>{}</summary>\n",
            counted(folded.len(), "more warning")
        );
        list(folded, "\nWarning: ", "warning", &mut out);
        out += "\n</details>\n";
    }
    out += &entries;
    list(&findings::notes(receipt), "\nNote: ", "note", &mut out);

    if has_details(&plan) {
        details(receipt, &plan, view, &mut out);
    }
    fitted(&out, &footer(receipt, view))
}

/// Returns the verdict on a plan that nothing blocks.
fn passed(plan: &Plan, view: &PlanView<'_>, warnings: usize) -> String {
    let warnings = match warnings {
        0 => String::new(),
        count => format!(", with {}", counted(count, "warning")),
    };
    let changes = plan.counts().in_words(["to create", "to change", "to delete"]);
    match view.base {
        _ if view.is_drift && plan.has_differences() => format!("The tree has drifted{warnings}"),
        _ if view.is_drift => format!("No drift{warnings}"),
        Some(base) if base.fault.is_some() => "Passed without a plan: the base is invalid".to_owned(),
        _ if !plan.is_empty() => format!("Passed: {changes}{warnings}"),
        _ if warnings.is_empty() && has_details(plan) => {
            "Passed: no znode changes, but see the plan".to_owned()
        }
        _ if warnings.is_empty() => NOTHING_TO_REVIEW.to_owned(),
        _ => format!("Passed: no znode changes{warnings}"),
    }
}

/// Writes each item after a prefix, and counts those that do not fit.
fn list(items: &[String], prefix: &str, noun: &str, out: &mut String) {
    for (place, item) in items.iter().enumerate() {
        if place == ITEMS_MAX || out.len() + item.len() > LISTS_BYTES_MAX {
            *out += &format!("\n{} omitted.\n", counted(items.len() - place, noun));
            return;
        }
        *out += &format!("{prefix}{item}\n");
    }
}

/// Returns why `[[allow]]` entries do not count, and the lines of those that the commit lacks.
fn allowances(receipt: &Receipt, view: &PlanView<'_>) -> String {
    let mut out = String::new();
    let unused = receipt
        .found_blockers()
        .iter()
        .flat_map(Blocker::unused_allowances);
    let unused = Vec::from_iter(BTreeSet::from_iter(unused.map(|why| prose(why))));
    list(&unused, "\nNote: ", "note", &mut out);

    for (introduction, entries) in blockers::to_allow(&receipt.checks.missing_allowances, view.base.is_some())
    {
        out += &format!("\n{}\n\n", prose(introduction));
        let mut fence = BoundedText::default();
        let lines = entries.into_iter().flat_map(Allowed::template);
        lines.for_each(|line| fence.push(&line));
        fence.end("toml", "`treekeeper plan`", &mut out);
    }
    out
}

fn has_details(plan: &Plan) -> bool {
    plan.has_differences()
        || !plan.uncompared.is_empty()
        || !plan.spared.is_empty()
        || !plan.orphans.is_empty()
}

/// Writes the full plan as a collapsed section.
fn details(receipt: &Receipt, plan: &Plan, view: &PlanView<'_>, out: &mut String) {
    let options = DisplayOptions {
        secrets: view.secrets,
        is_drift: view.is_drift,
        last_writes: view.last_writes(receipt),
        origins: receipt.preview.origins.as_ref(),
        orphans_go_by: orphans_go_by(&receipt.checks.allow_from_git),
        rest_shown_by: REST_SHOWN_BY,
        value_width: view.value_width,
        ..DisplayOptions::default()
    };
    let mut fence = BoundedText::new(view.value_width.is_none());
    // Writing to a bounded text cannot fail.
    let _ = write_plan(&mut fence, plan, &receipt.writes.batches, &options);

    // The plan's closing summary comes first, since the end of a long plan is left out.
    let summary = summary(plan, &receipt.writes.batches);
    fence.unwrite(&summary);
    *out += &format!("\n<details>\n<summary>The full plan</summary>\n\n{summary}\n\n");
    fence.end("diff", "`treekeeper plan`", out);
    *out += "\n</details>\n";
}

/// Returns the planned commit, the state that it was planned against, and the result of a server check.
fn footer(receipt: &Receipt, view: &PlanView<'_>) -> String {
    let subject = match (view.directory, &receipt.revision) {
        (Some(directory), _) => format!("The files in {}", code(directory)),
        (None, Some(revision)) => {
            let commit = span(&named_commit(
                revision.as_str(),
                receipt.fetched.subject.as_deref(),
            ));
            let branch = receipt
                .fetched
                .branch
                .as_ref()
                .map(|name| format!(" of branch {}", code(name)));
            format!("Commit {commit}{}", branch.unwrap_or_default())
        }
        (None, None) => return String::new(),
    };
    let against = match (view.base, view.snapshot) {
        (Some(base), _) => format!("the merge base {}; the cluster was not read", span(&base.name())),
        (None, Some(snapshot)) => snapshot.reported(),
        (None, None) => "the live tree".to_owned(),
    };
    let check = receipt
        .preview
        .server_check
        .as_ref()
        .filter(|check| check.refusal.is_none());
    let check = check.map(|check| format!(" {}", accepted(check)));
    format!("\n{subject}, against {against}.{}\n", check.unwrap_or_default())
}

/// Writes a hint. Its commands are whole, or left out if they do not fit.
fn hint(phrase: &Phrase, reader: &Invocation, out: &mut String) {
    // A hint may end with the text of a repository file.
    if let Some((words, file)) = phrase.split_once("\n\n") {
        *out += &format!("\nHint: {}\n\n", prose(words));
        let mut fence = BoundedText::default();
        file.lines().for_each(|line| fence.push(line));
        return fence.end("toml", "`treekeeper validate`", out);
    }

    // The paths and addresses of a CI job are of no use to a reviewer.
    let mut phrase = reader.within(&[Scope::Cluster]).complete(phrase);
    if phrase.len() > HINT_BYTES_MAX {
        let first = phrase.pieces().next().map_or(0, |(words, _)| words.len());
        phrase = phrase.truncated(first).without_ending(&[':', ' ']);
    }
    *out += &format!("\nHint: {}\n", sentence(&phrase));
}
