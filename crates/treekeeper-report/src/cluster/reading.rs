//! The rows that show one read of a cluster.

use jiff::Timestamp;
use treekeeper_model::cluster::{ClusterReading, ClusterState, Host, LockStyle, Phase};
use treekeeper_model::lock_queue::Queue;
use treekeeper_model::{ClusterVersion, Phrase, phrase, printable};
use treekeeper_status::drift::Drift;
use treekeeper_status::hosts::is_behind;
use treekeeper_status::reading::ReadingWithDrift;

use crate::hosts::{RolloutReport, skipped_canaries, skipped_text};
use crate::lock::CandidateReport;

/// The most rows for hosts, and for denied znodes.
const ROWS_MAX: usize = 10;

/// The rows of a status that are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rows {
    /// Those that repeat no other row, and say more than that nothing is the matter.
    Notable,
    All,
}

/// A row of a status: its label, which is empty if it continues another row, and its text.
pub(crate) type Row = (&'static str, Phrase);

/// Returns the report's rows in a status, with the rows of the `deployed` commit and the `branch`. The hosts' rows
/// leave out `quoted_error`.
pub(crate) fn reading_rows(
    reading: &ReadingWithDrift,
    deployed: Option<Row>,
    branch: Option<Row>,
    quoted_error: Option<&str>,
    rows: Rows,
    now: Timestamp,
) -> Vec<Row> {
    let cluster = &reading.observation.cluster;
    let mut lines = Vec::new();
    if let Ok(version) = cluster.version()
        && cluster.hosts_node.is_some()
        && (rows == Rows::All || reading.names_another_version())
    {
        lines.push(("version", version.in_words().into()));
    }
    if let Some(state) = cluster.state.state() {
        lines.extend(deployed);
        lines.extend(state_lines(cluster, state));
    }

    let is_roots_gone = cluster.state.state().is_some() && !cluster.state.is_whole();
    for (is_gone, name) in [
        (cluster.is_state_gone, "state"),
        (is_roots_gone, "roots"),
        (cluster.is_history_gone, "history"),
    ] {
        if is_gone {
            lines.push((
                "record",
                phrase!("/treekeeper/{} is missing; the next sync recreates it", name),
            ));
        }
    }

    let has_no_drift = matches!(reading.drift, Drift::Known(..)) && !reading.drift.is_found();
    if cluster.deployed().is_some() && rows == Rows::All && has_no_drift {
        lines.push(("drift", reading.drift.reported()));
    }

    lines.extend(branch);

    let denied = reading.denied();
    let is_denied = |queue: &Queue| denied.iter().any(|path| path == queue.directory());
    match reading.observation.contenders.first() {
        None if Queue::of(LockStyle::Both).iter().any(is_denied) => lines.push(("lock", "unknown".into())),
        None if rows == Rows::All => lines.push(("lock", "free".into())),
        None => {}
        Some(holder) => lines.push(("lock", CandidateReport::of(holder).line().into())),
    }

    let rollout = RolloutReport::of(cluster);
    lines.extend(rollout.map(|rollout| ("rollout", rollout.text(now).into())));
    lines.extend(skipped_text(&skipped_canaries(cluster)).map(|text| ("rollout", text.into())));
    if rows == Rows::All || reading.has_notable_hosts() {
        lines.extend(host_lines(reading, quoted_error));
    }

    let listed = denied.iter().take(ROWS_MAX).map(|path| plain(path));
    lines.extend(listed.map(|path| ("denied", phrase!("no permission to read {}", path))));
    let more = denied.len().saturating_sub(ROWS_MAX);
    if more > 0 {
        lines.push((
            "denied",
            phrase!("and {} more; `--json` shows the full list", more),
        ));
    }
    lines
}

/// Returns a line for each host. With many hosts, returns lines for the first that need attention, and a summary.
fn host_lines(reading: &ReadingWithDrift, quoted_error: Option<&str>) -> Vec<Row> {
    let cluster = &reading.observation.cluster;
    let mut hosts: Vec<&Host> = cluster.hosts.iter().collect();
    let missing = reading.missing.iter();
    let missing = missing.map(|host| ("host", phrase!("{}  {}", host.name, host.absence)));
    let all = reading.convergence().total;
    let offline = all.saturating_sub(hosts.len());
    if all <= ROWS_MAX {
        return hosts
            .iter()
            .map(|host| host_line(host, cluster, quoted_error))
            .chain(missing)
            .collect();
    }

    let has_failed = |host: &Host| host.error.is_some() || host.repair_error.is_some();
    hosts.retain(|host| has_failed(host) || host.version.fault().is_some() || is_behind(host, cluster));
    let (failed, behind): (Vec<&Host>, Vec<&Host>) = hosts.iter().partition(|host| has_failed(host));
    let unread = behind
        .iter()
        .filter(|host| host.version.fault().is_some())
        .count();
    let unknown = (unread > 0).then(|| format!(", {unread} unknown"));
    let summary = (
        "hosts",
        phrase!(
            "{} total: {} failed, {} behind, {} missing{}; `hosts` shows the full list",
            all,
            failed.len(),
            behind.len() - unread,
            offline,
            unknown.unwrap_or_default()
        ),
    );

    let line = |host: &&Host| host_line(host, cluster, quoted_error);
    let troubled = failed
        .iter()
        .map(line)
        .chain(missing)
        .chain(behind.iter().map(line));
    troubled.take(ROWS_MAX).chain([summary]).collect()
}

fn plain(text: &str) -> String {
    printable(text).into_owned()
}

/// Returns the lines about the state that follow the deployed commit.
fn state_lines(cluster: &ClusterReading, state: &ClusterState) -> Vec<Row> {
    let mut lines = Vec::new();
    let is_clean = state.phase == Phase::Clean;
    let named = cluster.version().ok().and_then(|version| version.revision());
    let is_held = matches!(
        cluster.version(),
        Ok(ClusterVersion::Stop | ClusterVersion::Paused)
    );
    if named != state.commit && is_clean && !is_held {
        lines.push(("", "the cluster version was later changed manually".into()));
    }
    if let Some(note) = &state.stop
        && cluster.stop_note().is_none()
    {
        lines.push((
            "note",
            phrase!(
                "an earlier stop, {}; the cluster version was set afterward",
                note.reported()
            ),
        ));
    }

    // A commit with the same tree as the deployed one is only recorded as seen, and `/hosts` keeps its
    // version.
    let seen = state.seen.as_ref();
    if let Some(seen) = seen.filter(|seen| Some(*seen) != state.commit.as_ref()) {
        lines.push(("seen", phrase!("{}, which has the same tree", seen)));
    }

    if !state.orphans.is_empty() {
        let roots = state.orphans.iter().map(|root| format!("/{}", plain(root)));
        let roots: Vec<String> = roots.collect();
        lines.push(("orphans", roots.join(" ").into()));
    }
    lines
}

fn host_line(host: &Host, cluster: &ClusterReading, quoted_error: Option<&str>) -> Row {
    let absent = if host.version.fault().is_some() {
        "unknown"
    } else {
        "no version"
    };
    let version = host
        .known_version()
        .map_or(absent.to_owned(), ClusterVersion::short);
    let behind = if host.is_holding() {
        "  holding"
    } else if is_behind(host, cluster) && host.version.fault().is_none() {
        "  behind"
    } else {
        ""
    };
    let error = match host.truncated_error() {
        Some(_) if host.error.as_deref() == quoted_error => "  error".into(),
        Some(error) => phrase!("  error: {}", Phrase::quotation(&error)),
        None => Phrase::default(),
    };
    let repair = host.truncated_repair_error();
    let repair = repair.map_or_else(Phrase::default, |why| {
        phrase!("  cannot repair its files: {}", Phrase::quotation(&why))
    });
    let entry = cluster
        .host_records
        .as_ref()
        .and_then(|records| records.entry(&host.name));
    let drained = if entry.is_some_and(|entry| entry.drained.is_some()) {
        "  drained"
    } else {
        ""
    };
    (
        "host",
        phrase!(
            "{}  {}{}{}{}{}",
            host.name,
            version,
            behind,
            drained,
            error,
            repair
        ),
    )
}

#[cfg(test)]
mod tests;
