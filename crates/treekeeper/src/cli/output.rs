//! Prints the answer to a query or the outcome of an operation, rendered by this process or by a daemon.

use std::io::IsTerminal;

use clap::ValueEnum;
use serde_json::Value;
use treekeeper_app::service::{ActionResult, Answer, Detail, Format, Output, Printed, Query, View};
use treekeeper_config::private_file::random_key;
use treekeeper_model::{Problem, printable};
use treekeeper_plan::Style;
use treekeeper_report::masked_plan::{MaskedPlan, PlanKind};
use treekeeper_report::{Line, ending};
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::operation::Receipt;
use treekeeper_sync::remedies::Command;

use super::fold::{self, FoldedSentences};
use super::global::Global;
use super::stdout::{print_bytes, print_folded, print_json, print_reply, print_text, print_with};
use super::{hints, say, signals};

/// How `plan`, `diff` and dry runs show a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum PlanFormatArg {
    /// Human-readable text
    Text,
    /// The same as --json
    Json,
    /// A pull request comment of at most 60,000 bytes
    Markdown,
}

/// Returns the view that `--format` and `--json` select.
///
/// # Errors
/// The two options contradict each other.
pub fn view(global: &Global, format: Option<PlanFormatArg>) -> Result<View, Problem> {
    let format = match format {
        None => return Ok(global.view()),
        Some(PlanFormatArg::Json) => Format::Json,
        Some(_) if global.json => return Err(Problem::usage("--json and --format cannot be combined")),
        Some(PlanFormatArg::Text) => Format::Text,
        Some(PlanFormatArg::Markdown) => Format::Markdown,
    };
    Ok(View {
        format,
        ..global.view()
    })
}

/// Shows the output of programs that saw decrypted data, if `--show-secrets` asks for that on a terminal.
pub fn reveal_program_output(show_secrets: bool) {
    if show_secrets && std::io::stdout().is_terminal() && std::io::stderr().is_terminal() {
        treekeeper_process::plaintext::show();
    }
}

/// Shows the secrets of a plan if `--show-secrets` asks for that on a terminal.
pub fn reveal(answer: &mut Answer, show_secrets: bool) {
    if show_secrets
        && std::io::stdout().is_terminal()
        && let Answer::Plan(plan, _) = answer
    {
        plan.reveal();
    }
}

/// Prints an answer, and returns the exit code.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_answer(answer: &Answer, view: View) -> Result<Exit, Problem> {
    let reader = &hints::reader();
    let write =
        |mut out: &mut dyn std::fmt::Write| answer.write(&mut out, view, reader, Style::Ansi, usize::MAX);
    // `around` prints the heading before the body, and the footer and the messages after it.
    around(&answer.output(view, reader), || match (answer, view.format) {
        // Stream the plan, so that a million changes are never held in one string.
        (Answer::Plan(..) | Answer::Deployment(..), Format::Text) => {
            print_with(|out| match fold::columns_of(&std::io::stdout()) {
                Some(columns) => write(&mut FoldedSentences::new(out, columns)),
                None => write(out),
            })
        }
        // These contain znode data, so they are printed verbatim.
        (Answer::Plan(..) | Answer::Deployment(..) | Answer::Blame(_), _) => print_with(write),
        _ => {
            let mut text = String::new();
            // Writing to a string cannot fail.
            let _ = write(&mut text);
            // The last argument selects the reports that are wrapped to the terminal's width.
            print_report(
                &text,
                view,
                matches!(
                    answer,
                    Answer::Status(_) | Answer::Hosts(_) | Answer::Audit(_) | Answer::Action(_)
                ),
            )
        }
    })
}

/// Prints the output that a daemon has rendered for a query, and returns the exit code.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_rendered(printed: &Printed, query: &Query, view: View) -> Result<Exit, Problem> {
    // The text comes from another machine, so escape its control characters.
    let safe = |text: &str| {
        text.lines()
            .map(|line| printable(line).into_owned() + "\n")
            .collect::<String>()
    };
    let text = safe(&printed.text);
    let output = Output {
        footer: safe(&printed.footer),
        ..printed.output()
    };

    // Print the body between the heading and the footer, in the same way as `print_answer`.
    around(&output, || match (query, view.format) {
        (Query::Plan(_) | Query::Drift(_) | Query::Deployment(_), Format::Text) => print_text(&text),
        (Query::Plan(_) | Query::Drift(_) | Query::Deployment(_) | Query::Blame { .. }, _) => {
            print_bytes(text.as_bytes())
        }
        // The last argument selects the reports that are wrapped to the terminal's width.
        _ => print_report(
            &text,
            view,
            matches!(
                query,
                Query::Status { .. } | Query::Hosts | Query::Audit | Query::Action(_)
            ),
        ),
    })
}

/// Whether `--json` prints the receipt of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonReceipt {
    /// The receipt is the command's reply.
    Print,
    /// More output follows, which includes the reply.
    Omit,
}

/// Prints the outcome of an action, and returns the exit code.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_performed(
    global: &Global,
    performed: &ActionResult,
    json: JsonReceipt,
) -> Result<Exit, Problem> {
    let ended = &performed.conclusion;
    let mut notable = Vec::new();
    match &performed.detail {
        Detail::Operation(receipt, command) => {
            notable = ending::lines(receipt, *command);
            if global.json && json == JsonReceipt::Print {
                print_receipt(global, Receipt::clone(receipt), *command)?;
            }
        }
        Detail::Reply(reply) if global.json => print_reply(reply, &ended.lines)?,
        Detail::Reply(_) => {}
    }

    // After a success, `--quiet` keeps only the warnings and the lines on how the operation ended.
    let is_shown = |line: &&Line| {
        ended.exit != Exit::Done
            || !global.quiet
            || matches!(line, Line::Warning(_))
            || notable.contains(line)
    };
    ended.lines.iter().filter(is_shown).for_each(say::line);

    if let Some(signal) = signals::arrived()
        && ended.exit == Exit::Done
    {
        say::say(&format!(
            "{signal} arrived after the operation finished; no changes remain for the next sync."
        ));
    }
    Ok(ended.exit)
}

/// Prints the plan of a receipt, without its messages.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_receipt(global: &Global, receipt: Receipt, command: Command) -> Result<(), Problem> {
    let plan = MaskedPlan::new(receipt, PlanKind::Run(command), random_key());
    if global.json {
        return print_with(|mut out| plan.write_json(&mut out, usize::MAX));
    }
    print_with(|mut out| plan.write_text(&mut out, Style::Ansi, false))
}

fn around(output: &Output, print_body: impl FnOnce() -> Result<(), Problem>) -> Result<Exit, Problem> {
    say::lines(&output.heading);
    print_body()?;
    print_text(&output.footer)?;
    say::lines(&output.messages);
    Ok(output.exit)
}

/// Prints a report that holds none of the znodes' data.
fn print_report(text: &str, view: View, is_folded: bool) -> Result<(), Problem> {
    match serde_json::from_str::<Value>(text) {
        Ok(reply) if view.format == Format::Json => print_json(&reply),
        _ if is_folded => print_folded(text),
        _ => print_text(text),
    }
}
