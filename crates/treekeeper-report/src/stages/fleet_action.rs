//! The outcome of an action on a stage or on all clusters.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use treekeeper_model::{CommandLine, NAMED_MAX, Phrase, counted, listed, printable};
use treekeeper_status::outcome::OutcomeWord;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::ActionKind;

use crate::Line;
use crate::audit::AuditEntry;
use crate::hint::Invocation;
use crate::output::table::table;
use crate::reply::{Messages, Reply};

/// One action on several clusters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FleetActionReport {
    /// Null for all clusters.
    pub stage: Option<String>,
    /// Sorted by name.
    pub clusters: Vec<ClusterAction>,
    /// How many clusters of the fleet store a stop, or the end of a stop, for the clusters that the action did not
    /// reach.
    pub stored_in: usize,
}

/// The action on one of the clusters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterAction {
    pub name: String,
    pub action: AuditEntry,
}

/// An action on several clusters with its messages, as JSON output.
#[derive(Serialize, JsonSchema)]
pub struct FleetActionReply<'a> {
    #[serde(flatten)]
    report: &'a FleetActionReport,
    #[serde(flatten)]
    messages: Messages,
}

impl ClusterAction {
    /// Returns the action's exit code, which is 0 for a queued action.
    pub fn exit(&self) -> Exit {
        self.action.exit_code.map_or(Exit::Done, Exit::from_number)
    }
}

impl FleetActionReport {
    fn failed(&self) -> impl Iterator<Item = &ClusterAction> {
        self.clusters.iter().filter(|it| it.exit() != Exit::Done)
    }

    /// Returns the exit code of the clusters in which the action failed, or 1 if their codes differ.
    pub fn exit(&self) -> Exit {
        let same = |one, other| if one == other { one } else { Exit::Error };
        self.failed()
            .map(ClusterAction::exit)
            .reduce(same)
            .unwrap_or(Exit::Done)
    }

    /// Returns a line for each cluster; safe to print.
    pub fn text(&self) -> String {
        let rows = self.clusters.iter().map(|ClusterAction { name, action }| {
            [
                name.clone(),
                action.state.into_str().to_owned(),
                action.result.to_string(),
            ]
        });
        table(rows)
    }

    /// Returns the failure if there is one, the warnings of the clusters, and the next steps; safe to print.
    pub fn lines(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        let failed: Vec<String> = self.failed().map(|it| printable(&it.name).into_owned()).collect();
        let action = self.clusters.first().map_or("", |it| &it.action.action[..]);
        let for_all = |name| {
            Phrase::default().command(match &self.stage {
                Some(stage) => CommandLine::new(name).with("--stage").with(stage),
                None => CommandLine::new(name).with("--all"),
            })
        };
        let is = |kind: ActionKind| action == kind.name();

        if !failed.is_empty() {
            let names = listed(&failed, NAMED_MAX);
            let all = counted(self.clusters.len(), "cluster");
            lines.push(Line::error(format!(
                "the {} did not succeed in {} of {all}: {names}",
                printable(action),
                failed.len()
            )));

            let may_have_run = self
                .clusters
                .iter()
                .any(|it| matches!(it.exit(), Exit::Done | Exit::Unknown));
            // `stored_in` counts the clusters that store the stop on behalf of those that it did not reach.
            lines.extend(match self.stored_in {
                0 if is(ActionKind::Stop) => Some(Line::warning(format!(
                    "no cluster stores the stop for {names}: repeat the command"
                ))),
                count if is(ActionKind::Stop) => Some(Line::Text(format!(
                    "The stop is stored in {}. A daemon applies the stop to {names} before any sync, \
                     provided that a cluster that stores the stop is reachable.",
                    counted(count, "other cluster")
                ))),
                _ if is(ActionKind::Rollback) => may_have_run.then(|| {
                    Line::hint("to repeat the rollback, specify the commit: a number would roll back further")
                }),
                _ => Some(Line::hint("repeat the command when the cause is resolved")),
            });
        }

        lines.extend(self.shared_lines());
        let is_done = self
            .clusters
            .iter()
            .any(|it| it.exit() == Exit::Done && !it.action.is_pending());
        if is(ActionKind::Stop) && is_done {
            lines.push(Line::Hint(for_all("resume").words(" lifts the stop")));
        } else if is(ActionKind::Rollback) && is_done {
            lines.push(Line::Hint(for_all("unpin").words(
                " lets the clusters deploy again, once the branch contains a fix",
            )));
        }
        lines
    }

    /// Returns each warning, and each hint after a failure, once with the clusters that have it.
    fn shared_lines(&self) -> Vec<Line> {
        let mut found: Vec<(Line, Vec<&str>)> = Vec::new();
        for cluster in &self.clusters {
            let is_shown = |line: &Line| {
                matches!(line, Line::Warning(_))
                    || (matches!(line, Line::Hint(_)) && cluster.exit() != Exit::Done)
            };
            for line in cluster.action.lines().into_iter().filter(is_shown) {
                match found.iter_mut().find(|(known, _)| *known == line) {
                    Some((_, names)) => names.push(&cluster.name),
                    None => found.push((line, vec![&cluster.name])),
                }
            }
        }

        let named = |(line, names): (Line, Vec<&str>)| {
            // Commands in the text get the option that selects the first of these clusters.
            let text = Invocation::of_cluster(names[0]).complete(&line.phrase());
            let others = if names.len() > 1 && text != line.phrase() {
                ", and likewise for the other clusters"
            } else {
                ""
            };
            let text = Phrase::from(format!("{}: ", printable(&listed(&names, NAMED_MAX))))
                .then(&text)
                .words(others);
            if matches!(line, Line::Hint(_)) {
                Line::Hint(text)
            } else {
                Line::warning(text.to_string())
            }
        };
        found.into_iter().map(named).collect()
    }

    /// Returns the report as JSON output.
    pub fn reply(&self) -> Reply<FleetActionReply<'_>> {
        let outcome = match self.exit() {
            Exit::Done => OutcomeWord::Ok,
            Exit::Unknown => OutcomeWord::Unknown,
            _ => OutcomeWord::Failed,
        };
        let codes = self.failed().flat_map(|it| Messages::of(&it.action.lines()).1);
        let messages = Messages::of(&self.lines()).0;
        Reply::new(
            outcome,
            codes.collect(),
            FleetActionReply {
                report: self,
                messages,
            },
        )
    }
}
