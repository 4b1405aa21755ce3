//! Text that suggests commands. The commands stay data until a front end adds its reader's options and prints them.

use std::fmt::{self, Display};
use std::ops::Deref;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::printable::printable;
use super::spelling::shell_word;

/// Builds a [`Phrase`] from a literal template and the values of its `{}`.
#[macro_export]
macro_rules! phrase {
    ($template:literal $(, $value:expr)* $(,)?) => {
        $crate::Phrase::filled($template, &[$(&$value),*])
    };
}

/// The arguments of a treekeeper command. `Display` writes it for a shell, safe to print.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CommandLine(pub Vec<String>);

/// A text and the commands in it. As a string, it has them in backticks and without a reader's options.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline)]
pub struct Phrase {
    text: String,
    #[serde(skip)]
    commands: Vec<CommandSpan>,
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
    pub fn filled(template: &'static str, values: &[&dyn Display]) -> Phrase {
        let mut values = values.iter();
        let mut fill = |text: &str| {
            let mut pieces = text.split("{}");
            let first = pieces.next().unwrap_or_default().to_owned();
            pieces.fold(first, |text, piece| {
                text + &values.next().map_or("{}".to_owned(), ToString::to_string) + piece
            })
        };

        let mut phrase = Phrase::default();
        let mut rest = template;
        while let Some((before, opened)) = rest.split_once("`treekeeper ")
            && let Some((words, after)) = opened.split_once('`')
        {
            phrase = phrase
                .words(&fill(before))
                .command(CommandLine(words.split(' ').map(&mut fill).collect()));
            rest = after;
        }
        phrase.words(&fill(rest))
    }

    /// Returns a phrase that was stored or received.
    pub fn with_spans(text: String, commands: Vec<CommandSpan>) -> Phrase {
        Phrase { text, commands }
    }

    /// Returns the places of the commands, for storing them beside the text.
    pub fn spans(&self) -> &[CommandSpan] {
        &self.commands
    }

    /// Appends plain text.
    pub fn words(mut self, text: &str) -> Phrase {
        self.text += text;
        self
    }

    /// Appends a command.
    pub fn command(mut self, arguments: CommandLine) -> Phrase {
        let at = self.text.len();
        self.text += &format!("`{arguments}`");
        self.commands.push(CommandSpan {
            at,
            arguments,
            role: None,
        });
        self
    }

    /// Records the role that the last command needs.
    pub fn needing(mut self, role: &str) -> Phrase {
        if let Some(last) = self.commands.last_mut() {
            last.role = Some(role.to_owned());
        }
        self
    }

    /// Appends another phrase.
    pub fn then(self, other: &Phrase) -> Phrase {
        self.then_mapped(other, CommandLine::clone, |_, _| None)
    }

    /// Appends another phrase, with each of its commands changed, and followed by the `note` on it and its role.
    pub fn then_mapped(
        mut self,
        other: &Phrase,
        change: impl Fn(&CommandLine) -> CommandLine,
        note: impl Fn(&CommandLine, Option<&str>) -> Option<String>,
    ) -> Phrase {
        for (words, span) in other.spanned_parts() {
            self = self.words(words);
            let Some(span) = span else { continue };
            self = self.command(change(&span.arguments));
            self = match (note(&span.arguments, span.role.as_deref()), &span.role) {
                (Some(note), _) => self.words(&format!(" ({note})")),
                (None, Some(role)) => self.needing(role),
                (None, None) => self,
            };
        }
        self
    }

    /// Returns each stretch of plain text with the command that follows it.
    pub fn parts(&self) -> Vec<(&str, Option<&CommandLine>)> {
        let parts = self.spanned_parts().into_iter();
        parts
            .map(|(words, span)| (words, span.map(|span| &span.arguments)))
            .collect()
    }

    fn spanned_parts(&self) -> Vec<(&str, Option<&CommandSpan>)> {
        let mut parts = Vec::new();
        let mut done = 0;
        for span @ CommandSpan { at, arguments, .. } in &self.commands {
            // A stored span may not match its text.
            let spelled = format!("`{arguments}`");
            if let Some(words) = self.text.get(done..*at)
                && self.text[*at..].starts_with(&spelled)
            {
                parts.push((words, Some(span)));
                done = at + spelled.len();
            }
        }
        parts.push((&self.text[done..], None));
        parts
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
        Phrase::with_spans(text, Vec::new())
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
        formatter.write_str(&self.text)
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
        let completed =
            Phrase::default().then_mapped(&phrase, |command| command.clone().with("-v"), |_, _| None);
        assert_eq!(
            &*completed,
            "`treekeeper stop` {} has it: `treekeeper blame '/a`b c' -v`."
        );
    }

    #[test]
    fn a_span_that_does_not_match_its_text_is_ignored() {
        let spans = phrase!("a`treekeeper stop`").spans().to_vec();
        for text in ["", "ä", "a`treekeeper sync`"] {
            assert_eq!(
                Phrase::with_spans(text.to_owned(), spans.clone()).parts(),
                [(text, None)]
            );
        }
    }
}
