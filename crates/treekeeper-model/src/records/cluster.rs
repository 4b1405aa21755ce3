//! The cluster's status as stored in ZooKeeper: `/hosts`, the hosts below it, and treekeeper's state znode.
//!
//! The shell reads and writes these znodes, and `gate` evaluates them.

mod host_records;
mod hosts_path;
mod hosts_write;
mod meaning;
mod rollback;
mod roots;
mod state;
mod stop;

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::Display;

use crate::{
    ClusterVersion, DataVersion, NodeData, Observed, Phrase, Properties, RecordFault, Revision, Text, Value,
    Withhold, ZnodePath, Zxid, decode, encode,
};

pub use host_records::{
    Deploying, Drained, HostRecords, LastDeploy, ROLLOUT_PATH, ROSTER_PATH, Rollout, RosterEntry, SLOTS_PATH,
    named_canaries,
};
pub use hosts_path::HostsPath;
pub use hosts_write::{CarriedVersion, HostsWrite};
pub use meaning::Meaning;
pub use rollback::{ReturnedChanges, UndoneDeployment};
pub use roots::RootNames;
pub use state::{
    ClusterState, KeptGrants, LeftCommits, OUTCOMES_MAX, PastOutcome, PauseNote, Phase, Pin, RanBefore,
    StateNode, StateReading, UsedAllowances,
};
pub use stop::{ERRORS_SHOWN_MAX, FailedDeploy, FailingHost, HEALTH_CHECK, StopNote, hold_origin};

/// The parent of treekeeper's own znodes.
pub const OWN_PATH: &str = "/treekeeper";
/// The znode that holds treekeeper's state.
pub const STATE_PATH: &str = "/treekeeper/state";
/// The znode that lists the current and former managed roots.
///
/// The list is separate from the state, which is written with every batch, because there may be thousands of roots.
pub const ROOTS_PATH: &str = "/treekeeper/roots";
/// The default znode whose `version` is the version that every host should run; see [`HostsPath`].
pub const HOSTS_PATH: &str = "/hosts";
/// The znode of the ledger: the verdicts and approvals.
pub const LEDGER_PATH: &str = "/treekeeper/promotion";
/// The znode in which the leader stores the heals, so that the next leader continues the count.
pub const HEALS_PATH: &str = "/treekeeper/heals";
/// The maximum size of the hosts znode apart from its version, because every step of a sync writes that znode.
pub const OWN_NODE_BYTES_MAX: usize = 64 * 1024;
/// The version that a cluster has before its first sync.
pub const INITIAL_VERSION: &str = "initial";
/// The `state` of a host that keeps its version, because ZooKeeper was restored from an older copy.
pub const HOLDING: &str = "holding";

/// Why the hosts' znode has no usable version. The message completes a sentence that begins with the znode's path.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostsFault {
    /// The data are not a JSON object.
    #[error("holds data that is not a JSON object")]
    NotProperties,
    /// There is no `version`.
    #[error("has no version")]
    NoVersion,
    /// The version is true, a list or an object.
    #[error("has the version {0}; expected a string, a number, None or False")]
    Invalid(ClusterVersion),
}

/// `/hosts` as it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostsNode {
    /// The znode's properties; empty if the data are raw.
    pub properties: Properties,
    /// The version that hosts should run, or why there is none.
    pub version: Result<ClusterVersion, HostsFault>,
    /// The size of the znode's data.
    pub bytes: usize,
    /// The data version that a write must expect.
    pub data_version: DataVersion,
    /// The creation time, in milliseconds since 1970 by the server's clock, if it was read.
    pub created_ms: Option<i64>,
    /// The modification time, in milliseconds since 1970 by the server's clock, if it was read.
    pub modified_ms: Option<i64>,
    /// The transaction that last wrote the znode, if known. The rest of the reading is at least as recent.
    pub zxid: Option<Zxid>,
}

impl HostsNode {
    /// Returns whether other clients' data exceed the limit. The version, which treekeeper writes, does not count.
    pub fn is_too_large(&self) -> bool {
        self.bytes > OWN_NODE_BYTES_MAX && self.data_with_version(Value::Null).len() > OWN_NODE_BYTES_MAX
    }

