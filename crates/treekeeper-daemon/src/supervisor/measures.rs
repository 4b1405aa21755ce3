//! The daemon's metrics: counts and durations of its work.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use treekeeper_app::service::ClusterService;
use treekeeper_controller::Service;
use treekeeper_model::Revision;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_sync::operation::{Outcome, Receipt, Timestamp};

use super::samples::{Sampler, gauge};

/// Histogram buckets, from a check of an unchanged commit to a tree of a million znodes.
const WORK_SECONDS: [f64; 12] = [
    0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0,
];
/// Histogram buckets, from a push to a manual deploy of one host after the other.
const PROPAGATION_SECONDS: [f64; 14] = [
    0.1, 0.3, 1.0, 3.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, 3600.0, 14400.0, 86400.0,
];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabel {
    outcome: &'static str,
}

/// The metrics since the daemon started. Clones share them.
#[derive(Clone)]
pub(crate) struct DaemonMetrics {
    poll_seconds: Histogram,
    sync_seconds: Histogram,
    /// The fetches of the daemon's own syncs.
    pub git: GitMetrics,
    reconnects: Counter,
    series: Arc<Mutex<Series>>,
    times: Arc<Mutex<Times>>,
}

/// The metrics that have labels, by the values of those labels.
#[derive(Default)]
struct Series {
    /// By kind and outcome.
    syncs: BTreeMap<(&'static str, &'static str), Counter>,
    /// By milestone.
    propagation: BTreeMap<&'static str, Histogram>,
    /// By recipient and outcome.
    notifications: BTreeMap<(String, &'static str), Counter>,
    /// Whether each recipient is disabled.
    disabled_sinks: BTreeMap<String, bool>,
}

/// The start times from which propagation delays are measured.
#[derive(Default)]
struct Times {
    has_connected: bool,
    /// The time of the first webhook since the last check of the branch.
    webhook_at: Option<Instant>,
    /// The last commit that git reported as the newest, and when.
    found: Option<(Revision, Instant)>,
    /// The newest commit, and when the daemon learned of it, until it is deployed.
    coming: Option<(Revision, Instant)>,
    /// When the daemon learned of the deployed commit, until all hosts have it.
    converging: Option<Instant>,
    behind_since: Option<Instant>,
}

impl DaemonMetrics {
    /// Returns metrics whose counters exist at 0, since `increase()` misses the first event of a new series.
    pub(super) fn new() -> DaemonMetrics {
        let mut series = Series::default();
        for kind in ["deploy", "heal"] {
            for outcome in ["applied", "refused", "failed"] {
                series.syncs.insert((kind, outcome), Counter::default());
            }
        }
        DaemonMetrics {
            poll_seconds: Histogram::new(WORK_SECONDS),
            sync_seconds: Histogram::new(WORK_SECONDS),
            git: GitMetrics::default(),
            reconnects: Counter::default(),
            series: Arc::new(Mutex::new(series)),
            times: Arc::default(),
        }
    }

    fn series(&self) -> MutexGuard<'_, Series> {
        self.series.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn times(&self) -> MutexGuard<'_, Times> {
        // No thread panics while holding the lock.
        self.times.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records an opened session.
    pub(super) fn connected(&self) {
        if std::mem::replace(&mut self.times().has_connected, true) {
            self.reconnects.inc();
        }
    }

    /// Records a webhook.
    pub(super) fn webhook_received(&self) {
        self.times().webhook_at.get_or_insert_with(Instant::now);
    }

    /// Records that git reports this commit as the newest.
    pub(super) fn found(&self, revision: &Revision) {
        self.times().found = Some((revision.clone(), Instant::now()));
    }

