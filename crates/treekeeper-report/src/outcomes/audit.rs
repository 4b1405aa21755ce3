//! The audit log, which records each action with its requester, time, reason and outcome.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::code::Code;
use treekeeper_model::{CommandSpan, Phrase, PlaceSpan, Reason, counted, phrase, printable, utc};
use treekeeper_promotion::HiddenNames;
use treekeeper_secrets::{masked_reason, masked_text};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::ActionRequest;
use treekeeper_sync::operation::Timestamp;

use super::conclusion::{ActionState, Conclusion};
use crate::hint::Invocation;
use crate::reply::{Messages, Reply};
use crate::{Line, Word};

/// The most characters of one text in an entry.
const TEXT_MAX: usize = 1_000;
/// The most bytes of all messages of an entry, so that a full log stays at about 10 MB in the worst case.
const MESSAGES_BYTES_MAX: usize = 8_000;

/// The audit entry of one action. Secrets in its texts are masked, but texts read from ZooKeeper are not safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditEntry {
    pub id: String,
    /// When the action was requested; RFC 3339.
    pub at: String,
    pub by: String,
    /// The kind of action, such as `stop`.
    pub action: String,
    /// A description of the request, including its overrides.
    pub request: String,
    pub reason: Option<Reason>,
    pub state: ActionState,
    /// The result, or the reason for the failure, in one sentence.
    pub result: Phrase,
    /// RFC 3339.
    pub finished_at: Option<String>,
    /// The exit code that the local command has for this outcome.
    pub exit_code: Option<u8>,
    /// The commit that the action deployed, or tried to deploy.
    pub commit: Option<String>,
    /// The number of the backup that the action made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<u64>,
    /// The messages that the local command would print.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<Message>,
    /// Whether an earlier release has stored the entry, so that the names in its texts are not marked.
    #[serde(skip)]
    pub is_unmarked: bool,
}

/// A line that a command prints.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Message {
    /// `error`, `refused`, `warning`, `hint` or `note`.
    pub kind: String,
    pub code: Option<String>,
    pub text: Phrase,
    /// The commands in the text, to which a client adds its own options.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub commands: Vec<CommandSpan>,
}

/// An entry as its znode has it.
#[derive(Serialize, Deserialize)]
struct StoredEntry {
    #[serde(flatten)]
    entry: AuditEntry,
    /// The names in the result, and in each message.
    places: Option<Vec<Vec<PlaceSpan>>>,
}

/// The audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct AuditReport {
    /// Newest first, without their messages.
    pub entries: Vec<AuditEntry>,
    /// How many entries cannot be read.
    pub unreadable: usize,
}

/// One action, as JSON output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ActionReport<'a> {
    /// The id of the action.
    pub order: &'a str,
    pub action: &'a AuditEntry,
}

/// One action and its messages, as a command prints them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ActionReply<'a> {
    #[serde(flatten)]
    action: ActionReport<'a>,
    #[serde(flatten)]
    messages: Messages,
}

impl AuditEntry {
    /// Returns a pending action of this kind and description.
    pub fn new(
        id: &str,
        at: Timestamp,
        by: &str,
        action: &str,
        request: &str,
        reason: Option<&str>,
    ) -> AuditEntry {
        AuditEntry {
            id: id.to_owned(),
            at: utc(at),
            by: cut(by),
            action: action.to_owned(),
            request: stored(request),
            reason: reason.map(masked_reason),
            state: ActionState::Pending,
            result: "queued for the leader".into(),
            finished_at: None,
            exit_code: None,
            commit: None,
            backup: None,
            messages: Vec::new(),
            is_unmarked: false,
        }
    }

    /// Returns the pending entry of a request.
    pub fn of(id: &str, at: Timestamp, request: &ActionRequest) -> AuditEntry {
        let described = request.action.to_string();
        AuditEntry::new(
            id,
            at,
            &request.by,
            request.action.audit_name(),
            &described,
            request.reason.as_deref(),
        )
    }

