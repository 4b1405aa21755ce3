//! Tests of which notifications are sent when, as lines of text.

use super::*;
use crate::model::Revision;
use crate::operation::Timestamp;
use crate::plan::Counts;
use crate::report::drift::Drift;
use crate::report::hosts::HostState;
use crate::report::reading::HostReport;
use crate::report::status::Observations;
use crate::report::status::{ClusterStatus, Condition};

const OLD: &str = "0defaced0defaced0defaced0defaced0defaced";
const NEW: &str = "feed1234feed1234feed1234feed1234feed1234";

/// A quarter of an hour after git was last away.
fn now() -> Timestamp {
    "2026-01-02T03:20:00Z".parse().unwrap()
}

/// A cluster that is as deployed.
fn report(commit: &str) -> ClusterStatus {
    let mut report = ClusterStatus::of(&Observations::default());
    report.observed_at = Some("2026-01-02T03:04:05Z".parse().unwrap());
    report.state = Condition::InSync;
    report.sentence = "All is well.".to_owned();
    report.commit = Revision::parse(commit);
    report.target = Revision::parse(commit);
    report.drift = Drift::Known(Counts::default());
    report
}

fn host(name: &str, behind: bool, error: Option<&str>) -> HostReport {
    HostReport {
        repair_error: None,
        name: name.to_owned(),
        version: None,
        behind,
        state: if behind {
            HostState::Behind
        } else {
            HostState::Converged
        },
        error: error.map(str::to_owned),
    }
}

fn people() -> Sink {
    Sink {
        name: "people".to_owned(),
        interest: Subscription::Events(Event::VARIANTS.iter().copied().collect()),
    }
}

fn forge(until: Until) -> Sink {
    Sink {
        name: "forge".to_owned(),
        interest: Subscription::Commits(until),
    }
}

/// Shows a state to an outbox, takes the messages for this sink out of it, and returns them as lines.
fn said(outbox: &mut Outbox, sink: &Sink, report: &ClusterStatus) -> String {
    outbox.observe(report, now(), "x", std::slice::from_ref(sink));
    // The next leader reads the same outbox.
    *outbox = Outbox::read(&outbox.data());
    let mut lines = Vec::new();
    for message in outbox.waiting(&sink.name).cloned().collect::<Vec<_>>() {
        lines.push(match &message.content {
            Content::News(news) => format!("{}: {}", message.id.trim_end_matches("-x"), news.text),
            Content::Status(status) => {
                format!("{:.4} {:?}: {}", status.commit, status.progress, status.text)
            }
        });
        assert!(outbox.answered(&sink.name, &message.id));
    }
    lines.join("\n")
}

#[test]
fn every_event_is_said_once_when_it_begins() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let mut said = |report: &ClusterStatus| {
        let first = said(&mut outbox, &sink, report);
        assert_eq!(said(&mut outbox, &sink, report), "", "nothing is new");
        first
    };
    let mut state = report(OLD);
    insta::assert_snapshot!(said(&state), @"1-synced: Deployed 0defaced0def.");
    state.drift = Drift::Known(Counts {
        set: 2,
        ..Counts::default()
    });
    state.contested = vec!["/a".to_owned()];
    insta::assert_snapshot!(said(&state), @"
    2-drift: The tree has drifted: 2 changed, 0 missing, 0 extra.
    2-contested: Another client keeps changing /a after every heal.
    ");
    state.state = Condition::Stopped;
    state.sentence = "ALL STOP, by jim.".to_owned();
    insta::assert_snapshot!(said(&state), @"3-stopped: ALL STOP, by jim.");
    state = report(OLD);
    insta::assert_snapshot!(said(&state), @"4-resumed: The cluster is no longer stopped.");
    state.state = Condition::Stalled;
    state.sentence = "No successful reconciliation for ten minutes: git is away.".to_owned();
    insta::assert_snapshot!(said(&state), @"5-stalled: No successful reconciliation for ten minutes: git is away.");
    state = report(NEW);
    state.hosts = vec![host("a", true, Some("disk\u{7} full")), host("b", false, None)];
    insta::assert_snapshot!(said(&state), @r"
    6-synced: Deployed feed1234feed.
    6-host-failed: Failed: a (disk\u{7} full).
    ");
    state.hosts = vec![host("a", false, None), host("b", false, None)];
    insta::assert_snapshot!(said(&state), @"7-converged: All 2 hosts are at feed1234feed.");
}

#[test]
fn a_refusal_is_said_again_for_another_reason_and_not_for_hosts_that_lag() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let mut state = report(OLD);
    said(&mut outbox, &sink, &state);
    state.target = Revision::parse(NEW);
    state.state = Condition::Blocked;
    state.sentence = "feed1234feed is not deployed: the cluster is pinned.".to_owned();
    state.waits_for_hosts = true;
    assert_eq!(said(&mut outbox, &sink, &state), "");
    state.waits_for_hosts = false;
    insta::assert_snapshot!(said(&mut outbox, &sink, &state), @"2-refused: feed1234feed is not deployed: the cluster is pinned.");
    state.sentence = "the same in other words".to_owned();
    assert_eq!(said(&mut outbox, &sink, &state), "");
    state.codes = vec![crate::code::Code::HISTORY];
    assert!(!said(&mut outbox, &sink, &state).is_empty());
}