    /// Records a check of the newest commit that started at `began`.
    pub(super) fn polled(&self, receipt: &Receipt, began: Instant) {
        self.poll_seconds.observe(began.elapsed().as_secs_f64());
        if let Some(outcome) = outcome(receipt) {
            self.series().syncs.entry(("deploy", outcome)).or_default().inc();
        }
        self.asked_git(receipt);

        // Propagation is measured from the webhook, or else from the start of the poll that found the commit.
        let mut times = self.times();
        let triggered_at = times.webhook_at.take().unwrap_or(began);
        // `coming` is the commit that awaits deployment, so repeated polls count its detection only once.
        if matches!(receipt.outcome, Outcome::InSync) {
            times.coming = None;
        } else if let Some(revision) = &receipt.revision
            && times.coming.as_ref().is_none_or(|(coming, _)| coming != revision)
        {
            let found = times.found.take().filter(|(found, _)| found == revision);
            let found = found.map_or_else(Instant::now, |(_, at)| at);
            self.propagated("detected", found.saturating_duration_since(triggered_at));
            times.coming = Some((revision.clone(), triggered_at));
        }

        if matches!(receipt.outcome, Outcome::Applied) {
            self.sync_seconds.observe(began.elapsed().as_secs_f64());
            // The same start time later measures how long the commit took to reach all hosts.
            times.converging = times.coming.take().map(|(_, triggered_at)| triggered_at);
            if let Some(triggered_at) = times.converging {
                self.propagated("applied", triggered_at.elapsed());
            }
        }
    }

    fn asked_git(&self, receipt: &Receipt) {
        if receipt.revision.is_some() || ClusterService::has_git_failed(receipt) {
            self.git.count(receipt.revision.is_some());
        }
    }

    /// Records a self-healing attempt that started at `began`.
    pub(super) fn healed(&self, receipt: &Receipt, began: Instant) {
        if let Some(outcome) = outcome(receipt) {
            self.series().syncs.entry(("heal", outcome)).or_default().inc();
        }
        if matches!(receipt.outcome, Outcome::Applied) {
            self.sync_seconds.observe(began.elapsed().as_secs_f64());
        }
    }

    /// Records the hosts' convergence.
    pub(super) fn read(&self, cluster: &ReadingWithDrift) {
        let mut times = self.times();
        if cluster.stopped || cluster.paused {
            times.behind_since = None;
        } else if cluster.hosts_unknown.is_some() || cluster.convergence().is_waiting() {
            times.behind_since.get_or_insert_with(Instant::now);
        } else {
            times.behind_since = None;
            let converged = times.converging.take();
            if let Some(triggered_at) = converged
                && !cluster.hosts.is_empty()
            {
                self.propagated("converged", triggered_at.elapsed());
            }
        }
    }

    /// Records the configured recipients, none of which is disabled yet.
    pub fn configured<'a>(&self, sinks: impl Iterator<Item = &'a str>) {
        let mut series = self.series();
        series.disabled_sinks.clear();
        for sink in sinks {
            for outcome in ["delivered", "refused", "retried", "disabled"] {
                series
                    .notifications
                    .entry((sink.to_owned(), outcome))
                    .or_default();
            }
            series.disabled_sinks.insert(sink.to_owned(), false);
        }
    }

    /// Records that a recipient gets no more notifications until a reload.
    pub fn disabled(&self, sink: &str) {
        self.series().disabled_sinks.insert(sink.to_owned(), true);
    }

    /// Records the outcome of a notification to the recipient with this configured name.
    pub fn notified(&self, sink: &str, outcome: &'static str) {
        let key = (sink.to_owned(), outcome);
        self.series().notifications.entry(key).or_default().inc();
    }

    fn propagated(&self, stage: &'static str, after: Duration) {
        self.series()
            .propagation
            .entry(stage)
            .or_insert_with(|| Histogram::new(PROPAGATION_SECONDS))
            .observe(after.as_secs_f64());
    }

