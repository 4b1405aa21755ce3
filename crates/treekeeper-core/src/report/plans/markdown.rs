//! A plan as a comment on a pull request: bounded Markdown that can't trigger anything on the code host.
//!
//! Text that came from outside is only in code spans and fences, where no HTML, mention or link is
//! interpreted.

use std::collections::BTreeSet;
use std::fmt::{self, Write};

use treekeeper_model::subjects::named_commit;
use treekeeper_model::{Allowed, NAMED_MAX, Phrase, counted, printable};
use treekeeper_sources::treefile::Diagnostic;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Failure, LockHeld, Outcome, Receipt, Refusal};
use treekeeper_sync::plan::display::{escaped, summary, without_middle, write_plan};
use treekeeper_sync::plan::{Change, DisplayOptions, Plan};
use treekeeper_sync::remedies::{Command, REST_SHOWN_BY, orphans_go_by, sentences};

use super::plan::PlanView;
use crate::outcome::blockers;
use crate::report::check::accepted;
use crate::report::follow_up;
use crate::report::hint::{Invocation, Scope};
use crate::report::summary::restricted;
use crate::status::next;

/// The bound of the fence. Code hosts cut or refuse comments at about 65,000 characters: with everything else
/// at its bounds, a comment has at most 60,000 bytes.
const FENCE_BYTES_MAX: usize = 32_000;
/// Bytes of a code span: a path or a key can be as long as a file.
const SPAN_BYTES_MAX: usize = 300;
/// Bytes of a hint with its command.
const HINT_BYTES_MAX: usize = 1_000;
/// Characters of a line in the fence: an old and a new value that were cut already, and the key before them.
const LINE_CHARACTERS_MAX: usize = 400;
/// The same limit when values are shown in full.
const FULL_LINE_CHARACTERS_MAX: usize = 8_000;
/// The leading characters that are kept of an overlong line. The rest comes from its end, where the values are.
const LINE_HEAD: usize = 60;
/// The most deletes that are listed before the details.
const DELETES_MAX: usize = 30;
/// The most reasons that are listed.
const REASONS_MAX: usize = 20;

/// Renders the plan as a pull request comment.
pub fn comment(receipt: &Receipt, view: &PlanView<'_>, reader: &Invocation) -> String {
    let mut out = String::new();
    match &receipt.outcome {
        Outcome::Planned if view.base.is_some_and(|base| base.fault.is_some()) => {
            out.push_str("**The files are valid, but there is no plan.**\n");
            about(receipt, view, reader, &mut out);
            warnings(receipt, &mut out);
        }
        Outcome::Planned | Outcome::InSync | Outcome::Applied => {
            let plan = receipt.plan.clone().unwrap_or_default();
            out.push_str(&format!("**{}**\n", summary(&plan, &receipt.batches)));
            about(receipt, view, reader, &mut out);
            // The blockers of the newest commit are irrelevant to drift.
            if !view.is_drift {
                reasons("A sync would be blocked now:", receipt, reader, &mut out);
            }
            warnings(receipt, &mut out);
            allowances(receipt, &mut out);
            deletes(&plan, &mut out);
            details(receipt, &plan, view, &mut out);
        }
        Outcome::Refused(_) => {
            let plan = receipt.plan.as_deref();
            let sum = plan.map(|plan| format!(" {}", summary(plan, &receipt.batches)));
            out.push_str(&format!("**Refused.{}**\n", sum.unwrap_or_default()));
            about(receipt, view, reader, &mut out);
            reasons("Why:", receipt, reader, &mut out);
            warnings(receipt, &mut out);
            allowances(receipt, &mut out);
            if let Some(plan) = plan {
                deletes(plan, &mut out);
                details(receipt, plan, view, &mut out);
            }
        }
        Outcome::Invalid(found) => invalid(receipt, found, view, reader, &mut out),
        Outcome::LockHeld(held) => {
            let failure = Failure::new(held.to_string())
                .with_code(LockHeld::CODE)
                .with_remedy(held.remedy());
            failed("Refused.", &failure, reader, &mut out);
        }
        Outcome::Stale(stale) => {
            let failure = Failure::new(stale.message()).with_remedy(stale.remedy());
            failed("Refused.", &failure, reader, &mut out);
        }
        Outcome::Failed(failure) | Outcome::Unknown(failure) => {
            failed("There is no plan.", failure, reader, &mut out)
        }
    }
    out
}

