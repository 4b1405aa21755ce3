//! Checks what an operation reports at its end against the log of transactions: I5, I7, I9, I11, I12.

use super::{Checker, Operation};
use crate::generate::CANARY;
use crate::time::{Micros, SECOND};

/// How an operation says that it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ending {
    InSync,
    Planned,
    Applied,
    /// A gate refused.
    Refused,
    /// The base of a saved plan has changed.
    Stale,
    /// Another syncer has the lock.
    LockHeld,
    /// The files are invalid.
    Invalid,
    Failed,
    /// Whether it was applied is not known.
    Unknown,
}

/// The cause that an operation gives for its failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A request has timed out.
    Deadline,
    /// Other clients kept changing the tree.
    Conflicts,
    /// It was cut off before its first write.
    BeforeWriting,
}

/// What an operation reports at its end.
#[derive(Clone, Debug)]
pub struct Ended {
    pub ending: Ending,
    pub has_sent: bool,
    /// Whether the answer to a transaction was lost, or its session.
    pub is_ambiguous: bool,
    /// Whether any fault hit during it.
    pub has_faults: bool,
    /// Its lock timeout.
    pub lock_wait: Micros,
    /// Its request timeout.
    pub request_timeout: Micros,
    /// The cause of a failure, where a rule depends on it.
    pub cause: Option<Cause>,
    /// How many of how many batches it says it has applied before it ended early.
    pub applied_part: Option<(usize, usize)>,
    /// Whether it says that it has overwritten data without a backup.
    pub is_unsaved: bool,
    /// Whether it says that it has left drift in place for lack of a backup.
    pub is_limited: bool,
    /// All text meant for people. It is only searched for secrets.
    pub text: String,
}

/// How long a sync may take without faults, not counting the wait for the lock.
const SYNC_MAX: Micros = 5 * SECOND;
/// How long it may take with any faults.
const FAULTY_SYNC_MAX: Micros = 900 * SECOND;

impl Checker {
    /// Checks the end of an operation that did not crash.
    pub fn reported(&mut self, operation: Operation, reported: &Ended) {
        let record = &mut self.records[operation.0];
        record.is_done = true;
        let (number, ends, writes, step) = (operation.0, record.ends, record.writes, record.step);
        let (is_edit, spent) = (record.permit.is_edit, self.now - record.begun);
        let (overtaken, is_fenced_off) = (record.overtaken, record.is_fenced_off);
        let had_ended = record.restored.is_some_and(|undone| undone.had_ended);
        let is_restored = record.restored.is_some();
        let mut candidates = record.candidates.iter();
        let left = candidates.any(|candidate| self.mirror.nodes.contains_key(candidate));
        let text = &reported.text;
        let is_applied = reported.ending == Ending::Applied;
        let writes_nothing = matches!(
            reported.ending,
            Ending::InSync | Ending::Planned | Ending::LockHeld | Ending::Invalid
        );
        let limit = if reported.has_faults {
            FAULTY_SYNC_MAX
        } else {
            SYNC_MAX + reported.lock_wait
        };
        let gave_up = reported.cause == Some(Cause::Deadline) && spent < reported.request_timeout;
        let is_overtaken = reported.cause == Some(Cause::Conflicts) && overtaken < 5;
        let faults = [
            (text.contains(CANARY), "I11", "showed a secret"),
            (
                !is_edit && ends > 0 && !is_applied && reported.ending != Ending::Unknown,
                "I5",
                "was applied and does not say so",
            ),
            (
                !is_edit && is_applied && reported.has_sent && ends == 0 && !had_ended,
                "I5",
                "was not applied and says that it was",
            ),
            (
                reported.ending == Ending::Unknown && !reported.is_ambiguous,
                "I5",
                "says that it does not know, and it could",
            ),
            (writes_nothing && writes > 0, "I9", "wrote"),
            (
                is_overtaken && !reported.has_faults,
                "I12",
                "says that others kept changing the tree, and they did not",
            ),
            (
                !reported.has_faults && left && !is_fenced_off,
                "I12",
                "kept its lock",
            ),
            (gave_up, "I12", "gave up too early"),
            (spent > limit, "I12", "took too long"),
        ];
        for (_, invariant, what) in faults.into_iter().filter(|(is_wrong, ..)| *is_wrong) {
            let ms = spent / 1_000;
            let ending = reported.ending;
            self.blame(
                invariant,
                format!("operation {number} {what}; it ends {ending:?} after {ms} ms: {text}"),
            );
        }
        self.judge_unsaved(operation, reported.is_unsaved, text);
        self.judge_limited(operation, reported.is_limited, text);
        // What it heard before a restore was true then.
        let is_unfinished = matches!(reported.ending, Ending::Failed | Ending::Refused | Ending::Stale);
        if !is_edit && !is_restored && is_unfinished {
            self.judge_landed(operation, step, writes, reported);
        }
    }

    /// I5: an unfinished sync reports exactly what has landed.
    fn judge_landed(
        &mut self,
        operation: Operation,
        step: Option<(usize, usize)>,
        writes: usize,
        reported: &Ended,
    ) {
        // Another sync may have taken over without this one noticing.
        let is_superseded = step.is_none() && self.records[operation.0].is_superseded;
        let is_reported = reported.applied_part == step || is_superseded;
        if !is_reported || (reported.cause == Some(Cause::BeforeWriting) && writes > 0) {
            let what = format!(
                "sync {} left {step:?} batches in {writes} transactions and says: {}",
                operation.0, reported.text
            );
            self.blame("I5", what);
        }
    }

    /// I7: an operation wrote nothing.
    pub fn judge_idle(&mut self, operation: Operation) {
        let writes = self.records[operation.0].writes;
        if writes > 0 {
            self.blame("I7", format!("a second sync wrote {writes} times"));
        }
    }

    /// I1, I12: without faults an operation must have ended in one of these ways.
    pub fn judge_success(&mut self, operation: Operation, ending: Ending, allowed: &[Ending], text: &str) {
        if !allowed.contains(&ending) {
            self.blame(
                "I1",
                format!("sync {} without faults ends {ending:?}: {text}", operation.0),
            );
        }
    }

    /// Notes that an operation crashed.
    pub fn crashed(&mut self, operation: Operation) {
        self.records[operation.0].is_done = true;
    }
}
