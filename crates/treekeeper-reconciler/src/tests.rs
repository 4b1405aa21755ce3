//! Tests of the reconciler's response to sequences of events.

use super::*;

const fn s(seconds: u64) -> Moment {
    Duration::from_secs(seconds)
}

/// Returns a leader with this schedule.
fn leader(schedule: Schedule) -> Reconciler {
    let mut daemon = Reconciler::new(schedule, 1, s(0));
    assert_eq!(daemon.next(s(0)), ReconcilerStep::Begin(Work::Join));
    daemon.handle_event(Event::Elected(Role::Leader), s(0));
    daemon.ended(Work::Join, Ending::Succeeded, s(0));
    daemon
}

/// Fails unless the daemon does these now, one after the other; all of them succeed.
fn does(daemon: &mut Reconciler, works: &[Work], now: Moment) {
    for work in works {
        assert_eq!(daemon.next(now), ReconcilerStep::Begin(*work));
        daemon.ended(*work, Ending::Succeeded, now);
    }
}

/// Runs a leader until `end`, with hooks at these times, every work ending at once with `ending`; returns when each began.
fn played(schedule: Schedule, hooks: &[Moment], end: Moment, ending: Ending) -> Vec<(Moment, Work)> {
    let (mut daemon, mut now) = (leader(schedule), s(0));
    let (mut hooks, mut begun) = (hooks.iter().copied().peekable(), Vec::new());
    while now < end {
        match daemon.next(now) {
            ReconcilerStep::Begin(work) => {
                begun.push((now, work));
                daemon.ended(work, ending, now);
            }
            ReconcilerStep::Wait { until } => {
                assert!(until > now && until < now + RETRY_MAX.max(schedule.rescan * 2));
                now = until;
                if let Some(at) = hooks.next_if(|at| *at <= until) {
                    now = at;
                    daemon.handle_event(Event::Hook, at);
                }
            }
        }
    }
    begun
}

fn looks(begun: &[(Moment, Work)]) -> Vec<Moment> {
    let looks = begun.iter().filter(|(_, work)| *work != Work::Compare);
    looks.map(|(at, _)| *at).collect()
}

#[test]
fn leader_fetches_at_startup_and_at_every_poll_interval() {
    let looks = looks(&played(Schedule::default(), &[], s(600), Ending::Succeeded));
    assert_eq!(looks[0], s(0));
    let pauses = looks.windows(2).map(|pair| pair[1] - pair[0]);
    assert!(pauses.clone().count() >= 9);
    assert!(pauses.into_iter().all(|pause| pause >= s(54) && pause <= s(66)));
}

#[test]
fn first_webhook_fetches_immediately_and_a_burst_is_coalesced() {
    let burst: Vec<Moment> = (0..20).map(|n| s(20) + Duration::from_millis(n * 100)).collect();
    let looks = looks(&played(Schedule::default(), &burst, s(50), Ending::Succeeded));
    assert_eq!(looks, [s(0), s(20), s(20) + Duration::from_millis(2900)]);
}

#[test]
fn continuous_webhooks_trigger_fetches_at_a_bounded_rate() {
    let storm: Vec<Moment> = (0..1200).map(|n| s(1) + Duration::from_millis(n * 100)).collect();
    let looks = looks(&played(Schedule::default(), &storm, s(121), Ending::Succeeded));
    assert!((24..=62).contains(&looks.len()), "{} looks", looks.len());
    assert!(looks.windows(2).all(|pair| pair[1] - pair[0] <= s(7)));
}

#[test]
fn webhook_during_a_sync_triggers_another_fetch() {
    let mut daemon = leader(Schedule::default());
    assert_eq!(daemon.next(s(0)), ReconcilerStep::Begin(Work::Deploy));
    daemon.handle_event(Event::Hook, s(3));
    daemon.ended(Work::Deploy, Ending::Succeeded, s(9));
    assert_eq!(daemon.next(s(9)), ReconcilerStep::Begin(Work::Deploy));
}

#[test]
fn failures_are_retried_indefinitely_with_backoff_capped_at_the_poll_interval() {
    let looks = looks(&played(Schedule::default(), &[], s(7200), Ending::Failed));
    assert!(looks[1] <= s(1), "{:?}", looks[1]);
    let late: Vec<Duration> = looks.windows(2).skip(12).map(|pair| pair[1] - pair[0]).collect();
    assert!(late.len() > 20 && late.iter().all(|pause| *pause >= s(54) && *pause <= s(66)));
}