/// Returns the comment for a plan that could not be started.
pub fn without_plan(failure: &Failure, reader: &Invocation) -> String {
    let mut out = String::new();
    failed("There is no plan.", failure, reader, &mut out);
    out
}

fn invalid(
    receipt: &Receipt,
    found: &[Diagnostic],
    view: &PlanView<'_>,
    reader: &Invocation,
    out: &mut String,
) {
    let what = format!("Found {} in the files.", counted(found.len(), "error"));
    out.push_str(&format!("**{what}**\n"));
    about(receipt, view, reader, out);
    let mut fence = BoundedText::default();
    for diagnostic in found {
        // Writing to a bounded text cannot fail.
        let _ = writeln!(
            fence,
            "{}\n",
            diagnostic.render_masked(&receipt.secrets).trim_end()
        );
    }
    out.push('\n');
    fence.end("text", "`treekeeper validate`", out);
}

/// Writes the planned commit, the state that it was planned against, and the result of any server check.
fn about(receipt: &Receipt, view: &PlanView<'_>, reader: &Invocation, out: &mut String) {
    let subject = match (view.directory, &receipt.revision) {
        (Some(directory), _) => format!("The files in {}", code(&treekeeper_model::printable(directory))),
        (None, Some(revision)) => {
            let branch = receipt
                .branch
                .as_ref()
                .map(|name| format!(" of branch {}", code(&treekeeper_model::printable(name))));
            format!(
                "Commit {}{}",
                span(&named_commit(revision.as_str(), receipt.subject.as_deref())),
                branch.unwrap_or_default()
            )
        }
        (None, None) => return,
    };

    let against = match (view.base, view.snapshot) {
        (Some(base), _) => format!("the merge base {}; the cluster was not read", span(&base.name())),
        (None, Some(snapshot)) => snapshot.reported(),
        (None, None) => "the live tree".to_owned(),
    };
    out.push_str(&format!("\n{subject}, against {against}.\n"));

    let Some(server_check) = &receipt.server_check else {
        return;
    };
    match &server_check.refusal {
        None => out.push_str(&format!("\n{}\n", accepted(server_check))),
        Some(refusal) => {
            let failure = Failure::new(refusal.message())
                .with_code(Refusal::CODE)
                .with_remedy(refusal.remedy());
            failed("The plan cannot be applied.", &failure, reader, out);
        }
    }
}

fn reasons(title: &str, receipt: &Receipt, reader: &Invocation, out: &mut String) {
    let found = receipt.found_blockers();
    if found.is_empty() {
        return;
    }
    out.push_str(&format!("\n**{title}**\n\n"));
    for reason in blockers::reasons(found).iter().take(REASONS_MAX) {
        out.push_str(&format!(
            "- {} {}\n",
            code(reason.code.as_str()),
            span(&reason.text)
        ));
    }
    left_out(found.len(), REASONS_MAX, "reason", out);
    // A pull request comment must not suggest deploying an unmerged commit.
    for step in next::in_review(found) {
        hint(&step.phrase(), reader, out);
    }
}

