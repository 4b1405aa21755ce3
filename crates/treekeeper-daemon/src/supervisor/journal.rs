//! A daemon's recent activities, kept in memory, and its change notifications.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use treekeeper_controller::changes::{Changes, Topic};
use treekeeper_controller::signal::{Receiver, Signal};
use treekeeper_model::{Phrase, printable, utc};
use treekeeper_report::activity::{Activity, ActivityKind};
use treekeeper_report::audit::AuditEntry;
use treekeeper_sync::operation::Timestamp;

/// Activities that are kept.
const KEPT_MAX: usize = 500;
/// Actions that are kept, for callers that wait while the audit log cannot be written.
const ACTIONS_MAX: usize = 100;

/// Returns the activity of an action.
pub(super) fn of_action(entry: &AuditEntry) -> Activity {
    Activity {
        by: Some(printable(&entry.by).into_owned()),
        order: Some(entry.id.clone()),
        commit: entry.commit.clone(),
        ..Activity::new(ActivityKind::Order, sentence(entry.sentence()))
    }
}

/// The recent activities, and the channel that announces changes.
#[derive(Debug, smart_default::SmartDefault)]
pub(super) struct Journal {
    activities: Mutex<VecDeque<Activity>>,
    actions: Mutex<VecDeque<AuditEntry>>,
    #[default(Signal::new(Changes::new(Timestamp::now())))]
    changes: Signal<Changes>,
}

impl Journal {
    /// Records an activity with a new id and the current time; the oldest is dropped if there are too many.
    pub(super) fn note(&self, note: Activity) {
        let now = Timestamp::now();
        let mut activities = self.lock();
        // Use timestamps instead of a counter, so that the ids also increase across a restart.
        let soonest = u64::try_from(now.as_millisecond()).unwrap_or_default();
        let last = activities.back().map_or(0, |last| last.id);
        activities.push_back(Activity {
            id: soonest.max(last + 1),
            at: utc(now),
            ..note
        });
        let surplus = activities.len().saturating_sub(KEPT_MAX);
        activities.drain(..surplus);
        drop(activities);
        self.changed(&[Topic::Activity]);
    }

    /// Records an activity unless it repeats the last one of its kind, so that retries are recorded once.
    pub(super) fn note_once(&self, note: Activity) {
        let is_repeated = {
            let activities = self.lock();
            let last = activities.iter().rev().find(|last| last.kind == note.kind);
            let is_retry = matches!(note.kind, ActivityKind::Refusal | ActivityKind::Failure);
            is_retry && last.is_some_and(|last| last.text == note.text)
        };
        if !is_repeated {
            self.note(note);
        }
    }

    /// Records that an action was queued or has ended.
    pub(super) fn note_action(&self, entry: &AuditEntry) {
        let mut actions = self.actions.lock().unwrap_or_else(PoisonError::into_inner);
        actions.push_front(entry.clone());
        actions.truncate(ACTIONS_MAX);
        drop(actions);
        self.note(of_action(entry));
    }

    /// Returns a recorded action, with its outcome if it has ended.
    pub(super) fn action(&self, id: &str) -> Option<AuditEntry> {
        let actions = self.actions.lock().unwrap_or_else(PoisonError::into_inner);
        let noted = actions.iter().filter(|entry| entry.id == id);
        noted.min_by_key(|entry| entry.is_pending()).cloned()
    }

    /// Returns the activities, newest last.
    pub(super) fn activities(&self) -> Vec<Activity> {
        self.lock().iter().cloned().collect()
    }

    /// Announces that these topics have changed.
    pub(super) fn changed(&self, topics: &[Topic]) {
        if !topics.is_empty() {
            self.changes.modify(|changes| changes.note(topics));
        }
    }

    pub(super) fn changes(&self) -> Receiver<Changes> {
        self.changes.subscribe()
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Activity>> {
        // No thread panics while holding the lock.
        self.activities.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns a text as a sentence; a commit or a path at its beginning stays as it is.
pub(super) fn sentence(text: impl Into<Phrase>) -> Phrase {
    let text = text.into().with_full_stop();
    let first = text.split(' ').next().unwrap_or_default();
    if first.contains(|character: char| character.is_ascii_digit()) {
        return text;
    }
    text.with_capital()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_are_capitalized_unless_they_start_with_a_commit_id() {
        let said = |text| sentence(text);
        assert_eq!(said("git is away"), "Git is away.");
        assert_eq!(
            said("d696d387f33a is not deployed."),
            "d696d387f33a is not deployed."
        );
        assert_eq!(said(""), ".");
    }

    #[test]
    fn journal_keeps_the_latest_activities_with_increasing_ids() {
        let journal = Journal::default();
        let changes = journal.changes();
        let before = changes.get().generation();
        for number in 0..=KEPT_MAX {
            journal.note(Activity::new(ActivityKind::Sync, number.to_string()));
        }
        let kept = journal.activities();
        assert_eq!((kept.len(), &*kept[0].text), (KEPT_MAX, "1"));
        assert!(kept.windows(2).all(|pair| pair[0].id < pair[1].id));
        assert_eq!(changes.get().since(before), [Topic::Activity]);
    }
}
