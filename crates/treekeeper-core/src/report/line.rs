//! The lines that are printed beside the data: each says what it is, and the printer decides how that looks.

use strum::IntoStaticStr;

use super::remedies::{Command, sentences};
use crate::code::Code;
use crate::operation::Failure;

/// A line, without colours and line end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// Why it was not done.
    Problem {
        word: Word,
        code: Option<Code>,
        text: String,
    },
    /// What the operator should know although it worked.
    Warning(String),
    Hint(String),
    Text(String),
}

/// How a problem begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum Word {
    /// A policy, a gate or another process prevented it.
    Refused,
    Error,
}

impl Line {
    /// Returns its text.
    pub fn text(&self) -> &str {
        let (Line::Problem { text, .. } | Line::Warning(text) | Line::Hint(text) | Line::Text(text)) = self;
        text
    }

    /// Returns it with another text.
    pub fn map(mut self, change: impl FnOnce(&str) -> String) -> Line {
        let (Line::Problem { text, .. } | Line::Warning(text) | Line::Hint(text) | Line::Text(text)) =
            &mut self;
        *text = change(text);
        self
    }

    /// Returns a refusal.
    pub fn refused(code: Code, text: impl Into<String>) -> Line {
        Line::Problem {
            word: Word::Refused,
            code: Some(code),
            text: text.into(),
        }
    }

    /// Returns an error that no code explains.
    pub fn error(text: impl Into<String>) -> Line {
        Line::Problem {
            word: Word::Error,
            code: None,
            text: text.into(),
        }
    }
}

/// Returns a failure with its next steps.
pub fn of_failure(word: Word, failure: &Failure, command: Command) -> Vec<Line> {
    let problem = Line::Problem {
        word,
        code: failure.code,
        text: failure.message.clone(),
    };
    let hint = sentences(&failure.remedies, command).map(Line::Hint);
    [problem].into_iter().chain(hint).collect()
}
