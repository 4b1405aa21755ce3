//! The JSON interface: every command prints one object that starts with the same fields.
//!
//! docs/schema has the schema of every command's object.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::code::Code;
use treekeeper_status::outcome::OutcomeWord;

use super::line::Line;

/// The version of the interface, raised when a field changes its meaning or is removed.
pub(crate) const SCHEMA: u32 = 3;

/// The JSON object that a command prints.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Reply<T> {
    /// The version of this interface; it is raised when a field changes its meaning or is removed.
    #[schemars(extend("const" = SCHEMA))]
    pub schema: u32,
    pub outcome: OutcomeWord,
    /// The codes of the reasons for `explain`, each once, sorted.
    pub codes: Vec<Code>,
    #[serde(flatten)]
    pub body: T,
}

impl<T: Serialize> Reply<T> {
    /// Returns the reply of a command with this outcome.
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

    /// Returns the reply of a command that has read or printed the requested information.
    pub fn ok(body: T) -> Reply<T> {
        Reply::new(OutcomeWord::Ok, Vec::new(), body)
    }

    /// Returns the reply as one line with an extra field whose value is already serialized. The value may be too large
    /// to copy again, or contain numbers that not every program can represent.
    pub fn with(&self, field: &str, json: &str) -> String {
        // Going through a value sorts the keys.
        let head = serde_json::to_value(self).map_or_else(|_| "{}".to_owned(), |head| head.to_string());
        // Strip only the outer brace: the last value may be an object too.
        let open = head.strip_suffix('}').unwrap_or(&head);
        format!("{open},\"{field}\":{json}}}")
    }
}

/// The body of a reply that has only the common fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Nothing {}

/// The messages that people read on standard error, by kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Messages {
    /// The reasons for the failure.
    pub reasons: Vec<String>,
    /// The next steps.
    pub hints: Vec<String>,
    /// Warnings, which do not make the command fail.
    pub warnings: Vec<String>,
    pub notes: Vec<String>,
}

impl Messages {
    /// Returns the messages of these lines, and their codes.
    pub fn of(lines: &[Line]) -> (Messages, Vec<Code>) {
        let mut messages = Messages::default();
        let mut codes = Vec::new();
        for line in lines {
            let list = match line {
                Line::Problem { code, .. } => {
                    codes.extend(code);
                    &mut messages.reasons
                }
                Line::Warning(_) => &mut messages.warnings,
                Line::Hint(_) => &mut messages.hints,
                Line::Text(_) | Line::Note(_) => &mut messages.notes,
            };
            list.push(line.text().to_owned());
        }
        (messages, codes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reply_is_valid_json_with_a_field_appended_after_an_object() {
        let body = std::collections::BTreeMap::from([("tree", Messages::default())]);
        let line = Reply::ok(body).with("z", "1");
        let read: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!((&read["z"], read["tree"].is_object()), (&1.into(), true));
    }

    #[test]
    fn every_reply_starts_with_the_common_fields() {
        let (messages, codes) = Messages::of(&[
            Line::refused(Code::STOPPED, "the cluster is stopped"),
            Line::hint("resume it"),
        ]);
        let reply = Reply::new(OutcomeWord::Refused, codes, messages);
        insta::assert_snapshot!(reply.with("tree", "{}"), @r#"{"codes":["TK1001"],"hints":["resume it"],"notes":[],"outcome":"refused","reasons":["the cluster is stopped"],"schema":3,"warnings":[],"tree":{}}"#);
        insta::assert_snapshot!(Reply::ok(Messages::default()).with("n", "1e999"), @r#"{"codes":[],"hints":[],"notes":[],"outcome":"ok","reasons":[],"schema":3,"warnings":[],"n":1e999}"#);
    }
}
