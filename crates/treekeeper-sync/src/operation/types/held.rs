//! The holder of a lock that could not be acquired, as data and as text.

use std::fmt;
use std::time::Duration;

use treekeeper_model::code::Code;
use treekeeper_model::lock_queue::Contender;
use treekeeper_model::remedy::{CandidateRemedy, Remedy, Retry};
use treekeeper_model::{brief_duration, printable, quoted};

/// A treekeeper that holds the lock for longer than this may hang: most syncs take seconds.
const OLD: Duration = Duration::from_secs(300);

/// Why the lock could not be taken: another client holds it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockHeld {
    /// The holder; `None` if its candidate was deleted before it could be read.
    pub holder: Option<Contender>,
    /// How long the holder has been in the queue, by the server's clock.
    pub held_for: Duration,
    pub waited: Duration,
}

impl LockHeld {
    /// The code for `explain`.
    pub const CODE: Code = Code::LOCK_HELD;

    /// Returns whether the holder is on this session.
    pub fn is_held_by(&self, session: i64) -> bool {
        let holder = self.holder.as_ref();
        holder.is_some_and(|holder| holder.session() == Some(session))
    }

    /// Returns the next step. A treekeeper that took the lock recently is still working, so its lock should not be
    /// broken.
    pub fn remedy(&self) -> Remedy {
        match &self.holder {
            None => Retry::AtOnce.into(),
            Some(holder) if holder.is_persistent() => CandidateRemedy::Break(holder.path.clone()).into(),
            Some(holder) if holder.syncer().is_some() && self.held_for < OLD => CandidateRemedy::Await.into(),
            Some(holder) => CandidateRemedy::AwaitOrBreak(holder.path.clone()).into(),
        }
    }
}

impl fmt::Display for LockHeld {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.holder {
            None => formatter.write_str("the lock was held by another client (now released)")?,
            Some(holder) => {
                formatter.write_str("the lock is held by ")?;
                write_holder(formatter, holder, self.held_for)?;
            }
        }
        match self.waited.as_secs() {
            0 if self.waited.is_zero() => Ok(()),
            seconds => write!(formatter, ", even after waiting {seconds} s"),
        }
    }
}

fn write_holder(formatter: &mut fmt::Formatter<'_>, holder: &Contender, held_for: Duration) -> fmt::Result {
    if let (Some(syncer), Some(_)) = (holder.syncer(), holder.session()) {
        let by = printable(&syncer.by);
        return write!(
            formatter,
            "{by} (pid {}) for {}",
            syncer.pid,
            brief_duration(Duration::from_secs(held_for.as_secs()))
        );
    }
    let path = printable(&holder.path);
    let data = quoted(&holder.data);
    match holder.session() {
        Some(session) => write!(
            formatter,
            "{path} (session 0x{session:x}, data {data}) for {}",
            brief_duration(Duration::from_secs(held_for.as_secs()))
        ),
        None if holder.stat.fault().is_some() => write!(formatter, "{path}, which cannot be read"),
        None => write!(formatter, "{path} (created manually, never expires, data {data})"),
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::Observed;
    use treekeeper_model::lock_queue::{CandidateStat, Queue};

    use super::*;

    fn said(data: &str, session: Option<i64>, seconds: u64) -> String {
        let held = LockHeld {
            holder: Some(Contender {
                queue: Queue::Kazoo,
                path: "/hosts-lock/a__lock__0000000001".to_owned(),
                data: data.to_owned(),
                stat: Observed::Known(CandidateStat {
                    session,
                    created_ms: 0,
                    czxid: 1,
                    data_version: 0,
                }),
            }),
            held_for: Duration::from_secs(seconds),
            waited: Duration::ZERO,
        };
        format!("{held}\n{:?}", held.remedy())
    }

    #[test]
    fn lock_break_is_suggested_only_for_a_possibly_stuck_holder() {
        let alice = r#"{"by":"alice@ops-1","pid":25339}"#;
        insta::assert_snapshot!(said(alice, Some(7), 3), @r"
        the lock is held by alice@ops-1 (pid 25339) for 3s
        CandidateRemedy(Await)
        ");
        insta::assert_snapshot!(said(alice, Some(7), 3_000), @r#"
        the lock is held by alice@ops-1 (pid 25339) for 50m
        CandidateRemedy(AwaitOrBreak("/hosts-lock/a__lock__0000000001"))
        "#);
        insta::assert_snapshot!(said("web-7", Some(7), 3), @r#"
        the lock is held by /hosts-lock/a__lock__0000000001 (session 0x7, data "web-7") for 3s
        CandidateRemedy(AwaitOrBreak("/hosts-lock/a__lock__0000000001"))
        "#);
        insta::assert_snapshot!(said(alice, None, 90_000), @r#"
        the lock is held by /hosts-lock/a__lock__0000000001 (created manually, never expires, data "{\"by\":\"alice@ops-1\",\"pid\":25339}")
        CandidateRemedy(Break("/hosts-lock/a__lock__0000000001"))
        "#);
    }
}
