//! Sentences on a page: commits are named by their subjects, and times become ages.

use treekeeper_model::subjects::quoted_subject;
use treekeeper_model::{NAMED_MAX, Phrase, SpanKind, listed, phrase};
use treekeeper_report::history::Commits;

use super::Frame;

/// A part of a sentence.
pub(crate) enum Part {
    Text(String),
    Code(String),
    /// RFC 3339.
    Time(String),
    /// The end of a pause or a freeze, which is shown with its preposition: "for another 2 h". RFC 3339.
    End(String),
}

impl Frame {
    /// Returns the parts of a sentence, with the reader's options in each command.
    pub(crate) fn phrase(&self, phrase: &Phrase) -> Vec<Part> {
        let mut parts = Vec::new();
        for (text, kind) in phrase.pieces() {
            let part = match kind {
                SpanKind::Command(command, _) => Part::Code(self.command(command)),
                SpanKind::Commit(id) => {
                    Part::Text(self.commit_names.get(id).map_or(text, String::as_str).to_owned())
                }
                SpanKind::Time => time_after(parts.last_mut(), text.to_owned()),
                _ => Part::Text(text.to_owned()),
            };
            parts.push(part);
        }
        parts
    }

    /// Like [`Frame::phrase`], for a sentence of our own, whose backticks enclose commands, options and keys.
    pub(crate) fn hint(&self, phrase: &Phrase) -> Vec<Part> {
        let mut parts = Vec::new();
        for part in self.phrase(phrase) {
            match part {
                Part::Text(text) if text.matches('`').count() % 2 == 0 => {
                    let kinds = [Part::Text, Part::Code].into_iter().cycle();
                    parts.extend(
                        text.split('`')
                            .zip(kinds)
                            .map(|(piece, kind)| kind(piece.to_owned())),
                    );
                }
                part => parts.push(part),
            }
        }
        parts
    }

    /// Makes sentences name these commits by their subjects.
    pub(super) fn naming(mut self, known: &Commits) -> Frame {
        for (id, commit) in known.iter().filter(|(_, commit)| !commit.subject.is_empty()) {
            self.commit_names
                .insert(id.clone(), quoted_subject(&commit.subject));
        }
        self
    }
}

/// Returns the part for a time, and removes the preposition before it that an age does not take: "last seen 2 min ago".
fn time_after(previous: Option<&mut Part>, time: String) -> Part {
    let Some(Part::Text(before)) = previous else {
        return Part::Time(time);
    };
    if before.ends_with("until ") {
        before.truncate(before.len() - "until ".len());
        return Part::End(time);
    }
    if before.ends_with(" at ") {
        before.truncate(before.len() - "at ".len());
    }
    Part::Time(time)
}

/// Returns each sentence once. With several clusters, it names those that it is about. Times are not compared, since an
/// action reaches the clusters one by one.
pub(super) fn by_cluster<'a>(clusters: impl ExactSizeIterator<Item = (&'a str, Vec<Phrase>)>) -> Vec<Phrase> {
    let is_alone = clusters.len() == 1;
    let mut found: Vec<(Phrase, Vec<&str>)> = Vec::new();
    for (name, sentences) in clusters {
        for sentence in sentences {
            match found
                .iter_mut()
                .find(|(other, _)| timeless(other) == timeless(&sentence))
            {
                Some((_, names)) => names.push(name),
                None => found.push((sentence, vec![name])),
            }
        }
    }

    let mut named = Vec::new();
    for (sentence, names) in found {
        let sentence = sentence.without_ending(&['.']);
        if is_alone {
            named.push(sentence);
        } else {
            named.push(phrase!("in {}, {}", listed(&names, NAMED_MAX), sentence));
        }
    }
    named
}

/// Returns a sentence without its times.
pub(super) fn timeless(sentence: &Phrase) -> Phrase {
    sentence.replacing(|_, kind| (*kind == SpanKind::Time).then(Phrase::default))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::prefix::Prefix;

    #[test]
    fn commits_and_times_in_a_quotation_stay_as_they_are() {
        let id = "0123456789abcdef0123456789abcdef01234567";
        let time = "2026-01-05T09:00:00Z";
        let mut frame = Frame::bare(&Prefix::default(), "");
        frame.commit_names.insert(id.to_owned(), "\"Tune\"".to_owned());

        let quoted = Phrase::quotation(&format!("{id:.12} is down at {time}"));
        let sentence = phrase!(
            "{} is paused until {}, last seen at {}: {}",
            Phrase::commit(id),
            Phrase::time(time),
            Phrase::time(time),
            quoted
        );
        let shown = frame.phrase(&sentence).into_iter().map(|part| match part {
            Part::Text(text) | Part::Code(text) => text,
            Part::Time(_) => "AGE".to_owned(),
            Part::End(_) => "END".to_owned(),
        });
        assert_eq!(
            String::from_iter(shown),
            "\"Tune\" is paused END, last seen AGE: 0123456789ab is down at 2026-01-05T09:00:00Z"
        );
    }
}
