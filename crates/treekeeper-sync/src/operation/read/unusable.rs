//! The failures for a cluster whose own znodes are unusable.

use treekeeper_model::cluster::{ClusterReading, HostsFault, OWN_NODE_BYTES_MAX, StateNode};
use treekeeper_model::code::Code;
use treekeeper_model::protect::Glob;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{Failure, Observed, quoted};

pub(in crate::operation) fn unusable_hosts(cluster: &ClusterReading, fault: &HostsFault) -> Failure {
    let was_synced = cluster.known_state().is_some_and(|state| state.generation > 0);
    let fix = match fault {
        HostsFault::NoVersion | HostsFault::NotProperties if !was_synced => Fix::ChooseHostsPath,
        HostsFault::NoVersion | HostsFault::Invalid(_) => Fix::SetClusterVersion,
        HostsFault::NotProperties => Fix::RepairHostsNode,
    };
    Failure::new(format!("{} {fault}", cluster.hosts_path))
        .with_code(Code::HOSTS_VERSION)
        .with_remedy(fix)
}

/// Returns why the cluster's own nodes cannot be worked with.
pub fn unusable(cluster: &ClusterReading) -> Option<Failure> {
    if let Err(fault) = cluster.version() {
        return Some(unusable_hosts(cluster, &fault));
    }

    if let Some(node) = cluster.hosts_node.as_ref().filter(|node| node.is_too_large()) {
        let message = format!(
            "{} is {} bytes; the limit is {OWN_NODE_BYTES_MAX}",
            cluster.hosts_path, node.bytes
        );
        let failure = Failure::new(message).with_code(Code::HOSTS_TOO_LONG);
        return Some(failure.with_remedy(Fix::ShrinkHostsData));
    }

    match &cluster.state {
        Observed::Unreadable { fault, .. } => Some(
            Failure::new(fault.failed_read())
                .with_code(Code::STATE_UNREADABLE)
                .with_remedy(Fix::RepairState),
        ),
        Observed::Known(StateNode::Present(state, _)) => {
            // Invalid globs must not be treated as no protection.
            let bad = state.protected.iter().find(|text| Glob::parse(text).is_err())?;
            Some(
                Failure::new(format!(
                    "cannot read /treekeeper/state: {} in `protected` is not a valid glob",
                    quoted(bad)
                ))
                .with_code(Code::STATE_UNREADABLE)
                .with_remedy(Fix::CorrectProtectedGlob),
            )
        }
        Observed::Known(StateNode::Absent) => None,
    }
}

/// Returns the failure of a tree file or an edit that would write the hosts znode.
pub(crate) fn reserved_for_hosts(cluster: &ClusterReading) -> Failure {
    let hosts = &cluster.hosts_path;
    Failure::new(format!(
        "{hosts} is the hosts znode and cannot be defined in a tree file"
    ))
    .with_code(Code::RESERVED)
}
