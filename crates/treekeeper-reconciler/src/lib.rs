//! The reconciler, which schedules the daemon's tasks, and the znodes through which replicas share that work.
//!
//! The reconciler is level-triggered: an event only makes a task due. The operation that polls decides which commit to
//! deploy from the state that it reads. The reconciler remembers no commit, so it cannot retry a commit that a newer
//! one has replaced.
//!
//! This crate is pure: the time and the seed are arguments. It runs no task, and knows nothing of the status or stages.
//!
//! Start with [`Reconciler`], which takes [`Event`]s and returns either [`Work`] or a deadline, so no event can leave the
//! daemon without a next step. [`replica`] elects the leader, and [`Heals`] limits self-healing.

pub mod election;
mod heals;
mod pace;
pub mod replica;
pub mod requests;
mod schedule;

use std::time::Duration;

pub use heals::{HealDecision, HealScope, Heals, StoredHeals};
pub use pace::Moment;
use pace::{DueTime, Jitter, RateLimiter, WebhookCoalescer};
pub use schedule::{Drift, Holds, Role, Schedule, Syncing};

/// The znode in which replicas share the sign-ins that have ended.
pub const LOGOUTS_PATH: &str = "/treekeeper/logouts";

/// The shortest time between two checks of changed znodes when a replica has gone or an operator is waiting.
const COORDINATION_CHECK_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause after failed polls.
const RETRY_MAX: Duration = Duration::from_secs(300);
/// The longest pause between two attempts to open a session.
const JOIN_MAX: Duration = Duration::from_secs(10);
/// The time without a success after which the daemon reports that it is stalled.
const STALLED_AFTER: Duration = Duration::from_secs(600);

/// An input to the reconciler. Events may arrive at any time, even while a task runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A session is open, and this replica has the given role.
    Elected(Role),
    /// The session is lost, and so is the role.
    Disconnected,
    /// A webhook has signalled that the branch may have moved.
    Hook,
    /// Other clients have written to the tree or the hosts.
    Written,
    /// The leader may have changed, or an operator has made a request.
    CoordinationChanged,
    /// Hosts have reported, which may unblock a sync.
    HostsReported,
    /// Another client has deployed.
    DeployedByOther,
    /// This many actions are queued for the leader.
    ActionsQueued(usize),
    /// The git remote has responded.
    GitAnswered,
    /// These pauses replace all previous pauses.
    Held(Holds),
    /// The configuration was read again.
    Rescheduled(Schedule),
    /// The tree must be compared by this time.
    CompareBy(Moment),
    /// The newest commit must be polled by this time.
    PollBy(Moment),
    /// The cluster must be read again by this time.
    ReadBy(Moment),
}

/// A task of the daemon. Only one task runs at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Open a session, and take part in the election.
    Join,
    /// Deploy the newest commit, unless it is deployed.
    Deploy,
    /// Plan the newest commit, and write nothing.
    Plan,
    /// Compare the tree with the deployed commit.
    Compare,
    /// Compare the tree with the deployed commit, and revert the drift.
    Heal,
    /// Check whether the znodes that changed are managed. Most are not.
    CheckChangedZnodes,
    /// Run the first queued action.
    RunAction,
    /// Forward a webhook to the leader.
    Forward,
}

impl Work {
    /// Returns whether the task polls the newest commit.
    pub fn is_poll(self) -> bool {
        matches!(self, Work::Deploy | Work::Plan)
    }

    /// Returns whether only the leader may run the task.
    pub fn needs_leader(self) -> bool {
        matches!(self, Work::Deploy | Work::Heal | Work::RunAction)
    }
}

/// The daemon's next step: a task or a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReconcilerStep {
    Begin(Work),
    /// Wait for an event, at most until this time.
    Wait {
        until: Moment,
    },
}

/// The outcome of a task, as far as it affects scheduling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Nothing is left to do.
    Succeeded,
    /// The task waits for an outside change, such as converged hosts or an operator's decision.
    Blocked,
    /// Only another commit helps.
    Rejected,
    /// A retry may succeed.
    Failed,
    /// An operator aborted the task. It does not start again before the next poll.
    Aborted,
}

