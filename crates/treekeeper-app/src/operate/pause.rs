//! Adds and ends pauses, which every daemon of the cluster obeys.

pub use treekeeper_core::controller::store::pauses::update;
use treekeeper_model::counted;
use treekeeper_model::pauses::Pause;
use treekeeper_model::secrets::masked_text;
use treekeeper_sync::operation::Timestamp;

use crate::problem::Problem;
use crate::zk::Session;

/// Adds a pause, which replaces an earlier pause with the same scope, and returns the message for the user.
///
/// # Errors
/// Fails if there are too many pauses, and on NoAuth or a lost session.
pub async fn pause(session: &Session, pause: &Pause) -> Result<String, Problem> {
    let now = Timestamp::now();
    let pause = &Pause {
        reason: pause.reason.as_deref().map(masked_text),
        ..pause.clone()
    };
    let before = update(session, |kept| kept.with(pause.clone(), now)).await?;
    if pause.hold.until().is_some_and(|until| until <= now) {
        let left = before.with(pause.clone(), now);
        if let Some(wider) = left.lasting(now).find(|other| other.hold.covers(&pause.hold)) {
            return Ok(format!("A wider pause still applies. {}", wider.reported()));
        }
        if left.lasting(now).count() == before.lasting(now).count() {
            return Ok("Nothing changed: there is no such pause.".to_owned());
        }
        let below = left.lasting(now).filter(|other| pause.hold.covers(&other.hold));
        if let count @ 1.. = below.count() {
            let left = counted(count, "narrower pause");
            return Ok(format!(
                "The pause has ended; `status` lists the remaining {left}."
            ));
        }
    }
    Ok(pause.reported_at(now))
}
