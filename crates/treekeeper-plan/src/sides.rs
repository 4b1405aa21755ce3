//! Text output of both sides of a conflict, masked like a plan.

use std::sync::Arc;

use treekeeper_model::{LiveTree, SharedBytes, printable};

use super::display::change_lines;
use super::{Change, DisplayOptions, Plan, Secrets, overwritten};

/// A refusal is also a log entry and a notification, so it stays short; `plan` shows everything.
const ZNODES_MAX: usize = 10;
const LINES_MAX: usize = 20;

/// Returns the lines that compare ZooKeeper with git at each refused conflict; safe to print.
pub fn both_sides(plan: &Arc<Plan>, live: &LiveTree, secrets: Secrets<'_>) -> Vec<String> {
    // A conflict is a znode that both the commit and another client have changed.
    let changes = plan.changes.iter();
    let mut refused: Vec<&Change> = changes
        .filter(|it| plan.refused_conflicts.contains(it.path()))
        .collect();
    refused.sort_by_key(|change| change.path());

    // A plan of only these changes lets the usual display format them and mask their secrets.
    // `with_live_data` makes deletions show their data, and `concealed` empties the secret znodes.
    let shown = Arc::new(Plan {
        changes: refused
            .iter()
            .take(ZNODES_MAX)
            .map(|it| with_live_data(it, live))
            .collect(),
        neighbors: plan.neighbors.clone(),
        secret: plan.secret.clone(),
        ..Plan::default()
    })
    .concealed();
    let options = DisplayOptions {
        secrets,
        ..DisplayOptions::default()
    };

    let mut lines = Vec::new();
    for (place, change) in refused.iter().take(ZNODES_MAX).enumerate() {
        let legend = match change {
            Change::Create { .. } => "deleted in ZooKeeper; git has",
            Change::Set { .. } => "from ZooKeeper (-) to git (+)",
            Change::Delete { .. } => "deleted in git; ZooKeeper has",
        };
        lines.push(format!("{}, {legend}:", printable(change.path().as_str())));
        // The first line is the path.
        let mut body = change_lines(&shown, place, &options).into_iter().skip(1);
        lines.extend(body.by_ref().take(LINES_MAX).map(|(_, line)| line));
        if body.next().is_some() {
            lines.push("    ... the plan shows the rest".to_owned());
        }
    }

    if let more @ 1.. = refused.len().saturating_sub(ZNODES_MAX) {
        lines.push(format!("and {more} more, which the plan shows"));
    }
    lines
}

/// Returns a deletion as a change to empty data, because a plan does not show the data that it deletes.
fn with_live_data(change: &Change, live: &LiveTree) -> Change {
    match change {
        Change::Delete { path, version, czxid } => Change::Set {
            path: path.clone(),
            data: SharedBytes::default(),
            old: overwritten(change, live).cloned().unwrap_or_default(),
            version: *version,
            czxid: *czxid,
        },
        Change::Create { .. } | Change::Set { .. } => change.clone(),
    }
}
