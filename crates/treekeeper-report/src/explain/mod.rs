//! The meaning of every code, with an example and the fix: the one catalogue of diagnostics, refusals and
//! failures.
//!
//! The texts are the files in `texts`, one per group; this module only parses them and composes no text. It makes no
//! decisions, and no decision depends on it.

mod exits;
mod read;

pub use exits::{EXITS, ExitMeaning, exit};
pub use read::entries;

use schemars::JsonSchema;
use serde::Serialize;
use strum::IntoStaticStr;
use treekeeper_model::code::Code;
use treekeeper_plan::similarity;

/// An entry of the catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "EntryReport")]
pub struct Entry {
    pub code: Code,
    // A searchable name, such as `below-property`.
    pub name: &'static str,
    /// One line.
    pub title: &'static str,
    // The meaning and the reason: a paragraph of full sentences.
    pub text: String,
    /// Examples of the cause, and their corrected versions.
    pub samples: Vec<Sample>,
    pub fix: String,
}

/// Part of a tree file or of a terminal session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "SampleReport")]
pub struct Sample {
    /// The kind of sample.
    #[schemars(with = "String")]
    pub kind: SampleKind,
    /// The label that follows the kind.
    // It is a file's name, a limit or the notation of bytes, and may be empty.
    pub label: &'static str,
    // The lines, each with its line end.
    pub text: String,
}

/// The kind of a sample. Its name precedes the sample in a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(const_into_str)]
pub enum SampleKind {
    /// A tree file that causes the code.
    Wrong,
    /// The corrected file.
    Right,
    /// The output of a command.
    Example,
}

impl Entry {
    /// Returns whether the code is for a fault of tree files, as carried by `Diagnostic`.
    pub fn is_diagnostic(&self) -> bool {
        self.code.is_of_tree_files()
    }
}

/// Returns the entry of a code or a name, ignoring case and blanks.
pub fn find(wanted: &str) -> Option<Entry> {
    let wanted = normal(wanted);
    entries()
        .into_iter()
        .find(|entry| wanted.eq_ignore_ascii_case(entry.code.as_str()) || wanted == entry.name)
}

/// Returns the entries closest to an unknown code or name, the likeliest first.
pub fn similar_to(wanted: &str) -> Vec<Entry> {
    const MOST: usize = 3;
    const CUTOFF: f32 = 0.6;
    let wanted = normal(wanted);
    let all = entries();

    // First assume a typing error in a code or a name.
    let codes: Vec<String> = all
        .iter()
        .map(|entry| entry.code.as_str().to_lowercase())
        .collect();
    let names = all.iter().map(|entry| entry.name);
    let words = codes.iter().map(String::as_str).chain(names);
    let mut close: Vec<(f32, &str)> = words.map(|word| (similarity(&wanted, word), word)).collect();
    close.retain(|(share, _)| *share >= CUTOFF);
    close.sort_unstable_by(|one, other| other.0.total_cmp(&one.0).then(one.1.cmp(other.1)));
    if !close.is_empty() {
        return close
            .into_iter()
            .take(MOST)
            .filter_map(|(_, word)| find(word))
            .collect();
    }

    // Otherwise search the names and titles for each word, except short ones such as "the".
    let named = |entry: &Entry| {
        let mut parts = wanted.split('-').filter(|part| part.len() > 3);
        parts.any(|part| entry.name.contains(part) || entry.title.to_lowercase().contains(part))
    };
    all.into_iter().filter(named).take(MOST).collect()
}

fn normal(wanted: &str) -> String {
    wanted
        .split([' ', '_', '-'])
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join("-")
        .to_lowercase()
}
