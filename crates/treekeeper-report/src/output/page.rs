//! The output of `explain`: the catalogue pages for codes and exit codes, as text and as JSON.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::code::Code;

use crate::explain::{Entry, ExitMeaning, Sample};
use crate::output::table::table;

/// An entry of the catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct EntryReport {
    pub code: Code,
    pub name: &'static str,
    /// One line.
    pub title: &'static str,
    pub text: String,
    /// Examples of the cause, and their corrected versions.
    pub samples: Vec<SampleReport>,
    pub fix: String,
}

/// Part of a tree file or of a terminal session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SampleReport {
    /// The kind of sample.
    pub kind: String,
    /// The label that follows the kind.
    pub label: &'static str,
    pub text: String,
}

/// The complete catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Catalogue {
    pub entries: Vec<EntryReport>,
}

/// The explanation of an exit code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ExitPage {
    pub exit: u8,
    pub meaning: &'static str,
    /// The codes of the refusals and errors that cause this exit code.
    pub causes: Vec<Code>,
}

impl EntryReport {
    /// Returns the report of an entry.
    pub fn of(entry: &Entry) -> EntryReport {
        let sample = |sample: &Sample| SampleReport {
            kind: sample.kind.word().to_lowercase(),
            label: sample.label,
            text: sample.text.clone(),
        };
        EntryReport {
            code: entry.code,
            name: entry.name,
            title: entry.title,
            text: entry.text.clone(),
            samples: entry.samples.iter().map(sample).collect(),
            fix: entry.fix.clone(),
        }
    }
}

impl Catalogue {
    /// Returns the list of these entries.
    pub fn of(entries: &[Entry]) -> Catalogue {
        Catalogue {
            entries: entries.iter().map(EntryReport::of).collect(),
        }
    }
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
        out.push_str(&format!("\n{}{comma}{}:\n\n", sample.kind.word(), sample.label));
        for line in sample.text.lines() {
            out.push_str(&format!("    {line}\n"));
        }
    }
    out.push_str(&format!("\nFix: {}\n", entry.fix));
    out
}