    /// Parses the znode's data.
    pub fn new(data: &[u8], data_version: DataVersion) -> HostsNode {
        let (properties, version) = match decode(data) {
            NodeData::Raw(_) => (Properties::default(), Err(HostsFault::NotProperties)),
            NodeData::Properties(properties) => {
                let version = match properties.get("version").map(ClusterVersion::from_value) {
                    None => Err(HostsFault::NoVersion),
                    Some(version @ ClusterVersion::Invalid(_)) => Err(HostsFault::Invalid(version)),
                    Some(version) => Ok(version),
                };
                (properties, version)
            }
        };
        HostsNode {
            properties,
            version,
            bytes: data.len(),
            data_version,
            created_ms: None,
            modified_ms: None,
            zxid: None,
        }
    }

    /// Sets the modification time and the transaction of the last write.
    pub fn modified(self, milliseconds: i64, zxid: Zxid) -> HostsNode {
        HostsNode {
            modified_ms: Some(milliseconds),
            zxid: Some(zxid),
            ..self
        }
    }

    /// Returns the bytes to store so that the version becomes `version` and every other property stays.
    pub fn data_with_version(&self, version: Value) -> Vec<u8> {
        let mut properties = self.properties.clone();
        properties.set(Text::from("version"), version);
        // `version` is beside or instead of everything else, so a lone `string_value` cannot occur.
        encode(&properties).unwrap_or_else(|_| unreachable!("decoded properties with a version encode"))
    }
}

/// A host below `/hosts`.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct Host {
    /// The name of the host's znode.
    #[public]
    pub name: String,
    /// The version that the host reports, with property links resolved; `None` if it reports none.
    #[public]
    pub version: Observed<Option<ClusterVersion>>,
    /// The error that the host reports, if any.
    #[public]
    pub error: Option<String>,
    /// The last line that the failed command has printed; safe to print.
    pub output: Option<String>,
    /// Why the host's agent cannot repair the deployed files.
    pub repair_error: Option<String>,
    /// The role that the host reports; safe to print.
    #[public]
    pub role: Option<String>,
    /// The activity that the host's agent reports; safe to print.
    #[public]
    pub state: Option<String>,
    /// The modification time of the host's znode, in milliseconds since 1970 by the server's clock, if it was read.
    pub modified_ms: Option<i64>,
    /// The transaction that last wrote the host's znode, if it was read.
    pub reported: Option<Zxid>,
    /// The transaction that registered the host, if it was read.
    pub registered: Option<Zxid>,
}

impl Host {
    /// Returns a host that reports nothing but its version.
    pub fn new(name: impl Into<String>, version: Observed<Option<ClusterVersion>>) -> Host {
        Host {
            name: name.into(),
            version,
            error: None,
            output: None,
            repair_error: None,
            role: None,
            state: None,
            modified_ms: None,
            reported: None,
            registered: None,
        }
    }

    /// Returns the version that the host is known to report.
    pub fn known_version(&self) -> Option<&ClusterVersion> {
        self.version.known().ok()?.as_ref()
    }

    /// Returns whether ACLs forbid reading the host's znode, or the znode that its version links to.
    pub fn is_denied(&self) -> bool {
        self.version.fault().is_some_and(RecordFault::is_denied)
    }

    /// Returns whether the host keeps its version after a restore of ZooKeeper.
    pub fn is_holding(&self) -> bool {
        self.state.as_deref() == Some(HOLDING)
    }

    /// Returns whether the host has converged on a version. During a deploy, the reported version is being replaced.
    pub fn runs(&self, version: &ClusterVersion) -> bool {
        self.known_version() == Some(version) && self.state.as_deref() != Some("deploying")
    }
}

