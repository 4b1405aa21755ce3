//! Metrics in the OpenMetrics text format. Labels are bounded: never a path, a commit or a message.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use axum::http::StatusCode;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use strum::VariantArray;
use treekeeper_promotion::{Backlog, Facts, VerdictState};
use treekeeper_status::drift::Drift;
use treekeeper_status::hosts::HostState;
use treekeeper_status::{ClusterStatus, Kind, State};

use super::{Hooks, stage_metrics};
use crate::supervisor::samples::{Sampler, Samples, gauge};
use crate::supervisor::{DaemonMetrics, GitMetrics, Snapshot};

pub(super) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    route: &'static str,
    code: u16,
}

/// The counters of HTTP responses. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct ResponseCounters(Family<RequestLabels, Counter>);

impl ResponseCounters {
    /// Counts a request to a route of the table.
    pub(super) fn count(&self, route: &'static str, status: StatusCode) {
        let code = status.as_u16();
        self.0.get_or_create(&RequestLabels { route, code }).inc();
    }
}

/// The sources of all metrics.
pub(super) struct MetricSources<'a> {
    /// Each cluster's name, snapshot and measurements.
    pub(super) clusters: Vec<(&'a str, Snapshot, &'a DaemonMetrics)>,
    /// Whether the metrics of a cluster have its name as a label.
    pub(super) is_fleet: bool,
    /// The backlogs of the stages to report, by name.
    pub(super) stages: (&'a Facts, &'a BTreeMap<String, Backlog>),
    pub(super) git: &'a GitMetrics,
    pub(super) hooks: &'a Hooks,
    pub(super) requests: &'a ResponseCounters,
}

impl MetricSources<'_> {
    /// Returns the metrics as text.
    ///
    /// # Errors
    /// Never fails in practice, because it writes to a string.
    pub(super) fn text(&self) -> Result<String, fmt::Error> {
        let mut registry = Registry::with_prefix("treekeeper");
        self.git.register(&mut registry);
        let webhooks = self.hooks.counted.clone();
        registry.register("webhook", "Webhooks, by outcome", webhooks);
        registry.register(
            "http_requests",
            "Requests, by route and status",
            self.requests.0.clone(),
        );

        let mut samples = Samples::default();
        self.identity(&mut samples.of(None));
        for (name, snapshot, measures) in &self.clusters {
            let mut sampler = samples.of(self.is_fleet.then_some(("cluster", name)));
            status(&mut sampler, &snapshot.report);
            obstacles(&mut sampler, &snapshot.report);
            tree(&mut sampler, &snapshot.report);
            hosts(&mut sampler, &snapshot.report);
            reindexes(&mut sampler, &snapshot.report);
            activity(&mut sampler, snapshot);
            measures.sample(&mut sampler);
        }
        let (facts, backlogs) = self.stages;
        for (name, backlog) in backlogs {
            stage_metrics::sample(&mut samples, facts, name, backlog);
        }
        registry.register_collector(Box::new(samples));

        let mut text = String::new();
        encode(&mut text, &registry)?;
        Ok(text)
    }

    fn identity(&self, sampler: &mut Sampler) {
        let version = [("version", env!("CARGO_PKG_VERSION"))];
        sampler.add("build_info", "The version of treekeeper", &version, gauge(1));
        for (name, ..) in &self.clusters {
            sampler.add(
                "cluster_info",
                "The cluster's name",
                &[("cluster", name)],
                gauge(1),
            );
        }
    }
}

/// Adds the state, the sync status and the health.
fn status(sampler: &mut Sampler, status: &ClusterStatus) {
    let current = status.state();
    for &state in State::VARIANTS {
        let labels = [("treekeeper_state", state.into_str())];
        let help = "1 for the current state of the cluster";
        sampler.add("state", help, &labels, gauge(state == current));
    }

    let sync = status.sync();
    let reason = sync.reason.map_or("", |reason| reason.into_str());
    let labels = [("status", sync.status.into_str()), ("reason", reason)];
    let help = "1 for the current sync status of the cluster, with its reason";
    sampler.add("sync_status", help, &labels, gauge(1));

    let health = status.health();
    let reason = health.reason.map_or("", |reason| reason.into_str());
    let labels = [("status", health.status.into_str()), ("reason", reason)];
    let help = "1 for the current health of the cluster, with its reason";
    sampler.add("health_status", help, &labels, gauge(1));
}

