//! The outcome of an action, with the exit code and the messages that the local command would produce.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use treekeeper_model::code::Code;
use treekeeper_model::{Phrase, Revision};
use treekeeper_status::outcome::exit::Exit;
use treekeeper_status::outcome::reasons;
use treekeeper_sync::intervention::Ending;
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_sync::remedies::Command;

use crate::{Line, ending, follow_up, interventions, summary};

/// The state of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum ActionState {
    /// The action waits for the leader, or the leader is running it.
    Pending,
    Succeeded,
    Refused,
    Failed,
    #[serde(other)]
    Unknown,
}

/// The outcome of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conclusion {
    pub state: ActionState,
    pub exit: Exit,
    /// The result, or the reason for the failure, in one sentence.
    pub result: Phrase,
    pub lines: Vec<Line>,
    /// The commit that the action deployed, or tried to deploy.
    pub commit: Option<Revision>,
    /// The number of the backup that the action made.
    pub backup: Option<u64>,
}

impl Conclusion {
    /// Returns an outcome whose result is the first error in `lines`, or else the first sentence.
    pub fn new(exit: Exit, lines: Vec<Line>) -> Conclusion {
        let error = lines.iter().find(|line| matches!(line, Line::Problem { .. }));
        let result = error.or_else(|| {
            lines
                .iter()
                .find(|line| matches!(line, Line::Text(_) | Line::Note(_)))
        });
        Conclusion {
            state: match exit {
                Exit::Done => ActionState::Succeeded,
                Exit::Refused
                | Exit::NotConverged
                | Exit::Stopped
                | Exit::LockHeld
                | Exit::Stale
                | Exit::Paused => ActionState::Refused,
                Exit::Unknown => ActionState::Unknown,
                _ => ActionState::Failed,
            },
            exit,
            result: result.map(Line::phrase).unwrap_or_default(),
            lines,
            commit: None,
            backup: None,
        }
    }

    /// Returns a success that one sentence describes.
    pub fn done(text: impl Into<String>) -> Conclusion {
        Conclusion::new(Exit::Done, vec![Line::Text(text.into())])
    }

    /// Returns a failure with one message.
    pub fn failed(exit: Exit, code: Code, text: String) -> Conclusion {
        Conclusion::new(exit, vec![Line::failed(code, text)])
    }

    /// Returns an unknown outcome with one message.
    pub fn unknown(text: String) -> Conclusion {
        Conclusion::failed(Exit::Unknown, Code::OUTCOME_UNKNOWN, text)
    }

    /// Returns the outcome of an operation. If it was applied, `verb` starts the result sentence.
    pub fn of_receipt(receipt: &Receipt, command: Command, verb: &str) -> Conclusion {
        Conclusion::listing(receipt, command, verb, summary::CHANGES_SHOWN_MAX)
    }

    /// Like [`Conclusion::of_receipt`], but also lists at most `changes_max` changed znodes.
    pub fn listing(receipt: &Receipt, command: Command, verb: &str, changes_max: usize) -> Conclusion {
        let mut lines = ending::lines(receipt, command);
        lines.extend(summary::changes(receipt, changes_max));
        match (&receipt.outcome, &receipt.plan, command) {
            (Outcome::Applied, Some(plan), Command::Edit) => {
                lines.extend(summary::notes(receipt));
                lines.push(Line::Text(summary::applied(receipt, plan, verb)));
                lines.extend(summary::followed_up(receipt));
            }
            _ => lines.extend(summary::lines(receipt, verb)),
        }

        // The result of a success is the last line before those of the reloads and commands.
        let done = lines.len() - summary::followed_up(receipt).len();
        let last = lines[..done].last().map_or("Nothing to do.".into(), Line::phrase);

        lines.extend(follow_up::errors(receipt));
        // `result` is the one-line summary. For invalid files, it is their first error.
        let mut ended = Conclusion::new(Exit::of_receipt(receipt), lines);
        match &receipt.outcome {
            Outcome::Invalid(_) => {
                ended.result = reasons::sentences(receipt).into_iter().next().unwrap_or_default();
            }
            _ if ended.exit == Exit::Done => ended.result = last,
            _ => {}
        }

        if command == Command::Rollback {
            ended.lines.extend(summary::pin(receipt));
        }
        ended.commit.clone_from(&receipt.revision);
        let backup = receipt.backup.as_ref().filter(|backup| backup.znodes > 0);
        ended.backup = backup.and_then(|backup| backup.number);
        ended
    }

    /// Returns the outcome of a stop, resume, pause or unpin. `after` holds the lines about the next steps.
    pub fn of_intervention(ending: &Ending, after: &[Line]) -> Conclusion {
        let lines = interventions::failure_lines(ending).unwrap_or_else(|| interventions::lines(ending));
        let mut ended = Conclusion::new(Exit::of_intervention(ending), [&lines, after].concat());
        if matches!(ending, Ending::Refused(_)) {
            ended.state = ActionState::Refused;
        }
        ended
    }
}
