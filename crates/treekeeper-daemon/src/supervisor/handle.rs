//! The handle of a running daemon, used to read its published status, submit actions, and trigger a fetch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;
use treekeeper_app::operate::audit;
use treekeeper_app::service::ClusterService;
use treekeeper_controller::changes::Changes;
use treekeeper_controller::daemon::Controls;
use treekeeper_controller::signal::Receiver;
use treekeeper_model::{Problem, ZnodePath, whole_seconds};
use treekeeper_process::progress::NOTE;
use treekeeper_promotion::HiddenNames;
use treekeeper_reconciler::Schedule;
use treekeeper_report::activity::{Activity, ActivityReport};
use treekeeper_report::audit::AuditEntry;
use treekeeper_status::{ClusterStatus, Kind, StatusInputs};
use treekeeper_sync::action::ActionRequest;
use treekeeper_sync::gate::Expected;
use treekeeper_sync::operation::Timestamp;

use super::journal::Journal;
use super::logouts::Logouts;
use super::{DaemonMetrics, Disclosure, PendingAction, Settings, Submitted, on_thread};

/// How long the daemon may go without a heartbeat.
const SILENT_MAX: Duration = Duration::from_secs(60);

/// How long a person waits for the result of an action; after that it is unknown, until the audit log has it.
const ANSWERED_WITHIN: Duration = Duration::from_secs(4);

/// The daemon's last published status.
#[derive(Clone, Debug, smart_default::SmartDefault)]
pub struct Snapshot {
    #[default(ClusterStatus::of(&StatusInputs::default()))]
    pub report: ClusterStatus,
    pub counters: Counters,
    /// Why the cluster can't be read now.
    pub outage: Option<String>,
    /// The first znodes that others have changed since the deployed commit.
    pub drifted: Arc<[ZnodePath]>,
    /// When this replica last saw each host that has gone offline since.
    pub last_seen: Arc<BTreeMap<String, Timestamp>>,
    /// Whether this replica deploys and notifies; also while no replica has been elected.
    #[default(true)]
    pub is_leader: bool,
    /// When the next scheduled task is due; `None` while a task runs.
    pub(super) idle_until: Option<Instant>,
    #[default(Instant::now())]
    pub(crate) beat: Instant,
}

/// Counters of the daemon's work since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Checks of the newest commit, by outcome.
    pub succeeded: u64,
    pub blocked: u64,
    pub failed: u64,
    /// When a check last succeeded, in seconds since 1970.
    pub succeeded_at: Option<i64>,
}

impl Snapshot {
    /// Records the hosts that are online in this snapshot, and missing in the next status.
    pub(super) fn note_departures(&mut self, next: &ClusterStatus) {
        let seen_at = match self.outage {
            Some(_) => self.report.observed_at(),
            None => Some(whole_seconds(Timestamp::now())),
        };
        let last_seen = next.missing().iter().filter_map(|host| {
            let was_online = self
                .report
                .hosts()
                .binary_search_by(|it| it.name.cmp(&host.name))
                .is_ok();
            let at = if was_online {
                seen_at
            } else {
                self.last_seen.get(&host.name).copied()
            };
            Some((host.name.clone(), at?))
        });
        self.last_seen = Arc::new(last_seen.collect());
    }

    /// Returns the time until the next scheduled task; zero while a task runs.
    pub fn idle_time(&self) -> Duration {
        let left = |until: Instant| until.saturating_duration_since(Instant::now());
        self.idle_until.map(left).unwrap_or_default()
    }
}

/// The daemon, as the HTTP server sees it.
#[derive(Clone)]
pub struct Handle {
    pub(super) controls: Controls<ClusterService>,
    pub(super) snapshot: watch::Receiver<Snapshot>,
    pub(super) journal: Arc<Journal>,
    pub(super) requests: mpsc::Sender<PendingAction>,
    pub(super) settings: watch::Sender<Settings>,
    pub(crate) measures: DaemonMetrics,
    pub(crate) logouts: Logouts,
    pub(super) disclosure: Disclosure,
    pub(super) hidden: HiddenNames,
}