/// Adds the holds, the blockers, and the verdict if the cluster is watched.
fn obstacles(sampler: &mut Sampler, status: &ClusterStatus) {
    sampler.gauge("stopped", "Whether ALL STOP is set", status.has(Kind::Stopped));

    let are_hosts_paused = status.has(Kind::HostsPaused) || status.has(Kind::BetweenBatches);
    let is_paused = are_hosts_paused || !status.known.pauses().is_empty();
    sampler.gauge(
        "paused",
        "Whether hosts, syncs or self-healing are paused",
        is_paused,
    );

    if status.is_blocked() {
        let help = "Reasons why the newest commit is blocked, by `treekeeper explain` code";
        for code in BTreeSet::from_iter(status.codes()) {
            sampler.add("blocked", help, &[("reason", code.as_str())], gauge(1));
        }
    }
    if let Some(verdict) = status.verdict() {
        let has_failed = verdict.state == VerdictState::Failed;
        sampler.gauge(
            "deployment_failed",
            "Whether the newest deployment failed",
            has_failed,
        );
    }
}

/// Adds the differences between the tree and git, as far as they are known.
fn tree(sampler: &mut Sampler, status: &ClusterStatus) {
    if let Drift::Known(counts) = status.drift() {
        let help = "Znodes that differ from the deployed commit";
        sampler.gauge("drift_znodes", help, counts.create + counts.set + counts.delete);
        let help = "ACLs that differ from the rules of the deployed commit";
        sampler.gauge("drift_acls", help, counts.acl);
    }
    if let Some(behind) = status.known.git.behind {
        let help = "Commits between the deployed commit and the newest commit";
        sampler.gauge("git_commits_behind", help, behind);
    }
    let help = "Znodes that drift again after every heal";
    sampler.gauge("contested_paths", help, status.known.daemon.contested.len());
}

/// Adds the owed reindexes, and the progress of each.
fn reindexes(sampler: &mut Sampler, status: &ClusterStatus) {
    let help = "Solr collections whose reindex is owed";
    sampler.gauge("reindexes_owed", help, status.reindexes().len());

    // Two Solr clusters below one root can have collections of the same name.
    let mut old = BTreeMap::<&str, u64>::new();
    for reindex in status.reindexes() {
        if let Some(count) = reindex.documents {
            *old.entry(&reindex.collection).or_default() += count.old;
        }
    }
    let help = "Documents that were indexed under another schema, by collection";
    for (name, old) in old {
        sampler.add("reindex_old_documents", help, &[("collection", name)], gauge(old));
    }

    let help = "Schema changes after which searches can miss old documents";
    sampler.gauge("reindexes_advised", help, status.advised_reindexes().len());
}

/// Adds the number of hosts in each state.
fn hosts(sampler: &mut Sampler, status: &ClusterStatus) {
    let help = "Hosts, by state";
    for state in ["failed", "unknown", "behind", "held", "converged"] {
        let hosts = status.hosts().iter().filter(|host| host_state(host) == state);
        sampler.add("hosts", help, &[("state", state)], gauge(hosts.count()));
    }
    let missing = status.missing().len();
    sampler.add("hosts", help, &[("state", "missing")], gauge(missing));
}

fn host_state(host: &treekeeper_status::reading::HostReport) -> &'static str {
    match host.state {
        HostState::Waiting | HostState::Deploying => HostState::Behind.into_str(),
        state => state.into_str(),
    }
}

