//! The invariants that hold after any sequence of events (S1 to S7 of the daemon's contract).

use super::*;

/// Sequences of events that are tried, and the steps of each.
const SEEDS: u64 = 3_000;
const STEPS: usize = 300;

/// A reconciler under test, and the record of its behaviour that the checks use.
struct Trial {
    seed: u64,
    daemon: Reconciler,
    jitter: Jitter,
    schedule: Schedule,
    now: Moment,
    role: Option<Role>,
    holds: Holds,
    git_answered: Moment,
    /// When the first hook came that no look or message has followed.
    hook: Option<Moment>,
    /// Whether something has happened that no look has followed.
    is_asked: bool,
    /// Whether it led when it last had a session.
    has_led: bool,
    begun: Vec<Moment>,
}

impl Trial {
    fn new(seed: u64) -> Trial {
        let mut jitter = Jitter(seed);
        let schedule = Schedule {
            syncing: *pick(&mut jitter, &[Syncing::Auto, Syncing::Auto, Syncing::Manual]),
            drift: *pick(
                &mut jitter,
                &[Drift::Off, Drift::Report, Drift::Heal, Drift::Heal],
            ),
            ..Schedule::default()
        };
        Trial {
            seed,
            daemon: Reconciler::new(schedule, seed, Moment::ZERO),
            jitter,
            schedule,
            now: Moment::ZERO,
            role: None,
            holds: Holds::default(),
            git_answered: Moment::ZERO,
            hook: None,
            is_asked: false,
            has_led: false,
            begun: Vec::new(),
        }
    }

    fn run(&mut self) {
        for _ in 0..STEPS {
            match self.daemon.next(self.now) {
                ReconcilerStep::Begin(work) => self.work(work),
                ReconcilerStep::Wait { until } => self.wait(until),
            }
        }
    }

    /// S1: every wait has an end, and S2: no hook is forgotten while nothing else is to be done.
    fn wait(&mut self, until: Moment) {
        let longest = self.schedule.rescan.max(RETRY_MAX).mul_f64(1.1);
        let seed = self.seed;
        assert!(until > self.now, "seed {seed}: a wait for nothing");
        assert!(until <= self.now + longest, "seed {seed}: a wait without an end");
        if let (Some(hook), Some(_)) = (self.hook, self.role) {
            let latest = hook + Duration::from_secs(6) + RETRY_MAX;
            let latest = latest.max(self.now + Duration::from_secs(3));
            assert!(until <= latest, "seed {seed}: a hook was forgotten");
        }
        if self.is_asked && self.role.is_some() {
            let latest = self.now + Duration::from_secs(3);
            assert!(until <= latest, "seed {seed}: an event was forgotten");
        }
        if self.jitter.fraction() < 0.5 {
            self.now = until;
        } else {
            self.now += (until - self.now).mul_f64(self.jitter.fraction());
            self.event();
        }
    }

    /// Simulates a task: checks that it may start, lets time pass with random events, and ends it randomly.
    fn work(&mut self, work: Work) {
        self.check(work);

        // `hook` and `is_asked` track a webhook and a request for a poll that no task has handled yet.
        let answers = match self.role {
            Some(Role::Leader) => work.is_poll(),
            _ => work == Work::Forward,
        };
        if answers {
            self.hook = None;
        }
        if work.is_poll() {
            self.is_asked = false;
        }
        // Record the start for the check of the rate limit, from which these two tasks are exempt.
        if !matches!(work, Work::Join | Work::CheckChangedZnodes) {
            self.begun.push(self.now);
        }

        for _ in 0..2 {
            self.now += Duration::from_secs(3).mul_f64(self.jitter.fraction().powi(3));
            if self.jitter.fraction() < 0.2 {
                self.event();
            }
        }

        let endings = [
            Ending::Succeeded,
            Ending::Succeeded,
            Ending::Blocked,
            Ending::Rejected,
            Ending::Failed,
            Ending::Aborted,
        ];
        let ending = *pick(&mut self.jitter, &endings);
        if work == Work::Join && ending == Ending::Succeeded {
            let role = *pick(&mut self.jitter, &[Role::Leader, Role::Standby]);
            self.handle_event(Event::Elected(role));
        }
        if work == Work::Forward && ending == Ending::Failed {
            self.hook = Some(self.now);
        }
        self.daemon.ended(work, ending, self.now);
    }

