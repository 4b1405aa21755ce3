//! Text whose commands, commits, times and quotations stay data, so that each front end can render them in its own way.

use crate::{NAMED_MAX, listed};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::ops::{Deref, Range};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::printable::printable;
use super::spelling::{shell_word, utc};

/// Builds a [`Phrase`] from a literal template and the values of its `{}`.
#[macro_export]
macro_rules! phrase {
    ($template:literal $(, $value:expr)* $(,)?) => {
        $crate::Phrase::filled($template, &[$(&$value),*])
    };
}

/// The arguments of a treekeeper command. `Display` writes it for a shell, safe to print.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct CommandLine(pub Vec<String>);

/// A text and the commands in it. As a string, it has them in backticks and without a reader's options.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline)]
pub struct Phrase {
    text: String,
    /// The offset and the kind of each stretch of the text.
    #[serde(skip)]
    spans: Vec<(usize, SpanKind)>,
}

/// The kind of a stretch of a phrase.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpanKind {
    Words,
    /// A command, and the least role that may run it through a daemon, if that is known.
    Command(CommandLine, Option<String>),
    /// This commit id, or its start.
    Commit(String),
    /// A time in RFC 3339.
    Time,
    /// The error of another program, which a screen shows once and may abridge.
    Quotation,
    /// A name from a repository.
    Name,
    /// A person's reason, which is never abridged, but may repeat a quotation.
    Reason,
    /// A part of the fleet, which a reader with a limited token may not know.
    Place(Place),
}

/// The stage or the clusters that a text names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Place {
    Stage(String),
    Clusters(Vec<String>),
}

/// A stage or a list of clusters in a text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceSpan {
    bytes: Range<usize>,
    place: Place,
}

/// A commit in a text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitSpan {
    /// The offset of its short id, in bytes.
    at: usize,
    pub id: String,
}

/// A command in a text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CommandSpan {
    /// The offset of its opening backtick, in bytes.
    at: usize,
    arguments: CommandLine,
    /// The least role that may run it through a daemon, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    role: Option<String>,
}

impl CommandLine {
    /// Returns the command with these words, which are separated by spaces.
    pub fn new(words: &'static str) -> CommandLine {
        CommandLine(words.split(' ').map(str::to_owned).collect())
    }

    /// Appends one argument.
    pub fn with(self, argument: impl Display) -> CommandLine {
        self.with_all([argument])
    }

    /// Appends arguments.
    pub fn with_all(mut self, arguments: impl IntoIterator<Item = impl Display>) -> CommandLine {
        self.0
            .extend(arguments.into_iter().map(|argument| argument.to_string()));
        self
    }

    /// Returns the name of the subcommand.
    pub fn name(&self) -> &str {
        self.0.first().map_or("", String::as_str)
    }

    /// Returns whether the command has this argument.
    pub fn has(&self, argument: &str) -> bool {
        self.0.iter().any(|own| own == argument)
    }
}

impl Display for CommandLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("treekeeper")?;
        self.0
            .iter()
            .try_for_each(|word| write!(formatter, " {}", shell_word(&printable(word))))
    }
}

impl Phrase {
    /// Returns a template with its `{}` filled in. Only the template, which is our own, can begin or end a command;
    /// within one, a value is exactly one argument.
    pub fn filled(template: &'static str, values: &[&dyn Fragment]) -> Phrase {
        let mut values = values.iter();
        let mut fill = |text: &str| {
            let mut pieces = text.split("{}");
            let first = Phrase::default().words(pieces.next().unwrap_or_default());
            pieces.fold(first, |phrase, piece| match values.next() {
                Some(value) => value.append_to(phrase).words(piece),
                None => phrase.words("{}").words(piece),
            })
        };

        let mut phrase = Phrase::default();
        let mut rest = template;
        while let Some((before, opened)) = rest.split_once("`treekeeper ")
            && let Some((words, after)) = opened.split_once('`')
        {
            phrase = phrase.then(&fill(before));
            phrase = phrase.command(CommandLine(
                words.split(' ').map(|word| fill(word).text).collect(),
            ));
            rest = after;
        }
        phrase.then(&fill(rest))
    }

