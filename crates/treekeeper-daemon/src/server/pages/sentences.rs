//! Sentences on a page: commits are named by their subjects, and times become ages.
//!
//! A sentence can quote a user or another program, so only the commits and times that treekeeper knows are replaced.

use std::collections::BTreeSet;

use treekeeper_core::promotion::Wait;
use treekeeper_core::report::history::Commits;
use treekeeper_core::report::status::HoldRow;
use treekeeper_core::status::ClusterStatus;
use treekeeper_model::subjects::quoted_subject;
use treekeeper_model::{Phrase, printable, short_version, utc};
use treekeeper_sync::operation::Timestamp;

use super::Frame;

/// The characters that can follow a word.
const PUNCTUATION: [char; 6] = [' ', '.', ',', ':', ';', ')'];

/// A part of a sentence.
pub(crate) enum Part {
    Text(String),
    Code(String),
    /// RFC 3339.
    Time(String),
}

impl Frame {
    /// Like [`Frame::words`], with the reader's options in each command.
    pub(crate) fn phrase(&self, phrase: &Phrase) -> Vec<Part> {
        let mut parts = Vec::new();
        for (words, command) in phrase.parts() {
            parts.extend(self.words(words));
            parts.extend(command.map(|command| Part::Code(self.command(command))));
        }
        parts
    }

    /// Returns a sentence as it was written, except for the ids of known commits and for known times.
    pub(crate) fn words(&self, text: impl AsRef<str>) -> Vec<Part> {
        let text = text.as_ref();
        self.reworded(text, |word| self.commit_name(word, text))
    }

    /// Like [`Frame::words`], with the words that `replacement` chooses in place of the ids of commits.
    pub(super) fn reworded(
        &self,
        text: &str,
        mut replacement: impl FnMut(&str) -> Option<String>,
    ) -> Vec<Part> {
        let mut parts = Vec::new();
        let mut plain = String::new();
        for word in text.split_inclusive(' ') {
            let (bare, end) = word.split_at(word.trim_end_matches(PUNCTUATION).len());
            if self.times.contains(bare) {
                // An age takes no preposition: "last seen 2 min ago".
                let before = plain.strip_suffix(" at ").map(|start| format!("{start} "));
                parts.extend([Part::Text(before.unwrap_or(plain)), Part::Time(bare.to_owned())]);
                plain = String::new();
            } else {
                plain += replacement(bare).as_deref().unwrap_or(bare);
            }
            plain += end;
        }
        parts.push(Part::Text(plain));
        parts
    }

    /// Returns the name of a commit in a sentence; `None` unless the word is the id of a known commit.
    pub(super) fn commit_name(&self, word: &str, sentence: &str) -> Option<String> {
        let name = self.commit_names.get(word)?;
        // A sentence that quotes the subject itself keeps the id.
        if sentence.contains(name) {
            return Some(short_version(word));
        }
        Some(name.clone())
    }

    /// Makes sentences name these commits by their subjects.
    pub(super) fn naming(mut self, known: &Commits) -> Frame {
        for (id, commit) in known.iter().filter(|(_, commit)| !commit.subject.is_empty()) {
            let subject = quoted_subject(&commit.subject);
            self.commit_names.insert(short_version(id), subject.clone());
            self.commit_names.insert(id.clone(), subject);
        }
        self
    }
}

/// Returns who has set a hold, when and why. The reason stays exactly as its author wrote it.
pub(super) fn origin(hold: &HoldRow) -> Vec<Part> {
    let mut parts = Vec::new();
    if let Some((by, at)) = &hold.author {
        parts.extend([Part::Text(format!("by {by}, ")), Part::Time(at.clone())]);
    }
    if let Some(reason) = &hold.reason {
        parts.push(Part::Text(format!(": {}", printable(reason))));
    }
    parts
}

/// Returns the times in the sentences about a cluster, as they are written there.
pub(super) fn times(status: &ClusterStatus) -> BTreeSet<String> {
    let known = &status.known;
    let mut times = BTreeSet::new();

    let authors = status.hold_rows().into_iter().filter_map(|hold| hold.author);
    times.extend(authors.map(|(_, at)| at));
    times.extend(known.git_failure.iter().map(|failure| failure.since.to_string()));
    times.extend(
        known
            .leader_git_failure
            .iter()
            .map(|(since, _)| since.to_string()),
    );
    times.extend(known.held_back.iter().filter_map(|held| match held.wait {
        Wait::Window { opens_at: time } | Wait::Freeze { until: time, .. } => Some(utc(time)),
        _ => None,
    }));

    // These phrases quote no other text.
    let absences = status.missing().iter().map(|host| host.absence.clone());
    for phrase in absences.chain(known.pauses().iter().map(|pause| pause.scope())) {
        times.extend(times_in(&phrase));
    }
    times
}

/// Returns a phrase that quotes no other text, with all of its times as ages.
pub(super) fn dated(phrase: &str) -> Vec<Part> {
    let frame = Frame {
        times: times_in(phrase).collect(),
        ..Frame::bare("")
    };
    frame.words(phrase)
}

fn times_in(phrase: &str) -> impl Iterator<Item = String> {
    let words = phrase.split(' ').map(|word| word.trim_end_matches(PUNCTUATION));
    words
        .filter(|word| word.parse::<Timestamp>().is_ok())
        .map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_commit_ids_are_shortened() {
        let known = "0defaced".repeat(5);
        let other = "c0ffee00".repeat(5);
        let mut frame = Frame::bare("");
        frame.commit_names.insert(known.clone(), short_version(&known));

        let rest = format!("/releases/{known} has {other} -> `x` at 2026-01-05T11:00:00+02:00");
        let parts = frame.words(format!("at {known}, {rest}"));
        assert!(matches!(&parts[..], [Part::Text(text)] if *text == format!("at 0defaced0def, {rest}")));
    }

    #[test]
    fn only_known_times_become_ages() {
        let mut frame = Frame::bare("");
        frame.times.insert("2026-01-05T09:00:00Z".to_owned());

        let parts = frame.words("last seen at 2026-01-05T09:00:00Z: down at 2026-01-05T08:00:00Z");
        assert!(matches!(
            &parts[..],
            [Part::Text(before), Part::Time(_), Part::Text(after)]
                if before == "last seen " && after == ": down at 2026-01-05T08:00:00Z"
        ));
    }
}