/// The result of one read of `/hosts` and treekeeper's own znodes.
#[derive(Clone, Debug, PartialEq, Eq, Withhold)]
pub struct ClusterReading {
    /// The path of the hosts' znode: the path in the state, or else the configured path.
    #[public]
    pub hosts_path: HostsPath,
    /// The configured path, if the state has a different one.
    #[public]
    pub other_hosts: Option<HostsPath>,
    /// `/hosts`, or `None` if it does not exist.
    #[public]
    pub hosts_node: Option<HostsNode>,
    /// The children of `/hosts`, sorted by name.
    pub hosts: Vec<Host>,
    /// `/treekeeper/state`.
    pub state: StateReading,
    /// The roster and the rollout; `None` if they were not read.
    #[public]
    pub host_records: Option<HostRecords>,
    /// The numbers of the entries below [`super::history::HISTORY_PATH`]; `None` if that znode is absent or was not
    /// read.
    #[public]
    pub history: Option<BTreeSet<u64>>,
    /// The numbers of the entries below [`super::history::EDITS_PATH`]; `None` also if reading them is denied.
    #[public]
    pub edits: Option<BTreeSet<u64>>,
    /// The children of [`OWN_PATH`], listed after the state; `None` if they were not read, or that is denied.
    #[public]
    pub own_names: Option<Vec<String>>,
    /// The znodes that were skipped because reading them is denied.
    pub denied: Vec<ZnodePath>,
    /// Whether the state was removed: the znodes that were written with it still exist.
    pub is_state_gone: bool,
    /// Whether the history was removed.
    pub is_history_gone: bool,
}

/// The znodes that a sync writes besides the managed tree.
#[derive(Clone, Copy, Debug)]
pub struct OwnNodes<'a> {
    pub hosts: &'a HostsNode,
    pub state: &'a ClusterState,
    pub state_version: DataVersion,
    /// The numbers of the history's entries.
    pub history: &'a BTreeSet<u64>,
}

impl ClusterReading {
    /// Returns the state if there is one, and it could be read.
    pub fn known_state(&self) -> Option<&ClusterState> {
        self.state.state()
    }

    /// Returns who has paused the hosts, when and why, if that is recorded; safe to print.
    pub fn pause_origin(&self) -> Option<Phrase> {
        let note = self.pause_note()?;
        Some(hold_origin(&note.by, &note.at, note.reason.as_deref()))
    }

    /// Returns the record of the pause of the hosts that `/hosts` is at.
    pub fn pause_note(&self) -> Option<&PauseNote> {
        let state = self.state.state()?;
        let chosen = self.hosts_node.as_ref()?.choosing_write(state.carried)?;
        state.pause.as_ref().filter(|note| note.chosen == chosen)
    }

    /// Returns the reading of a cluster that has none of these znodes.
    pub fn never_synced() -> ClusterReading {
        ClusterReading {
            hosts_path: HostsPath::default(),
            other_hosts: None,
            hosts_node: None,
            hosts: Vec::new(),
            state: Observed::Known(StateNode::Absent),
            host_records: None,
            history: None,
            edits: None,
            own_names: None,
            denied: Vec::new(),
            is_state_gone: false,
            is_history_gone: false,
        }
    }

    /// Returns the deployed commit and when its last host reported it, by the server's clock, if all hosts run it.
    ///
    /// Only hosts that were online when the version was set count: the znode of an agent that has restarted since
    /// has the time of the restart, not the time of the deploy.
    pub fn converged(&self) -> Option<(String, i64)> {
        let node = self.hosts_node.as_ref()?;
        let version = self.version().ok()?;
        let commit = self.deployed()?;
        let all_run_it = self.host_faults().is_empty() && self.hosts.iter().all(|host| host.runs(&version));
        if !version.is(&commit) || !all_run_it {
            return None;
        }
        let was_online = |host: &&Host| host.registered.is_some() && host.registered < node.zxid;
        let reports = self
            .hosts
            .iter()
            .filter(was_online)
            .filter_map(|host| host.modified_ms);
        let last = reports.max().filter(|last| Some(*last) >= node.modified_ms)?;
        Some((commit.to_string(), last))
    }

    /// Returns the faults of the hosts and of the roster that make it unknown whether the hosts have converged.
    pub fn host_faults(&self) -> Vec<&RecordFault> {
        let online = self.hosts.iter().filter_map(|host| host.version.fault());
        online.chain(self.roster_faults()).collect()
    }

