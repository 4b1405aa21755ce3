//! Updates of the pauses, which apply to every daemon of a cluster.

use treekeeper_model::Problem;
use treekeeper_model::pauses::{PATHS_BYTES_MAX, PAUSES_MAX, Pauses};

use super::records;
use crate::connection::ClusterClient;

/// Applies `change` to the stored pauses, and returns the previous pauses.
///
/// # Errors
/// Fails on too many pauses, NoAuth or a lost session.
pub async fn update(
    session: &impl ClusterClient,
    change: impl Fn(&Pauses) -> Pauses,
) -> Result<Pauses, Problem> {
    records::replace(session, async |old: Option<&Pauses>| {
        let kept = old.cloned().unwrap_or_default();
        let pauses = change(&kept);
        if pauses.operator_pause_count() > PAUSES_MAX.max(kept.operator_pause_count()) {
            return Err(Problem::refused(format!(
                "the limit of {PAUSES_MAX} pauses has been reached"
            )));
        }
        if pauses.path_bytes() > PATHS_BYTES_MAX.max(kept.path_bytes()) {
            return Err(Problem::refused(format!(
                "the paused paths would exceed the limit of {PATHS_BYTES_MAX} bytes"
            )));
        }
        Ok((kept, Some(pauses)))
    })
    .await
}