#[test]
fn blocked_sync_is_retried_at_least_once_per_poll_interval() {
    let looks = looks(&played(Schedule::default(), &[], s(3600), Ending::Blocked));
    assert!(looks.windows(2).all(|pair| pair[1] - pair[0] <= s(66)));
}

#[test]
fn drift_check_runs_after_the_first_fetch_and_at_every_rescan() {
    let begun = played(Schedule::default(), &[], s(3600), Ending::Succeeded);
    assert_eq!(begun[..2], [(s(0), Work::Deploy), (s(0), Work::Compare)]);
    let compared = begun.iter().filter(|(_, work)| *work == Work::Compare).count();
    assert!((4..=5).contains(&compared), "{compared}");
    let off = Schedule {
        drift: Drift::Off,
        syncing: Syncing::Manual,
        ..Schedule::default()
    };
    let begun = played(off, &[], s(3600), Ending::Succeeded);
    assert!(begun.iter().all(|(_, work)| *work == Work::Plan));
}

#[test]
fn continuous_fetches_do_not_starve_drift_detection() {
    let mut daemon = leader(Schedule::default());
    let works = (0..30).map(|turn| {
        daemon.handle_event(Event::Hook, s(turn * 5));
        let ReconcilerStep::Begin(work) = daemon.next(s(turn * 5)) else {
            panic!("a hook is due")
        };
        daemon.ended(work, Ending::Succeeded, s(turn * 5 + 4));
        work
    });
    assert_eq!(works.filter(|work| *work == Work::Compare).count(), 1);
}

#[test]
fn external_writes_trigger_a_prompt_but_rate_limited_check() {
    let mut daemon = leader(Schedule::default());
    does(&mut daemon, &[Work::Deploy, Work::Compare], s(0));
    let at = |milliseconds| Duration::from_millis(milliseconds);
    daemon.handle_event(Event::Written, at(5_000));
    assert_eq!(
        daemon.next(at(5_000)),
        ReconcilerStep::Begin(Work::CheckChangedZnodes)
    );
    daemon.handle_event(Event::Written, at(5_010));
    daemon.ended(Work::CheckChangedZnodes, Ending::Succeeded, at(5_020));
    assert_eq!(daemon.next(at(5_020)), ReconcilerStep::Wait { until: at(6_000) });
}

#[test]
fn host_report_triggers_a_retry_only_when_the_sync_is_blocked() {
    let mut daemon = leader(Schedule::default());
    does(&mut daemon, &[Work::Deploy, Work::Compare], s(1));
    daemon.handle_event(Event::HostsReported, s(2));
    assert!(matches!(daemon.next(s(2)), ReconcilerStep::Wait { .. }));
    for _ in 0..5 {
        daemon.ended(Work::Deploy, Ending::Blocked, s(3));
    }
    assert!(matches!(daemon.next(s(4)), ReconcilerStep::Wait { .. }));
    daemon.handle_event(Event::HostsReported, s(4));
    assert_eq!(daemon.next(s(4)), ReconcilerStep::Begin(Work::Deploy));
}

#[test]
fn daemon_is_reported_as_stalled_until_an_attempt_does_not_fail() {
    let mut daemon = leader(Schedule::default());
    daemon.ended(Work::Deploy, Ending::Failed, s(601));
    assert!(daemon.is_stalled(s(601)));
    daemon.ended(Work::Deploy, Ending::Blocked, s(602));
    assert!(!daemon.is_stalled(s(700)));
}

#[test]
fn disconnected_daemon_only_retries_connecting() {
    let mut daemon = leader(Schedule::default());
    does(&mut daemon, &[Work::Deploy, Work::Compare], s(0));
    daemon.handle_event(Event::Disconnected, s(100));
    daemon.handle_event(Event::Hook, s(100));
    let mut now = s(100);
    for _ in 0..20 {
        assert_eq!(daemon.next(now), ReconcilerStep::Begin(Work::Join));
        daemon.ended(Work::Join, Ending::Failed, now);
        let ReconcilerStep::Wait { until } = daemon.next(now) else {
            panic!("it waits before it tries again")
        };
        assert!(until <= now + JOIN_MAX);
        now = until;
    }
    daemon.handle_event(Event::Elected(Role::Leader), now);
    daemon.ended(Work::Join, Ending::Succeeded, now);
    assert_eq!(daemon.next(now), ReconcilerStep::Begin(Work::Deploy));
}