    /// Adds the outcome of the action.
    pub fn concluded(self, conclusion: &Conclusion, at: Timestamp) -> AuditEntry {
        // Hints have a budget of their own, since they come last.
        let mut bytes = [0, 0];
        let fits = |message: &Message| {
            let used = &mut bytes[usize::from(message.kind == "hint")];
            *used += message.text.len();
            *used <= MESSAGES_BYTES_MAX
        };
        let mut messages: Vec<Message> = conclusion.lines.iter().map(Message::of).filter(fits).collect();
        if let more @ 1.. = conclusion.lines.len() - messages.len() {
            messages.push(Message::of(&Line::Text(format!("and {more} more messages"))));
        }
        AuditEntry {
            state: conclusion.state,
            result: cut_phrase(&conclusion.result),
            finished_at: Some(utc(at)),
            exit_code: Some(conclusion.exit as u8),
            commit: conclusion.commit.as_ref().map(ToString::to_string),
            backup: conclusion.backup,
            messages,
            ..self
        }
    }

    /// Marks an action that left the queue without a recorded outcome.
    pub fn lost(self) -> AuditEntry {
        let text = "the action has no recorded outcome: the process that ran it was killed, runs another \
                    release, or could not write the audit log";
        let mut ended = Conclusion::unknown(text.to_owned());
        ended
            .lines
            .push(Line::hint("check `treekeeper status` and `treekeeper history`"));
        AuditEntry {
            finished_at: None,
            ..self.concluded(&ended, Timestamp::UNIX_EPOCH)
        }
    }

    /// Returns the data to store.
    pub fn to_bytes(&self) -> Vec<u8> {
        let texts = [&self.result]
            .into_iter()
            .chain(self.messages.iter().map(|message| &message.text));
        let stored = StoredEntry {
            entry: self.clone(),
            places: Some(texts.map(Phrase::places).collect()),
        };
        serde_json::to_vec(&stored).unwrap_or_else(|_| unreachable!("an entry is plain JSON"))
    }

    /// Parses a stored entry.
    pub fn parse(data: &[u8]) -> Option<AuditEntry> {
        let StoredEntry { mut entry, places } = serde_json::from_slice(data).ok()?;
        entry.is_unmarked = places.is_none();

        let mut places = places.into_iter().flatten();
        entry.result = entry.result.with_places(&places.next().unwrap_or_default());
        for (message, places) in entry.messages.iter_mut().zip(places) {
            message.text = Phrase::restored(&message.text, &message.commands, &[]).with_places(&places);
        }
        Some(entry)
    }

    /// Returns the entry without the hidden names. If its names are not marked, only its state tells the outcome.
    #[must_use]
    pub fn concealed(&self, hidden: &HiddenNames) -> AuditEntry {
        let mut entry = self.clone();
        if self.is_unmarked && !hidden.is_empty() {
            entry.result = self.state.into_str().into();
            entry.messages.clear();
        }

        entry.result = hidden.phrase(&entry.result);
        for message in &mut entry.messages {
            message.text = hidden.phrase(&message.text);
            // The commands move with the text.
            message.commands = message.text.commands();
        }
        entry
    }

    /// Returns whether the action has not finished yet.
    pub fn is_pending(&self) -> bool {
        self.state == ActionState::Pending
    }

    /// Returns the entry as JSON output.
    pub fn report(&self) -> ActionReport<'_> {
        ActionReport {
            order: &self.id,
            action: self,
        }
    }

    /// Returns the reply that a command prints for the action with `--json`.
    pub fn reply(&self) -> Reply<ActionReply<'_>> {
        let outcome = match self.state {
            ActionState::Pending | ActionState::Succeeded => OutcomeWord::Ok,
            ActionState::Refused if self.exit_code == Some(Exit::LockHeld as u8) => OutcomeWord::LockHeld,
            ActionState::Refused => OutcomeWord::Refused,
            ActionState::Failed => OutcomeWord::Failed,
            ActionState::Unknown => OutcomeWord::Unknown,
        };
        let (messages, codes) = Messages::of(&self.lines());
        Reply::new(
            outcome,
            codes,
            ActionReply {
                action: self.report(),
                messages,
            },
        )
    }

    /// Returns the action's messages; safe to print.
    pub fn lines(&self) -> Vec<Line> {
        self.messages.iter().map(Message::line).collect()
    }

    /// Returns the request, its reason and its result; safe to print.
    pub fn sentence(&self) -> Phrase {
        let reason = self.reason.as_ref().map(|reason| format!(" ({reason})"));
        phrase!("{}{}: {}", self.request, reason.unwrap_or_default(), self.result).printable()
    }

    /// Formats the entry with its messages; safe to print.
    pub fn details(&self, reader: &Invocation) -> String {
        let mut text = self.text();
        for message in self.lines().iter().filter(|line| line.text() != &*self.result) {
            text.extend(
                reader
                    .complete(&message.phrase())
                    .lines()
                    .map(|line| format!("  {line}\n")),
            );
        }
        text
    }

    /// Formats the entry as two lines of the log; safe to print.
    pub fn text(&self) -> String {
        let head = format!(
            "{}  {}  {:<9}  {}",
            self.at,
            self.id,
            self.state.into_str(),
            self.by
        );
        format!("{}\n  {}\n", printable(&head), self.sentence())
    }
}

