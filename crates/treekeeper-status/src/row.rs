//! One row of a status, and its subject.

use treekeeper_model::Phrase;
use treekeeper_model::code::Code;
use treekeeper_sync::action::Step;

/// One fact on a screen.
pub struct StatusRow {
    pub topic: Topic,
    pub label: &'static str,
    pub text: Phrase,
    /// Further lines, such as both sides of a conflict; safe to print.
    pub details: Vec<String>,
    /// The code of a blocker.
    pub code: Option<Code>,
    /// The step that ends a hold.
    pub lift: Option<Step>,
    /// Whether the headline is about this row.
    pub is_cause: bool,
}

/// The subject of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    Failure,
    NextCommit,
    /// A failing fetch, and what it prevents.
    Git,
    /// The deployed commit's way to its verdict.
    Verdict,
    /// The rows of this and the following topics do not replace each other.
    Hold,
    Daemon,
    /// The state in ZooKeeper, which the first line of the text has in its own words.
    Reading,
    /// A fact that nothing refreshes, whose time is shown as its age.
    Aged,
    Other,
}

impl StatusRow {
    pub(crate) fn new(topic: Topic, label: &'static str, text: impl Into<Phrase>) -> StatusRow {
        StatusRow {
            topic,
            label,
            text: text.into(),
            details: Vec::new(),
            code: None,
            lift: None,
            is_cause: false,
        }
    }
}
