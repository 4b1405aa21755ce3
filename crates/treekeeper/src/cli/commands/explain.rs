//! `explain`: the meaning of a code, with an example and the fix, or a list of all codes.
//!
//! The texts and their layout are in the core.

use clap::Args;
use treekeeper_model::{Problem, printable};
use treekeeper_report::explain;
use treekeeper_report::page::{self, Catalogue, ExitPage};
use treekeeper_status::outcome::exit::Exit;

use crate::cli::fold;
use crate::cli::global::Global;
use crate::cli::reply::{print_either, print_ok};
use crate::cli::stdout::print_bytes;

const EXAMPLES: &str = "Examples:
  # Explain a diagnostic and how to fix it
  treekeeper explain TK0104
  # Explain a blocker and how to clear it
  treekeeper explain delete budget
  # Explain an exit code and list its causes
  treekeeper explain exit 3
  # List all codes
  treekeeper explain";

/// Explain an error code, such as TK0104
///
/// This command also accepts the name of a blocker, such as stopped. Without an argument, it lists all codes.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ExplainArgs {
    /// Diagnostic code, name or exit code; the words of a name may be separate arguments [default: list all]
    #[arg(value_name = "CODE")]
    code: Vec<String>,
}

/// Prints one entry, or the list.
pub fn run(global: &Global, options: &ExplainArgs) -> Result<Exit, Problem> {
    if options.code.is_empty() {
        let entries = explain::entries();
        let text = page::list(&entries);
        print_either(global, Catalogue { entries }, &text)?;
        return Ok(Exit::Done);
    }
    let wanted = options.code.join(" ");
    if let Some(exit) = explain::exit(&wanted) {
        print_either(global, ExitPage::of(exit), &page::exit(exit))?;
        return Ok(Exit::Done);
    }
    let entry = explain::find(&wanted).ok_or_else(|| unknown(&wanted))?;
    if global.json {
        print_ok(&entry)?
    } else {
        print_page(&page::page(&entry))?
    }
    Ok(Exit::Done)
}

fn print_page(text: &str) -> Result<(), Problem> {
    match fold::columns_of(&std::io::stdout()) {
        Some(columns) => print_bytes(fold::fold_paragraphs(text, columns).as_bytes()),
        None => print_bytes(text.as_bytes()),
    }
}

fn unknown(wanted: &str) -> Problem {
    let problem = Problem::usage(format!("unknown code or name `{}`", printable(wanted)));
    let similar: Vec<String> = explain::similar_to(wanted)
        .iter()
        .map(|entry| format!("`treekeeper explain {}` ({})", entry.code, entry.name))
        .collect();
    problem.with_hint(match similar.as_slice() {
        [] => "`treekeeper explain` lists all codes".to_owned(),
        some => format!(
            "did you mean {}? `treekeeper explain` lists all codes",
            some.join(" or ")
        ),
    })
}
