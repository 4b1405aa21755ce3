//! `--json`: the replies for programs. A command prints exactly one object, even if it fails.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::service::check::ConfigCheck;
use treekeeper_model::Problem;
use treekeeper_model::code::Code;
use treekeeper_report::diagnostics::{self, DiagnosticReport};
use treekeeper_report::reply::{Messages, Reply};
use treekeeper_secrets::SecretNames;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::remedies::{Command, sentences};
use treekeeper_treefile::Diagnostic;

use super::global::Global;
use super::say;
use super::stdout::{print_bytes, print_json};

/// Prints the reply of a command that succeeded.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_ok(body: impl Serialize) -> Result<(), Problem> {
    print_json(&Reply::ok(body))
}

/// Prints the reply of a command that succeeded if `--json` asks for it, and otherwise its text.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_either(global: &Global, body: impl Serialize, text: &str) -> Result<(), Problem> {
    if global.json {
        print_ok(body)
    } else {
        print_bytes(text.as_bytes())
    }
}

/// Prints a reply with one more field, whose value is JSON already.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_with(reply: &Reply<impl Serialize>, field: &str, json: &str) -> Result<(), Problem> {
    print_bytes(format!("{}\n", reply.with(field, json)).as_bytes())
}

/// The errors in invalid tree files.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Invalid {
    diagnostics: Vec<DiagnosticReport>,
}

/// Prints the errors of invalid tree files, whose count is followed by `then`, and the reply if `--json` asks for it.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_invalid(
    global: &Global,
    found: &[Diagnostic],
    secrets: &SecretNames,
    then: &str,
) -> Result<Exit, Problem> {
    say::lines(&diagnostics::lines(found, secrets, then));
    if global.json {
        let codes = found.iter().map(|diagnostic| diagnostic.code).collect();
        let diagnostics = diagnostics::reports(found, secrets);
        print_json(&Reply::new(OutcomeWord::Invalid, codes, Invalid { diagnostics }))?;
    }
    Ok(Exit::Error)
}

/// Text for another program, such as a shell.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Script<'a> {
    text: &'a str,
}

/// Prints text for another program, wrapped in a reply if `is_json` is set.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_script(text: &[u8], is_json: bool) -> Result<(), Problem> {
    if is_json {
        print_ok(Script {
            text: &String::from_utf8_lossy(text),
        })
    } else {
        print_bytes(text)
    }
}

/// The result of a configuration check.
#[derive(Serialize, JsonSchema)]
pub struct Checked {
    #[serde(flatten)]
    found: ConfigCheck,
    #[serde(flatten)]
    messages: Messages,
}

/// Returns the reply for a configuration check.
pub fn of_check(found: ConfigCheck) -> Reply<Checked> {
    let problems = &found.problems;
    let outcome = if problems.is_empty() {
        OutcomeWord::Ok
    } else {
        OutcomeWord::Failed
    };
    let codes = problems.iter().filter_map(Problem::code).collect();
    let hints = problems
        .iter()
        .filter_map(|problem| sentences(problem.remedies(), Command::Sync));
    let messages = Messages {
        reasons: problems
            .iter()
            .map(|problem| problem.message().to_owned())
            .collect(),
        hints: hints.map(|hint| super::hints::text(&hint)).collect(),
        warnings: found.warnings.clone(),
        notes: Vec::new(),
    };
    Reply::new(outcome, codes, Checked { found, messages })
}

/// Returns the reply for a usage error, with clap's message.
pub fn of_usage(error: &clap::Error) -> Reply<Messages> {
    let text = error.render().to_string();
    let mut lines = text.lines().filter(|line| !line.trim().is_empty());
    let reason = lines.next().unwrap_or_default();
    let messages = Messages {
        reasons: vec![reason.trim_start_matches("error: ").to_owned()],
        hints: lines.map(|line| line.trim().to_owned()).collect(),
        ..Messages::default()
    };
    Reply::new(OutcomeWord::Usage, Vec::<Code>::new(), messages)
}
