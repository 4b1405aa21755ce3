//! The stops, pauses and pins of a cluster, each with its author and its reason.

use jiff::Timestamp;
use treekeeper_model::cluster::{StopNote, hold_origin};
use treekeeper_model::{Phrase, Reason, phrase, utc};

use crate::{ClusterStatus, Condition, Kind};

/// A stop, a pause or a pin on a screen.
pub struct HoldRow {
    pub label: &'static str,
    /// The words before the author, such as the paused activity and its end.
    scope: Phrase,
    /// The author and the time, if they are recorded.
    pub author: Option<(String, String)>,
    /// The reason as its author wrote it.
    pub reason: Option<Phrase>,
}

impl HoldRow {
    /// Returns the scope of the hold, and who has set it, when and why.
    pub fn sentence(&self) -> Phrase {
        let author = self
            .author
            .as_ref()
            .map(|(by, at)| phrase!("by {} since {}", by, Phrase::time(at)));
        let reason = self.reason.as_ref().map(|reason| phrase!(": {}", reason));
        phrase!(
            "{}{}{}",
            self.scope,
            author.unwrap_or_default(),
            reason.unwrap_or_default()
        )
        .printable()
    }
}

impl ClusterStatus {
    /// Returns the row of a condition, if that is a hold.
    pub fn hold_row(&self, condition: &Condition) -> Option<HoldRow> {
        let unsigned = |label, scope: &'static str| HoldRow {
            label,
            scope: scope.into(),
            author: None,
            reason: None,
        };
        let signed = |label, scope: Phrase, by: &str, at: &str, reason: Option<Phrase>| HoldRow {
            label,
            scope,
            author: Some((by.to_owned(), at.to_owned())),
            reason,
        };
        let written = |reason: &Option<Reason>| reason.as_ref().map(|it| Phrase::from(it.to_string()));

        Some(match condition {
            Condition::Stopped(_) => match self.shown_stop_note() {
                Some(note) => signed("stopped", "".into(), &note.by, &note.at, note.reason_phrase()),
                None => HoldRow {
                    scope: self.unsigned_stop(),
                    ..unsigned("stopped", "")
                },
            },
            Condition::Pinned(pin) => signed(
                "pinned",
                phrase!("at {} ", pin.commit),
                &pin.by,
                &pin.at,
                written(&pin.reason),
            ),
            Condition::HostsPaused | Condition::PausedUnderStop => {
                match self.reading()?.cluster().pause_note() {
                    Some(note) => signed(
                        "paused",
                        "host deploys ".into(),
                        &note.by,
                        &note.at,
                        written(&note.reason),
                    ),
                    None => unsigned("paused", "host deploys (author and reason not recorded)"),
                }
            }
            Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => {
                // The notice of a restore gives that reason once for both pauses.
                let reason = if pause.is_of_a_rewind() {
                    None
                } else {
                    written(&pause.reason)
                };
                signed(
                    "paused",
                    pause.scope().words(" "),
                    &pause.by,
                    &utc(pause.at),
                    reason,
                )
            }
            _ => return None,
        })
    }

    /// Returns who has set a hold, when and why; `None` for another condition, or if that is not recorded.
    pub fn hold_origin(&self, hold: &Condition) -> Option<Phrase> {
        match hold {
            Condition::Stopped(_) => Some(
                self.shown_stop_note()
                    .map_or_else(|| self.unsigned_stop(), |note| note.reported()),
            ),
            Condition::HostsPaused | Condition::PausedUnderStop => self.reading()?.cluster().pause_origin(),
            Condition::Pinned(pin) => Some(hold_origin(&pin.by, &pin.at, pin.reason.as_deref())),
            Condition::SyncsPaused(pause) | Condition::HealingPaused(pause) => Some(pause.details()),
            _ => None,
        }
    }

    /// Returns the origin of a stop that has no note.
    fn unsigned_stop(&self) -> Phrase {
        let hosts = self
            .reading()
            .and_then(|reading| reading.cluster().hosts_node.as_ref());
        match hosts.and_then(|node| Timestamp::from_second(node.modified_ms? / 1_000).ok()) {
            Some(since) => phrase!("since {} (by a host or a manual edit)", since),
            None => "by a host or a manual edit".into(),
        }
    }

    /// Returns the note of the stop, without a cause that is shown with the failure.
    fn shown_stop_note(&self) -> Option<StopNote> {
        let Condition::Stopped(note) = self.find(Kind::Stopped)? else {
            return None;
        };
        let mut note = note.clone()?;
        if self.failed_tree().is_some() || self.has(Kind::HostsBroken) {
            note.remove_cause();
        }
        Some(note)
    }
}