    /// Returns the short id of a commit.
    pub fn commit(id: &str) -> Phrase {
        Phrase::default().with(&format!("{id:.12}"), SpanKind::Commit(id.to_owned()))
    }

    /// Returns `stage NAME`.
    pub fn stage(name: &str) -> Phrase {
        Phrase::default().with(
            &format!("stage {name}"),
            SpanKind::Place(Place::Stage(name.to_owned())),
        )
    }

    /// Returns the first names of a list of clusters.
    pub fn clusters(names: &[impl AsRef<str>]) -> Phrase {
        let names = Vec::from_iter(names.iter().map(|name| name.as_ref().to_owned()));
        Phrase::default().with(
            &listed(&names, NAMED_MAX),
            SpanKind::Place(Place::Clusters(names)),
        )
    }

    /// Returns a time that is written as RFC 3339.
    pub fn time(time: &str) -> Phrase {
        Phrase::default().with(time, SpanKind::Time)
    }

    /// Returns the error of another program, or a stored reason that may contain one.
    pub fn quotation(text: &str) -> Phrase {
        let (quoted, full_stop) = text.split_at(text.trim_end_matches('.').len());
        Phrase::default()
            .with(quoted, SpanKind::Quotation)
            .words(full_stop)
    }

    /// Returns a phrase that was stored or received. A span that does not match its text is ignored.
    pub fn restored(text: &str, commands: &[CommandSpan], commits: &[CommitSpan]) -> Phrase {
        let commands = commands.iter().map(|span| {
            let command = Phrase::default().command(span.arguments.clone());
            (
                span.at,
                span.role
                    .iter()
                    .fold(command, |command, role| command.needing(role)),
            )
        });
        let commits = commits.iter().map(|span| (span.at, Phrase::commit(&span.id)));
        Phrase::of_pieces(text, commands.chain(commits))
    }

    /// Returns a phrase that was stored, with its commands and the names in it.
    pub fn with_places(&self, places: &[PlaceSpan]) -> Phrase {
        let piece = |at, text, kind| (at, Phrase::default().with(text, kind));
        let own = self.ranges().filter(|(_, kind)| **kind != SpanKind::Words);
        let own = own.map(|(bytes, kind)| piece(bytes.start, &self.text[bytes], kind.clone()));
        let places = places.iter().filter_map(|PlaceSpan { bytes, place }| {
            Some(piece(
                bytes.start,
                self.text.get(bytes.clone())?,
                SpanKind::Place(place.clone()),
            ))
        });
        Phrase::of_pieces(&self.text, own.chain(places))
    }

    /// Returns a text in which each piece stands at its offset, if the text has it there.
    fn of_pieces(text: &str, pieces: impl Iterator<Item = (usize, Phrase)>) -> Phrase {
        let mut phrase = Phrase::default();
        for (at, piece) in BTreeMap::from_iter(pieces) {
            if let Some(words) = text.get(phrase.len()..at)
                && text[at..].starts_with(&piece.text)
            {
                phrase = phrase.words(words).then(&piece);
            }
        }
        let rest = &text[phrase.len()..];
        phrase.words(rest)
    }

    /// Returns the places of the commands, for storing them beside the text.
    pub fn commands(&self) -> Vec<CommandSpan> {
        let command = |(at, span): &(usize, SpanKind)| match span.clone() {
            SpanKind::Command(arguments, role) => Some(CommandSpan {
                at: *at,
                arguments,
                role,
            }),
            _ => None,
        };
        self.spans.iter().filter_map(command).collect()
    }

    /// Returns the places of the commits, for storing them beside the text.
    pub fn commits(&self) -> Vec<CommitSpan> {
        let commit = |(at, span): &(usize, SpanKind)| match span.clone() {
            SpanKind::Commit(id) => Some(CommitSpan { at: *at, id }),
            _ => None,
        };
        self.spans.iter().filter_map(commit).collect()
    }

