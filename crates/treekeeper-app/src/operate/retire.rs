//! Retires the daemon of a cluster, so that the status stops reporting it as down.

use treekeeper_model::Problem;
use treekeeper_reconciler::election::LEADER_PATH;
use treekeeper_session::Session;
use treekeeper_sync::exchange::Client;

/// Deletes the znode of the election, and returns whether it existed. The next daemon creates it again.
///
/// # Errors
/// Fails if a daemon is running, and on NoAuth or a lost session.
pub async fn retire(session: &Session) -> Result<bool, Problem> {
    let Some(election) = session.get(LEADER_PATH).await? else {
        return Ok(false);
    };
    if election.stat.children > 0 {
        return Err(Problem::refused("a daemon is still running").with_hint(
            "stop every replica first; a killed replica counts as running until its session expires",
        ));
    }

    // ZooKeeper refuses this if a daemon has started meanwhile.
    session.delete(LEADER_PATH).await?;
    Ok(true)
}
