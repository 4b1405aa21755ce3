//! Reads the parts of a cluster's status: its state, and how far the branch is ahead.

use std::time::SystemTime;

pub use treekeeper_controller::store::status::{deployed, observe};
use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Inspect;
use treekeeper_model::{Problem, ZnodePath, printable};
use treekeeper_status::reading::AheadReport;

use crate::repository::Repository;
use crate::worker::blocking;

/// Returns how far the branch is ahead of the deployed commit, according to the last known tip of the remote.
pub(crate) async fn ahead(cluster: &ClusterReading, repository: &Repository) -> Option<AheadReport> {
    let deployed = cluster.deployed()?;
    let mut source = repository.source(None);
    let ahead = blocking(move || Ok(source.ahead(&deployed)?)).await.ok()??;
    Some(AheadReport {
        commits: ahead.commits,
        target: ahead.tip,
        asked_ms: milliseconds(ahead.asked),
    })
}

fn milliseconds(time: SystemTime) -> i64 {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// Returns the error for a drift check of a path that the deployed commit does not manage.
pub fn unmanaged(path: &ZnodePath, deployed: &str) -> Problem {
    Problem::error(format!(
        "{} is not managed: no file in {deployed:.12} defines it, and no sync would delete it",
        printable(path.as_str())
    ))
    .with_code(Code::NOTHING_TO_COMPARE)
    .with_remedy(Inspect::WholeDrift)
}
