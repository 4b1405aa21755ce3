//! Decides what the daemon does next, and when.
//!
//! Level-triggered: an event only means "look". What is to be deployed is decided by the operation that looks, from what
//! it reads; nothing here remembers a commit, so that nothing can be retried for one that a newer one has replaced.
//! There is no clock here, no chance and no input or output: time and the seed are arguments, and every answer is either
//! work or a deadline, so that no event can leave the daemon without a next step.

pub mod election;
mod heals;
mod pace;
pub mod requests;
mod schedule;

use std::time::Duration;

pub use heals::{Bounds, HEALS_PATH, Heals, Verdict};
pub use pace::Moment;
use pace::{Allowance, Chance, Due, Hooks};
pub use schedule::{Drift, Holds, Role, Schedule, Syncing};

/// Where replicas share the logins that have ended.
pub const LOGOUTS_PATH: &str = "/treekeeper/logouts";

/// The shortest time between two looks at what others write: the first after a silence is answered at once, and those
/// behind it together.
const GLANCE_PAUSE: Duration = Duration::from_secs(1);
/// The same where a replica has gone, or a person waits.
const CALL_PAUSE: Duration = Duration::from_millis(100);
/// The first pause after a failure; it doubles up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(300);
/// The longest pause between two attempts to open a session.
const JOIN_MAX: Duration = Duration::from_secs(10);
/// How long the daemon may be without success before it says so.
const STALLED_AFTER: Duration = Duration::from_secs(600);

/// Something that the daemon has learnt. It may come at any time, also while work runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// There is a session, and this replica has this role on it.
    Elected(Role),
    /// The session is gone, and the role with it.
    Disconnected,
    /// The branch may have moved.
    Hook,
    /// Others have written the tree or the hosts.
    Written,
    /// The leader may be another one, or a person asks for something.
    Called,
    /// Hosts have reported: what was blocked may not be any more.
    HostsReported,
    /// Somebody else has deployed.
    Overtaken,
    /// As many orders wait for the leader.
    Ordered(usize),
    /// The remote has answered.
    GitAnswered,
    /// These holds count, and no others.
    Held(Holds),
    /// The configuration was read again.
    Rescheduled(Schedule),
    /// The tree is to be compared by then.
    CompareBy(Moment),
    /// The newest commit is to be looked at by then.
    LookBy(Moment),
}

/// Something to do now; nothing else begins before it has ended.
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
    /// Compare the tree with the deployed commit, and revert what others have changed.
    Heal,
    /// Look at what others have written: most of it is none of ours.
    Glance,
    /// Carry out the first order.
    Obey,
    /// Let the leader know that the branch may have moved.
    Forward,
}

impl Work {
    /// Returns whether it looks at the newest commit.
    pub fn is_look(self) -> bool {
        matches!(self, Work::Deploy | Work::Plan)
    }

    /// Returns whether only the leader may do it.
    pub fn is_leaders(self) -> bool {
        matches!(self, Work::Deploy | Work::Heal | Work::Obey)
    }
}

/// The next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Begin(Work),
    /// Wait for an event, at most until then.
    Wait {
        until: Moment,
    },
}

/// How work ended, as far as it matters to what comes next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Nothing is left to do.
    Succeeded,
    /// Something else must change first: hosts converge, a person decides.
    Blocked,
    /// Only another commit helps.
    Rejected,
    /// It may work the next time.
    Failed,
    /// A person ended it: it is not begun again before the next poll.
    Aborted,
}

/// Whether the last comparison and the watches together account for every write to the tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verified {
    No,
    /// The comparison that runs will, if it succeeds.
    Comparing,
    Yes,
}

/// What the daemon knows of its own work.
#[derive(Clone, Debug)]
pub struct Reconciler {
    schedule: Schedule,
    chance: Chance,
    /// `None` without a session.
    role: Option<Role>,
    /// Whether it led when it last had a session: a leader that gets another one has nothing new to look at.
    has_led: bool,
    holds: Holds,
    /// Orders that wait for the leader.
    orders: usize,
    join_at: Moment,
    look: Due,
    comparison: Due,
    verified: Verified,
    /// When to look at what others have written, if they have.
    glance_at: Option<Moment>,
    /// When that last began or ended.
    glanced: Moment,
    hooks: Hooks,
    allowance: Allowance,
    /// Whether the last look was blocked.
    is_blocked: bool,
    /// How many looks in a row were blocked or failed.
    vain: u32,
    /// How many sessions in a row could not be opened.
    unjoined: u32,
    /// When a look last ended without a failure.
    succeeded: Moment,
    git_answered: Moment,
}

