//! The outcome of a submitted form in each cluster, at the top of the overview or of the pipeline.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Deserialize;
use treekeeper_model::{CommandLine, NAMED_BRIEF_MAX, NAMED_MAX, Phrase, counted, listed, phrase};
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
        if entries.len() > 1 {
            // The failures come first. Of many successes, only those that have more to say are listed.
            let mut places = entries.iter();
            rows.retain(|row| {
                places.next().is_some_and(|(_, entry)| entry.backup.is_some())
                    || row.tone != GOOD
                    || entries.len() <= NAMED_BRIEF_MAX
            });
            rows.sort_by_key(|row| [BAD, WAIT, GOOD].iter().position(|tone| *tone == row.tone));
            let tone = rows.first().map_or(GOOD, |worst| worst.tone);
            rows.insert(0, remark(tone, "result", summary(context, &entries)));
        }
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

        let notes = entries.iter().map(|(name, entry)| (&name[..], notes(entry)));
        rows.extend(
            sentences::by_cluster(notes)
                .into_iter()
                .map(|text| remark(WAIT, "note", text)),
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

/// Returns in how many clusters an action is done, and names the others.
fn summary(context: &RequestContext, entries: &[(String, AuditEntry)]) -> Phrase {
    let mut groups = BTreeMap::<&str, Vec<&str>>::new();
    for (name, entry) in entries {
        let words = match entry.state {
            ActionState::Succeeded => continue,
            _ if is_stop_stored(context, entry) => "the stop is stored for",
            ActionState::Pending => "running in",
            ActionState::Unknown => "unknown in",
            ActionState::Refused | ActionState::Failed => "not done in",
        };
        groups.entry(words).or_default().push(name);
    }

    let done = entries.len() - groups.values().map(Vec::len).sum::<usize>();
    let mut text = phrase!("Done in {} of {}", done, counted(entries.len(), "cluster"));
    for (words, names) in groups {
        text = phrase!("{}; {} {}", text, words, listed(&names, NAMED_MAX));
    }
    text.words(".")
}

/// Returns whether a stop has not reached its cluster, and was stored for it. That stays true once it is applied.
fn is_stop_stored(context: &RequestContext, entry: &AuditEntry) -> bool {
    entry.action == ActionKind::Stop.name()
        && entry.state != ActionState::Succeeded
        && context.fleet.promoter.facts().has_stored_stop(&entry.id)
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
    let mut text = phrase!("{}{}", cluster, entry.result)
        .printable()
        .with_full_stop();
    if let Some(number) = entry.backup {
        text = phrase!("{} The overwritten data is in backup {}.", text, number);
    }

    if is_stop_stored(context, entry) {
        text = text.words(" The stop was stored in other clusters, and applies once this one is reachable.");
    } else if entry.action == ActionKind::Stop.name() && tone == BAD {
        text = text.words(if entry.state == ActionState::Unknown {
            " The cluster may not be stopped."
        } else {
            " The cluster is not stopped."
        });
        text = text.words(" Stop it again when ZooKeeper is reachable.");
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

/// Returns the notes of an action that name a command, such as that about the top-level znodes that stay.
fn notes(entry: &AuditEntry) -> Vec<Phrase> {
    let note = |line| match line {
        Line::Note(text) if *text != *entry.result => Some(text),
        _ => None,
    };
    entry.lines().into_iter().filter_map(note).collect()
}
