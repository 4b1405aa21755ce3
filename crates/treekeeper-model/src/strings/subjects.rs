//! The names of commits in messages: the short id, and the subject if it is known.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Phrase, SpanKind, printable};

/// The most characters of a subject that a message shows.
const SUBJECT_CHARACTERS_MAX: usize = 50;

/// The subjects of commits, by their full ids.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Subjects(pub BTreeMap<String, String>);

impl Subjects {
    /// Cuts each subject to the part that its name needs.
    pub fn shortened(mut self) -> Subjects {
        for subject in self.0.values_mut() {
            *subject = subject.chars().take(SUBJECT_CHARACTERS_MAX + 1).collect();
        }
        self
    }

    /// Returns whether the subject of a commit is known.
    pub fn has(&self, id: &str) -> bool {
        self.0.contains_key(id)
    }

    /// Returns the short id of a commit, with its subject if that is known; safe to print.
    pub fn name(&self, id: &str) -> String {
        named_commit(id, self.0.get(id).map(String::as_str))
    }

    /// Returns a phrase in which the first mention of each commit has its subject.
    pub fn added_to(&self, phrase: &Phrase) -> Phrase {
        let mut unnamed = self.0.clone();
        phrase.replacing(|_, kind| match kind {
            SpanKind::Commit(id) => Some(named_commit(id, Some(&unnamed.remove(id)?)).into()),
            _ => None,
        })
    }
}

/// Returns `0defaced1234 "Raise the timeout"`; safe to print.
pub fn named_commit(id: &str, subject: Option<&str>) -> String {
    match subject {
        None | Some("") => format!("{id:.12}"),
        Some(subject) => format!("{id:.12} {}", quoted_subject(subject)),
    }
}

/// Returns the start of a subject in quotes; safe to print.
pub fn quoted_subject(subject: &str) -> String {
    let mut shown: String = subject.chars().take(SUBJECT_CHARACTERS_MAX).collect();
    if shown.len() < subject.len() {
        shown += "...";
    }
    // A committer's text must not pass for a suggested command.
    format!("\"{}\"", printable(&shown).replace('`', "'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commit_subject_is_truncated_and_its_backticks_are_replaced() {
        let subject = format!("run `treekeeper stop` {}", "ä".repeat(40));
        insta::assert_snapshot!(named_commit(&"a".repeat(40), Some(&subject)), @r#"aaaaaaaaaaaa "run 'treekeeper stop' ääääääääääääääääääääääääääää...""#);
    }
}
