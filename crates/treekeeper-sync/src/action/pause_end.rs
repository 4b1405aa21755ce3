//! The end of a requested pause. A duration stays a duration until the process that stores the pause reads its clock.

use std::fmt;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde::{Serialize, Serializer};
use treekeeper_model::pauses::{RESUMED, UNTIL_RESUMED};

/// The longest duration accepted: anything longer is a typing error.
const DURATION_MAX: Duration = Duration::from_secs(365 * 24 * 3_600);

/// The end of a pause, as an operator requests it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PauseEnd {
    /// Ends the pauses of all authors, as `resume` does.
    Resume,
    At(Timestamp),
    After(Duration),
}

impl PauseEnd {
    /// Parses a timestamp such as `2026-01-02T18:00Z`, or a duration such as `1h 30m`.
    pub fn parse(text: &str) -> Option<PauseEnd> {
        if let Ok(time) = text.parse::<Timestamp>() {
            return Some(if time == RESUMED {
                PauseEnd::Resume
            } else {
                PauseEnd::At(time)
            });
        }
        // `18:00:00` could be a time of day or a duration.
        if text.contains(':') {
            return None;
        }

        let duration = Duration::try_from(text.parse::<SignedDuration>().ok()?).ok()?;
        (duration <= DURATION_MAX).then(|| PauseEnd::after(duration))
    }

    /// Returns the end after a duration; zero asks to resume.
    pub fn after(duration: Duration) -> PauseEnd {
        if duration.is_zero() {
            return PauseEnd::Resume;
        }
        PauseEnd::After(duration)
    }

    /// Returns the end of a pause that is stored at `now`.
    pub fn time(self, now: Timestamp) -> Timestamp {
        match self {
            PauseEnd::Resume => RESUMED,
            PauseEnd::At(time) => time,
            PauseEnd::After(duration) => now.checked_add(duration).unwrap_or(UNTIL_RESUMED),
        }
    }

    /// Returns the words that follow the subject of a pause, such as "for 2h".
    pub(super) fn clause(self) -> String {
        match self {
            PauseEnd::At(time) => format!("until {time:.0}"),
            PauseEnd::Resume | PauseEnd::After(_) => format!("for {self}"),
        }
    }
}

impl fmt::Display for PauseEnd {
    /// Writes the text that [`PauseEnd::parse`] reads.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            PauseEnd::Resume => write!(formatter, "{RESUMED}"),
            PauseEnd::At(time) => write!(formatter, "{time}"),
            PauseEnd::After(duration) => {
                let duration = SignedDuration::try_from(duration).unwrap_or(SignedDuration::MAX);
                write!(formatter, "{duration:#}")
            }
        }
    }
}

impl Serialize for PauseEnd {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_a_pause_round_trips_without_a_clock() {
        for text in [
            "30m",
            "48h 1s 500ms",
            "2026-01-02T18:00:00Z",
            "1970-01-01T00:00:00Z",
        ] {
            assert_eq!(PauseEnd::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(PauseEnd::parse("0s"), Some(PauseEnd::Resume));
        for wrong in ["", "soon", "-5m", "9999h"] {
            assert_eq!(PauseEnd::parse(wrong), None, "{wrong}");
        }
    }
}