#[test]
fn standby_plans_and_forwards_webhooks_until_it_is_elected() {
    let healing = Schedule {
        drift: Drift::Heal,
        ..Schedule::default()
    };
    let mut daemon = leader(healing);
    daemon.handle_event(Event::Elected(Role::Standby), s(0));
    does(&mut daemon, &[Work::Plan, Work::Compare], s(1));
    daemon.handle_event(Event::Hook, s(5));
    daemon.handle_event(Event::ActionsQueued(1), s(5));
    does(&mut daemon, &[Work::Forward, Work::Plan], s(5));
    assert!(matches!(daemon.next(s(5)), ReconcilerStep::Wait { .. }));
    daemon.handle_event(Event::CoordinationChanged, s(6));
    assert_eq!(daemon.next(s(6)), ReconcilerStep::Begin(Work::CheckChangedZnodes));
    daemon.handle_event(Event::Elected(Role::Leader), s(6));
    daemon.ended(Work::CheckChangedZnodes, Ending::Succeeded, s(6));
    does(&mut daemon, &[Work::RunAction, Work::Deploy, Work::Heal], s(6));
}

#[test]
fn paused_sync_and_heal_run_when_their_holds_end() {
    let healing = Schedule {
        drift: Drift::Heal,
        ..Schedule::default()
    };
    let mut daemon = leader(healing);
    let holds = Holds {
        syncing: Some(s(30)),
        healing: Some(s(40)),
        ..Holds::default()
    };
    daemon.handle_event(Event::Held(holds), s(0));
    does(&mut daemon, &[Work::Plan, Work::Compare], s(0));
    assert_eq!(daemon.next(s(1)), ReconcilerStep::Wait { until: s(30) });
    assert_eq!(daemon.next(s(30)), ReconcilerStep::Begin(Work::Deploy));
    daemon.ended(Work::Deploy, Ending::Succeeded, s(30));
    assert_eq!(daemon.next(s(31)), ReconcilerStep::Wait { until: s(40) });
    daemon.handle_event(Event::Held(Holds::default()), s(32));
    assert_eq!(daemon.next(s(32)), ReconcilerStep::Begin(Work::Heal));
}

#[test]
fn self_healing_is_suspended_while_git_is_unreachable() {
    let healing = Schedule {
        drift: Drift::Heal,
        syncing: Syncing::Manual,
        rescan: s(10_000),
        ..Schedule::default()
    };
    let mut daemon = leader(healing);
    does(&mut daemon, &[Work::Plan, Work::Heal], s(0));
    daemon.handle_event(Event::CompareBy(s(1_000)), s(1_000));
    does(&mut daemon, &[Work::Plan, Work::Compare], s(1_000));
    daemon.handle_event(Event::GitAnswered, s(1_001));
    daemon.handle_event(Event::CompareBy(s(1_001)), s(1_001));
    does(&mut daemon, &[Work::Heal], s(1_001));
}

#[test]
fn aborted_or_rejected_sync_waits_for_the_next_poll() {
    for ending in [Ending::Aborted, Ending::Rejected] {
        let looks = looks(&played(Schedule::default(), &[], s(600), ending));
        assert!(
            looks.windows(2).all(|pair| pair[1] - pair[0] >= s(54)),
            "{ending:?}"
        );
    }
}

#[test]
fn daemon_does_not_deploy_while_an_operator_holds_the_hosts() {
    let healing = Schedule {
        drift: Drift::Heal,
        ..Schedule::default()
    };
    let mut daemon = leader(healing);
    let hosts = true;
    daemon.handle_event(
        Event::Held(Holds {
            hosts,
            ..Holds::default()
        }),
        s(0),
    );
    does(&mut daemon, &[Work::Plan, Work::Compare], s(0));
    daemon.handle_event(Event::Held(Holds::default()), s(1));
    assert_eq!(daemon.next(s(1)), ReconcilerStep::Begin(Work::Deploy));
}

#[test]
fn events_during_a_task_are_handled_after_it_ends() {
    let mut daemon = leader(Schedule::default());
    daemon.handle_event(Event::Elected(Role::Standby), s(0));
    assert_eq!(daemon.next(s(0)), ReconcilerStep::Begin(Work::Plan));
    daemon.handle_event(Event::Elected(Role::Leader), s(1));
    daemon.ended(Work::Plan, Ending::Succeeded, s(2));
    assert_eq!(daemon.next(s(2)), ReconcilerStep::Begin(Work::Deploy));
    daemon.ended(Work::Deploy, Ending::Succeeded, s(2));
    assert_eq!(daemon.next(s(2)), ReconcilerStep::Begin(Work::Compare));
    daemon.handle_event(Event::CompareBy(s(30)), s(2));
    daemon.ended(Work::Compare, Ending::Succeeded, s(3));
    assert_eq!(daemon.next(s(3)), ReconcilerStep::Wait { until: s(30) });
}