    /// Adds all metrics, except those of git, to a scrape.
    pub(crate) fn sample(&self, sampler: &mut Sampler) {
        let help = "Duration of reconciliations";
        sampler.add("reconcile_duration_seconds", help, &[], self.poll_seconds.clone());
        let help = "Duration of syncs that write";
        sampler.add("sync_duration_seconds", help, &[], self.sync_seconds.clone());
        let help = "New ZooKeeper sessions that replaced a lost session";
        sampler.add("zookeeper_reconnects", help, &[], self.reconnects.clone());

        let behind_since = self.times().behind_since;
        let age = behind_since.map_or(0.0, |since| since.elapsed().as_secs_f64());
        let help = "How long hosts have been converging; 0 if all have converged";
        sampler.add("convergence_age_seconds", help, &[], ConstGauge::new(age));

        let series = self.series();
        for (&(kind, outcome), count) in &series.syncs {
            let labels = [("kind", kind), ("outcome", outcome)];
            sampler.add("sync", "Syncs, by kind and outcome", &labels, count.clone());
            if kind == "heal" {
                let help = "Self-healing attempts, by outcome";
                sampler.add("heals", help, &[("outcome", outcome)], count.clone());
            }
        }
        for (stage, times) in &series.propagation {
            let help = "Time from a webhook or poll until the commit is detected, applied and converged";
            sampler.add("propagation_seconds", help, &[("stage", stage)], times.clone());
        }
        for ((sink, outcome), count) in &series.notifications {
            let help = "Notifications and commit statuses, by outcome";
            let labels = [("sink", sink.as_str()), ("outcome", outcome)];
            sampler.add("notifications", help, &labels, count.clone());
        }
        for (sink, &is_disabled) in &series.disabled_sinks {
            let help = "Whether a recipient is disabled until the next reload";
            sampler.add(
                "notifications_disabled",
                help,
                &[("sink", sink)],
                gauge(is_disabled),
            );
        }
    }
}

/// The counts of fetches. Clones share them.
#[derive(Clone)]
pub struct GitMetrics {
    fetches: Family<OutcomeLabel, Counter>,
    /// In seconds since 1970.
    answered_at: Gauge,
}

impl Default for GitMetrics {
    fn default() -> GitMetrics {
        let fetches = Family::<OutcomeLabel, Counter>::default();
        for outcome in ["succeeded", "failed"] {
            fetches.get_or_create(&OutcomeLabel { outcome }).inc_by(0);
        }
        GitMetrics {
            fetches,
            answered_at: Gauge::default(),
        }
    }
}

impl GitMetrics {
    pub(super) fn count(&self, has_succeeded: bool) {
        if has_succeeded {
            self.answered_at.set(Timestamp::now().as_second());
        }
        let outcome = if has_succeeded { "succeeded" } else { "failed" };
        self.fetches.get_or_create(&OutcomeLabel { outcome }).inc();
    }

    /// Adds these metrics to a registry.
    pub(crate) fn register(&self, registry: &mut Registry) {
        registry.register("git_fetch", "Git fetches, by outcome", self.fetches.clone());
        let help = "Time of the last successful fetch";
        registry.register(
            "git_last_success_timestamp_seconds",
            help,
            self.answered_at.clone(),
        );
    }
}

/// Returns how a sync ended; `None` if there was nothing to sync.
fn outcome(receipt: &Receipt) -> Option<&'static str> {
    match &receipt.outcome {
        Outcome::InSync | Outcome::Planned => None,
        Outcome::Applied => Some("applied"),
        Outcome::Refused(_) | Outcome::Stale(_) | Outcome::LockHeld(_) | Outcome::Invalid(_) => {
            Some("refused")
        }
        Outcome::Failed(_) | Outcome::Unknown(_) => Some("failed"),
    }
}

