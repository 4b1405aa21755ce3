//! Metrics in the OpenMetrics text format. Labels are bounded: never a path, a commit or a message.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::AtomicU64;

use axum::http::StatusCode;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use strum::VariantArray;
use treekeeper_core::promotion::{Backlog, Facts, Verdict, VerdictState};
use treekeeper_core::status::drift::Drift;
use treekeeper_core::status::hosts::HostState;
use treekeeper_core::status::{ClusterStatus, Kind, Summary};

use super::{Hooks, stage_metrics};
use crate::supervisor::{DaemonMetrics, GitMetrics, Snapshot};

pub(super) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StateLabel {
    treekeeper_state: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StatusLabels {
    status: &'static str,
    reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabel {
    outcome: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct HostLabel {
    state: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReasonLabel {
    reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct VersionLabel {
    version: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ClusterLabel {
    cluster: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    route: &'static str,
    code: u16,
}

/// The counters of HTTP responses. Clones share them.
#[derive(Clone, Default)]
pub struct ResponseCounters(Family<RequestLabels, Counter>);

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
        self.identity(&mut registry);
        self.git.register(&mut registry);
        let webhooks = self.hooks.counted.clone();
        registry.register("webhook", "Webhooks, by outcome", webhooks);
        registry.register(
            "http_requests",
            "Requests, by route and status",
            self.requests.0.clone(),
        );
        let mut texts = vec![encoded(&registry)?];

        // Each cluster and stage has a registry of its own, which adds its label to every metric.
        for (name, snapshot, measures) in &self.clusters {
            let label = self
                .is_fleet
                .then(|| ("cluster".into(), (*name).to_owned().into()));
            let mut registry = Registry::with_prefix_and_labels("treekeeper", label.into_iter());
            condition(&mut registry, snapshot);
            parts(&mut registry, &snapshot.report);
            hosts(&mut registry, &snapshot.report);
            reconciliations(&mut registry, snapshot);
            measures.register(&mut registry);
            texts.push(encoded(&registry)?);
        }

        // `stages` pairs the state of the fleet with each stage's backlog of waiting commits.
        for (name, backlog) in self.stages.1 {
            texts.push(encoded(&stage_metrics::of(self.stages.0, name, backlog))?);
        }
        // OpenMetrics allows each metric family only once, so the texts cannot simply be concatenated.
        Ok(merged(&texts))
    }

    fn identity(&self, registry: &mut Registry) {
        let build = Family::<VersionLabel, Gauge>::default();
        let version = env!("CARGO_PKG_VERSION");
        build.get_or_create(&VersionLabel { version }).set(1);
        registry.register("build_info", "The version of treekeeper", build);
        let info = Family::<ClusterLabel, Gauge>::default();
        for (name, ..) in &self.clusters {
            info.get_or_create(&ClusterLabel {
                cluster: (*name).to_owned(),
            })
            .set(1);
        }
        registry.register("cluster_info", "The cluster's name", info);
    }
}

fn encoded(registry: &Registry) -> Result<String, fmt::Error> {
    let mut text = String::new();
    encode(&mut text, registry)?;
    Ok(text)
}

/// Joins the texts of several registries: OpenMetrics allows each family only once.
fn merged(texts: &[String]) -> String {
    let mut families: BTreeMap<&str, String> = BTreeMap::new();
    for family in texts
        .iter()
        .flat_map(|text| text.trim_end_matches("# EOF\n").split("# HELP ").skip(1))
    {
        let head = family.split_inclusive('\n').take(2).map(str::len).sum();
        let (head, samples) = family.split_at(head);
        families.entry(head).or_default().push_str(samples);
    }
    let families = families
        .iter()
        .map(|(head, samples)| format!("# HELP {head}{samples}"));
    families.collect::<String>() + "# EOF\n"
}

fn gauge(registry: &mut Registry, name: &str, help: &str, value: impl TryInto<i64>) {
    let gauge: Gauge = Gauge::default();
    gauge.set(value.try_into().unwrap_or(i64::MAX));
    registry.register(name, help, gauge);
}

/// Adds the metrics of the cluster's state.
fn condition(registry: &mut Registry, snapshot: &Snapshot) {
    let report = &snapshot.report;
    let states = Family::<StateLabel, Gauge>::default();
    for &state in Summary::VARIANTS {
        let label = StateLabel {
            treekeeper_state: state.into_str(),
        };
        states
            .get_or_create(&label)
            .set(i64::from(report.summary() == state));
    }
    registry.register("state", "1 for the current state of the cluster", states);

    gauge(
        registry,
        "leader",
        "Whether this replica is the leader",
        i64::from(report.is_leader()),
    );
    gauge(
        registry,
        "stopped",
        "Whether ALL STOP is set",
        i64::from(report.has(Kind::Stopped)),
    );
    gauge(
        registry,
        "idle_seconds",
        "Time until the next scheduled task; 0 while a task runs",
        snapshot.idle_time().as_secs(),
    );
    let is_paused = report.summary() == Summary::Paused || !report.known.pauses().is_empty();
    gauge(
        registry,
        "paused",
        "Whether hosts, syncs or self-healing are paused",
        i64::from(is_paused),
    );

    let blocked = Family::<ReasonLabel, Gauge>::default();
    if report.summary() == Summary::Blocked {
        for code in report.codes() {
            let reason = code.as_str();
            blocked.get_or_create(&ReasonLabel { reason }).set(1);
        }
    }
    registry.register(
        "blocked",
        "Reasons why the newest commit is blocked, by `treekeeper explain` code",
        blocked,
    );

    drift(registry, report.drift());
    verdict(registry, report.verdict());
    if let Some(behind) = report.known.behind {
        gauge(
            registry,
            "git_commits_behind",
            "Commits between the deployed commit and the newest commit",
            behind,
        );
    }
    gauge(
        registry,
        "contested_paths",
        "Znodes that drift again after every heal",
        report.known.contested.len(),
    );

    let connected = snapshot.outage.is_none() && report.observed_at().is_some();
    gauge(
        registry,
        "zookeeper_connected",
        "Whether the last read of the cluster succeeded",
        i64::from(connected),
    );
}

/// Adds the sync status and the health.
fn parts(registry: &mut Registry, status: &ClusterStatus) {
    let sync = status.sync();
    let health = status.health();
    let sync = (
        "sync_status",
        "sync status",
        sync.status.into_str(),
        sync.reason.map(|it| it.into_str()),
    );
    let health = (
        "health_status",
        "health",
        health.status.into_str(),
        health.reason.map(|it| it.into_str()),
    );

    for (name, what, status, reason) in [sync, health] {
        let current = Family::<StatusLabels, Gauge>::default();
        current
            .get_or_create(&StatusLabels {
                status,
                reason: reason.unwrap_or_default(),
            })
            .set(1);
        registry.register(
            name,
            format!("1 for the current {what} of the cluster, with its reason"),
            current,
        );
    }
}

/// Adds whether the newest deployment has failed, if the cluster is watched.
fn verdict(registry: &mut Registry, verdict: Option<&Verdict>) {
    if let Some(verdict) = verdict {
        let help = "Whether the newest deployment failed";
        let has_failed = verdict.state == VerdictState::Failed;
        gauge(registry, "deployment_failed", help, i64::from(has_failed));
    }
}

/// Adds the drift metrics, if the drift is known.
fn drift(registry: &mut Registry, drift: &Drift) {
    if let Drift::Known(counts) = drift {
        gauge(
            registry,
            "drift_znodes",
            "Znodes that differ from the deployed commit",
            counts.create + counts.set + counts.delete,
        );
        gauge(
            registry,
            "drift_acls",
            "ACLs that differ from the rules of the deployed commit",
            counts.acl,
        );
    }
}

/// Adds the number of hosts in each state.
fn hosts(registry: &mut Registry, report: &ClusterStatus) {
    let hosts = Family::<HostLabel, Gauge>::default();
    for state in ["failed", "unknown", "behind", "held", "converged"] {
        let is_so = |host: &&_| state == host_state(host);
        let count = report.hosts().iter().filter(is_so).count();
        let gauge = hosts.get_or_create(&HostLabel { state });
        gauge.set(i64::try_from(count).unwrap_or(i64::MAX));
    }
    let missing = i64::try_from(report.missing().len()).unwrap_or(i64::MAX);
    hosts.get_or_create(&HostLabel { state: "missing" }).set(missing);
    registry.register("hosts", "Hosts, by state", hosts);
}

fn host_state(host: &treekeeper_core::status::reading::HostReport) -> &'static str {
    match host.state {
        HostState::Waiting | HostState::Deploying => HostState::Behind.into_str(),
        state => state.into_str(),
    }
}

/// Adds the outcomes of reconciliations.
fn reconciliations(registry: &mut Registry, snapshot: &Snapshot) {
    let counters = snapshot.counters;
    let reconciliations = Family::<OutcomeLabel, Counter<u64, AtomicU64>>::default();
    for (outcome, count) in [
        ("succeeded", counters.succeeded),
        ("blocked", counters.blocked),
        ("failed", counters.failed),
    ] {
        reconciliations
            .get_or_create(&OutcomeLabel { outcome })
            .inc_by(count);
    }
    registry.register("reconcile", "Reconciliations, by outcome", reconciliations);
    gauge(
        registry,
        "reconcile_last_completed_timestamp_seconds",
        "Time of the last reconciliation that did not fail",
        counters.succeeded_at.unwrap_or(0),
    );
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use axum::http::HeaderMap;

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
        treekeeper_build_info{version="0.11.0"} 1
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
        treekeeper_stage_commits_waiting{stage="prod"} 0
        treekeeper_stage_oldest_waiting_seconds{stage="prod"} 0
        treekeeper_stage_stuck{stage="prod"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="failed"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="passed"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="rolled-back"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="unknown"} 0
        treekeeper_stage_verdicts{stage="prod",verdict="watching"} 0
        treekeeper_state{treekeeper_state="applying"} 0
        treekeeper_state{treekeeper_state="blocked"} 0
        treekeeper_state{treekeeper_state="converging"} 0
        treekeeper_state{treekeeper_state="drifted"} 0
        treekeeper_state{treekeeper_state="in-sync"} 0
        treekeeper_state{treekeeper_state="observing"} 1
        treekeeper_state{treekeeper_state="paused"} 0
        treekeeper_state{treekeeper_state="pending"} 0
        treekeeper_state{treekeeper_state="stalled"} 0
        treekeeper_state{treekeeper_state="standby"} 0
        treekeeper_state{treekeeper_state="stopped"} 0
        treekeeper_state{treekeeper_state="unhealthy"} 0
        treekeeper_state{treekeeper_state="unknown"} 0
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

    /// Returns every word of a text that could be a metric of ours.
    fn named(text: &str) -> BTreeSet<&str> {
        let words = text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
        words.filter(|word| word.starts_with("treekeeper_")).collect()
    }

    #[test]
    fn alerts_and_documentation_reference_only_existing_metrics() {
        let verdict = serde_json::json!({ "commit": "1".repeat(40), "state": "failed", "since": "2026-01-02T03:04:05Z" });
        let snapshot = Snapshot::blocked(vec![String::new()], |reading| {
            reading.verdict = serde_json::from_value(verdict).ok()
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
