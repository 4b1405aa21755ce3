//! A plan on standard output: as text, JSON or Markdown, for every command that shows one.

use std::io::IsTerminal;

use clap::ValueEnum;
use treekeeper_core::model::printable;
use treekeeper_core::operation::Receipt;
use treekeeper_core::plan::json::About;
use treekeeper_core::plan::{Batch, DisplayOptions, Plan, Secrets};
use treekeeper_core::report::plan::{PlanView, write_changes, write_json, write_text};
use treekeeper_core::report::snapshot::SnapshotReport;
use treekeeper_core::report::{Command, markdown};

use super::fold::{self, FoldedSentences};
use super::stdout::{print_bytes, print_data_with, print_with};
use crate::app::Problem;
use crate::app::settings::Redaction;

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

/// How a receipt is shown.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub format: PlanFormatArg,
    /// Whether secrets are shown where that is allowed: as text or JSON, on a terminal.
    pub show_secrets: bool,
    /// Whether long values are shown in full.
    pub full: bool,
    /// Whether the plan reports drift: then it also shows the last write to each znode that it changes.
    pub is_drift: bool,
    /// The snapshot that was planned against instead of the live tree.
    pub against: Option<&'a SnapshotReport>,
    /// The working tree that was planned instead of a commit.
    pub directory: Option<&'a str>,
    /// The command that next steps are worded for.
    pub command: Command,
}

impl View<'_> {
    /// Returns the default view, as text or JSON.
    pub fn plain(json: bool, command: Command) -> View<'static> {
        View {
            format: match json {
                true => PlanFormatArg::Json,
                false => PlanFormatArg::Text,
            },
            show_secrets: false,
            full: false,
            is_drift: false,
            against: None,
            directory: None,
            command,
        }
    }

    /// Returns the view selected by `--format`, `--json` and `--show-secrets`.
    ///
    /// # Errors
    /// `--json` together with `--format`: they may contradict each other.
    pub fn asked(
        json: bool,
        format: Option<PlanFormatArg>,
        show_secrets: bool,
        command: Command,
    ) -> Result<View<'static>, Problem> {
        let plain = View::plain(json, command);
        let format = match (format, json) {
            (Some(format), true) if format != PlanFormatArg::Json => {
                return Err(Problem::usage("--json and --format cannot be combined"));
            }
            (format, _) => format.unwrap_or(plain.format),
        };
        Ok(View {
            format,
            show_secrets,
            ..plain
        })
    }

    /// Returns whether standard output is for people, who may get an extra sentence.
    pub fn is_text(&self) -> bool {
        self.format == PlanFormatArg::Text
    }

    /// Returns the line that names the commit or directory of a plan.
    pub fn subject(&self, receipt: &Receipt) -> Option<String> {
        match (self.directory, &receipt.revision) {
            (Some(directory), _) => Some(format!("Plan for the files in {}:", printable(directory))),
            (None, revision) => revision
                .as_ref()
                .map(|revision| format!("Plan for commit {revision:.12}:")),
        }
    }

    /// Prints what an operation planned; as JSON and Markdown, also how it ended and why.
    ///
    /// # Errors
    /// A stream that cannot be written to.
    pub fn print(&self, receipt: &Receipt, redaction: &Redaction) -> Result<(), Problem> {
        let view_of = |secrets| PlanView {
            secret_names: &redaction.names,
            secrets,
            value_width: DisplayOptions::default().value_width.filter(|_| !self.full),
            is_drift: self.is_drift,
            snapshot: self.against,
            directory: self.directory,
            command: self.command,
            items_max: None,
        };
        let view = match self.show_secrets && std::io::stdout().is_terminal() {
            true => view_of(Secrets::Shown),
            false => view_of(redaction.hashed()),
        };
        match self.format {
            PlanFormatArg::Json => print_data_with(|mut out| write_json(&mut out, receipt, &view)),
            PlanFormatArg::Text => print_with(|mut out| match fold::columns_of(&std::io::stdout()) {
                Some(columns) => write_text(&mut FoldedSentences::new(out, columns), receipt, &view),
                None => write_text(&mut out, receipt, &view),
            }),
            // A comment is not shown on the user's own terminal.
            PlanFormatArg::Markdown => {
                let view = view_of(redaction.hashed());
                print_bytes(markdown::comment(receipt, &view).as_bytes())
            }
        }
    }
}

/// Prints a plan, to be applied as `batches`, for people.
///
/// # Errors
/// A stream that cannot be written to.
pub fn print_changes(plan: &Plan, batches: &[Batch], redaction: &Redaction) -> Result<(), Problem> {
    print_with(|mut out| write_changes(&mut out, plan, batches, About::default(), redaction.hashed()))
}