impl AuditReport {
    /// The hint for an id that the log does not have.
    pub const HINT: &str = "`treekeeper audit` lists the last 1,000 actions";

    /// Returns the sentence about entries that cannot be read, if there are any.
    pub fn fault(&self) -> Option<String> {
        (self.unreadable > 0).then(|| {
            format!(
                "The audit log has {} that cannot be read.",
                counted(self.unreadable, "znode")
            )
        })
    }
}

impl Message {
    fn of(line: &Line) -> Message {
        let mut message = Message::whole(line);
        // A command that is cut could do something else.
        if message.commands.is_empty() {
            message.text = cut_phrase(&message.text);
        }
        message
    }

    /// Returns the message of a line, without truncating it.
    pub fn whole(line: &Line) -> Message {
        let (kind, code) = match line {
            Line::Problem { word, code, .. } => (word.into_str(), *code),
            Line::Warning(_) => ("warning", None),
            Line::Hint(_) => ("hint", None),
            Line::Text(_) | Line::Note(_) => ("note", None),
        };
        Message {
            kind: kind.to_owned(),
            code: code.map(|code| code.as_str().to_owned()),
            text: line.phrase(),
            commands: line.phrase().commands(),
        }
    }

    /// Converts the message to a line; safe to print.
    pub fn line(&self) -> Line {
        let text = self
            .text
            .split('\n')
            .map(printable)
            .collect::<Vec<_>>()
            .join("\n");
        let code = self.code.as_deref().and_then(Code::find);
        match self.kind.as_str() {
            "error" => Line::Problem {
                word: Word::Error,
                code,
                text: text.into(),
            },
            "refused" => Line::Problem {
                word: Word::Refused,
                code,
                text: text.into(),
            },
            "warning" => Line::Warning(text.into()),
            "hint" => Line::Hint(Phrase::restored(&text, &self.commands, &[])),
            _ if self.commands.is_empty() => Line::Text(text),
            _ => Line::Note(Phrase::restored(&text, &self.commands, &[])),
        }
    }
}

/// Prepares a user's text for the log: masks secrets, then truncates.
fn stored(text: &str) -> String {
    cut(&masked_text(text))
}

fn cut(text: &str) -> String {
    cut_phrase(&text.to_owned().into()).into()
}

fn cut_phrase(text: &Phrase) -> Phrase {
    match text.char_indices().nth(TEXT_MAX) {
        Some((end, _)) => text.truncated(end).words("..."),
        None => text.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn audit_entry_is_masked_and_truncated_with_an_omitted_count() {
        let at = Timestamp::UNIX_EPOCH;
        let entry = AuditEntry::new(
            "7",
            at,
            "ada",
            "stop",
            "stop",
            Some("\u{1b} leaked password=hunter2"),
        );
        let lines = vec![Line::Text("x".repeat(5_000)); 20];
        let entry = entry.concluded(&Conclusion::new(Exit::Done, lines), at);
        let json = serde_json::to_string(&entry).unwrap();
        assert!(json.len() < 10_000 && !json.contains("hunter2"), "{json}");
        assert_eq!(entry.lines().last().unwrap().text(), "and 13 more messages");
        assert_eq!(serde_json::from_str::<AuditEntry>(&json).unwrap(), entry);
        assert!(!entry.text().contains('\u{1b}'));
    }
}