/// Whether the last comparison and the watches together account for every write to the tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Verified {
    #[default]
    No,
    /// The running comparison will account for every write, if it succeeds.
    Comparing,
    Yes,
}

/// The state machine that schedules a daemon's tasks.
#[derive(Clone, Debug, Default)]
pub struct Reconciler {
    schedule: Schedule,
    jitter: Jitter,
    /// `None` without a session.
    role: Option<Role>,
    /// Whether this replica led in its last session. A leader that only reconnects needs no extra poll.
    has_led: bool,
    holds: Holds,
    /// The number of actions queued for the leader.
    queued_actions: usize,
    join_at: Moment,
    poll: DueTime,
    comparison: DueTime,
    verified: Verified,
    /// Whether a comparison has begun since the last poll did.
    has_compared: bool,
    /// When to check the znodes that other clients have written, if there are any.
    change_check_at: Option<Moment>,
    /// When the last check of changed znodes began or ended.
    last_change_check: Moment,
    hooks: WebhookCoalescer,
    rate_limiter: RateLimiter,
    /// Whether the last poll was blocked.
    is_blocked: bool,
    /// The number of consecutive polls that were blocked or failed.
    failed_polls: u32,
    /// How many sessions in a row could not be opened.
    failed_joins: u32,
    /// When a poll last ended without a failure.
    succeeded: Moment,
    git_answered: Moment,
}

impl Reconciler {
    /// Creates a reconciler whose first poll is due at once. The seed spreads the timers of several daemons.
    pub fn new(schedule: Schedule, seed: u64, now: Moment) -> Reconciler {
        Reconciler {
            schedule,
            jitter: Jitter(seed),
            join_at: now,
            poll: DueTime::new(now),
            comparison: DueTime::new(now),
            last_change_check: now,
            rate_limiter: RateLimiter::new(now),
            succeeded: now,
            git_answered: now,
            ..Reconciler::default()
        }
    }

    /// Updates the schedule for an event. The work that becomes due is started by `next`.
    pub fn handle_event(&mut self, event: Event, now: Moment) {
        match event {
            Event::Elected(role) => self.elected(role, now),
            Event::Disconnected => self.role = None,
            // `hooks` coalesces the webhooks that signal a push to the branch.
            Event::Hook => self.hooks.came(now, self.schedule.pace),
            // Another client has written. The first change after a quiet period is checked at once, and the
            // following changes are coalesced.
            Event::Written => {
                self.schedule_change_check(now.max(self.last_change_check + self.schedule.pace))
            }
            Event::CoordinationChanged => {
                self.schedule_change_check(now.max(self.last_change_check + COORDINATION_CHECK_PAUSE))
            }
            // Host reports matter only to a blocked sync, which may be waiting for them.
            Event::HostsReported if self.is_blocked => self.poll.due_by(now),
            Event::HostsReported => {}
            Event::DeployedByOther => self.poll.due_by(now),
            Event::ActionsQueued(count) => self.queued_actions = count,
            Event::GitAnswered => self.git_answered = now,
            Event::Held(holds) => {
                // Paused tasks become due when the pause expires or is lifted.
                if self.holds.is_syncing_held() && !holds.is_syncing_held() {
                    self.poll.due_by(now);
                }
                if self.holds.is_healing_held() && !holds.is_healing_held() {
                    self.comparison.due_by(now);
                }
                self.holds = holds;
            }
            // The configuration was reloaded. If drift detection was off, writes may have been missed, so the
            // tree is unverified until the next comparison.
            Event::Rescheduled(schedule) => {
                if !self.is_comparing() {
                    self.verified = Verified::No;
                }
                self.schedule = schedule;
                self.poll.due_by(now);
                self.comparison.due_by(now);
            }
            Event::CompareBy(at) => {
                if at <= now {
                    self.verified = Verified::No;
                }
                self.comparison.due_by(at);
            }
            Event::PollBy(at) => self.poll.due_by(at),
            Event::ReadBy(at) => self.schedule_change_check(at),
        }
    }

    /// Records the role. A new leader polls at once, and writes made while there was no session count as unseen.
    fn elected(&mut self, role: Role, now: Moment) {
        let begins = role == Role::Leader && !self.has_led;
        if begins {
            self.poll.due_by(now);
        }
        if begins || self.role.is_none() {
            self.comparison.due_by(now);
        }
        if self.role.is_none() {
            self.verified = Verified::No;
        }
        self.role = Some(role);
        self.has_led = role == Role::Leader;
    }

