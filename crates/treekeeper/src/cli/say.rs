//! Messages on standard error: log lines, refusals, errors, warnings and hints.
//!
//! Data goes to standard output (`stdout`). Only the log lines of docs/adopt/migration.md begin with a LEVEL word.

use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};

use anstyle::Style;
use jiff::Timestamp;
use treekeeper_model::code::Code;
use treekeeper_model::{Phrase, Problem};
use treekeeper_report::{Line, Word, problem};
use treekeeper_sync::operation::Event;
use treekeeper_sync::remedies::Command;

use super::terminal::{DIM, RED, YELLOW};
use super::{fold, hints, log_format};

/// Whether human-readable lines begin with a timestamp; `--log-format` lines always have one.
static HAS_TIMESTAMPS: AtomicBool = AtomicBool::new(false);

/// Writes a line to standard error; ignores a closed pipe.
fn write(line: &str) {
    let mut line = line.to_owned();
    if HAS_TIMESTAMPS.load(Ordering::Relaxed) {
        let time = log_format::time(Timestamp::now()) + &log_format::cluster_label();
        line = format!("{time} {}", line.replace('\n', &format!("\n{time} ")));
    }
    write_bare(&line);
}

fn write_bare(line: &str) {
    let _ = writeln!(anstream::stderr().lock(), "{line}");
}

/// Writes the line that scripts parse, without a timestamp unless the log is JSON; every later line has one.
#[cfg(feature = "serve")]
pub fn begin_daemon_log(line: &str) {
    match log_format::chosen() {
        Some(log_format::LogFormat::Json) => say(line),
        _ => write_bare(line),
    }
    HAS_TIMESTAMPS.store(log_format::chosen().is_none(), Ordering::Relaxed);
}

/// Writes a sentence to standard error, folded to the width of the terminal.
fn write_folded(line: &str, indent: usize) {
    if let Some(columns) = fold::columns_of(&std::io::stderr())
        && !HAS_TIMESTAMPS.load(Ordering::Relaxed)
    {
        for part in &fold::fold(line, columns, indent) {
            write(part);
        }
    } else {
        write(line);
    }
}

/// Writes a message in the requested log format, or calls `for_people` if there is none.
fn log(level: &str, code: Option<Code>, message: &str, for_people: impl FnOnce()) {
    match log_format::chosen() {
        Some(format) => write(&format.render(Timestamp::now(), level, code, message)),
        None => for_people(),
    }
}

/// Writes a message. A single line is wrapped; several lines are written unchanged.
pub fn say(text: &str) {
    log("INFO", None, text, || {
        if text.contains('\n') {
            write(text)
        } else {
            write_folded(text, text.len() - text.trim_start().len() + 2)
        }
    });
}

/// Writes the log lines of an event.
pub fn event(event: &Event) {
    let level = event.level();
    let style = match level {
        "INFO" => Style::new(),
        _ => RED,
    };
    for line in event.to_string().lines() {
        log(level, None, line, || {
            write(&format!("{style}{level}{style:#} {line}"))
        });
    }
}

/// Writes a verbose log line about a step or a decision.
pub fn step(level: &str, text: &str) {
    log(level, None, text, || {
        write(&format!("{DIM}{level}{DIM:#} {text}"))
    });
}

/// Returns a function that writes each event; with `quiet`, only errors.
pub fn event_printer(quiet: bool) -> impl FnMut(&Event) {
    move |found| {
        if !quiet || found.level() != "INFO" {
            event(found);
        }
    }
}

/// Writes why a command failed, and the next step.
pub fn problem(problem: &Problem) {
    // The remedies of use case problems have the same wording for every one-shot command.
    lines(&problem::lines(problem, Command::Sync));
}

/// Writes a line of a report.
pub fn line(line: &Line) {
    match line {
        Line::Problem { word, code, text } => reported(*word, *code, text),
        Line::Warning(text) => warning(text),
        Line::Hint(text) => hint(text.clone()),
        Line::Note(text) => say(&hints::text(text)),
        Line::Text(text) => say(text),
    }
}

/// Writes lines of a report.
pub fn lines(all: &[Line]) {
    all.iter().for_each(line);
}

/// Writes `error[TK1102]: message`, or `refused[TK1001]: message`.
///
/// `treekeeper explain` takes the code.
fn reported(word: Word, code: Option<Code>, message: &str) {
    log("ERROR", code, message, || {
        let word = word.into_str();
        let code = code.map(|code| format!("[{code}]")).unwrap_or_default();
        write_folded(&format!("{RED}{word}{code}{RED:#}: {message}"), 2);
    });
}

/// Writes a warning.
pub fn warning(message: &str) {
    log("WARNING", None, message, || {
        write_folded(&format!("{YELLOW}warning{YELLOW:#}: {message}"), 2);
    });
}

/// Writes each of several warnings.
pub fn warnings(messages: &[String]) {
    messages.iter().for_each(|message| warning(message));
}

/// Writes a next step.
pub fn hint(hint: impl Into<Phrase>) {
    let hint = &hints::text(&hint.into());
    log("INFO", None, &format!("hint: {hint}"), || {
        // Further lines are the text of a file, which must not be wrapped.
        let mut lines = hint.lines();
        let sentence = lines.next().unwrap_or_default();
        write_folded(&format!("{DIM}hint:{DIM:#} {sentence}"), "hint: ".len());
        lines.for_each(write);
    });
}

/// Asks a question, and returns whether the answer on standard input is yes.
pub fn is_confirmed(question: &str) -> bool {
    say(&format!("{question} [y/N]"));
    let line = std::io::stdin().lines().next();
    let answer = line.and_then(Result::ok).unwrap_or_default();
    matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}
