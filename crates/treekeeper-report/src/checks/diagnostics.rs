//! The diagnostics of tree files, as JSON and as text.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::code::Code;
use treekeeper_model::counted;
use treekeeper_secrets::SecretNames;
use treekeeper_treefile::Diagnostic;

use crate::line::Line;

/// The suffix of the message about invalid files, for commands that would otherwise have written.
pub const NOTHING_WRITTEN: &str = "; nothing was written";

/// One diagnostic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct DiagnosticReport {
    pub code: Code,
    pub file: String,
    /// The line number, starting at 1.
    pub line: usize,
    /// The column in characters, starting at 1.
    pub column: usize,
    pub message: String,
    /// A suggested fix, if known.
    pub help: Option<String>,
}

/// Returns diagnostics in order; values of properties that look secret, also by the names in `secrets`, are
/// masked.
pub fn reports<'a>(
    found: impl IntoIterator<Item = &'a Diagnostic>,
    secrets: &SecretNames,
) -> Vec<DiagnosticReport> {
    let report = |diagnostic: &Diagnostic| {
        let (line, column) = diagnostic.place();
        DiagnosticReport {
            code: diagnostic.code,
            file: diagnostic.primary.source.name.clone(),
            line,
            column,
            message: diagnostic.masked_message(secrets).into_owned(),
            help: diagnostic.masked_help(secrets).map(str::to_owned),
        }
    };
    found.into_iter().map(report).collect()
}

/// Returns every diagnostic with its place in the file, and their number; `then` ends the last line.
pub fn lines(found: &[Diagnostic], secrets: &SecretNames, then: &str) -> Vec<Line> {
    let count = counted(found.len(), "error");
    let sum = Line::error(format!("found {count} in the files{then}"));
    places(found, secrets).into_iter().chain([sum]).collect()
}

/// Returns every diagnostic with its place in the file.
pub fn places(found: &[Diagnostic], secrets: &SecretNames) -> Vec<Line> {
    // Several places in a row read better separated.
    let place =
        |diagnostic: &Diagnostic| Line::Text(format!("{}\n", diagnostic.render_masked(secrets).trim_end()));
    found.iter().map(place).collect()
}
