//! Reads of the parts of a cluster's status, as far as ACLs permit.

use crate::code::Code;
use crate::controller::connection::ClusterClient;
use crate::model::ZnodePath;
use crate::model::cluster::{ClusterReading, LockStyle};
use crate::model::follow_up::FollowUps;
use crate::model::lock_queue::Contender;
use crate::model::pauses::Pause;
use crate::model::remedy::Inspect;
use crate::operation::Depth;
use crate::report::drift::Compared;
use crate::report::problem::Problem;

/// Reads the cluster's state as far as ACLs permit, and the candidates of a lock.
///
/// # Errors
/// Fails on NoAuth or a lost session.
pub async fn look<C: ClusterClient>(
    session: &C,
    lock: LockStyle,
) -> Result<(ClusterReading, Vec<Contender>), Problem> {
    let mut cluster = session.read_cluster(Depth::Permitted).await?;
    let contenders = match session.contenders(lock).await {
        Err(error) if C::is_denied(&error) => {
            cluster
                .denied
                .extend(C::denied_path(&error).and_then(ZnodePath::of_server));
            Vec::new()
        }
        contenders => contenders?,
    };
    Ok((cluster, contenders))
}

/// Returns the active pauses, or the problem if they are denied or damaged.
///
/// # Errors
/// Fails on a lost session.
pub async fn pauses(session: &impl ClusterClient) -> Result<Result<Vec<Pause>, Problem>, Problem> {
    let stored = super::pauses::stored(session).await?;
    Ok(stored.map(|pauses| pauses.lasting(session.time()).cloned().collect()))
}

/// Reads the owed and failed steps. If ACLs forbid that, the result only names the denied znode.
///
/// # Errors
/// Fails on a lost session.
pub async fn follow_ups<C: ClusterClient>(session: &C) -> Result<FollowUps, Problem> {
    match super::follow_ups::read(session).await {
        Err(error) if C::is_denied(&error) => Ok(FollowUps {
            denied: C::denied_path(&error).map(ZnodePath::spelled),
            ..FollowUps::default()
        }),
        read => Ok(read?),
    }
}

/// Returns the deployed commit, to compare the live tree with.
///
/// # Errors
/// Fails if no commit is fully deployed, on NoAuth, or on a lost session.
pub async fn deployed(session: &impl ClusterClient) -> Result<Compared, Problem> {
    let cluster = session.read_cluster(Depth::Versions).await?;
    Compared::of(&cluster).map_err(|reason| {
        Problem::absent(format!(
            "there is no commit to compare the live tree with: {reason}"
        ))
        .with_code(Code::NOTHING_TO_COMPARE)
        .with_remedy(Inspect::Plan)
    })
}
