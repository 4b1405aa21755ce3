//! `fmt`: rewrites tree files in canonical form.

use std::path::PathBuf;

use clap::Args;
use treekeeper_app::authoring::format::{self, CheckedFile, FormatResult, check_files};
use treekeeper_model::{Problem, counted, printable};
use treekeeper_report::reply::Reply;
use treekeeper_report::{Line, diagnostics};
use treekeeper_secrets::SecretNames;
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_treefile::{self as treefile, Diagnostic};

use crate::cli::global::Global;
use crate::cli::say;
use crate::cli::stdout::{print_bytes, print_json};

const EXAMPLES: &str = "Examples:
  # Format trees/*.zk and trees/*.zkx
  treekeeper fmt trees
  # For CI: show the differences and exit with 2
  treekeeper fmt --check trees
  # For editors: format standard input to standard output
  treekeeper fmt - < a.zk

A file with errors is left unchanged, and its errors are printed (exit code 1). Symbolic links are rejected, as they \
are in a commit.";

/// How many lines of a file `--check` shows before it only counts them.
const SHOWN_LINES_MAX: usize = 5;

/// Format tree files
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct FmtArgs {
    /// Show the formatting changes without writing them, and exit with 2 if there are any
    #[arg(long)]
    check: bool,
    /// Tree files, directories (not searched recursively), or - for standard input
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
}

/// Formats files, or with `--check` reports those that are not in canonical form.
pub fn run(global: &Global, options: &FmtArgs) -> Result<Exit, Problem> {
    let settings = global.settings_without_cluster()?;
    let secrets = settings.secret_names();
    let limits = settings.rules().parse_limits;
    let files = check_files(
        &options.paths,
        std::io::stdin().lock(),
        &limits,
        &settings.read_limits(),
    )?;
    // A file without a path is standard input (`-`), whose formatted text goes to standard output.
    let to_stdout = files.iter().any(|file| file.path.is_none());
    if to_stdout && global.json && !options.check {
        return Err(Problem::usage(
            "formatting standard input (-) cannot be combined with --json",
        ));
    }

    if !options.check {
        files.iter().try_for_each(write)?;
    }

    let outcome = outcome(&files, options.check);
    if global.json {
        let found = files.iter().flat_map(CheckedFile::diagnostics);
        let codes = found.map(|diagnostic| diagnostic.code).collect();
        let report = format::report(&files, options.check, secrets);
        print_json(&Reply::new(outcome, codes, report))?;
    } else if options.check {
        let reported: String = files.iter().map(|file| difference(file, secrets)).collect();
        print_bytes(reported.as_bytes())?;
    }
    if !global.json {
        report(&files, options, global.quiet || to_stdout, secrets);
    }

    Ok(match outcome {
        OutcomeWord::Invalid => Exit::Error,
        OutcomeWord::Differs => Exit::Differences,
        _ => Exit::Done,
    })
}

fn write(file: &CheckedFile) -> Result<(), Problem> {
    match (&file.path, &file.verdict) {
        (Some(path), FormatResult::Differs(text)) => format::write(path, &file.source, text),
        (None, FormatResult::Differs(text)) => print_bytes(text.as_bytes()),
        (None, FormatResult::Canonical) => print_bytes(&file.source.bytes),
        _ => Ok(()),
    }
}

/// Returns the differences that `--check` prints for a file; empty if the file is canonical.
fn difference(file: &CheckedFile, secrets: &SecretNames) -> String {
    let FormatResult::Differs(text) = &file.verdict else {
        return String::new();
    };
    let changes = treefile::changes(&file.source.bytes, text, SHOWN_LINES_MAX, secrets);
    format!("{}\n{changes}", printable(&file.source.name))
}

/// Reports the files that were formatted or need formatting, and any errors, on standard error.
fn report(files: &[CheckedFile], options: &FmtArgs, quiet: bool, secrets: &SecretNames) {
    let differ: Vec<&CheckedFile> = files
        .iter()
        .filter(|file| matches!(file.verdict, FormatResult::Differs(_)))
        .collect();
    let wrong: Vec<Diagnostic> = files.iter().flat_map(CheckedFile::diagnostics).cloned().collect();
    let some = differ.len();
    let all = counted(files.len(), "file");
    if !options.check && !quiet {
        for file in &differ {
            say::say(&format!("formatted {}", printable(&file.source.name)));
        }
        say::say(&format!("Formatted {some} of {all}."));
    } else if options.check && some > 0 {
        say::line(&Line::error(format!("{some} of {all} not in canonical form")));
        say::hint("to format the files, run the same command without `--check`");
    }
    if !wrong.is_empty() {
        let then = "; files with errors are left unchanged";
        say::lines(&diagnostics::lines(&wrong, secrets, then));
    }
}

fn outcome(files: &[CheckedFile], check: bool) -> OutcomeWord {
    let any = |is: fn(&FormatResult) -> bool| files.iter().any(|file| is(&file.verdict));
    if any(|verdict| matches!(verdict, FormatResult::Invalid(_))) {
        OutcomeWord::Invalid
    } else if check && any(|verdict| matches!(verdict, FormatResult::Differs(_))) {
        OutcomeWord::Differs
    } else {
        OutcomeWord::Ok
    }
}