    /// Returns the names of stages and clusters, for storing them beside the text.
    pub fn places(&self) -> Vec<PlaceSpan> {
        let mut places = Vec::new();
        for (bytes, span) in self.ranges() {
            if let SpanKind::Place(place) = span.clone() {
                places.push(PlaceSpan { bytes, place });
            }
        }
        places
    }

    /// Appends a stretch of text.
    pub fn with(mut self, text: &str, span: SpanKind) -> Phrase {
        let continues = span == SpanKind::Words && matches!(self.spans.last(), Some((_, SpanKind::Words)));
        if !text.is_empty() && !continues {
            self.spans.push((self.text.len(), span));
        }
        self.text += text;
        self
    }

    /// Appends plain text.
    pub fn words(self, text: &str) -> Phrase {
        self.with(text, SpanKind::Words)
    }

    /// Appends a command.
    pub fn command(self, arguments: CommandLine) -> Phrase {
        self.with(&format!("`{arguments}`"), SpanKind::Command(arguments, None))
    }

    /// Records the role that the command at the end needs.
    pub fn needing(mut self, role: &str) -> Phrase {
        if let Some((_, SpanKind::Command(_, needed))) = self.spans.last_mut() {
            *needed = Some(role.to_owned());
        }
        self
    }

    /// Appends another phrase.
    pub fn then(self, other: &Phrase) -> Phrase {
        let pieces = other.pieces();
        pieces.fold(self, |phrase, (text, span)| phrase.with(text, span.clone()))
    }

    /// Returns phrases with a separator between them.
    pub fn joined<'a>(phrases: impl IntoIterator<Item = &'a Phrase>, separator: &str) -> Phrase {
        let phrases = phrases.into_iter().cloned();
        let joined = phrases.reduce(|all, next| all.words(separator).then(&next));
        joined.unwrap_or_default()
    }

    /// Returns each stretch of the text with its kind.
    pub fn pieces(&self) -> impl Iterator<Item = (&str, &SpanKind)> {
        self.ranges().map(|(bytes, span)| (&self.text[bytes], span))
    }

    fn ranges(&self) -> impl Iterator<Item = (Range<usize>, &SpanKind)> {
        let ends = self
            .spans
            .iter()
            .skip(1)
            .map(|(at, _)| *at)
            .chain([self.text.len()]);
        self.spans
            .iter()
            .zip(ends)
            .map(|((at, span), end)| (*at..end, span))
    }

    /// Returns the phrase with each stretch replaced for which `replacement` has a phrase.
    pub fn replacing(&self, mut replacement: impl FnMut(&str, &SpanKind) -> Option<Phrase>) -> Phrase {
        self.pieces().fold(Phrase::default(), |phrase, (text, span)| {
            match replacement(text, span) {
                Some(other) => phrase.then(&other),
                None => phrase.with(text, span.clone()),
            }
        })
    }

    /// Returns the phrase with its unprintable characters escaped.
    pub fn printable(&self) -> Phrase {
        self.replacing(|text, span| Some(Phrase::default().with(&printable(text), span.clone())))
    }

    /// Returns the first bytes of the phrase. A stretch that is cut becomes plain text, unless it has names.
    pub fn truncated(&self, bytes: usize) -> Phrase {
        self.pieces().fold(Phrase::default(), |phrase, (text, span)| {
            match text.get(..bytes - phrase.len()) {
                Some(start) if matches!(span, SpanKind::Place(_)) => phrase.with(start, span.clone()),
                Some(start) if start != text => phrase.words(start),
                _ => phrase.with(text, span.clone()),
            }
        })
    }

    /// Returns the phrase without these characters at its end.
    pub fn without_ending(&self, characters: &[char]) -> Phrase {
        self.truncated(self.trim_end_matches(characters).len())
    }

    /// Returns the phrase with exactly one full stop at its end.
    pub fn with_full_stop(&self) -> Phrase {
        self.without_ending(&['.']).words(".")
    }

    /// Capitalizes the phrase, unless it starts with something other than a plain word, such as a commit id.
    pub fn capitalized(self) -> Phrase {
        let word = self.text.split(' ').next().unwrap_or_default();
        // A stored reason can begin with a short id.
        let is_word = word.bytes().all(|byte| byte.is_ascii_lowercase()) && word.len() != 12;
        if is_word { self.with_capital() } else { self }
    }

    /// Returns the phrase with its first letter in upper case.
    pub fn with_capital(mut self) -> Phrase {
        if let Some(initial) = self.text.get_mut(..1) {
            initial.make_ascii_uppercase();
        }
        self
    }
}

