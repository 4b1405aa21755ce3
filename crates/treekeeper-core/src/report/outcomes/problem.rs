//! A problem as JSON, as an exit code, and as the conclusion of an action.

use crate::problem::{Kind, Problem};
use crate::report::conclusion::Conclusion;
use crate::report::exit::Exit;
use crate::report::hint::Invocation;
use crate::report::line::{Word, of_failure};
use crate::report::remedies::{Command, sentences};
use crate::report::reply::{Messages, OutcomeWord, Reply};

impl Problem {
    /// Returns the problem as JSON output.
    pub fn reply(&self) -> Reply<Messages> {
        self.reply_for(&Invocation::default())
    }

    /// Returns the problem as JSON output, with a reader's options in its hints.
    pub fn reply_for(&self, reader: &Invocation) -> Reply<Messages> {
        let outcome = match self.kind {
            Kind::Error | Kind::Absent | Kind::Denied => OutcomeWord::Failed,
            Kind::Usage => OutcomeWord::Usage,
            Kind::Refused | Kind::Stopped => OutcomeWord::Refused,
            Kind::Busy => OutcomeWord::LockHeld,
            Kind::Unknown => OutcomeWord::Unknown,
        };
        let messages = Messages {
            reasons: vec![self.message().to_owned()],
            hints: sentences(self.remedies(), Command::Sync)
                .iter()
                .map(|hint| reader.complete(hint).to_string())
                .collect(),
            ..Messages::default()
        };
        Reply::new(outcome, self.code().into_iter().collect(), messages)
    }
}

impl From<Kind> for Exit {
    fn from(kind: Kind) -> Exit {
        match kind {
            Kind::Error | Kind::Absent | Kind::Denied => Exit::Error,
            Kind::Usage => Exit::Usage,
            Kind::Refused => Exit::Refused,
            Kind::Stopped => Exit::Stopped,
            Kind::Busy => Exit::LockHeld,
            Kind::Unknown => Exit::Unknown,
        }
    }
}

impl From<&Problem> for Conclusion {
    fn from(problem: &Problem) -> Conclusion {
        let word = match problem.kind {
            Kind::Refused | Kind::Stopped => Word::Refused,
            _ => Word::Error,
        };
        Conclusion::new(
            problem.kind.into(),
            of_failure(word, &problem.failure, Command::Sync),
        )
    }
}
