//! Reads and writes of the pauses, which apply to every daemon of a cluster.

use crate::code::Code;
use crate::controller::connection::ClusterClient;
use crate::exchange::{Found, Node, update_own};
use crate::model::ZnodePath;
use crate::model::pauses::{PAUSES_MAX, PAUSES_PATH, Pauses};
use crate::operation::{Failure, HeldDrift, Timestamp};
use crate::promotion::StoredStops;
use crate::reconciler::{HEALS_PATH, Heals};
use crate::report::problem::{Kind, Problem};

/// Returns the pauses of a cluster.
///
/// # Errors
/// Fails on invalid data, NoAuth or a lost session.
pub async fn pauses(session: &impl ClusterClient) -> Result<Pauses, Problem> {
    stored(session).await?
}

/// Records the stops of a cluster from the result of [`stored`].
pub fn note_stops(stops: &mut StoredStops, read: &Result<Pauses, Problem>) {
    stops.note(read.as_ref().map(|it| &it.stops[..]).map_err(Problem::message));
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

/// Returns the subtrees whose healing is paused or contested, and why the pauses cannot be read, if so.
///
/// # Errors
/// Fails on a lost session.
pub async fn held(session: &impl ClusterClient) -> Result<(HeldDrift, Option<Problem>), Problem> {
    let [pauses, heals] = session.get_all_permitted([PAUSES_PATH, HEALS_PATH]).await?;
    let now = session.time();
    let unknown = |problem: &Problem| HeldDrift::unknown(problem.message().to_owned());
    let pauses = match pauses {
        Found::Refused(_) => Err(denied(PAUSES_PATH)),
        Found::Data(data, _) => read(&data),
        _ => Ok(Pauses::default()),
    };
    let paused = match pauses {
        Ok(pauses) => heal_paused_paths(&pauses, now),
        Err(problem) => return Ok((unknown(&problem), Some(problem))),
    };
    let held = match heals {
        Found::Refused(_) => unknown(&denied(HEALS_PATH)),
        Found::Data(heals, _) => HeldDrift::at([paused, Heals::contested(&heals, now)].concat()),
        _ => HeldDrift::at(paused),
    };
    Ok((held, None))
}

/// Returns the pauses, or the problem if they are denied or damaged.
///
/// # Errors
/// Fails on a lost session.
pub async fn stored<C: ClusterClient>(session: &C) -> Result<Result<Pauses, Problem>, Problem> {
    Ok(match session.get(PAUSES_PATH).await {
        Err(error) if C::is_denied(&error) => Err(denied(PAUSES_PATH)),
        node => node?.map_or(Ok(Pauses::default()), |node| read(&node.data)),
    })
}

fn denied(path: &str) -> Problem {
    let failure = Failure::new(format!("no permission to read {path}"));
    Problem::of(Kind::Denied, failure.with_code(Code::DENIED))
        .with_hint("grant read permission to treekeeper's identity")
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
                "delete {PAUSES_PATH}: it contains only pauses, and stops for unreachable clusters; that ends \
                 every pause, so first commit any hotfix"
            ))
    })
}
