//! The messages that are printed beside a command's output. Each has a kind, and the printer chooses its style.

use strum::IntoStaticStr;
use treekeeper_model::code::Code;
use treekeeper_model::{Failure, Phrase};
use treekeeper_sync::action::Step;
use treekeeper_sync::remedies::{Command, sentences};

/// A message, without colours or a line ending.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// An error or a refusal.
    Problem {
        word: Word,
        code: Option<Code>,
        text: Phrase,
    },
    /// A warning, which does not make the command fail.
    Warning(Phrase),
    Hint(Phrase),
    Text(String),
    /// A text that names a command.
    Note(Phrase),
}

/// The label that starts the message of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Word {
    /// A policy, a gate or another process prevented the operation.
    Refused,
    Error,
}

impl Line {
    /// Returns the text of the message.
    pub fn text(&self) -> &str {
        match self {
            Line::Text(text) => text,
            Line::Problem { text, .. } | Line::Warning(text) | Line::Hint(text) | Line::Note(text) => text,
        }
    }

    /// Returns the text of the message with its commands.
    pub fn phrase(&self) -> Phrase {
        match self {
            Line::Text(text) => text.clone().into(),
            Line::Problem { text, .. } | Line::Warning(text) | Line::Hint(text) | Line::Note(text) => {
                text.clone()
            }
        }
    }

    /// Returns a hint.
    pub fn hint(phrase: impl Into<Phrase>) -> Line {
        Line::Hint(phrase.into())
    }

    /// Returns a warning.
    pub fn warning(phrase: impl Into<Phrase>) -> Line {
        Line::Warning(phrase.into())
    }

    /// Returns the hint that offers a step.
    pub fn of_step(step: &Step) -> Line {
        Line::Hint(step.phrase())
    }

    /// Returns a refusal.
    pub fn refused(code: Code, text: impl Into<Phrase>) -> Line {
        Line::Problem {
            word: Word::Refused,
            code: Some(code),
            text: text.into(),
        }
    }

    /// Returns an error that no code explains.
    pub fn error(text: impl Into<Phrase>) -> Line {
        Line::Problem {
            word: Word::Error,
            code: None,
            text: text.into(),
        }
    }

    /// Returns an error with the code that explains it.
    pub fn failed(code: Code, text: impl Into<Phrase>) -> Line {
        Line::Problem {
            word: Word::Error,
            code: Some(code),
            text: text.into(),
        }
    }
}

/// Returns a failure with its next steps.
pub(crate) fn of_failure(word: Word, failure: &Failure, command: Command) -> Vec<Line> {
    let problem = Line::Problem {
        word,
        code: failure.code,
        text: failure.message.clone(),
    };
    let hint = sentences(&failure.remedies, command).map(Line::Hint);
    [problem].into_iter().chain(hint).collect()
}