    fn schedule_change_check(&mut self, at: Moment) {
        self.change_check_at = Some(self.change_check_at.map_or(at, |earlier| earlier.min(at)));
    }

    /// Records the outcome of the running task.
    pub fn ended(&mut self, work: Work, ending: Ending, now: Moment) {
        match work {
            Work::Join => self.joined(ending, now),
            Work::CheckChangedZnodes => {
                self.last_change_check = now;
                if ending == Ending::Failed {
                    // The list of changed znodes is lost.
                    self.verified = Verified::No;
                    let soon = self.jitter.about(self.schedule.poll);
                    self.comparison.due_by(now + soon);
                }
            }
            Work::Compare | Work::Heal => {
                // After a complete comparison, that comparison and the watches account for every write.
                if self.verified == Verified::Comparing {
                    let is_done = !matches!(ending, Ending::Failed | Ending::Aborted);
                    self.verified = if is_done { Verified::Yes } else { Verified::No };
                }
                let pause = match ending {
                    Ending::Failed => self.schedule.poll,
                    _ => self.schedule.rescan,
                };
                self.comparison.schedule(now + self.jitter.about(pause));
            }
            Work::RunAction => {
                self.queued_actions = self.queued_actions.saturating_sub(1);
                self.poll.due_by(now);
            }
            // This standby could not pass a webhook on to the leader, so it retries after a pause.
            Work::Forward if ending == Ending::Failed => {
                self.failed_polls = self.failed_polls.saturating_add(1);
                let pause = self.retry_pause();
                self.hooks.put_off(now, now + pause);
            }
            Work::Forward => self.poll.due_by(now),
            Work::Deploy | Work::Plan => self.polled(ending, now),
        }
    }

    fn joined(&mut self, ending: Ending, now: Moment) {
        self.failed_joins = match ending {
            Ending::Failed => self.failed_joins.saturating_add(1),
            _ => 0,
        };
        let longest = doubled(self.schedule.pace, self.failed_joins).min(JOIN_MAX);
        self.join_at = now + self.jitter.part_of(longest);
    }

    fn polled(&mut self, ending: Ending, now: Moment) {
        if ending != Ending::Failed {
            self.succeeded = now;
        }
        self.is_blocked = ending == Ending::Blocked;
        self.failed_polls = match ending {
            Ending::Succeeded => 0,
            _ => self.failed_polls.saturating_add(1),
        };
        let poll = self.jitter.about(self.schedule.poll);
        let pause = match ending {
            Ending::Succeeded | Ending::Rejected | Ending::Aborted => poll,
            // Never longer than a poll: the next commit may be the fix.
            Ending::Blocked | Ending::Failed => self.retry_pause().min(poll),
        };
        self.poll.schedule(now + pause);
    }

    /// Returns the next step at `now`.
    pub fn next(&mut self, now: Moment) -> ReconcilerStep {
        self.end_holds(now);
        // Without a role, the only task is to open a session and join the leader election.
        let Some(role) = self.role else {
            return match self.join_at {
                at if at <= now => ReconcilerStep::Begin(Work::Join),
                until => ReconcilerStep::Wait { until },
            };
        };

        // A standby cannot deploy, so it forwards webhooks to the leader.
        let (work, due) = match (self.next_work(role, now), self.hooks.due()) {
            ((_, due), Some(at)) if role == Role::Standby && at <= due.max(now) => (Work::Forward, at),
            (next, _) => next,
        };
        let due = due.max(self.rate_limiter.next_at(self.schedule.pace));

        // Changed znodes are checked only while no other task is due.
        if due > now {
            // Holds are the operators' pauses of syncing and healing. Wake up when one of them ends.
            let holds = self.holds.syncing.into_iter().chain(self.holds.healing);
            return match self.change_check_at {
                Some(at) if at <= now => {
                    self.change_check_at = None;
                    self.last_change_check = now;
                    ReconcilerStep::Begin(Work::CheckChangedZnodes)
                }
                at => ReconcilerStep::Wait {
                    until: holds.chain(at).fold(due, Moment::min),
                },
            };
        }

        self.rate_limiter.take(now, self.schedule.pace);
        // Any later event causes one more poll or comparison.
        match work {
            Work::Deploy | Work::Plan => {
                self.poll.begin();
                self.has_compared = false;
            }
            Work::Compare | Work::Heal => {
                self.has_compared = true;
                self.comparison.begin();
                if self.verified == Verified::No {
                    self.verified = Verified::Comparing;
                }
            }
            _ => {}
        }
        // The waiting webhooks are handled by the leader's poll, or by forwarding them to the leader.
        if work == Work::Forward || (work.is_poll() && role == Role::Leader) {
            self.hooks.waiting = None;
        }
        ReconcilerStep::Begin(work)
    }

