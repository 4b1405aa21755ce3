//! The outcome of a submitted form in each cluster, at the top of the overview or of the pipeline.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Deserialize;
use treekeeper_model::{CommandLine, Phrase, phrase};
use treekeeper_report::Line;
use treekeeper_report::audit::AuditEntry;
use treekeeper_report::conclusion::ActionState;
use treekeeper_sync::action::ActionKind;

use crate::server::RequestContext;
use crate::server::pages::activity::Row;
use crate::server::pages::{BAD, GOOD, PLAIN, WAIT, sentences};
use crate::supervisor::Cluster;

/// How long a page waits for an audit log: it must also work without ZooKeeper.
const READ_MAX: Duration = Duration::from_secs(1);
/// The word for an action that has not ended.
pub(in crate::server::pages) const RUNNING: &str = "running";

/// The query parameters that name a submission.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Submitted {
    order: String,
    /// Whether the form had been submitted before.
    repeated: bool,
}

impl Submitted {
    /// Returns a row for each cluster that the action has concerned, and rows for their warnings and hints.
    pub(in crate::server::pages) async fn rows(&self, context: &RequestContext) -> Vec<Row> {
        // An outcome can quote both sides of a conflict.
        if self.order.is_empty() || context.shows_only_status() {
            return Vec::new();
        }
        let entries = entries(context.clusters(), &self.order).await;
        let Some((_, first)) = entries.first() else {
            return Vec::new();
        };

        let remark = |tone, word, text| Row {
            at: first.at.clone(),
            tone,
            word,
            text,
            by: String::new(),
        };
        let mut rows = Vec::from_iter(entries.iter().map(|(name, entry)| row(context, name, entry)));
        if self.repeated {
            rows.push(remark(
                WAIT,
                "note",
                "This form was already submitted, so nothing was repeated.".into(),
            ));
        }
        let warnings = entries.iter().map(|(name, entry)| (&name[..], warnings(entry)));
        rows.extend(
            sentences::by_cluster(warnings)
                .into_iter()
                .map(|text| remark(WAIT, "warning", text)),
        );

        // The hints of a failure are about the daemon's own retries, and the pipeline has the steps of several clusters.
        if context.is_chosen && matches!(first.state, ActionState::Succeeded | ActionState::Refused) {
            for line in first.lines() {
                if let Line::Hint(text) = line {
                    rows.push(remark(PLAIN, "hint", text));
                }
            }
        }
        rows
    }
}

/// Returns the entry of an action in each cluster that has one. Another replica's action is in the audit logs.
pub(super) async fn entries(clusters: &[Arc<Cluster>], id: &str) -> Vec<(String, AuditEntry)> {
    let is_own = clusters.iter().any(|cluster| cluster.handle.action(id).is_some());
    let read = async |cluster: &Cluster| {
        let remembered = cluster.handle.action(id);
        let is_left_out = is_own && remembered.is_none();
        if is_left_out || cluster.handle.published().borrow().outage.is_some() {
            return Some((cluster.name.clone(), remembered?));
        }
        let stored = tokio::time::timeout(READ_MAX, cluster.action(id)).await;
        Some((
            cluster.name.clone(),
            stored.ok().and_then(Result::ok).or(remembered)?,
        ))
    };
    let mut reads = Vec::new();
    for cluster in clusters {
        reads.push(read(cluster));
    }
    join_all(reads).await.into_iter().flatten().collect()
}

fn row(context: &RequestContext, name: &str, entry: &AuditEntry) -> Row {
    let (tone, word) = match entry.state {
        ActionState::Succeeded => (GOOD, "done"),
        ActionState::Pending => (WAIT, RUNNING),
        ActionState::Refused => (BAD, "refused"),
        ActionState::Failed => (BAD, "not done"),
        ActionState::Unknown => (BAD, "unknown"),
    };
    let cluster = if context.is_chosen {
        String::new()
    } else {
        format!("{name}: ")
    };
    let mut text = phrase!("{}{}", cluster, entry.sentence()).with_full_stop();
    if let Some(number) = entry.backup {
        text = phrase!("{} The overwritten data is in backup {}.", text, number);
    }

    if entry.action == ActionKind::Stop.name() && tone == BAD {
        let facts = context.fleet.facts();
        text = text.words(if entry.state == ActionState::Unknown {
            " The cluster may not be stopped."
        } else {
            " The cluster is not stopped."
        });
        text = text.words(
            match facts.member(name).and_then(|member| facts.stop_due(member)) {
                Some(_) => {
                    " Other clusters store the stop, which takes effect when the cluster is reachable."
                }
                None => " Stop it again when ZooKeeper is reachable.",
            },
        );
    }
    if entry.action == ActionKind::Resume.name() && tone == BAD && !context.is_chosen {
        let facts = context.fleet.facts();
        text = text.words(
            match facts.member(name).and_then(|member| facts.stop_due(member)) {
                Some(_) => " Other clusters still store a stop for it.",
                None => " No other cluster stores a stop for it any more.",
            },
        );
    }
    if entry.state == ActionState::Unknown {
        let status = CommandLine::new("status").with_all(
            (!context.is_chosen)
                .then_some(["--cluster", name])
                .into_iter()
                .flatten(),
        );
        text = text
            .words(" To find out, reload this page, or run ")
            .command(status)
            .words(".");
    }
    Row {
        at: entry.at.clone(),
        tone,
        word,
        text,
        by: format!("{}, action {}", entry.by, entry.id),
    }
}

/// Returns an action's warnings, and its errors after the first.
fn warnings(entry: &AuditEntry) -> Vec<Phrase> {
    let warning = |line| match line {
        Line::Warning(text) => Some(text),
        Line::Problem { text, .. } if *text != *entry.result => Some(text),
        _ => None,
    };
    entry.lines().into_iter().filter_map(warning).collect()
}
