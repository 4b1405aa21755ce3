//! One read of a cluster: versions, drift, hosts and the lock. `status` evaluates it.

use std::sync::Arc;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::cluster::{ClusterReading, Host, Meaning};
use treekeeper_model::follow_up::CLAIM_PATH;
use treekeeper_model::pauses::Pause;
use treekeeper_model::rewind::REWOUND;
use treekeeper_model::{ClusterVersion, Phrase, RecordFault, Revision, Withhold, ZnodePath, Zxid, phrase};
use treekeeper_promotion::{Ledger, Verdict, VerdictState};
use treekeeper_sync::gate::HostConvergence;

use super::drift::Drift;
use super::hosts::{HostState, MissingReport, is_behind, missing};
use super::owed::FollowUpReport;
use crate::observation::ReadingWithRecords;

/// A [`ReadingWithRecords`] with the drift of the managed tree, and the facts that several views derive from it.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct ReadingWithDrift {
    pub observation: Arc<ReadingWithRecords>,
    /// The deployed commit.
    pub commit: Option<Revision>,
    /// Whether ALL STOP is set.
    pub stopped: bool,
    /// Whether host deploys are paused.
    pub paused: bool,
    /// The pauses of automatic syncs and self-healing that have not expired.
    #[public]
    pub pauses: Vec<Pause>,
    /// The verdict on the newest deployment.
    pub verdict: Option<Verdict>,
    pub after_sync: FollowUpReport,
    #[public]
    pub drift: Drift,
    #[public]
    pub ahead: Option<AheadReport>,
    /// How the configuration reads the files, if the tree was deployed from them in another way.
    #[public]
    pub files: Option<String>,
    /// Sorted by name.
    pub hosts: Vec<HostReport>,
    /// Why it is unknown whether the hosts have converged.
    #[public]
    pub hosts_unknown: Option<String>,
    /// The hosts in the roster that are offline and not drained.
    #[public]
    pub missing: Vec<MissingReport>,
}

/// How far the branch is ahead of the deployed commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct AheadReport {
    pub commits: usize,
    /// The newest commit of the branch.
    #[schemars(with = "String")]
    pub target: Revision,
    /// When the branch was last fetched, in milliseconds since 1970.
    pub asked_ms: i64,
}

/// A host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, Withhold)]
pub struct HostReport {
    /// The name of the host's znode.
    #[public]
    pub name: String,
    /// The version that the host reports.
    #[public]
    pub version: Option<String>,
    /// Whether the host is not known to run the version that it should; also true if its `state` is `unknown`.
    pub behind: bool,
    #[public]
    pub state: HostState,
    /// The error that the host reports.
    #[public]
    pub error: Option<String>,
    /// Why its agent cannot repair the deployed files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repair_error: Option<String>,
}

impl ReadingWithDrift {
    /// Adds the drift to a reading.
    pub fn of(observation: ReadingWithRecords, drift: Drift, now: Timestamp) -> ReadingWithDrift {
        let ReadingWithRecords {
            cluster,
            records,
            follow_ups,
            ..
        } = &observation;
        let version = cluster.version();
        let host = |host: &Host| HostReport {
            name: host.name.clone(),
            version: host.known_version().map(ToString::to_string),
            behind: is_behind(host, cluster),
            state: HostState::of(host, cluster),
            error: host.error.clone(),
            repair_error: host.truncated_repair_error(),
        };
        let pauses = records
            .pauses
            .partial()
            .into_iter()
            .flat_map(|pauses| pauses.lasting(now));
        let pauses: Vec<Pause> = pauses.cloned().collect();

        ReadingWithDrift {
            commit: cluster.deployed(),
            stopped: version == Ok(ClusterVersion::Stop),
            paused: version == Ok(ClusterVersion::Paused),
            pauses,
            verdict: shown_verdict(&observation),
            after_sync: FollowUpReport::of(follow_ups, cluster.current().as_ref(), records.daemon, now),
            drift,
            ahead: None,
            files: None,
            hosts: cluster.hosts.iter().map(host).collect(),
            hosts_unknown: cluster.host_fault_summary(),
            missing: missing(cluster),
            observation: Arc::new(observation),
        }
    }

    /// Returns the version that hosts should run, if `/hosts` can be read.
    pub fn version(&self) -> Option<String> {
        self.cluster().version().ok().map(|version| version.to_string())
    }