    /// S6 and S9: who may do this, and when.
    fn check(&self, work: Work) {
        let about = format!(
            "seed {}: {work:?} at {:?} as {:?}",
            self.seed, self.now, self.role
        );
        assert_eq!(work == Work::Join, self.role.is_none(), "{about}");
        assert!(!work.needs_leader() || self.role == Some(Role::Leader), "{about}");
        let is_held = |until: Option<Moment>| until.is_some_and(|until| until > self.now);
        if work == Work::Deploy {
            assert!(self.schedule.syncing == Syncing::Auto, "{about}");
            assert!(!self.holds.hosts && !is_held(self.holds.syncing), "{about}: held");
        }
        if work == Work::Heal {
            assert!(self.schedule.drift == Drift::Heal, "{about}");
            assert!(!self.holds.hosts && !is_held(self.holds.healing), "{about}: held");
            assert!(
                self.now - self.git_answered <= self.schedule.stale_max,
                "{about}: stale"
            );
        }
        let minute = self.now.saturating_sub(Duration::from_secs(60));
        let recent = self.begun.iter().filter(|at| **at > minute).count();
        assert!(recent < 60, "{about}: {recent} works within a minute");
    }

    /// Sends a random event to the reconciler.
    fn event(&mut self) {
        let held = |jitter: &mut Jitter, now| {
            let until = now + Duration::from_secs(100).mul_f64(jitter.fraction());
            (jitter.fraction() < 0.5).then_some(until)
        };
        let holds = Holds {
            hosts: self.jitter.fraction() < 0.2,
            syncing: held(&mut self.jitter, self.now),
            healing: held(&mut self.jitter, self.now),
        };

        let event = *pick(
            &mut self.jitter,
            &[
                Event::Hook,
                Event::Hook,
                Event::Written,
                Event::CoordinationChanged,
                Event::HostsReported,
                Event::DeployedByOther,
                Event::ActionsQueued(2),
                Event::GitAnswered,
                Event::Held(holds),
                Event::Elected(Role::Leader),
                Event::Elected(Role::Standby),
                Event::Disconnected,
            ],
        );

        // Only a session has an election.
        if self.role.is_some() || !matches!(event, Event::Elected(_)) {
            self.handle_event(event);
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Elected(role) => {
                let is_leader = role == Role::Leader;
                self.is_asked |= is_leader && !self.has_led;
                self.role = Some(role);
                self.has_led = is_leader;
            }
            Event::DeployedByOther => self.is_asked = true,
            Event::Disconnected => self.role = None,
            Event::Hook => self.hook = Some(self.hook.unwrap_or(self.now)),
            Event::GitAnswered => self.git_answered = self.now,
            Event::Held(holds) => self.holds = holds,
            _ => {}
        }
        self.daemon.handle_event(event, self.now);
    }
}

fn pick<'a, T>(jitter: &mut Jitter, all: &'a [T]) -> &'a T {
    let place = (jitter.fraction() * all.len() as f64) as usize;
    &all[place.min(all.len() - 1)]
}

#[test]
fn reconciler_invariants_hold_for_random_event_sequences() {
    for seed in 0..SEEDS {
        Trial::new(seed).run();
    }
}

#[test]
fn due_poll_and_queued_action_wait_for_at_most_one_comparison() {
    for seed in 0..200 {
        let mut jitter = Jitter(seed);
        let poll = *pick(&mut jitter, &[1, 2, 60]);
        let schedule = Schedule {
            poll: Duration::from_secs(poll),
            ..Schedule::default()
        };
        let mut now = Moment::ZERO;
        let mut daemon = Reconciler::new(schedule, seed, now);
        daemon.handle_event(Event::Elected(Role::Leader), now);

        let mut due_at = now;
        let mut is_action_queued = false;
        let mut overtaking = 0;
        for _ in 0..STEPS {
            // An application writes during every task and every wait.
            daemon.handle_event(Event::CompareBy(now), now);
            let work = match daemon.next(now) {
                ReconcilerStep::Begin(work) => work,
                ReconcilerStep::Wait { until } => {
                    now = until;
                    continue;
                }
            };

            assert_eq!(is_action_queued, work == Work::RunAction, "seed {seed}");
            overtaking = if work == Work::Compare && now >= due_at {
                overtaking + 1
            } else {
                0
            };
            assert!(overtaking <= 1, "seed {seed}: the poll starves");

            now += Duration::from_secs(5).mul_f64(jitter.fraction());
            daemon.ended(work, Ending::Succeeded, now);
            if work.is_poll() {
                due_at = now + schedule.poll.mul_f64(1.1);
            }
            is_action_queued = jitter.fraction() < 0.02;
            daemon.handle_event(Event::ActionsQueued(is_action_queued.into()), now);
        }
    }
}