/// Writes why `[[allow]]` entries do not count, and the lines of those that the commit lacks.
fn allowances(receipt: &Receipt, out: &mut String) {
    let unused: BTreeSet<&String> = receipt
        .found_blockers()
        .iter()
        .flat_map(Blocker::unused_allowances)
        .collect();
    for why in unused.into_iter().take(NAMED_MAX) {
        out.push_str(&format!("\nNote: {}\n", whole_span(why)));
    }
    if receipt.missing_allowances.is_empty() {
        return;
    }

    out.push_str(&format!("\n{}\n\n", blockers::TO_ALLOW));
    let mut fence = BoundedText::default();
    for line in receipt.missing_allowances.iter().flat_map(Allowed::template) {
        fence.push(&line);
    }
    fence.end("toml", "`treekeeper plan`", out);
}

fn warnings(receipt: &Receipt, out: &mut String) {
    let warnings = receipt
        .warnings
        .iter()
        .cloned()
        .chain(follow_up::manual_reloads(receipt));
    let warnings: Vec<String> = warnings.collect();
    for warning in warnings.iter().take(REASONS_MAX) {
        out.push_str(&format!("\nWarning: {}\n", span(warning)));
    }
    left_out(warnings.len(), REASONS_MAX, "warning", out);
    let notes: Vec<String> = receipt.unchecked().chain(receipt.notes.clone()).collect();
    for note in notes.iter().take(REASONS_MAX) {
        out.push_str(&format!("\nNote: {}\n", span(note)));
    }
    left_out(notes.len(), REASONS_MAX, "note", out);
    for note in follow_up::planned_reloads(&receipt.reloads)
        .into_iter()
        .chain(restricted(receipt))
    {
        out.push_str(&format!("\n{}\n", span(&note)));
    }
    if receipt.altered_by_hand {
        out.push_str("\nWarning: the cluster version was changed manually after the last sync.\n");
    }
}

/// Writes the deletes, which a reviewer must not overlook.
fn deletes(plan: &Plan, out: &mut String) {
    let (_, _, deletes) = plan.parts();
    if deletes.is_empty() {
        return;
    }
    out.push_str(&format!("\n**Deletes {}:**\n\n", counted(deletes.len(), "znode")));
    for change in deletes.iter().rev().map(Change::path).take(DELETES_MAX) {
        out.push_str(&format!("- {}\n", code(change.as_str())));
    }
    left_out(deletes.len(), DELETES_MAX, "delete", out);
}

fn left_out(all: usize, shown: usize, noun: &str, out: &mut String) {
    if all > shown {
        out.push_str(&format!("- {} omitted\n", counted(all - shown, noun)));
    }
}

/// Writes the full plan as a collapsed section, unless it adds nothing to the summary.
fn details(receipt: &Receipt, plan: &Plan, view: &PlanView<'_>, out: &mut String) {
    let is_reported_already = !plan.has_differences()
        && plan.uncompared.is_empty()
        && plan.spared.is_empty()
        && plan.orphans.is_empty();
    if is_reported_already {
        return;
    }

    let options = DisplayOptions {
        secrets: view.secrets,
        is_drift: view.is_drift,
        last_writes: view.last_writes(receipt),
        origins: receipt.origins.as_ref(),
        orphans_go_by: orphans_go_by(&receipt.allow_from_git),
        rest_shown_by: REST_SHOWN_BY,
        value_width: view.value_width,
        ..DisplayOptions::default()
    };

    // The plan goes into a fenced code block of limited size.
    let mut fence = BoundedText {
        is_full: view.value_width.is_none(),
        ..BoundedText::default()
    };
    // Writing to a bounded text cannot fail.
    let _ = write_plan(&mut fence, plan, &receipt.batches, &options);
    // Remove the plan's closing summary, since the comment begins with it.
    fence.unwrite(&summary(plan, &receipt.batches));

    out.push_str("\n<details>\n<summary>The full plan</summary>\n\n");
    // Move the signs to the first column, so that the code host colours the block as a diff.
    fence.marked = true;
    fence.end("diff", "`treekeeper plan`", out);
    out.push_str("\n</details>\n");
}