impl Reconciler {
    /// Returns a daemon that looks at once. The seed spreads the times of several daemons.
    pub fn new(schedule: Schedule, seed: u64, now: Moment) -> Reconciler {
        Reconciler {
            schedule,
            chance: Chance(seed),
            role: None,
            has_led: false,
            holds: Holds::default(),
            orders: 0,
            join_at: now,
            look: Due::new(now),
            comparison: Due::new(now),
            verified: Verified::No,
            glance_at: None,
            glanced: now,
            hooks: Hooks::default(),
            allowance: Allowance::new(now),
            is_blocked: false,
            vain: 0,
            unjoined: 0,
            succeeded: now,
            git_answered: now,
        }
    }

    /// Notes an event.
    pub fn hear(&mut self, event: Event, now: Moment) {
        match event {
            Event::Elected(role) => self.elected(role, now),
            Event::Disconnected => self.role = None,
            Event::Hook => self.hooks.came(now),
            Event::Written => self.glance_by(now.max(self.glanced + GLANCE_PAUSE)),
            Event::Called => self.glance_by(now.max(self.glanced + CALL_PAUSE)),
            Event::HostsReported if self.is_blocked => self.look.ask(now),
            Event::HostsReported => {}
            Event::Overtaken => self.look.ask(now),
            Event::Ordered(count) => self.orders = count,
            Event::GitAnswered => self.git_answered = now,
            Event::Held(holds) => {
                // What was held until now is due, whether its time is over or a person has lifted it.
                if self.holds.is_syncing_held() && !holds.is_syncing_held() {
                    self.look.ask(now);
                }
                if self.holds.is_healing_held() && !holds.is_healing_held() {
                    self.comparison.ask(now);
                }
                self.holds = holds;
            }
            Event::Rescheduled(schedule) => {
                if !self.is_comparing() {
                    self.verified = Verified::No;
                }
                self.schedule = schedule;
                self.look.ask(now);
                self.comparison.ask(now);
            }
            Event::CompareBy(at) => {
                if at <= now {
                    self.verified = Verified::No;
                }
                self.comparison.ask(at);
            }
            Event::LookBy(at) => self.look.ask(at),
        }
    }

    /// Whoever begins to lead looks at git at once; what was written without a session was not seen.
    fn elected(&mut self, role: Role, now: Moment) {
        let begins = role == Role::Leader && !self.has_led;
        if begins {
            self.look.ask(now);
        }
        if begins || self.role.is_none() {
            self.comparison.ask(now);
        }
        if self.role.is_none() {
            self.verified = Verified::No;
        }
        self.role = Some(role);
        self.has_led = role == Role::Leader;
    }

    fn glance_by(&mut self, at: Moment) {
        self.glance_at = Some(self.glance_at.map_or(at, |earlier| earlier.min(at)));
    }

    /// Notes how the work that was begun has ended.
    pub fn ended(&mut self, work: Work, ending: Ending, now: Moment) {
        match work {
            Work::Join => self.joined(ending, now),
            Work::Glance => {
                self.glanced = now;
                if ending == Ending::Failed {
                    // What was written is not known any more.
                    self.verified = Verified::No;
                    let soon = self.chance.about(self.schedule.poll);
                    self.comparison.ask(now + soon);
                }
            }
            Work::Compare | Work::Heal => {
                if self.verified == Verified::Comparing {
                    let is_done = !matches!(ending, Ending::Failed | Ending::Aborted);
                    self.verified = if is_done { Verified::Yes } else { Verified::No };
                }
                let pause = match ending {
                    Ending::Failed => self.schedule.poll,
                    _ => self.schedule.rescan,
                };
                self.comparison.schedule(now + self.chance.about(pause));
            }
            Work::Obey => {
                self.orders = self.orders.saturating_sub(1);
                self.look.ask(now);
            }
            Work::Forward if ending == Ending::Failed => {
                self.vain = self.vain.saturating_add(1);
                let pause = self.retry_pause();
                self.hooks.put_off(now, now + pause);
            }
            Work::Forward => self.look.ask(now),
            Work::Deploy | Work::Plan => self.looked(ending, now),
        }
    }

    fn joined(&mut self, ending: Ending, now: Moment) {
        self.unjoined = match ending {
            Ending::Failed => self.unjoined.saturating_add(1),
            _ => 0,
        };
        let longest = doubled(self.unjoined).min(JOIN_MAX);
        self.join_at = now + self.chance.part_of(longest);
    }

    fn looked(&mut self, ending: Ending, now: Moment) {
        if ending != Ending::Failed {
            self.succeeded = now;
        }
        self.is_blocked = ending == Ending::Blocked;
        self.vain = match ending {
            Ending::Succeeded => 0,
            _ => self.vain.saturating_add(1),
        };
        let poll = self.chance.about(self.schedule.poll);
        let pause = match ending {
            Ending::Succeeded | Ending::Rejected | Ending::Aborted => poll,
            // Never longer than a poll: the next commit may be the fix.
            Ending::Blocked | Ending::Failed => self.retry_pause().min(poll),
        };
        self.look.schedule(now + pause);
    }

