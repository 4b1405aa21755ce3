//! Reads and writes of the pauses, which apply to every daemon of a cluster.

use crate::code::Code;
use crate::controller::connection::ClusterClient;
use crate::exchange::{Node, update_own};
use crate::model::ZnodePath;
use crate::model::pauses::{PAUSES_MAX, PAUSES_PATH, Pauses};
use crate::operation::Timestamp;
use crate::reconciler::{HEALS_PATH, Heals};
use crate::report::problem::Problem;

/// Returns the pauses of a cluster.
///
/// # Errors
/// Fails on invalid data, NoAuth or a lost session.
pub async fn pauses(session: &impl ClusterClient) -> Result<Pauses, Problem> {
    match session.get(PAUSES_PATH).await? {
        Some(node) => read(&node.data),
        None => Ok(Pauses::default()),
    }
}

/// Applies `change` to the stored pauses, and returns the previous pauses.
///
/// # Errors
/// Fails on too many pauses, NoAuth or a lost session.
pub async fn update(
    session: &impl ClusterClient,
    change: impl Fn(&Pauses) -> Pauses,
) -> Result<Pauses, Problem> {
    let updated = update_own(session, PAUSES_PATH, async |old: Option<Node>| {
        let kept = old.map(|node| read(&node.data)).transpose()?.unwrap_or_default();
        let pauses = change(&kept);
        if pauses.operator_pause_count() > PAUSES_MAX.max(kept.operator_pause_count()) {
            return Err(Problem::refused(format!(
                "the limit of {PAUSES_MAX} pauses is reached"
            )));
        }
        Ok((kept, Some(pauses.to_bytes())))
    });
    updated.await?.ok_or_else(|| super::contended(PAUSES_PATH))
}

/// Returns the subtrees whose healing is paused.
///
/// # Errors
/// Fails on invalid data, NoAuth or a lost session.
pub async fn paused(session: &impl ClusterClient) -> Result<Vec<ZnodePath>, Problem> {
    Ok(heal_paused_paths(&pauses(session).await?, session.time()))
}

/// The subtrees whose drift a sync leaves alone.
pub struct Held {
    /// The subtrees whose healing is paused or contested.
    pub paths: Vec<ZnodePath>,
    /// Whether ACLs forbid reading the pauses, so that `paths` omits them.
    pub is_denied: bool,
}

/// Returns the subtrees whose healing is paused or contested.
///
/// # Errors
/// Fails on a lost session.
pub async fn held(session: &impl ClusterClient) -> Result<Held, Problem> {
    let [pauses, heals] = session.get_all_permitted([PAUSES_PATH, HEALS_PATH]).await?;
    let is_denied = pauses.is_none();
    let pauses = Pauses::read(&pauses.unwrap_or_default()).unwrap_or_default();
    let mut paths = heal_paused_paths(&pauses, session.time());
    paths.extend(Heals::contested(&heals.unwrap_or_default(), session.time()));
    Ok(Held { paths, is_denied })
}

fn heal_paused_paths(pauses: &Pauses, now: Timestamp) -> Vec<ZnodePath> {
    let all = pauses.healing_until(now).map(|_| ZnodePath::root());
    pauses.heal_paused_paths(now).into_iter().chain(all).collect()
}

fn read(data: &[u8]) -> Result<Pauses, Problem> {
    Pauses::read(data).map_err(|reason| {
        Problem::error(format!("cannot read {PAUSES_PATH}: {reason}"))
            .with_code(Code::SERVER_REFUSED)
            .with_hint(format!(
                "delete {PAUSES_PATH}: it contains only pauses, and stops for unreachable clusters"
            ))
    })
}