fn failed(title: &str, failure: &Failure, reader: &Invocation, out: &mut String) {
    let code_of = failure.code.map(|code| format!("{} ", self::code(code.as_str())));
    let apart = if out.is_empty() { "" } else { "\n" };
    out.push_str(&format!(
        "{apart}**{title}**\n\n{}{}\n",
        code_of.unwrap_or_default(),
        span(&failure.message)
    ));
    if let Some(text) = &sentences(&failure.remedies, Command::Plan) {
        hint(text, reader, out);
    }
}

/// Writes a hint. Its commands are whole, or left out if they do not fit.
fn hint(phrase: &Phrase, reader: &Invocation, out: &mut String) {
    // A hint may end with the text of a repository file.
    if let Some((sentence, file)) = phrase.split_once("\n\n") {
        hint(&sentence.to_owned().into(), reader, out);
        let mut fence = BoundedText::default();
        file.lines().for_each(|line| fence.push(line));
        out.push('\n');
        return fence.end("toml", "`treekeeper validate`", out);
    }

    // The paths and addresses of a CI job are of no use to a reviewer.
    let phrase = reader.within(&[Scope::Cluster]).complete(phrase);
    let text = if phrase.len() <= HINT_BYTES_MAX {
        whole_span(&printable(&phrase))
    } else {
        span(
            phrase
                .pieces()
                .next()
                .map_or("", |(words, _)| words)
                .trim_end_matches([':', ' ']),
        )
    };
    out.push_str(&format!("\nHint: {text}\n"));
}

/// Returns a code span that safely holds any name.
pub(crate) fn code(text: &str) -> String {
    span(&escaped(text))
}

/// Returns a code span that holds a sentence, in which names are already escaped.
fn span(text: &str) -> String {
    whole_span(&cut(&printable(text)))
}

fn whole_span(text: &str) -> String {
    let ticks = "`".repeat(longest_run(text) + 1);
    let blank = if text.starts_with('`') || text.ends_with('`') || text.trim().is_empty() {
        " "
    } else {
        ""
    };
    format!("{ticks}{blank}{text}{blank}{ticks}")
}

fn cut(text: &str) -> String {
    if text.len() <= SPAN_BYTES_MAX {
        return text.to_owned();
    }
    format!("{}…", &text[..text.floor_char_boundary(SPAN_BYTES_MAX)])
}

/// Returns the length of the longest run of backticks.
fn longest_run(text: &str) -> usize {
    let runs = text.split(|character| character != '`');
    runs.map(str::len).max().unwrap_or(0)
}

/// A text buffer with a byte limit. Lines beyond the limit are only counted.
#[derive(Default)]
struct BoundedText {
    lines: Vec<String>,
    bytes: usize,
    line: String,
    left_out: usize,
    /// Whether the signs of a plan go to the first column, as in a diff.
    marked: bool,
    /// Whether values are shown in full.
    is_full: bool,
}

impl Write for BoundedText {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for chunk in text.split_inclusive('\n') {
            self.line.push_str(chunk.trim_end_matches('\n'));
            if chunk.ends_with('\n') {
                let line = std::mem::take(&mut self.line);
                self.push(&line);
            }
        }
        Ok(())
    }
}

impl BoundedText {
    fn push(&mut self, line: &str) {
        let characters_max = if self.is_full {
            FULL_LINE_CHARACTERS_MAX
        } else {
            LINE_CHARACTERS_MAX
        };
        let line = if line.chars().count() > characters_max {
            without_middle(line, LINE_HEAD, characters_max - LINE_HEAD)
        } else {
            line.to_owned()
        };
        self.bytes += line.len() + 1;
        if self.bytes <= FENCE_BYTES_MAX && self.left_out == 0 {
            self.lines.push(line);
        } else {
            self.left_out += 1;
        }
    }

    /// Removes the last line, which is `line`.
    fn unwrite(&mut self, line: &str) {
        if self.left_out > 0 {
            self.left_out -= 1;
        } else if self.lines.last().is_some_and(|last| last == line) {
            self.lines.pop();
        }
    }