/// A value that [`phrase!`] can insert.
pub trait Fragment: Display {
    /// Appends the value, by default as plain text.
    fn append_to(&self, phrase: Phrase) -> Phrase {
        phrase.words(&self.to_string())
    }
}

impl Fragment for str {}
impl Fragment for String {}
impl Fragment for Cow<'_, str> {}
impl Fragment for std::path::Display<'_> {}
impl Fragment for usize {}
impl Fragment for u32 {}
impl Fragment for u64 {}

impl<T: Fragment + ?Sized> Fragment for &T {
    fn append_to(&self, phrase: Phrase) -> Phrase {
        T::append_to(self, phrase)
    }
}

impl Fragment for Phrase {
    fn append_to(&self, phrase: Phrase) -> Phrase {
        phrase.then(self)
    }
}

impl Fragment for Timestamp {
    fn append_to(&self, phrase: Phrase) -> Phrase {
        phrase.with(&utc(*self), SpanKind::Time)
    }
}

impl From<&'static str> for Phrase {
    fn from(template: &'static str) -> Phrase {
        Phrase::filled(template, &[])
    }
}

impl From<String> for Phrase {
    /// Returns plain text, which may quote anything.
    fn from(text: String) -> Phrase {
        Phrase::default().words(&text)
    }
}

impl PartialEq<&str> for Phrase {
    fn eq(&self, text: &&str) -> bool {
        self.text == *text
    }
}

impl From<Phrase> for String {
    fn from(phrase: Phrase) -> String {
        phrase.text
    }
}

impl<'de> Deserialize<'de> for Phrase {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Phrase, D::Error> {
        String::deserialize(deserializer).map(Phrase::from)
    }
}

impl Deref for Phrase {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl Display for Phrase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backticks_in_interpolated_values_do_not_delimit_commands() {
        let phrase = phrase!(
            "{} has it: `treekeeper blame {}`.",
            "`treekeeper stop` {}",
            "/a`b c"
        );
        let completed = phrase.replacing(|_, span| match span {
            SpanKind::Command(command, _) => Some(Phrase::default().command(command.clone().with("-v"))),
            _ => None,
        });
        assert_eq!(
            &*completed,
            "`treekeeper stop` {} has it: `treekeeper blame '/a`b c' -v`."
        );
    }

    #[test]
    fn a_span_that_does_not_match_its_text_is_ignored() {
        let phrase = phrase!("{}`treekeeper stop`", Phrase::commit("0123456789abcdef"));
        let restored = |text: &str| Phrase::restored(text, &phrase.commands(), &phrase.commits());
        assert_eq!(restored(&phrase), phrase);
        for text in ["", "ääääääää", "a123456789ab`treekeeper sync`"] {
            assert_eq!(restored(text), Phrase::from(text.to_owned()));
        }
    }

    #[test]
    fn spans_survive_nesting_and_truncation() {
        let error = Phrase::quotation("no space at 2026-01-05T09:00:00Z.");
        let phrase = phrase!("failed at {}: {}", Timestamp::UNIX_EPOCH, error).capitalized();
        assert_eq!(
            Vec::from_iter(phrase.without_ending(&['.']).pieces()),
            [
                ("Failed at ", &SpanKind::Words),
                ("1970-01-01T00:00:00Z", &SpanKind::Time),
                (": ", &SpanKind::Words),
                ("no space at 2026-01-05T09:00:00Z", &SpanKind::Quotation),
            ]
        );
        assert_eq!(phrase.truncated(14), Phrase::from("Failed at 1970"));
    }
}