#[test]
fn git_may_be_away_for_a_while() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let mut state = report(OLD);
    state.git_stale_since = Some("2026-01-02T03:05:01Z".parse().unwrap());
    insta::assert_snapshot!(said(&mut outbox, &sink, &state), @"1-synced: Deployed 0defaced0def.");
    state.git_stale_since = Some("2026-01-02T03:05:00Z".parse().unwrap());
    insta::assert_snapshot!(said(&mut outbox, &sink, &state), @"2-git-stale: Git has been unreachable since 2026-01-02T03:05:00Z.");
    state.git_stale_since = None;
    assert_eq!(said(&mut outbox, &sink, &state), "");
}

#[test]
fn what_is_not_known_is_neither_new_nor_over() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let mut state = report(OLD);
    state.state = Condition::Stopped;
    said(&mut outbox, &sink, &state);
    let unknown = ClusterStatus::of(&Observations::default());
    assert_eq!(said(&mut outbox, &sink, &unknown), "");
    assert_eq!(said(&mut outbox, &sink, &state), "");
}

#[test]
fn a_commit_has_a_status_until_its_last_word() {
    let (mut outbox, sink) = (Outbox::default(), forge(Until::Converged));
    let mut said = |report: &ClusterStatus| said(&mut outbox, &sink, report);
    let mut state = report(OLD);
    insta::assert_snapshot!(said(&state), @"0def Success: Deployed.");
    state.target = Revision::parse(NEW);
    state.state = Condition::Pending;
    insta::assert_snapshot!(said(&state), @"feed Pending: Waiting to be deployed.");
    state.state = Condition::Blocked;
    state.blockers = vec!["x".repeat(500)];
    assert!(said(&state).len() < 160);
    state = report(NEW);
    state.hosts = vec![host("a", true, None)];
    insta::assert_snapshot!(said(&state), @"feed Pending: Deployed; hosts are converging.");
    state = report(OLD);
    state.hosts = vec![host("a", false, None)];
    insta::assert_snapshot!(said(&state), @"
    feed Overtaken: Superseded by 0defaced0def.
    0def Success: Deployed to all hosts.
    ");
}

#[test]
fn a_commit_can_be_a_success_before_hosts_have_it() {
    let mut state = report(NEW);
    state.hosts = vec![host("a", true, None)];
    let sink = forge(Until::Applied);
    insta::assert_snapshot!(said(&mut Outbox::default(), &sink, &state), @"feed Success: Deployed.");
}

#[test]
fn only_the_newest_status_of_a_commit_waits() {
    let (mut outbox, sink) = (Outbox::default(), forge(Until::Converged));
    let mut state = report(NEW);
    state.hosts = vec![host("a", true, None)];
    outbox.observe(&state, now(), "x", std::slice::from_ref(&sink));
    state.hosts = vec![host("a", false, None)];
    outbox.observe(&state, now(), "x", std::slice::from_ref(&sink));
    let id = outbox.waiting("forge").next().unwrap().id.clone();
    assert!(outbox.answered("forge", &id));
    assert_eq!(outbox.waiting("forge").next(), None);
}

#[test]
fn the_oldest_messages_go_when_too_many_wait() {
    let (mut outbox, sinks) = (Outbox::default(), [people(), forge(Until::Converged)]);
    let mut dropped = 0;
    for number in 0..200 {
        let state = report(if number % 2 == 0 { OLD } else { NEW });
        match outbox.observe(&state, now(), "x", &sinks) {
            Observed::News { dropped: more } => dropped += more,
            Observed::Nothing => panic!("another commit is news"),
        }
    }
    // Statuses replace each other: two of them wait.
    assert_eq!(dropped, 2);
    assert_eq!(outbox.keep_only(&["forge"]), 198);
    assert!(outbox.waiting("people").next().is_none() && outbox.waiting("forge").next().is_some());
    assert_eq!(Outbox::read(b"noise"), Outbox::default());
}
