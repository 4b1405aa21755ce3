//! The times at which a commit was seen, deployed, and running on every host.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::{printable, whole_seconds};
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_sync::gate::ConvergenceState;

/// The times of a commit's milestones, as far as they are known; RFC 3339.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct Times {
    /// When the newest commit was first seen.
    #[schemars(with = "Option<String>")]
    pub seen: Option<Timestamp>,
    /// When the deployed commit was deployed; safe to print.
    pub deployed: Option<String>,
    /// When the last host reported the version that all of them run.
    #[schemars(with = "Option<String>")]
    pub converged: Option<Timestamp>,
}

impl Times {
    /// Returns the times of a cluster whose newest commit was first seen at `seen`.
    pub(crate) fn of(seen: Option<Timestamp>, cluster: Option<&ReadingWithDrift>) -> Times {
        let deployed = cluster.filter(|cluster| cluster.commit.is_some());
        let deployed = deployed.and_then(|cluster| cluster.cluster().state.state());
        Times {
            seen,
            deployed: deployed.map(|state| printable(&state.at).into_owned()),
            converged: cluster.and_then(converged_at),
        }
    }
}

fn converged_at(cluster: &ReadingWithDrift) -> Option<Timestamp> {
    if cluster.convergence().state != ConvergenceState::Converged {
        return None;
    }
    let reports = cluster
        .observation
        .cluster
        .hosts
        .iter()
        .filter_map(|host| host.modified_ms);
    let last = Timestamp::from_millisecond(reports.max()?).ok()?;
    Some(whole_seconds(last))
}