    /// Returns whether no poll has succeeded for so long that an operator should be told.
    pub fn is_stalled(&self, now: Moment) -> bool {
        now.saturating_sub(self.succeeded) > STALLED_AFTER
    }

    /// Returns whether drift detection is enabled.
    pub fn is_comparing(&self) -> bool {
        self.schedule.drift != Drift::Off
    }

    /// Returns whether self-healing is configured.
    pub fn is_healing(&self) -> bool {
        self.schedule.drift == Drift::Heal
    }

    /// Returns whether the tree may have changed unnoticed, so that it must be compared before it is reported as in
    /// sync.
    pub fn is_unverified(&self) -> bool {
        self.is_comparing() && self.verified != Verified::Yes
    }

    /// Returns the role; `None` without a session.
    pub fn role(&self) -> Option<Role> {
        self.role
    }

    /// Removes the expired pauses, and makes the paused tasks due.
    fn end_holds(&mut self, now: Moment) {
        let left = |until: &Moment| *until > now;
        let holds = Holds {
            hosts: self.holds.hosts,
            syncing: self.holds.syncing.filter(left),
            healing: self.holds.healing.filter(left),
        };
        if holds != self.holds {
            self.handle_event(Event::Held(holds), now);
        }
    }

    /// Returns the next task and its due time. A due poll precedes a due comparison, because the tree is compared with
    /// the commit that the poll deploys. A comparison that has waited for a poll interval goes first, but only once.
    fn next_work(&self, role: Role, now: Moment) -> (Work, Moment) {
        let poll_at = match (role, self.hooks.due()) {
            (Role::Leader, _) if self.queued_actions > 0 => return (Work::RunAction, now),
            (Role::Leader, Some(due)) => due.min(self.poll.at()),
            _ => self.poll.at(),
        };
        let compare_at = self.comparison.at();
        let is_poll_first = match self.schedule.drift {
            Drift::Off => true,
            Drift::Report | Drift::Heal if poll_at <= now => {
                self.has_compared || now < compare_at.saturating_add(self.schedule.poll)
            }
            Drift::Report | Drift::Heal => poll_at <= compare_at,
        };
        if is_poll_first {
            (self.deploy(role), poll_at)
        } else {
            (self.compare(role, now), compare_at)
        }
    }

    /// Returns the task for a poll: deploy, or only plan.
    fn deploy(&self, role: Role) -> Work {
        match (role, self.schedule.syncing, self.holds.is_syncing_held()) {
            (Role::Leader, Syncing::Auto, false) => Work::Deploy,
            _ => Work::Plan,
        }
    }

    /// Returns the task for a comparison: heal, or only compare.
    fn compare(&self, role: Role, now: Moment) -> Work {
        let is_stale = now.saturating_sub(self.git_answered) > self.schedule.stale_max;
        match (role, self.schedule.drift, self.holds.is_healing_held()) {
            (Role::Leader, Drift::Heal, false) if !is_stale => Work::Heal,
            _ => Work::Compare,
        }
    }

    /// Returns a randomized delay that doubles with each unsuccessful poll.
    fn retry_pause(&mut self) -> Duration {
        let longest = doubled(self.schedule.pace, self.failed_polls).min(RETRY_MAX);
        self.jitter.part_of(longest)
    }
}

/// Returns the longest pause after this many failures in a row.
fn doubled(first: Duration, failures: u32) -> Duration {
    first.saturating_mul(1 << failures.saturating_sub(1).min(16))
}

#[cfg(test)]
mod laws;
#[cfg(test)]
mod tests;