    /// Returns what to do at `now`.
    pub fn next(&mut self, now: Moment) -> Step {
        self.end_holds(now);
        let Some(role) = self.role else {
            return match self.join_at {
                at if at <= now => Step::Begin(Work::Join),
                until => Step::Wait { until },
            };
        };
        let (work, due) = match (self.next_work(role, now), self.hooks.due()) {
            ((_, due), Some(at)) if role == Role::Standby && at <= due.max(now) => (Work::Forward, at),
            (next, _) => next,
        };
        let due = due.max(self.allowance.next_at());
        if due > now {
            let holds = self.holds.syncing.into_iter().chain(self.holds.healing);
            return match self.glance_at {
                Some(at) if at <= now => {
                    (self.glance_at, self.glanced) = (None, now);
                    Step::Begin(Work::Glance)
                }
                at => Step::Wait {
                    until: holds.chain(at).fold(due, Moment::min),
                },
            };
        }
        self.allowance.take(now);
        // What happens from now on makes one more look, or comparison.
        match work {
            Work::Deploy | Work::Plan => self.look.begin(),
            Work::Compare | Work::Heal => {
                self.comparison.begin();
                if self.verified == Verified::No {
                    self.verified = Verified::Comparing;
                }
            }
            _ => {}
        }
        if work == Work::Forward || (work.is_look() && role == Role::Leader) {
            self.hooks.waiting = None;
        }
        Step::Begin(work)
    }

    /// Returns whether nothing has succeeded for so long that a person should know.
    pub fn is_stalled(&self, now: Moment) -> bool {
        now.saturating_sub(self.succeeded) > STALLED_AFTER
    }

    /// Returns whether the tree is compared with the deployed commit at all.
    pub fn is_comparing(&self) -> bool {
        self.schedule.drift != Drift::Off
    }

    /// Returns whether the tree may have changed unseen, so that it must be compared before anybody calls it in sync.
    pub fn is_unverified(&self) -> bool {
        self.is_comparing() && self.verified != Verified::Yes
    }

    /// Returns the role; `None` without a session.
    pub fn role(&self) -> Option<Role> {
        self.role
    }

    /// Ends the holds whose time is over, and makes due what they held.
    fn end_holds(&mut self, now: Moment) {
        let left = |until: &Moment| *until > now;
        let holds = Holds {
            hosts: self.holds.hosts,
            syncing: self.holds.syncing.filter(left),
            healing: self.holds.healing.filter(left),
        };
        if holds != self.holds {
            self.hear(Event::Held(holds), now);
        }
    }

    /// Returns what is next, and when. Of two that are due a look goes first: what it deploys is what the tree is compared
    /// with. Hooks can put off a comparison for one poll, not for ever.
    fn next_work(&self, role: Role, now: Moment) -> (Work, Moment) {
        let look_at = match (role, self.hooks.due()) {
            (Role::Leader, _) if self.orders > 0 => return (Work::Obey, now),
            (Role::Leader, Some(due)) => due.min(self.look.at()),
            _ => self.look.at(),
        };
        let compare_at = self.comparison.at();
        let is_look_first = match self.schedule.drift {
            Drift::Off => true,
            Drift::Report | Drift::Heal if look_at <= now => {
                now < compare_at.saturating_add(self.schedule.poll)
            }
            Drift::Report | Drift::Heal => look_at <= compare_at,
        };
        match is_look_first {
            true => (self.deploy(role), look_at),
            false => (self.compare(role, now), compare_at),
        }
    }

    /// Returns what a look at the newest commit may do.
    fn deploy(&self, role: Role) -> Work {
        match (role, self.schedule.syncing, self.holds.is_syncing_held()) {
            (Role::Leader, Syncing::Auto, false) => Work::Deploy,
            _ => Work::Plan,
        }
    }

    /// Returns what a comparison may do.
    fn compare(&self, role: Role, now: Moment) -> Work {
        let is_stale = now.saturating_sub(self.git_answered) > self.schedule.stale_max;
        match (role, self.schedule.drift, self.holds.is_healing_held()) {
            (Role::Leader, Drift::Heal, false) if !is_stale => Work::Heal,
            _ => Work::Compare,
        }
    }

    /// Returns a pause that doubles with each look in vain, of which a random part is waited.
    fn retry_pause(&mut self) -> Duration {
        self.chance.part_of(doubled(self.vain).min(RETRY_MAX))
    }
}

/// Returns the longest pause after this many failures in a row.
fn doubled(failures: u32) -> Duration {
    RETRY_MIN.saturating_mul(1 << failures.saturating_sub(1).min(16))
}

#[cfg(test)]
mod laws;
#[cfg(test)]
mod tests;
