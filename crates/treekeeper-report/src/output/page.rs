//! The output of `explain`: the catalogue pages for codes and exit codes, as text and as JSON.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::code::Code;

use crate::explain::{Entry, ExitMeaning};
use crate::output::table::table;

/// The complete catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Catalogue {
    pub entries: Vec<Entry>,
}

/// The explanation of an exit code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ExitPage {
    pub exit: u8,
    pub meaning: &'static str,
    /// The codes of the refusals and errors that cause this exit code.
    pub causes: Vec<Code>,
}

impl ExitPage {
    /// Returns the meaning of an exit code, and the codes that cause it.
    pub fn of(exit: ExitMeaning) -> ExitPage {
        ExitPage {
            exit: exit.number,
            meaning: exit.meaning,
            causes: exit.entries().iter().map(|entry| entry.code).collect(),
        }
    }
}

/// Formats entries as a list, one per line.
pub fn list(entries: &[Entry]) -> String {
    table(
        entries
            .iter()
            .map(|entry| [entry.code.as_str(), entry.name, entry.title]),
    )
}

/// Formats the meaning of an exit code, and the codes that cause it.
pub fn exit(exit: ExitMeaning) -> String {
    let entries = exit.entries();
    let mut text = format!("exit code {}: {}\n", exit.number, exit.meaning);
    if !entries.is_empty() {
        text.push('\n');
        text.push_str(&list(&entries));
    }
    text
}

/// Formats an entry as text. Each paragraph is one line, and the lines of samples are indented.
pub fn page(entry: &Entry) -> String {
    let mut out = format!(
        "{} {}: {}\n\n{}\n",
        entry.code, entry.name, entry.title, entry.text
    );
    for sample in &entry.samples {
        let comma = if sample.label.is_empty() { "" } else { ", " };
        out.push_str(&format!(
            "\n{}{comma}{}:\n\n",
            sample.kind.into_str(),
            sample.label
        ));
        for line in sample.text.lines() {
            out.push_str(&format!("    {line}\n"));
        }
    }
    out.push_str(&format!("\nFix: {}\n", entry.fix));
    out
}
