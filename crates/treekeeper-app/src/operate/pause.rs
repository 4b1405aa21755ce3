//! Adds and ends pauses, which every daemon of the cluster obeys.

pub(crate) use treekeeper_controller::store::pauses::update;
use treekeeper_model::pauses::Pause;
use treekeeper_model::pauses::{Hold, Pauses, RESUMED};
use treekeeper_model::{NAMED_DETAILED_MAX, Phrase, Problem, counted, listed, utc};
use treekeeper_session::Session;
use treekeeper_sync::operation::Timestamp;

/// Adds a pause, which replaces its author's earlier pause with the same scope, and returns the message for the user.
///
/// # Errors
/// Fails if the pause is over and replaces none, if there are too many pauses, and on NoAuth or a lost session.
pub(crate) async fn pause(session: &Session, pause: &Pause) -> Result<String, Problem> {
    let now = pause.at;
    // A time in the past may come from a slow clock, so the caller must learn that nothing was paused.
    let past = pause
        .hold
        .until()
        .filter(|until| *until != RESUMED && *until <= now);
    let is_void = |stored: &Pauses| past.is_some() && !stored.lasting(now).any(|other| pause.replaces(other));
    let add = |stored: &Pauses| {
        if is_void(stored) {
            return stored.clone();
        }
        stored.with(pause.clone(), now).counting(pause)
    };

    let before = update(session, add).await?;
    if let Some(past) = past
        && is_void(&before)
    {
        let message = format!(
            "the pause would end at {}, but it is already {}",
            utc(past),
            utc(now)
        );
        return Err(
            Problem::usage(message).with_hint("check this machine's clock, or specify a duration such as 2h")
        );
    }

    let after = add(&before);
    if !pause.lasts(now) {
        return Ok(ended(pause, &before, &after, now));
    }
    let is_longer = |other: &&Pause| other.hold.is_of(&pause.hold) && other.hold.until() > pause.hold.until();
    let longest = after
        .lasting(now)
        .filter(is_longer)
        .max_by_key(|other| other.hold.until());
    Ok(match longest {
        Some(other) => format!(
            "{} A longer pause still applies: {}.",
            pause.reported(),
            other.line()
        ),
        None => pause.reported().into(),
    })
}

/// Names the pauses that have ended, and says which still apply.
fn ended(end: &Pause, before: &Pauses, after: &Pauses, now: Timestamp) -> String {
    let is_gone = |pause: &&Pause| after.lasting(now).all(|left| left != *pause);
    let gone: Vec<Phrase> = before.lasting(now).filter(is_gone).map(Pause::line).collect();
    let same = after.lasting(now).find(|other| other.hold.is_of(&end.hold));
    let wider = after.lasting(now).find(|other| other.hold.covers(&end.hold));
    let narrower = after
        .lasting(now)
        .filter(|other| end.hold.covers(&other.hold))
        .count();

    let result = match (same, wider, narrower) {
        (Some(same), ..) => format!("Another pause still applies. {}", same.reported()),
        (_, Some(wider), _) => format!("A wider pause still applies. {}", wider.reported()),
        _ if gone.is_empty() && end.hold == (Hold::Sync { until: RESUMED }) => {
            "Automatic syncs were not paused. If a restore of ZooKeeper has held a sync, it no longer \
             does."
                .to_owned()
        }
        _ if gone.is_empty() => "Nothing changed: there is no such pause.".to_owned(),
        (None, None, 0) => end.reported_at(now),
        (None, None, count) => format!(
            "The pause ended; `status` lists the remaining {}.",
            counted(count, "narrower pause")
        ),
    };
    if gone.is_empty() {
        return result;
    }
    format!("{result} Ended: {}.", listed(&gone, NAMED_DETAILED_MAX))
}