/// Adds this replica's role, its connection and the outcomes of its reconciliations.
fn activity(sampler: &mut Sampler, snapshot: &Snapshot) {
    let help = "Whether this replica is the leader";
    sampler.gauge("leader", help, snapshot.report.is_leader());
    let help = "Time until the next scheduled task; 0 while a task runs";
    sampler.gauge("idle_seconds", help, snapshot.idle_time().as_secs());
    let is_connected = snapshot.outage.is_none() && snapshot.report.observed_at().is_some();
    let help = "Whether the last read of the cluster succeeded";
    sampler.gauge("zookeeper_connected", help, is_connected);

    let counters = snapshot.counters;
    for (outcome, count) in [
        ("succeeded", counters.succeeded),
        ("blocked", counters.blocked),
        ("failed", counters.failed),
    ] {
        let help = "Reconciliations, by outcome";
        sampler.add(
            "reconcile",
            help,
            &[("outcome", outcome)],
            ConstCounter::new(count),
        );
    }
    sampler.gauge(
        "reconcile_last_completed_timestamp_seconds",
        "Time of the last reconciliation that did not fail",
        counters.succeeded_at.unwrap_or(0),
    );
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderMap;
    use treekeeper_status::ReindexReport;

    use super::*;
    use crate::server::{Followed, HookSecrets};

    /// The files that operators import: every metric in them must be one of ours.
    const CONTRIB: [&str; 3] = [
        include_str!("../../../../contrib/prometheus/rules.yaml"),
        include_str!("../../../../contrib/prometheus/rules_test.yaml"),
        include_str!("../../../../contrib/grafana/treekeeper.json"),
    ];
    const PAGE: &str = include_str!("../../../../docs/reference/notifications.md");

    /// Returns the metrics of a daemon that has seen everything once.
    fn text(snapshot: &Snapshot) -> String {
        let hooks = Hooks::new(HookSecrets::default(), Followed::default());
        let requests = ResponseCounters::default();
        requests.count("/metrics", StatusCode::OK);
        hooks.judge(&HeaderMap::new(), b"", 0);
        let measures = DaemonMetrics::of_everything();
        let measured = MetricSources {
            clusters: vec![("production", snapshot.clone(), &measures)],
            is_fleet: false,
            stages: (
                &Facts::default(),
                &[("prod".to_owned(), Backlog::default())].into(),
            ),
            git: &measures.git,
            hooks: &hooks,
            requests: &requests,
        };
        measured.text().unwrap()
    }

    fn samples(text: &str) -> Vec<&str> {
        text.lines().filter(|line| !line.starts_with('#')).collect()
    }

    #[test]
    fn metrics_have_bounded_labels_and_end_with_eof() {
        let text = text(&Snapshot::default());
        assert!(text.ends_with("\n# EOF\n"), "{text}");
        // Samples of one metric are in no order.
        let times = ["_bucket", "_sum", "_git_last_success"];
        let is_a_time = |line: &&str| times.iter().any(|part| line.contains(part));
        let mut samples = samples(&text);
        samples.retain(|line| !is_a_time(line));
        // Every forge has the same series.
        samples.retain(|line| !line.contains("forge=") || line.contains("forge=\"other\""));
        samples.sort_unstable();
        insta::assert_snapshot!(samples.join("\n"), @r#"
        treekeeper_build_info{version="0.12.0"} 1
        treekeeper_cluster_info{cluster="production"} 1
        treekeeper_contested_paths 0
        treekeeper_convergence_age_seconds 0.0
        treekeeper_git_fetch_total{outcome="failed"} 0
        treekeeper_git_fetch_total{outcome="succeeded"} 1
        treekeeper_heals_total{outcome="applied"} 1
        treekeeper_heals_total{outcome="failed"} 0
        treekeeper_heals_total{outcome="refused"} 0
        treekeeper_health_status{status="unknown",reason="no-verdict"} 1
        treekeeper_hosts{state="behind"} 0
        treekeeper_hosts{state="converged"} 0
        treekeeper_hosts{state="failed"} 0
        treekeeper_hosts{state="held"} 0
        treekeeper_hosts{state="missing"} 0
        treekeeper_hosts{state="unknown"} 0
        treekeeper_http_requests_total{route="/metrics",code="200"} 1
        treekeeper_idle_seconds 0
        treekeeper_leader 1
        treekeeper_notifications_disabled{sink="team"} 0
        treekeeper_notifications_total{sink="team",outcome="delivered"} 1
        treekeeper_notifications_total{sink="team",outcome="disabled"} 0
        treekeeper_notifications_total{sink="team",outcome="refused"} 0
        treekeeper_notifications_total{sink="team",outcome="retried"} 0
        treekeeper_paused 0
        treekeeper_propagation_seconds_count{stage="applied"} 1
        treekeeper_propagation_seconds_count{stage="detected"} 1
        treekeeper_reconcile_duration_seconds_count 1
        treekeeper_reconcile_last_completed_timestamp_seconds 0
        treekeeper_reconcile_total{outcome="blocked"} 0
        treekeeper_reconcile_total{outcome="failed"} 0
        treekeeper_reconcile_total{outcome="succeeded"} 0
        treekeeper_reindexes_advised 0
        treekeeper_reindexes_owed 0
        treekeeper_stage_commits_waiting{stage="prod"} 0
        treekeeper_stage_oldest_waiting_seconds{stage="prod"} 0
        treekeeper_stage_stuck{stage="prod"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="failed"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="passed"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="rolled-back"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="unknown"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="watching"} 0
        treekeeper_state{treekeeper_state="blocked"} 0
        treekeeper_state{treekeeper_state="converging"} 0
        treekeeper_state{treekeeper_state="drifted"} 0
        treekeeper_state{treekeeper_state="failed"} 0
        treekeeper_state{treekeeper_state="ok"} 0
        treekeeper_state{treekeeper_state="paused"} 0
        treekeeper_state{treekeeper_state="pending"} 0
        treekeeper_state{treekeeper_state="pinned"} 0
        treekeeper_state{treekeeper_state="reindex"} 0
        treekeeper_state{treekeeper_state="stopped"} 0
        treekeeper_state{treekeeper_state="suspect"} 0
        treekeeper_state{treekeeper_state="ungated"} 0
        treekeeper_state{treekeeper_state="unknown"} 1
        treekeeper_state{treekeeper_state="unreachable"} 0
        treekeeper_state{treekeeper_state="waiting"} 0
        treekeeper_state{treekeeper_state="watching"} 0
        treekeeper_stopped 0
        treekeeper_sync_duration_seconds_count 2
        treekeeper_sync_status{status="unknown",reason="observing"} 1
        treekeeper_sync_total{kind="deploy",outcome="applied"} 1
        treekeeper_sync_total{kind="deploy",outcome="failed"} 0
        treekeeper_sync_total{kind="deploy",outcome="refused"} 0
        treekeeper_sync_total{kind="heal",outcome="applied"} 1
        treekeeper_sync_total{kind="heal",outcome="failed"} 0
        treekeeper_sync_total{kind="heal",outcome="refused"} 0
        treekeeper_webhook_total{forge="other",verdict="accepted"} 0
        treekeeper_webhook_total{forge="other",verdict="other_branch"} 0
        treekeeper_webhook_total{forge="other",verdict="other_repository"} 0
        treekeeper_webhook_total{forge="other",verdict="refused"} 1
        treekeeper_webhook_total{forge="other",verdict="repeated"} 0
        treekeeper_webhook_total{forge="other",verdict="throttled"} 0
        treekeeper_zookeeper_connected 0
        treekeeper_zookeeper_reconnects_total 0
        "#);
    }

    /// No test waits ten minutes for a daemon to stall, so this one ties the alert's own test to the real sample.
    #[test]
    fn stalled_daemon_has_the_sample_that_its_alert_is_tested_with() {
        let mut snapshot = Snapshot::blocked(vec![String::new()], |_| {});
        snapshot.report = snapshot.report.amended(|known| {
            known.git.poll = None;
            known.daemon.is_stalled = true;
        });

        let labels = r#"status="out-of-sync",reason="stalled"}"#;
        let text = text(&snapshot);
        assert!(
            text.contains(&format!("treekeeper_sync_status{{{labels} 1")),
            "{text}"
        );
        assert!(CONTRIB[1].contains(labels));
    }

    /// Returns every word of a text that could be a metric of ours.
    fn named(text: &str) -> BTreeSet<&str> {
        let words = text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
        words.filter(|word| word.starts_with("treekeeper_")).collect()
    }

    #[test]
    fn alerts_and_documentation_reference_only_existing_metrics() {
        let verdict = serde_json::json!({ "commit": "1".repeat(40), "state": "failed", "since": "2026-01-02T03:04:05Z" });
        let snapshot = Snapshot::blocked(vec![String::new()], |reading| {
            reading.verdict = serde_json::from_value(verdict).ok();
            reading.after_sync.reindexes.push(ReindexReport {
                collection: "products".to_owned(),
                fields: Vec::new(),
                commit: None,
                documents: Some(Default::default()),
                is_count_recent: true,
                obstacle: None,
                message: Default::default(),
            });
        });
        let text = text(&snapshot);
        let names = samples(&text)
            .into_iter()
            .filter_map(|line| line.split(['{', ' ']).next());
        let names: BTreeSet<&str> = names.collect();
        for contrib in CONTRIB {
            let unknown: Vec<_> = named(contrib).difference(&names).copied().collect();
            assert!(unknown.is_empty(), "there are no such metrics: {unknown:?}");
        }
        let family = |name: &&'_ str| {
            let parts = ["_bucket", "_sum", "_count"];
            let found = parts.iter().find_map(|part| name.strip_suffix(part));
            found.map_or_else(|| (*name).to_owned(), str::to_owned)
        };
        let families: BTreeSet<String> = names.iter().map(family).collect();
        let on_page = named(PAGE).into_iter().map(str::to_owned).collect();
        assert_eq!(
            families, on_page,
            "docs/reference/notifications.md lists every metric"
        );
    }
}