    /// Returns the znodes that ACLs forbid reading.
    pub fn denied(&self) -> Vec<String> {
        let records = self
            .observation
            .record_faults()
            .into_iter()
            .filter(|fault| fault.is_denied());
        self.cluster()
            .denied
            .iter()
            .chain(records.map(RecordFault::path))
            .map(|path| path.as_str().to_owned())
            .collect()
    }

    /// Returns the hosts' progress with the version.
    pub fn convergence(&self) -> &HostConvergence {
        &self.observation.convergence
    }

    /// Returns the notice of a restore of ZooKeeper, for as long as one of its pauses lasts.
    pub(crate) fn rewind_notice(&self) -> Option<Phrase> {
        let pause = self.pauses.iter().find(|pause| pause.is_of_a_rewind())?;
        Some(phrase!(
            "history rewound at {}: {}, so later syncs, verdicts and approvals are lost",
            pause.at,
            REWOUND
        ))
    }

    /// Returns the verdicts and approvals, if the cluster is watched and they are known.
    pub fn ledger(&self) -> Option<&Arc<Ledger>> {
        self.observation.known_verdicts()
    }

    /// Adds how this configuration reads the files of a commit, if the tree was deployed from them in another way: a
    /// sync of it is refused, also at the same commit.
    pub fn with_files(self, ours: Option<&Meaning>) -> ReadingWithDrift {
        let state = self.cluster().state.state();
        let differs = ours.and_then(|ours| Some((state?.other_meaning(ours)?, ours)));
        let files = differs.map(|(recorded, ours)| {
            let (recorded, ours) = recorded.against(ours);
            format!("the tree was deployed from {recorded}, but this configuration reads {ours}")
        });
        ReadingWithDrift { files, ..self }
    }

    /// Returns a transaction that the reading includes; it may include later ones.
    pub fn zxid(&self) -> Option<Zxid> {
        self.cluster().hosts_node.as_ref()?.zxid
    }

    /// Returns the verdict on the cluster's commit if that has failed, or on the commit whose rollback has not helped.
    pub fn failure(&self) -> Option<&Verdict> {
        self.verdict_in(VerdictState::Failed).filter(|it| {
            Some(&it.commit) == self.cluster().current().as_ref() || it.still_unhealthy.is_some()
        })
    }

    /// Returns the newest verdict if it is in this state.
    pub(crate) fn verdict_in(&self, state: VerdictState) -> Option<&Verdict> {
        self.verdict.as_ref().filter(|verdict| verdict.state == state)
    }

    /// Returns whether any host is missing, or is not known to have converged without an error.
    pub fn has_notable_hosts(&self) -> bool {
        !self.missing.is_empty()
            || self.hosts_unknown.is_some()
            || self.hosts.iter().any(|host| {
                host.state != HostState::Converged || host.error.is_some() || host.repair_error.is_some()
            })
    }

    /// Returns whether a sync has batches left.
    pub fn is_applying(&self) -> bool {
        self.cluster().state.is_applying()
    }

    /// Returns whether a process holds the lock, or runs the owed steps.
    pub(crate) fn is_busy(&self) -> bool {
        let claim = ZnodePath::fixed(CLAIM_PATH);
        let mut names = self.cluster().own_names.iter().flatten();
        !self.observation.contenders.is_empty() || names.any(|name| name == claim.name())
    }

    /// Returns whether `/hosts` or the state cannot be understood.
    pub(crate) fn is_broken(&self) -> bool {
        self.cluster().version().is_err() || self.cluster().state.fault().is_some()
    }

    /// Returns whether hosts are told to run something other than the deployed commit.
    pub fn names_another_version(&self) -> bool {
        let named = self
            .cluster()
            .version()
            .ok()
            .and_then(|version| version.revision());
        !self.stopped && !self.paused && self.commit.is_some() && named != self.cluster().deployed()
    }

    /// Returns `/hosts` and the state, as they were read.
    pub fn cluster(&self) -> &ClusterReading {
        &self.observation.cluster
    }
}

/// Returns the verdict on the newest deployment, with the unreadable hosts that it waits for.
fn shown_verdict(observation: &ReadingWithRecords) -> Option<Verdict> {
    // Without the state, it is unknown which deployment is the newest.
    observation.cluster.state.known().ok()?;
    let mut verdict = observation.known_verdicts()?.latest()?.clone();
    if verdict.state == VerdictState::Watching && verdict.failures == 0 && verdict.differs.is_none() {
        verdict.differs = observation.cluster.host_fault_summary();
    }
    Some(verdict)
}
