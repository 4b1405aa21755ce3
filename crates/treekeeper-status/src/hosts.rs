//! The state of each host, and the hosts that are missing.

use schemars::JsonSchema;
use serde::Serialize;
use strum::{IntoStaticStr, VariantArray};
use treekeeper_model::cluster::{ClusterReading, HOLDING, Host};
use treekeeper_model::{ClusterVersion, Phrase};

/// The state of a host: the first of these that applies.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema, IntoStaticStr, VariantArray,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum HostState {
    /// The host is in the roster, but offline.
    Missing,
    /// The host reports an error.
    Failed,
    /// ACLs forbid reading the host's version.
    Unknown,
    /// The cluster is stopped or paused, or the host keeps its version after a restore of ZooKeeper.
    Held,
    Converged,
    /// The host has to wait for canaries, or for other hosts.
    Waiting,
    Deploying,
    Behind,
}

/// A host that is in the roster, but offline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct MissingReport {
    pub name: String,
    /// Since when, as the end of a sentence.
    pub absence: Phrase,
    /// The commit that the host was deploying when it went offline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deploying: Option<String>,
}

impl HostState {
    /// Returns the state of an online host.
    pub fn of(host: &Host, cluster: &ClusterReading) -> HostState {
        let wanted = cluster.version();
        match (&wanted, host.state.as_deref()) {
            _ if host.error.is_some() => HostState::Failed,
            _ if host.version.fault().is_some() => HostState::Unknown,
            (Err(_) | Ok(ClusterVersion::Stop | ClusterVersion::Paused), _) => HostState::Held,
            (Ok(wanted), _) if host.runs(wanted) => HostState::Converged,
            (_, Some(HOLDING)) => HostState::Held,
            (_, Some("waiting")) => HostState::Waiting,
            (_, Some("deploying")) => HostState::Deploying,
            _ => HostState::Behind,
        }
    }
}

/// Returns the hosts in the roster that are offline and not drained, sorted by name.
pub(crate) fn missing(cluster: &ClusterReading) -> Vec<MissingReport> {
    cluster
        .missing_hosts()
        .map(|(name, entry)| MissingReport {
            name: name.clone(),
            absence: entry.absence(),
            deploying: entry.unfinished_commit().map(str::to_owned),
        })
        .collect()
}

/// Returns whether a host is not known to run the version that it should.
pub fn is_behind(host: &Host, cluster: &ClusterReading) -> bool {
    expected(cluster).is_some_and(|expected| !host.runs(&expected))
}

/// Returns the version that hosts should run, unless the cluster is stopped, paused or broken.
fn expected(cluster: &ClusterReading) -> Option<ClusterVersion> {
    let version = cluster.version().ok()?;
    (!matches!(version, ClusterVersion::Stop | ClusterVersion::Paused)).then_some(version)
}