    /// Returns [`ClusterReading::host_faults`] as one phrase, if there are any; safe to print.
    pub fn host_fault_summary(&self) -> Option<String> {
        RecordFault::summary(&self.host_faults())
    }

    /// Returns the version that hosts should run; an absent `/hosts` is at `initial`.
    pub fn version(&self) -> Result<ClusterVersion, HostsFault> {
        match &self.hosts_node {
            None => Ok(ClusterVersion::Text(Text::from(INITIAL_VERSION))),
            Some(node) => node.version.clone(),
        }
    }

    /// Returns the znodes that a sync writes besides the managed tree, if all of them exist.
    pub fn own_nodes(&self) -> Option<OwnNodes<'_>> {
        match &self.state {
            Observed::Known(StateNode::Present(state, state_version)) if self.state.is_whole() => {
                Some(OwnNodes {
                    hosts: self.hosts_node.as_ref()?,
                    state,
                    state_version: *state_version,
                    history: self.history.as_ref()?,
                })
            }
            _ => None,
        }
    }

    /// Returns whether an operator has paused the hosts. The marker of an incomplete sync is no such pause.
    pub fn are_hosts_paused(&self) -> bool {
        self.version() == Ok(ClusterVersion::Paused) && !self.state.is_applying()
    }

    /// Returns the pin, if the cluster is pinned.
    pub fn pin(&self) -> Option<&Pin> {
        self.state.state()?.pinned.as_ref()
    }

    /// Returns whether a rollback has chosen the deployed commit.
    pub fn is_rolled_back(&self) -> bool {
        self.state.state().is_some_and(ClusterState::is_rolled_back)
    }

    /// Returns the note of the current stop. A stop that an agent or another tool raised has no note, even if the state
    /// still has the note of an earlier stop.
    pub fn stop_note(&self) -> Option<&StopNote> {
        let note = self.state.state()?.stop.as_ref()?;
        note.is_of(self.hosts_node.as_ref()?).then_some(note)
    }

    /// Returns whether a host has raised the current ALL STOP because this commit failed on it.
    pub fn is_stopped_by_failure_of(&self, commit: &Revision) -> bool {
        let note = self.stop_note().filter(|note| note.is_failure);
        note.is_some_and(|note| note.replaced == Some(format!("\"{commit}\"")))
    }

    /// Returns the newest commit that was synced; under `bump = "tree"` it can be newer than the deployed one.
    pub fn current(&self) -> Option<Revision> {
        let seen = self
            .state
            .state()
            .and_then(|state| state.seen.clone().filter(|seen| state.has_seen(seen)));
        seen.or_else(|| self.deployed())
    }

    /// Returns the commit whose files the live tree should match. Hosts run the version in `/hosts`, regardless of the
    /// commit that was deployed.
    pub fn compared_commit(&self) -> Option<Revision> {
        let named = self.version().ok().and_then(|version| version.revision());
        match named {
            Some(named) if self.deployed().as_ref() != Some(&named) => Some(named),
            _ => self.current().or_else(|| self.deployed()),
        }
    }

    /// Returns the deployed commit: the commit in the state, or else the commit in `/hosts`, or else the commit that
    /// `/hosts` had before the first batch.
    pub fn deployed(&self) -> Option<Revision> {
        let state = self.state.state();
        state
            .and_then(|state| state.commit.clone())
            .or_else(|| self.version().ok()?.revision())
            .or_else(|| state?.version_before()?.revision())
    }
}

/// The lock style, for mutual exclusion with other syncers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum LockStyle {
    /// The lock at /ZktoolsLocks/,hosts.
    #[default]
    Zktools,
    /// The lock at /hosts-lock.
    Kazoo,
    /// Both locks.
    Both,
}

impl LockStyle {
    /// Returns `the zktools lock`, `the kazoo lock` or `both locks`.
    pub fn locks(self) -> &'static str {
        match self {
            LockStyle::Zktools => "the zktools lock",
            LockStyle::Kazoo => "the kazoo lock",
            LockStyle::Both => "both locks",
        }
    }
}
