//! The one interface for programs: whatever a command does, it prints one object that begins the same way.
//!
//! docs/schema has the schema of every command's object.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::line::Line;
use crate::code::Code;

/// The number of the interface, raised when a field changes its meaning or is removed.
pub const SCHEMA: u32 = 2;

/// The word for how a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OutcomeWord {
    /// It has read or printed what it was asked for.
    Ok,
    /// Files are not as they should be, and were only checked.
    Differs,
    /// The version was equal; the tree was not compared.
    SameVersion,
    Planned,
    Applied,
    /// A policy refused it.
    Refused,
    /// Something that a saved plan is based on has changed.
    Stale,
    /// Someone else holds the lock.
    LockHeld,
    /// The tree files are invalid.
    Invalid,
    Failed,
    /// It is unknown whether it was applied.
    Unknown,
    /// The command line makes no sense.
    Usage,
}

/// What a command prints for a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Reply<T> {
    /// The version of this interface; it is raised when a field changes its meaning or is removed.
    #[schemars(extend("const" = SCHEMA))]
    pub schema: u32,
    pub outcome: OutcomeWord,
    /// What `explain` knows the reasons by, each once, sorted.
    pub codes: Vec<Code>,
    #[serde(flatten)]
    pub body: T,
}

impl<T: Serialize> Reply<T> {
    /// Returns the reply of a command that ended like this.
    pub fn new(outcome: OutcomeWord, mut codes: Vec<Code>, body: T) -> Reply<T> {
        codes.sort();
        codes.dedup();
        Reply {
            schema: SCHEMA,
            outcome,
            codes,
            body,
        }
    }

    /// Returns the reply of a command that has read or printed what it was asked for.
    pub fn ok(body: T) -> Reply<T> {
        Reply::new(OutcomeWord::Ok, Vec::new(), body)
    }

    /// Returns the reply as one line with one more field, whose value is JSON already: it may be too large for
    /// another copy, or hold numbers that not every program can.
    pub fn with(&self, field: &str, json: &str) -> String {
        // Going through a value sorts the keys.
        let head = serde_json::to_value(self).map_or_else(|_| "{}".to_owned(), |head| head.to_string());
        // Only its own brace: the last value may be an object too.
        let open = head.strip_suffix('}').unwrap_or(&head);
        format!("{open},\"{field}\":{json}}}")
    }
}

/// No more than every reply has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Nothing {}

/// The messages that people read on standard error, by kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Messages {
    /// Why it was not done.
    pub reasons: Vec<String>,
    /// The next steps.
    pub hints: Vec<String>,
    /// What the operator should know although it worked.
    pub warnings: Vec<String>,
    pub notes: Vec<String>,
}

impl Messages {
    /// Returns the messages of these lines, and their codes.
    pub fn of(lines: &[Line]) -> (Messages, Vec<Code>) {
        let mut messages = Messages::default();
        let mut codes = Vec::new();
        for line in lines {
            let (list, text) = match line {
                Line::Problem { code, text, .. } => {
                    codes.extend(code);
                    (&mut messages.reasons, text)
                }
                Line::Warning(text) => (&mut messages.warnings, text),
                Line::Hint(text) => (&mut messages.hints, text),
                Line::Text(text) => (&mut messages.notes, text),
            };
            list.push(text.clone());
        }
        (messages, codes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_can_follow_an_object() {
        let body = std::collections::BTreeMap::from([("tree", Messages::default())]);
        let line = Reply::ok(body).with("z", "1");
        let read: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!((&read["z"], read["tree"].is_object()), (&1.into(), true));
    }

    #[test]
    fn every_reply_begins_the_same_way() {
        let (messages, codes) = Messages::of(&[
            Line::refused(Code::STOPPED, "the cluster is stopped"),
            Line::Hint("resume it".to_owned()),
        ]);
        let reply = Reply::new(OutcomeWord::Refused, codes, messages);
        insta::assert_snapshot!(reply.with("tree", "{}"), @r#"{"codes":["TK1001"],"hints":["resume it"],"notes":[],"outcome":"refused","reasons":["the cluster is stopped"],"schema":2,"warnings":[],"tree":{}}"#);
        insta::assert_snapshot!(Reply::ok(Messages::default()).with("n", "1e999"), @r#"{"codes":[],"hints":[],"notes":[],"outcome":"ok","reasons":[],"schema":2,"warnings":[],"n":1e999}"#);
    }
}