    /// Writes the fence, and how much of it is missing; `whole` is the command that shows all of it.
    fn end(self, language: &str, whole: &str, out: &mut String) {
        let longest = self.lines.iter().map(|line| longest_run(line)).max();
        let ticks = "`".repeat(longest.unwrap_or(0).max(2) + 1);
        out.push_str(&format!("{ticks}{language}\n"));
        for line in &self.lines {
            let line = if self.marked { marked(line) } else { line.clone() };
            out.push_str(line.trim_end());
            out.push('\n');
        }
        out.push_str(&format!("{ticks}\n"));
        if self.left_out > 0 {
            out.push_str(&format!(
                "\n{} omitted; {whole} shows the full output.\n",
                counted(self.left_out, "line")
            ));
        }
    }
}

/// Moves the sign of a plan's line to the first column, as in a diff. Code hosts colour `!` as a change.
fn marked(line: &str) -> String {
    let text = line.trim_start_matches(' ');
    let indent = &line[..line.len() - text.len()];
    match text.split_at_checked(1) {
        Some((sign @ ("+" | "-" | "!"), rest)) => format!("{sign}{indent}{rest}"),
        Some(("~", rest)) => format!("!{indent}{rest}"),
        _ => format!(" {line}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_cannot_escape_a_code_span() {
        assert_eq!(code("/crm"), "`/crm`");
        assert_eq!(code("a``b"), "```a``b```");
        assert_eq!(code("`"), "`` ` ``");
        assert_eq!(code(" "), "`   `");
        assert_eq!(code("a\nb\u{202e}"), "`a\\nb\\u202e`");
        assert_eq!(code(&"x".repeat(400)).chars().count(), SPAN_BYTES_MAX + 3);
    }

    #[test]
    fn code_fence_cannot_be_escaped_and_is_size_limited() {
        let mut fence = BoundedText::default();
        writeln!(fence, "+ /a````b").unwrap();
        let mut out = String::new();
        fence.end("diff", "x", &mut out);
        assert!(
            out.starts_with("`````diff\n") && out.ends_with("\n`````\n"),
            "{out}"
        );
        let mut fence = BoundedText::default();
        for number in 0..10_000 {
            writeln!(fence, "+ /a/{number}").unwrap();
        }
        let kept = fence.lines.len();
        let mut out = String::new();
        fence.end("diff", "`treekeeper plan`", &mut out);
        assert!(out.len() < FENCE_BYTES_MAX + 200, "{}", out.len());
        let reported = format!(
            "{} lines omitted; `treekeeper plan` shows the full output.\n",
            10_000 - kept
        );
        assert!(out.ends_with(&reported), "{}", &out[out.len() - 100..]);
    }

    #[test]
    fn line_truncation_keeps_both_non_ascii_values() {
        let value = |last: &str| format!("…{}{last}…", "\u{416}".repeat(119));
        let values = format!("{} -> {}", value("a"), value("b"));
        let mut fence = BoundedText::default();
        writeln!(
            fence,
            "    ~ x = {values}\n    ~ {} = {values}",
            "key.".repeat(200)
        )
        .unwrap();
        assert_eq!(fence.lines[0], format!("    ~ x = {values}"));
        assert!(fence.lines[1].starts_with("    ~ key.key.") && fence.lines[1].ends_with(&values));
        assert_eq!(fence.lines[1].chars().count(), LINE_CHARACTERS_MAX + 1);
    }

    #[test]
    fn change_markers_are_placed_in_the_first_column() {
        let lines = [
            "+ /a",
            "    + n = 1",
            "~ /b",
            "    ~ n = 1 -> 2",
            "- /c",
            "= /d stays",
            "! /e",
        ];
        assert_eq!(
            lines.map(marked),
            [
                "+ /a",
                "+     n = 1",
                "! /b",
                "!     n = 1 -> 2",
                "- /c",
                " = /d stays",
                "! /e"
            ]
        );
    }
}
