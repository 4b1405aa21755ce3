//! The messages of plans and syncs about reloads and `[[after_sync]]` commands.

use treekeeper_model::printable;
use treekeeper_solr::{NeededReload, named};
use treekeeper_status::outcome::exit::follow_up_failure;
use treekeeper_sync::operation::{FollowUpEnd, Receipt};

use crate::line::Line;

const OWED_HINT: &str =
    "the daemon or the next `treekeeper sync` retries; to cancel the retries, sync with `--drop-reload`";
const LEFT_HINT: &str = "this configuration lacks the settings for that; a daemon does it if one runs, or \
                         else the next sync on a configured machine";

/// Returns the warnings about reloads that a plan needs and that treekeeper does not do.
pub(crate) fn manual_reloads(receipt: &Receipt) -> impl Iterator<Item = String> {
    let is_edit = receipt.revision.is_none() && !receipt.is_restore;
    let how = if is_edit {
        ""
    } else {
        "; set `url` in [solr] to enable automatic reloads"
    };
    let manual = receipt
        .checks
        .reloads
        .iter()
        .filter(|it| !it.automatic && receipt.outcome.is_success());
    manual.map(move |it| {
        let configset = printable(&it.configset);
        let collections = named(&it.collections);
        format!("changes in {configset} take effect when Solr reloads {collections}{how}")
    })
}

/// Returns the sentence about the reloads that treekeeper would do after a plan.
pub fn planned_reloads(reloads: &[NeededReload]) -> Option<String> {
    let automatic = reloads.iter().filter(|it| it.automatic);
    let collections: Vec<String> = automatic.flat_map(|it| it.collections.clone()).collect();
    (!collections.is_empty()).then(|| format!("Solr will reload {}.", named(&collections)))
}

/// Returns what an automatic rollback has left or overwritten.
pub fn of_rollback(rollback: &Receipt) -> Vec<Line> {
    let warnings = rollback.all_warnings().into_iter().map(Line::warning);
    warnings.chain(crate::cluster::backup::backup(rollback)).collect()
}

/// Returns the errors of the steps, which come after all other lines.
pub fn errors(receipt: &Receipt) -> Vec<Line> {
    let mut lines = Vec::new();
    if let Some(rollback) = &receipt.follow_up.rollback {
        lines.extend(of_rollback(rollback));
    }

    // An unfinished step is the error if the operation itself has succeeded, and otherwise only a warning.
    match (follow_up_failure(receipt), &receipt.follow_up.end) {
        (Some((_, code, why)), _) => lines.push(Line::failed(code, why.to_owned())),
        (None, FollowUpEnd::Refused(why) | FollowUpEnd::Owed(why)) => {
            lines.push(Line::Warning(why.clone().into()))
        }
        (None, FollowUpEnd::Done) => {}
    }

    // After an automatic rollback, the hint depends on the steps of the rollback.
    let mut end = &receipt.follow_up.end;
    if let Some(rollback) = &receipt.follow_up.rollback {
        end = &rollback.follow_up.end;
        if let FollowUpEnd::Refused(why) | FollowUpEnd::Owed(why) = end {
            lines.push(Line::warning(format!("after the rollback, {why}")));
        }
    }

    lines.extend(match end {
        FollowUpEnd::Owed(_) if receipt.follow_up.is_left_to_others => Some(Line::hint(LEFT_HINT)),
        FollowUpEnd::Owed(_)
            if receipt.outcome.is_success()
                && receipt.guidance.next_steps.is_some()
                && receipt.follow_up.rollback.is_none() =>
        {
            None
        }
        FollowUpEnd::Owed(_) => Some(Line::hint(OWED_HINT)),
        FollowUpEnd::Refused(_) if receipt.is_rollback => Some(Line::hint(
            "the application has not loaded the rolled-back files; wait for the daemon to retry, or repeat \
             the rollback with the same commit id",
        )),
        _ => None,
    });
    if receipt.outcome.is_success() && receipt.follow_up.end != FollowUpEnd::Done {
        lines.extend(receipt.guidance.next_steps.iter().flatten().map(Line::of_step));
    }
    lines
}
