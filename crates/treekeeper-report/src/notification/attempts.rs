//! Delivery attempts: the outcome of sending a message, and the backoff for each message and sink.

use std::collections::BTreeMap;
use std::time::Duration;

/// The first pause after a failure; it doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// The longest delay that a sink can request.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);
/// The most temporary failures of one message, which amounts to about a day of retries.
const FAILURES_MAX: u32 = 400;

/// The outcome of one delivery attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryOutcome {
    /// The message was delivered.
    Delivered,
    /// A permanent failure of this message, which is dropped; other messages may be accepted.
    PermanentFailure,
    /// A temporary failure of this message, which is retried; other messages may be accepted now.
    TemporaryFailure,
    /// The sink accepts no messages at the moment.
    SinkUnavailable,
    /// The sink reports that it is permanently gone.
    SinkGone,
}

/// The recent delivery failures of one sink. Times are measured from the start of the process.
#[derive(Clone, Debug, Default)]
pub struct DeliveryAttempts {
    sink: Backoff,
    /// The backoff of each failed message, by id.
    messages: BTreeMap<String, Backoff>,
    is_closed: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Backoff {
    /// How many attempts in a row have failed.
    failures: u32,
    again_at: Duration,
}

impl Backoff {
    fn failed(&mut self, now: Duration, jitter: f64) {
        let longest = PAUSE_MIN
            .saturating_mul(1 << self.failures.min(16))
            .min(PAUSE_MAX);
        self.failures = self.failures.saturating_add(1);
        self.again_at = now + longest.mul_f64(0.5 + jitter.clamp(0.0, 1.0) / 2.0);
    }
}

impl DeliveryAttempts {
    /// Returns whether messages are still sent to the sink.
    pub fn is_open(&self) -> bool {
        !self.is_closed
    }

    /// Returns when a message may be sent.
    pub fn due_at(&self, id: &str) -> Duration {
        let own = self.messages.get(id).map_or(Duration::ZERO, |own| own.again_at);
        own.max(self.sink.again_at)
    }

    /// Returns whether the last attempt was the first failure of the sink or the message. Only the first failure is
    /// logged.
    pub fn has_begun_to_fail(&self, id: &str) -> bool {
        if self.sink.failures == 0
            && let Some(own) = self.messages.get(id)
        {
            return own.failures == 1;
        }
        self.sink.failures == 1
    }

    /// Forgets the messages that are no longer queued.
    pub fn retain(&mut self, is_waiting: impl Fn(&str) -> bool) {
        self.messages.retain(|id, _| is_waiting(id));
    }

    /// Records the outcome of an attempt and the delay that the sink has requested. Returns the outcome, which
    /// becomes permanent after too many failures. `jitter`, from 0 to 1, spreads the retries of replicas.
    pub fn answered(
        &mut self,
        id: &str,
        mut outcome: DeliveryOutcome,
        retry_after: Duration,
        now: Duration,
        jitter: f64,
    ) -> DeliveryOutcome {
        match outcome {
            DeliveryOutcome::Delivered | DeliveryOutcome::PermanentFailure => self.sink.failures = 0,
            DeliveryOutcome::SinkGone => self.is_closed = true,
            DeliveryOutcome::SinkUnavailable => self.sink.failed(now, jitter),
            DeliveryOutcome::TemporaryFailure => {
                self.sink.failures = 0;
                let own = self.messages.entry(id.to_owned()).or_default();
                own.failed(now, jitter);
                if own.failures >= FAILURES_MAX {
                    outcome = DeliveryOutcome::PermanentFailure;
                }
            }
        }
        self.sink.again_at = self.sink.again_at.max(now + retry_after.min(RETRY_AFTER_MAX));
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::ZERO;

    #[test]
    fn unavailable_sink_is_retried_indefinitely_with_backoff() {
        let mut attempts = DeliveryAttempts::default();
        let mut now = NOW;
        let mut pauses = Vec::new();
        for _ in 0..2 * FAILURES_MAX {
            assert_eq!(
                attempts.answered("a", DeliveryOutcome::SinkUnavailable, NOW, now, 1.0),
                DeliveryOutcome::SinkUnavailable
            );
            let again = attempts.due_at("b");
            pauses.push((again - now).as_secs());
            now = again;
        }
        assert_eq!(pauses[..4], [1, 2, 4, 8]);
        assert!(pauses[9..].iter().all(|pause| *pause == 300));
        assert!(!attempts.has_begun_to_fail("a"));
        attempts.answered("a", DeliveryOutcome::Delivered, NOW, now, 0.0);
        attempts.answered("b", DeliveryOutcome::SinkUnavailable, NOW, now, 0.0);
        assert!(attempts.has_begun_to_fail("b"));
        assert_eq!(attempts.due_at("b"), now + PAUSE_MIN / 2);
    }

    #[test]
    fn retry_after_is_capped_at_one_hour() {
        let retry_after = |outcome, seconds| {
            let mut attempts = DeliveryAttempts::default();
            attempts.answered("a", outcome, Duration::from_secs(seconds), NOW, 1.0);
            attempts.due_at("b").as_secs()
        };
        assert_eq!(
            [0, 60, 1_000_000].map(|seconds| retry_after(DeliveryOutcome::SinkUnavailable, seconds)),
            [1, 60, 3600]
        );
        assert_eq!(retry_after(DeliveryOutcome::Delivered, 60), 60);
    }

    #[test]
    fn failing_message_blocks_no_other_messages_and_is_eventually_dropped() {
        let mut attempts = DeliveryAttempts::default();
        for _ in 1..FAILURES_MAX {
            assert_eq!(
                attempts.answered("a", DeliveryOutcome::TemporaryFailure, NOW, NOW, 1.0),
                DeliveryOutcome::TemporaryFailure
            );
        }
        assert_eq!((attempts.due_at("a"), attempts.due_at("b")), (PAUSE_MAX, NOW));
        assert_eq!(
            attempts.answered("a", DeliveryOutcome::TemporaryFailure, NOW, NOW, 1.0),
            DeliveryOutcome::PermanentFailure
        );
    }
}