impl Handle {
    /// Returns a handle whose snapshots, and whose readers' answers, stay within a limit.
    #[must_use]
    pub(crate) fn disclosing(&self, disclosure: Disclosure) -> Handle {
        Handle {
            disclosure,
            ..self.clone()
        }
    }

    /// Signals that the branch may have moved; never blocks.
    pub fn hook(&self) {
        self.controls.hooks.set(());
    }

    /// Ends a login, and waits at most 4 s for ZooKeeper to share that with the other replicas.
    pub(crate) async fn log_out(&self, id: String) {
        let logouts = self.logouts.clone();
        let connection = self.settings.borrow().syncer.connection.clone();
        let shared = on_thread(async move || timeout(ANSWERED_WITHIN, logouts.add(id, &connection)).await);
        let why = match shared.await {
            Ok(Ok(Ok(()))) => return,
            Ok(Ok(Err(error))) => error.to_string(),
            Ok(Err(_)) | Err(_) => "ZooKeeper is not responding".to_owned(),
        };
        tracing::warn!(target: NOTE, "the sign-out applies only to this replica: {why}");
    }

    /// Submits an action, and returns once it is done or queued for the leader. Its outcome is unknown if the cluster
    /// has not answered within 4 s or the daemon shuts down meanwhile.
    pub async fn submit(&self, request: ActionRequest) -> Submitted {
        let mut submitted = self.submit_as(&audit::new_id(), request).await;
        submitted.entry = submitted.entry.concealed(&self.hidden);
        submitted
    }

    /// Like [`Handle::submit`], under the id of a form or of an action on several clusters.
    pub(crate) async fn submit_as(&self, id: &str, request: ActionRequest) -> Submitted {
        let (answer, answered) = oneshot::channel();
        let entry = AuditEntry::of(id, Timestamp::now(), &request);
        let asked = PendingAction {
            entry: entry.clone(),
            request,
            answer,
        };
        let carried_out = async {
            let sent = self.requests.send(asked).await;
            sent.map_err(|_| Problem::error("the daemon is shutting down"))?;
            answered
                .await
                .map_err(|_| unconfirmed("before the daemon shut down"))
        };
        let in_time = timeout(ANSWERED_WITHIN, carried_out).await;
        let late = |_| Err(unconfirmed(&format!("within {} s", ANSWERED_WITHIN.as_secs())));
        let answered = in_time.unwrap_or_else(late);
        answered.unwrap_or_else(|problem| Submitted::of_problem(entry, problem))
    }

    /// Remembers the outcome of an action that has not reached the cluster, or not in time, unless another one is known.
    pub(crate) fn note_unconfirmed(&self, entry: &AuditEntry) {
        if self.journal.action(&entry.id).is_none() {
            self.journal.note_action(entry);
        }
    }

    /// Returns a recent action that this replica has accepted or run, even if the audit log could not be written.
    pub fn action(&self, id: &str) -> Option<AuditEntry> {
        Some(self.journal.action(id)?.concealed(&self.hidden))
    }

    /// Waits until the cluster has been observed again and its status is published. The caller must bound the wait.
    pub(crate) async fn refresh(&self) {
        self.controls.refreshes.refresh().await;
    }

    /// Returns the last published status.
    pub fn snapshot(&self) -> Snapshot {
        let mut snapshot = self.snapshot.borrow().clone();
        snapshot.report = self.disclosure.of_status(snapshot.report).concealed(&self.hidden);
        snapshot
    }

    /// Returns a receiver of the published status, which closes when the daemon stops. It withholds nothing, so a
    /// response takes its messages from [`Handle::snapshot`].
    pub fn published(&self) -> watch::Receiver<Snapshot> {
        self.snapshot.clone()
    }

