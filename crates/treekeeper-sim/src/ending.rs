//! How an operation says that it ended: its text for people, and its `Ending`.

use std::fmt::Write;

use treekeeper_model::Failure;
use treekeeper_model::code::Code;
use treekeeper_model::remedy::Retry;
use treekeeper_plan::{self as plan, DisplayOptions, Secrets};
use treekeeper_secrets::SecretNames;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Outcome, Receipt};
use treekeeper_sync::remedies::{Command, sentence, sentences};

use crate::checker::{Cause, Ending};
use crate::world::World;

/// Returns the ending of a receipt, and appends all of its text.
pub fn describe(receipt: &Receipt, text: &mut String) -> Ending {
    let mut blockers = receipt.blockers.clone();
    let mut reported = |failure: &Failure| {
        let _ = writeln!(
            text,
            "error: {failure}\nhint: {}",
            sentences(&failure.remedies, Command::Sync).unwrap_or_default()
        );
    };
    let ending = match &receipt.outcome {
        Outcome::InSync => Ending::InSync,
        Outcome::Planned => Ending::Planned,
        Outcome::Applied => Ending::Applied,
        Outcome::Refused(found) => {
            blockers.extend(found.iter().cloned());
            Ending::Refused
        }
        Outcome::Stale(stale) => {
            reported(&Failure::new(stale.message()));
            Ending::Stale
        }
        Outcome::LockHeld(holder) => {
            reported(&Failure::new(holder.to_string()).with_remedy(holder.remedy()));
            Ending::LockHeld
        }
        Outcome::Invalid(diagnostics) => {
            diagnostics
                .iter()
                .for_each(|found| text.push_str(&found.render_masked(SecretNames::built_in())));
            Ending::Invalid
        }
        Outcome::Failed(failure) => {
            reported(failure);
            Ending::Failed
        }
        Outcome::Unknown(failure) => {
            reported(failure);
            Ending::Unknown
        }
    };
    for blocker in &blockers {
        let hint = sentence(&blocker.remedy(), Command::Sync);
        let _ = writeln!(text, "refused: {blocker}\nhint: {hint}");
    }
    receipt.warnings.iter().for_each(|warning| {
        let _ = writeln!(text, "warning: {warning}");
    });
    if let Some(shown) = &receipt.plan {
        let mut out = String::new();
        let _ = plan::display::write_plan(
            &mut out,
            shown,
            &receipt.writes.batches,
            &DisplayOptions::default(),
        );
        let _ = plan::json::write_plan(
            &mut out,
            shown,
            &receipt.writes.batches,
            Secrets::Masked(SecretNames::built_in()),
        );
        text.push_str(&out);
    }
    ending
}

/// Returns the cause of a failure, if the checker has a rule for it.
pub fn cause(receipt: &Receipt) -> Option<Cause> {
    let (Outcome::Failed(failure) | Outcome::Unknown(failure)) = &receipt.outcome else {
        return None;
    };
    let advises = |retry: Retry| failure.remedies.contains(&retry.into());
    match failure.code? {
        Code::DEADLINE => Some(Cause::Deadline),
        Code::PLAN_STALE if advises(Retry::AfterStoppingOtherWriter) => Some(Cause::Conflicts),
        Code::SESSION_LOST if advises(Retry::AtOnce) && !receipt.writes.is_superseded => {
            Some(Cause::BeforeWriting)
        }
        Code::INTERRUPTED | Code::DENIED | Code::LOCK_LOST if receipt.writes.applied_part.is_none() => {
            Some(Cause::BeforeWriting)
        }
        _ => None,
    }
}

/// Counts an ending.
pub fn count(world: &World, ending: Ending, receipt: &Receipt) {
    world.count(match ending {
        Ending::InSync => "outcome: in sync",
        Ending::Planned => "outcome: planned",
        Ending::Applied => "outcome: applied",
        Ending::Refused => "outcome: refused",
        Ending::Stale => "outcome: stale",
        Ending::LockHeld => "outcome: lock held",
        Ending::Invalid => "outcome: invalid",
        Ending::Failed => "outcome: failed",
        Ending::Unknown => "outcome: unknown",
    });
    if let Some(backup) = receipt.backup.as_ref().filter(|_| ending == Ending::Applied) {
        world.count(if backup.not_saved > 0 {
            "not backed up"
        } else {
            "backed up"
        });
    }
    if ending == Ending::Applied
        && receipt
            .plan
            .as_ref()
            .is_some_and(|plan| !plan.kept_drift.is_empty())
    {
        world.count("drift kept");
    }
    if ending == Ending::Applied && receipt.writes.transactions > 1 {
        world.count("applied in batches");
    }
}

/// Returns every reason that refused an operation, or would refuse it.
pub fn blockers(receipt: &Receipt) -> Vec<&Blocker> {
    let refused = match &receipt.outcome {
        Outcome::Refused(found) => found.as_slice(),
        _ => &[],
    };
    receipt.blockers.iter().chain(refused).collect()
}

/// Returns the receipt of an operation that could not open a session.
pub fn unreachable(failure: Failure) -> Receipt {
    Receipt {
        outcome: Outcome::Failed(failure),
        ..Receipt::default()
    }
}
