//! A next step as data. Each front end renders it last, as a command or as a button.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::{Phrase, Revision, ZnodePath, phrase};

use super::{Action, Overrides, RollbackBody};
use crate::action::Role;

/// One thing that an operator can do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub kind: StepKind,
    /// An imperative, which ends in `commit` if there is one; safe to print.
    pub text: String,
    pub commit: Option<Revision>,
    /// `None` if the step happens outside treekeeper.
    pub action: Option<StepAction>,
    /// The further effects of the action, as the words after "which".
    pub consequences: Vec<String>,
}

/// How a step may be followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum StepKind {
    /// It changes nothing.
    Inspect,
    /// It is safe to follow as it stands.
    Act,
    /// The cluster gets there by itself.
    Wait,
    /// A person decides: pushing a fix, approving, lifting a hold, or choosing between git and a manual edit.
    Decide,
    /// It skips a safeguard, and is never the first step.
    #[serde(other)]
    Override,
}

/// The part of a step that treekeeper performs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepAction {
    Run(Box<Action>),
    /// Applies the reader's saved plan.
    Apply(Box<Overrides>),
    /// Writes the live side of these znodes, or of all drift, into a clone.
    Capture(Vec<ZnodePath>),
    /// Writes all drift into a clone, and keeps its undeployed edits.
    CaptureDrift,
    Show(Subject),
}

/// The subject of a step that only reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    Status,
    /// The status after a fetch.
    NewStatus,
    /// Whether git can be fetched again.
    Fetch,
    Plan,
    /// The plan of this rollback.
    Rollback(Box<RollbackBody>),
    Drift,
    Hosts,
    Lock,
    Fleet,
    /// The way of a commit through the stages.
    Progress(Revision),
    Diagnosis,
}

impl Step {
    /// Returns a step without an action.
    pub fn new(kind: StepKind, text: impl Into<String>) -> Step {
        Step {
            kind,
            text: text.into(),
            commit: None,
            action: None,
            consequences: Vec::new(),
        }
    }

    /// Returns a step that only shows something.
    pub fn inspect(text: &str, subject: Subject) -> Step {
        Step::new(StepKind::Inspect, text).showing(subject)
    }

    /// Names the commit at the end of the text.
    pub fn of(self, commit: &Revision) -> Step {
        Step {
            commit: Some(commit.clone()),
            ..self
        }
    }

    /// Sets the action.
    pub fn by(self, action: StepAction) -> Step {
        Step {
            action: Some(action),
            ..self
        }
    }

    /// Sets an action on the cluster.
    pub fn running(self, action: Action) -> Step {
        self.by(StepAction::Run(Box::new(action)))
    }

    /// Sets an action that only reads.
    pub fn showing(self, subject: Subject) -> Step {
        self.by(StepAction::Show(subject))
    }

    /// Adds a consequence.
    pub fn which(mut self, consequence: impl Into<String>) -> Step {
        self.consequences.push(consequence.into());
        self
    }

    /// Returns the step's action on the cluster, if it has one.
    pub fn run(&self) -> Option<&Action> {
        match &self.action {
            Some(StepAction::Run(action)) => Some(action),
            _ => None,
        }
    }

    /// Returns the least role that may follow the step through a daemon.
    pub fn role(&self) -> Role {
        self.run().map_or(Role::Viewer, Action::role)
    }

    /// Describes the step and its consequences.
    pub fn description(&self) -> Phrase {
        let commit = self.commit.as_ref().map(|commit| phrase!(" {}", commit));
        let consequences = match self.consequences.split_last() {
            Some((only, [])) => format!(", which {only}"),
            Some((last, others)) => format!(", which {} and {last}", others.join(", ")),
            None => String::new(),
        };
        phrase!("{}{}{}", self.text, commit.unwrap_or_default(), consequences)
    }
}
