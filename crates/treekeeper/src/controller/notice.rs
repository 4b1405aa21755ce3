//! What a log should have of a daemon, and the activities that follow from it.

use treekeeper_core::model::order::{Hold, Order, What};
use treekeeper_core::model::{listed, printable};
use treekeeper_core::operation::{Event, Outcome, Receipt};
use treekeeper_core::reconciler::Role;
use treekeeper_core::report::activity::ActivityKind;
use treekeeper_core::report::drift::Drift;
use treekeeper_core::report::ending::Ending;
use treekeeper_core::report::summary;

use super::asked::OrderId;
use super::journal::Note;
use crate::app::Problem;

/// Something that a log should have.
#[derive(Debug)]
pub enum Notice {
    /// A line of a running operation.
    Log(Event),
    /// A look at the newest commit has ended.
    Looked(Box<Receipt>),
    /// The tree was compared with the deployed commit, and the result is another one than before.
    Compared(Drift),
    /// Changes of others were reverted, or not.
    Healed(Box<Receipt>),
    /// Znodes that others change back after every heal: they are left to a person.
    Contested(Vec<String>),
    /// This replica has another role than before.
    Elected(Role),
    /// An order is carried out now.
    Obeyed(OrderId, Box<Order>),
    /// An order can't be carried out.
    Failed(OrderId, Box<Order>, Problem),
    /// An order came to no leader in time, and is not carried out.
    Expired(OrderId, Box<Order>),
    /// The cluster can't be reached, or not be read.
    Away(Problem),
}

/// Znodes that an activity names.
const CONTESTED_SHOWN_MAX: usize = 5;

impl Notice {
    /// Returns the activity to keep, if it is one; values of properties in `secrets` are masked.
    pub(super) fn activity(&self, secrets: &[String]) -> Option<Note> {
        match self {
            Notice::Log(_) => None,
            Notice::Looked(receipt) => looked(receipt, secrets),
            Notice::Compared(drift) if drift.is_found() => {
                let text = format!("The tree has drifted: {}.", drift.counted());
                Some(Note::new(ActivityKind::Drift, text))
            }
            Notice::Compared(Drift::Known(_)) => {
                Some(Note::new(ActivityKind::Drift, "The tree is as deployed."))
            }
            Notice::Compared(Drift::Unknown(_)) => None,
            Notice::Healed(receipt) => {
                let mut note = looked(receipt, secrets)?;
                if let (Outcome::Applied, Some(plan)) = (&receipt.outcome, &receipt.plan) {
                    note.text = summary::applied(receipt, plan, "Healed");
                }
                note.kind = ActivityKind::Heal;
                Some(note)
            }
            Notice::Contested(paths) if paths.is_empty() => None,
            Notice::Contested(paths) => {
                let paths = listed(paths, CONTESTED_SHOWN_MAX);
                let text = format!("Something changes {paths} back after every heal.");
                Some(Note::new(ActivityKind::Heal, text))
            }
            Notice::Elected(Role::Leader) => Some(Note::new(ActivityKind::Leader, "This replica leads.")),
            Notice::Elected(Role::Standby) => Some(Note::new(ActivityKind::Leader, "Another replica leads.")),
            Notice::Obeyed(id, order) => Some(of_order(id, order, "begins")),
            Notice::Failed(id, order, problem) => Some(of_order(id, order, problem.message())),
            Notice::Expired(id, order) => {
                Some(of_order(id, order, "came to no leader in time, and is dropped"))
            }
            Notice::Away(problem) => Some(Note::new(ActivityKind::Failure, sentence(problem.message()))),
        }
    }
}

/// Returns the note of an order by its id.
pub(super) fn of_order(id: &OrderId, order: &Order, became: &str) -> Note {
    let reason = order.reason.as_ref().map(|reason| format!(" ({reason})"));
    let text = format!("{}{}: {became}", order.what, reason.unwrap_or_default());
    naming_order(id, order, &text)
}

/// Returns the activity of an order that was carried out; a result that names the order stands alone.
pub(super) fn of_done_order(id: &OrderId, order: &Order, became: &str) -> Note {
    let text = match (&order.what, &order.reason) {
        // The sentence of a pause with an end has the reason in it.
        (What::Pause(Hold::Sync { .. } | Hold::Heal { .. }), _)
        | (What::Resume { force: false, .. } | What::Pause(_) | What::Unpin, None) => became.to_owned(),
        (What::Resume { force: false, .. } | What::Pause(_) | What::Unpin, Some(reason)) => {
            format!("{became} Reason: {reason}")
        }
        _ => return of_order(id, order, became),
    };
    naming_order(id, order, &text)
}

fn naming_order(id: &OrderId, order: &Order, text: &str) -> Note {
    Note {
        by: Some(printable(&order.by).into_owned()),
        order: Some(id.as_str().to_owned()),
        ..Note::new(ActivityKind::Order, sentence(&printable(text)))
    }
}

fn looked(receipt: &Receipt, secrets: &[String]) -> Option<Note> {
    let ending = Ending::of(receipt, secrets);
    let commit = receipt.revision.as_ref().map(|commit| format!("{commit:.12}"));
    let commit = commit.unwrap_or_else(|| "The newest commit".to_owned());
    let reason = ending.reasons.first().map_or("", String::as_str);
    let (kind, text) = match &receipt.outcome {
        Outcome::InSync | Outcome::Planned => return None,
        Outcome::Applied => {
            let plan = receipt.plan.as_ref()?;
            (ActivityKind::Sync, summary::applied(receipt, plan, "Synced"))
        }
        Outcome::Refused(_) | Outcome::Stale(_) | Outcome::LockHeld(_) | Outcome::Invalid(_) => (
            ActivityKind::Refusal,
            sentence(&format!("{commit} is not deployed: {reason}")),
        ),
        Outcome::Failed(_) | Outcome::Unknown(_) => (ActivityKind::Failure, sentence(reason)),
    };
    Some(Note {
        commit: ending.commit,
        ..Note::new(kind, text)
    })
}

/// Returns a text as a sentence; a commit or a path at its beginning stays as it is.
fn sentence(text: &str) -> String {
    let text = text.trim_end_matches('.');
    let first = text.split(' ').next().unwrap_or_default();
    if first.contains(|character: char| character.is_ascii_digit()) {
        return format!("{text}.");
    }
    let mut rest = text.chars();
    let first = rest.next().map(|first| first.to_uppercase().to_string());
    format!("{}{}.", first.unwrap_or_default(), rest.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_begins_with_a_capital_and_a_commit_with_none() {
        let said = |text| sentence(text);
        assert_eq!(said("git is away"), "Git is away.");
        assert_eq!(
            said("d696d387f33a is not deployed."),
            "d696d387f33a is not deployed."
        );
        assert_eq!(said(""), ".");
    }
}