#[cfg(test)]
impl DaemonMetrics {
    /// Returns metrics in which every kind of event has been recorded.
    pub(crate) fn of_everything() -> DaemonMetrics {
        let measures = DaemonMetrics::new();
        let receipt = Receipt {
            revision: Revision::parse(&"a".repeat(40)),
            outcome: Outcome::Applied,
            ..Receipt::default()
        };
        measures.polled(&receipt, Instant::now());
        measures.healed(&receipt, Instant::now());
        measures.configured(["team"].into_iter());
        measures.notified("team", "delivered");
        measures
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use treekeeper_git::GitError;
    use treekeeper_model::Failure;
    use treekeeper_model::cluster::ClusterReading;
    use treekeeper_status::drift::{Drift, UnknownDrift};
    use treekeeper_status::observation::ReadingWithRecords;
    use treekeeper_status::reading::HostReport;
    use treekeeper_sync::operation::Timestamp;

    use super::*;

    fn poll(digit: &str, outcome: Outcome) -> Receipt {
        Receipt {
            revision: Revision::parse(&digit.repeat(40)),
            outcome,
            ..Receipt::default()
        }
    }

    fn cluster(behind: bool) -> ReadingWithDrift {
        let drift = Drift::Unknown(UnknownDrift::NotCompared);
        let mut report = ReadingWithDrift::of(
            ReadingWithRecords::without_records(ClusterReading::never_synced()),
            drift,
            Timestamp::UNIX_EPOCH,
        );
        report.hosts = vec![HostReport {
            repair_error: None,
            state: treekeeper_status::hosts::HostState::Behind,
            name: "a".to_owned(),
            version: None,
            behind,
            error: None,
        }];
        report
    }

    /// Returns the samples that count something, in order.
    fn counts(measures: &DaemonMetrics) -> String {
        let mut registry = Registry::default();
        let mut samples = crate::supervisor::samples::Samples::default();
        measures.sample(&mut samples.of(None));
        registry.register_collector(Box::new(samples));
        measures.git.register(&mut registry);
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        let is_count =
            |line: &&str| !line.starts_with('#') && (line.contains("_total") || line.contains("_count"));
        let mut lines: Vec<&str> = text.lines().filter(is_count).collect();
        lines.sort_unstable();
        lines.join("\n")
    }

    #[test]
    fn metrics_track_a_commit_from_webhook_to_convergence() {
        let measures = DaemonMetrics::new();
        measures.connected();
        measures.webhook_received();
        let refused = poll("a", Outcome::Refused(Vec::new()));
        measures.polled(&refused, Instant::now());
        measures.polled(&poll("a", Outcome::Applied), Instant::now());
        measures.read(&cluster(true));
        measures.polled(&poll("a", Outcome::InSync), Instant::now());
        measures.read(&cluster(false));
        measures.read(&cluster(false));
        insta::assert_snapshot!(counts(&measures), @r#"
        git_fetch_total{outcome="failed"} 0
        git_fetch_total{outcome="succeeded"} 3
        heals_total{outcome="applied"} 0
        heals_total{outcome="failed"} 0
        heals_total{outcome="refused"} 0
        propagation_seconds_count{stage="applied"} 1
        propagation_seconds_count{stage="converged"} 1
        propagation_seconds_count{stage="detected"} 1
        reconcile_duration_seconds_count 3
        sync_duration_seconds_count 1
        sync_total{kind="deploy",outcome="applied"} 1
        sync_total{kind="deploy",outcome="failed"} 0
        sync_total{kind="deploy",outcome="refused"} 1
        sync_total{kind="heal",outcome="applied"} 0
        sync_total{kind="heal",outcome="failed"} 0
        sync_total{kind="heal",outcome="refused"} 0
        zookeeper_reconnects_total 0
        "#);
    }

    #[test]
    fn only_git_errors_count_as_failed_fetches() {
        let measures = DaemonMetrics::new();
        let failed = |failure| Receipt {
            outcome: Outcome::Failed(failure),
            ..Receipt::default()
        };
        let outage = Failure::new("away");
        measures.polled(&failed(outage.clone()), Instant::now());
        assert!(counts(&measures).contains("git_fetch_total{outcome=\"failed\"} 0"));
        measures.polled(&failed(outage.with_cause(GitError::GitMissing)), Instant::now());
        assert!(counts(&measures).contains("git_fetch_total{outcome=\"failed\"} 1"));
    }
}
