//! The restore of a backup, with the pause of self-healing before it and the steps after it.

use std::time::Duration;

use treekeeper_model::pauses::{Hold, Pause, RESTORED};
use treekeeper_model::{Problem, ZnodePath, utc};
use treekeeper_report::Line;
use treekeeper_secrets::masked_reason;
use treekeeper_sync::operation::{Outcome, Receipt, Restore};

use super::connection::{ClusterClient, Connection};
use super::operate::{Backlog, operate};
use super::runtime::Runtime;
use super::service::{Run, Service, Task};
use super::store::pauses;

/// How long self-healing skips restored znodes, which leaves time to commit them.
const PAUSE: Duration = Duration::from_secs(3_600);

/// Restores the znodes that were read from a backup. Also returns the message about the pause, if it was applied.
///
/// # Errors
/// Fails if the pause cannot be stored. The outcome of the operation itself is in the receipt.
pub async fn run<S: Service>(
    service: &S,
    restore: Restore,
    run: &mut Run<'_, S>,
) -> Result<(Receipt, Option<Line>), Problem> {
    // Healing is paused first, so that no daemon reverts the znodes in between.
    let at = run.connection.session().time();
    let until = at.checked_add(PAUSE).unwrap_or(at);
    let pause = Pause {
        hold: Hold::Heal { path: None, until },
        by: service.rules().actor,
        reason: Some(masked_reason(&format!("{RESTORED}{}", restore.number))),
        at,
    };
    let paths: Vec<ZnodePath> = restore.znodes.iter().map(|znode| znode.path.clone()).collect();
    let pausing = pauses::update(run.connection.session(), |pauses| {
        pauses.with_healing_of(&paths, &pause)
    });
    service.runtime().with_cancel_grace(run.cancel, pausing).await?;

    let mut receipt = operate(service, Task::Restore(restore), Backlog::Run, run).await;

    // The pause has no purpose if nothing was written.
    let is_untouched = matches!(
        receipt.outcome,
        Outcome::InSync | Outcome::Refused(_) | Outcome::LockHeld(_)
    ) && receipt.writes.transactions == 0;
    if is_untouched
        && let Err(problem) = pauses::update(run.connection.session(), |pauses| pauses.without(&pause)).await
    {
        receipt.warn_once(format!("self-healing remains paused for an hour: {problem}"));
    }

    let text = format!(
        "Self-healing of the restored znodes is paused until {}.",
        utc(until)
    );
    let paused = matches!(receipt.outcome, Outcome::Applied).then_some(Line::Text(text));
    Ok((receipt, paused))
}
