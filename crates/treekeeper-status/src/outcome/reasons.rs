//! The word, the messages and the codes of an operation's outcome.

use treekeeper_model::Phrase;
use treekeeper_model::code::Code;
use treekeeper_secrets::SecretNames;
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{LockHeld, Outcome, Receipt, Refusal, Stale};
use treekeeper_treefile::Diagnostic;

use crate::outcome::OutcomeWord;
use crate::outcome::blockers::{Reason, reasons};

/// Returns the word for an outcome in JSON.
pub fn word(outcome: &Outcome) -> OutcomeWord {
    match outcome {
        Outcome::InSync => OutcomeWord::SameVersion,
        Outcome::Planned => OutcomeWord::Planned,
        Outcome::Applied => OutcomeWord::Applied,
        Outcome::Refused(_) => OutcomeWord::Refused,
        Outcome::Stale(_) => OutcomeWord::Stale,
        Outcome::LockHeld(_) => OutcomeWord::LockHeld,
        Outcome::Invalid(_) => OutcomeWord::Invalid,
        Outcome::Failed(_) => OutcomeWord::Failed,
        Outcome::Unknown(_) => OutcomeWord::Unknown,
    }
}

/// Returns the reasons for the outcome; for a plan, the blockers of a sync.
pub fn sentences(receipt: &Receipt) -> Vec<Phrase> {
    match &receipt.outcome {
        Outcome::InSync | Outcome::Applied => Vec::new(),
        Outcome::Planned => of_blockers(&receipt.blockers),
        Outcome::Refused(blockers) => of_blockers(blockers),
        Outcome::Stale(stale) => vec![stale.message().into()],
        Outcome::LockHeld(held) => vec![held.to_string().into()],
        Outcome::Invalid(found) => {
            let one_line = |found| in_one_line(found, &receipt.secrets).into();
            found.iter().map(one_line).collect()
        }
        Outcome::Failed(failure) | Outcome::Unknown(failure) => vec![Phrase::quotation(&failure.message)],
    }
}

/// Returns the message of each blocker, followed by its details.
pub(crate) fn of_blockers(blockers: &[Blocker]) -> Vec<Phrase> {
    let lines =
        |reason: Reason| std::iter::once(reason.text).chain(reason.details.into_iter().map(Phrase::from));
    reasons(blockers).into_iter().flat_map(lines).collect()
}

/// Returns the codes of the reasons, each once.
pub fn codes(receipt: &Receipt) -> Vec<Code> {
    let mut codes: Vec<Code> = match &receipt.outcome {
        Outcome::InSync | Outcome::Applied => Vec::new(),
        Outcome::Planned => {
            let refusal = receipt
                .preview
                .server_check
                .as_ref()
                .and_then(|found| found.refusal.as_ref());
            let refused = refusal.map(|_| Refusal::CODE);
            let blockers = receipt.blockers.iter().map(Blocker::code);
            blockers.chain(refused).collect()
        }
        Outcome::Stale(_) => vec![Stale::CODE],
        Outcome::Refused(blockers) => blockers.iter().map(Blocker::code).collect(),
        Outcome::Invalid(found) => found.iter().map(|found| found.code).collect(),
        Outcome::LockHeld(_) => vec![LockHeld::CODE],
        Outcome::Failed(failure) | Outcome::Unknown(failure) => failure.code.into_iter().collect(),
    };
    codes.sort();
    codes.dedup();
    codes
}

/// Returns whether the content of the commit caused the outcome, so that a retry cannot help.
pub fn needs_another_commit(outcome: &Outcome) -> bool {
    const OF_COMMITS: [Code; 9] = [
        Code::CONFIGURATION,
        Code::NOT_A_FILE,
        Code::NO_DIRECTORY,
        Code::NO_TREE_FILES,
        Code::OBSTACLE,
        Code::RESERVED,
        Code::RUN_TIME_ROOT,
        Code::TOO_LARGE,
        Code::TOO_MUCH_TEXT,
    ];
    match outcome {
        Outcome::Invalid(_) => true,
        Outcome::Failed(failure) => failure.code.is_some_and(|code| OF_COMMITS.contains(&code)),
        _ => false,
    }
}

/// Returns a diagnostic as one line: place and message.
pub(crate) fn in_one_line(found: &Diagnostic, secrets: &SecretNames) -> String {
    let (line, column) = found.place();
    format!(
        "{}:{line}:{column}: {}",
        found.primary.source.name,
        found.masked_message(secrets)
    )
}