    /// Replaces the settings; a running operation keeps its old settings.
    pub fn configure(&self, settings: Settings) {
        self.controls.settings.set(settings.of_core());
        self.settings.send_replace(settings);
    }

    /// Returns whether the last observation shows a pause of the hosts.
    pub(crate) fn are_hosts_paused(&self) -> bool {
        self.snapshot().report.has(Kind::HostsPaused)
    }

    /// Returns the settings for automatic syncs and self-healing.
    pub(crate) fn schedule(&self) -> Schedule {
        self.settings.borrow().schedule
    }

    /// Returns whether the configuration has `[solr]`.
    pub(crate) fn has_solr(&self) -> bool {
        self.settings.borrow().syncer.solr.is_some()
    }

    /// Returns whether the configuration requires any host.
    pub(crate) fn requires_hosts(&self) -> bool {
        let settings = self.settings.borrow();
        let rules = &settings.syncer.policy.hosts;
        rules.min > 0 || !rules.canaries.is_empty() || matches!(rules.expected, Expected::Listed(_))
    }

    /// Returns the last activities.
    pub fn activity(&self) -> ActivityReport {
        let mut activities = self.journal.activities();
        for activity in &mut activities {
            activity.text = self.hidden.phrase(&activity.text);
        }
        ActivityReport { activities }
    }

    /// Adds an activity.
    pub fn note(&self, note: Activity) {
        self.journal.note(note);
    }

    /// Returns a receiver of the times at which each topic last changed.
    pub fn changes(&self) -> Receiver<Changes> {
        self.journal.changes()
    }

    /// Returns whether the daemon has had a recent heartbeat.
    pub fn is_alive(&self) -> bool {
        self.snapshot.borrow().beat.elapsed() < SILENT_MAX
    }
}

/// Returns the error for an action with an unknown outcome: a missing response must never look like a successful stop.
fn unconfirmed(when: &str) -> Problem {
    Problem::unknown(format!(
        "ZooKeeper did not confirm the action {when}: the action may or may not run"
    ))
    .with_hint("check the status when ZooKeeper is reachable again, and repeat the action if necessary")
}

#[cfg(test)]
impl Snapshot {
    /// Returns the snapshot of a cluster whose first commit a hook has refused with this output.
    pub fn blocked(
        output: Vec<String>,
        change: impl FnOnce(&mut treekeeper_status::reading::ReadingWithDrift),
    ) -> Snapshot {
        use treekeeper_model::Revision;
        use treekeeper_model::cluster::ClusterReading;
        use treekeeper_status::Attempt;
        use treekeeper_status::drift::Drift;
        use treekeeper_status::observation::ReadingWithRecords;
        use treekeeper_status::reading::ReadingWithDrift;
        use treekeeper_sync::gate::Blocker;
        use treekeeper_sync::operation::{Outcome, Receipt};
        use treekeeper_sync::remedies::Command;

        let now = Timestamp::UNIX_EPOCH;
        let mut reading = ReadingWithDrift::of(
            ReadingWithRecords::without_records(ClusterReading::never_synced()),
            Drift::Known(Default::default()),
            now,
        );
        change(&mut reading);
        let mut known = StatusInputs {
            cluster: Some((reading, now)),
            ..StatusInputs::default()
        };
        known.git.behind = Some(2);
        known.daemon.contested = output.clone();
        let veto = Blocker::Vetoed {
            program: "check".to_owned(),
            how: output[0].clone(),
            output,
        };
        let receipt = Receipt {
            outcome: Outcome::Refused(vec![veto]),
            revision: Revision::parse(&"1".repeat(40)),
            ..Receipt::default()
        };
        known.record_poll(Attempt::of(&receipt, Command::Serve), now);
        Snapshot {
            report: ClusterStatus::of(&known),
            ..Snapshot::default()
        }
    }
}
