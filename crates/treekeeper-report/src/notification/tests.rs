//! Tests of which notifications are sent when, as lines of text.

use treekeeper_model::cluster::{
    ClusterReading, ClusterState, Host, HostsNode, LockStyle, StateNode, StopNote,
};
use treekeeper_model::follow_up::StepFailure;
use treekeeper_model::record::Record;
use treekeeper_model::{ClusterVersion, DataVersion, GitFailure, Revision};
use treekeeper_plan::Counts;
use treekeeper_secrets::masked_reason;
use treekeeper_status::drift::Drift;
use treekeeper_status::observation::ReadingWithRecords;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_status::{Attempt, ClusterStatus, StatusInputs};
use treekeeper_sync::gate::Blocker;
use treekeeper_sync::operation::{Outcome, Receipt, Timestamp};
use treekeeper_sync::remedies::Command;

use super::*;

const OLD: &str = "0defaced0defaced0defaced0defaced0defaced";
const NEW: &str = "feed1234feed1234feed1234feed1234feed1234";

/// A quarter of an hour after git was last away.
fn now() -> Timestamp {
    "2026-01-02T03:20:00Z".parse().unwrap()
}

/// A cluster that is as deployed.
fn report(commit: &str) -> StatusInputs {
    with_hosts(Some(commit), Vec::new())
}

/// A cluster with this version, which is `None` for ALL STOP.
fn with_hosts(version: Option<&str>, hosts: Vec<Host>) -> StatusInputs {
    let data = serde_json::json!({ "version": version }).to_string();
    let cluster = ClusterReading {
        hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
        hosts,
        ..ClusterReading::never_synced()
    };
    polled(cluster, version.unwrap_or_default())
}

/// A cluster that the host `a` has stopped, because `NEW` failed there.
fn stopped_by_host(hosts: Vec<Host>) -> StatusInputs {
    let stop = StopNote {
        reason: Some(masked_reason("disk full")),
        by: "a".to_owned(),
        at: now().to_string(),
        replaced: Some(format!("\"{NEW}\"")),
        hosts_data_version: None,
        is_failure: true,
        added: None,
    };
    let state = ClusterState {
        commit: Revision::parse(NEW),
        stop: Some(stop),
        ..ClusterState::initial(LockStyle::Zktools, "ops", &now().to_string())
    };
    let cluster = ClusterReading {
        hosts_node: Some(HostsNode::new(br#"{"version": null}"#, DataVersion(1))),
        hosts,
        state: treekeeper_model::Observed::Known(StateNode::Present(Box::new(state), DataVersion(0))),
        ..ClusterReading::never_synced()
    };
    polled(cluster, NEW)
}

/// The cluster without drift, after a poll has found this commit.
fn polled(cluster: ClusterReading, commit: &str) -> StatusInputs {
    let reading = ReadingWithDrift::of(
        ReadingWithRecords::without_records(cluster),
        Drift::Known(Counts::default()),
        now(),
    );
    let mut known = StatusInputs {
        cluster: Some((reading, now())),
        ..StatusInputs::default()
    };
    poll(&mut known, commit, Outcome::InSync);
    known
}

fn host(name: &str, commit: &str, error: Option<&str>) -> Host {
    Host {
        error: error.map(str::to_owned),
        ..Host::new(
            name,
            treekeeper_model::Observed::Known(Some(ClusterVersion::Text(commit.into()))),
        )
    }
}

fn reading(known: &mut StatusInputs) -> &mut ReadingWithDrift {
    &mut known.cluster.as_mut().unwrap().0
}

fn poll(known: &mut StatusInputs, commit: &str, outcome: Outcome) {
    let receipt = Receipt {
        outcome,
        revision: Revision::parse(commit),
        ..Receipt::default()
    };
    known.record_poll(Attempt::of(&receipt, Command::Serve), now());
}

fn vetoed(how: &str) -> Outcome {
    Outcome::Refused(vec![Blocker::Vetoed {
        program: "check".to_owned(),
        how: how.to_owned(),
        output: Vec::new(),
    }])
}

fn git_away(since: &str) -> Option<GitFailure> {
    Some(GitFailure {
        fix: None,
        is_denied: false,
        since: since.parse().unwrap(),
        reason: String::new(),
    })
}

fn people() -> Sink {
    Sink {
        name: "people".to_owned(),
        interest: Subscription::Events(Event::VARIANTS.iter().copied().collect()),
    }
}

fn chat(name: &str, events: &[Event]) -> Sink {
    Sink {
        name: name.to_owned(),
        interest: Subscription::Chat(events.iter().copied().collect()),
    }
}

fn forge(until: Until) -> Sink {
    Sink {
        name: "forge".to_owned(),
        interest: Subscription::Commits(until),
    }
}

/// Shows a state to an outbox, takes the messages for this sink out of it, and returns them as lines.
fn said(outbox: &mut Outbox, sink: &Sink, report: &StatusInputs) -> String {
    outbox.observe(&ClusterStatus::of(report), now(), "x", std::slice::from_ref(sink));
    // The next leader reads the same outbox.
    *outbox = serde_json::from_slice(&outbox.to_bytes()).unwrap();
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
fn each_event_is_sent_once_when_it_begins() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let mut said = |report: &StatusInputs| {
        let first = said(&mut outbox, &sink, report);
        assert_eq!(said(&mut outbox, &sink, report), "", "nothing is new");
        first
    };
    let mut state = report(OLD);
    insta::assert_snapshot!(said(&state), @"1-synced: Deployed 0defaced0def.");
    reading(&mut state).drift = Drift::Known(Counts {
        set: 2,
        ..Counts::default()
    });
    state.daemon.contested = vec!["/a".to_owned()];
    insta::assert_snapshot!(said(&state), @"
    2-drift: The tree has drifted: 2 changed, 0 missing, 0 extra.
    2-contested: Another client keeps changing /a after every heal.
    ");
    state = with_hosts(None, Vec::new());
    insta::assert_snapshot!(said(&state), @"3-stopped: ALL STOP, by a host or a manual edit. Next: once the cause is resolved, lift the stop: `treekeeper resume`");
    state = report(OLD);
    insta::assert_snapshot!(said(&state), @"4-resumed: The cluster is no longer stopped.");
    state.daemon.is_stalled = true;
    insta::assert_snapshot!(said(&state), @"5-stalled: No successful reconciliation for ten minutes.");
    state = with_hosts(
        Some(NEW),
        vec![host("a", OLD, Some("disk\u{7} full")), host("b", NEW, None)],
    );
    insta::assert_snapshot!(said(&state), @r"
    6-synced: Deployed feed1234feed.
    6-host-failed: Failed: a (disk\u{7} full).
    ");
    state = with_hosts(Some(NEW), vec![host("a", NEW, None), host("b", NEW, None)]);
    insta::assert_snapshot!(said(&state), @"7-converged: All 2 hosts are at feed1234feed.");
}

#[test]
fn stop_replaces_the_waiting_error_of_a_host_if_it_has_that_error() {
    let sink = chat("chat", &[Event::HostFailed, Event::Stopped]);
    for (other_error, is_kept) in [("disk full", false), ("no route", true)] {
        let hosts = vec![
            host("a", OLD, Some("disk full")),
            host("b", OLD, Some(other_error)),
        ];
        let mut outbox = Outbox::default();
        let failing = ClusterStatus::of(&with_hosts(Some(NEW), hosts.clone()));
        outbox.observe(&failing, now(), "x", std::slice::from_ref(&sink));

        let said = said(&mut outbox, &sink, &stopped_by_host(hosts));
        assert!(said.contains("2-stopped: ALL STOP, by a"), "{said}");
        assert_eq!(said.contains("1-host-failed"), is_kept, "{said}");
    }
}

#[test]
fn error_of_a_host_waits_for_a_stop_until_another_message_follows() {
    let sinks = [
        chat("all", Event::VARIANTS),
        chat("errors", &[Event::HostFailed]),
        people(),
    ];
    let mut outbox = Outbox::default();
    let mut holds_after = |state: &StatusInputs| {
        outbox.observe(&ClusterStatus::of(state), now(), "x", &sinks);
        sinks.each_ref().map(|sink| {
            let error = outbox
                .waiting(&sink.name)
                .find(|it| it.id.contains("host-failed"));
            error.unwrap().hold(now()).as_secs()
        })
    };

    let mut state = with_hosts(Some(NEW), vec![host("a", OLD, Some("disk full"))]);
    assert_eq!(holds_after(&state), [2, 0, 0]);
    state.daemon.is_stalled = true;
    assert_eq!(holds_after(&state), [0, 0, 0]);
}

#[test]
fn refusal_is_sent_once_per_reason_and_not_for_lagging_hosts() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let mut state = report(OLD);
    said(&mut outbox, &sink, &state);
    let late = Blocker::NotConverged {
        host: "a".to_owned(),
        actual: None,
        expected: ClusterVersion::Text(OLD.into()),
    };
    state = with_hosts(Some(OLD), vec![host("a", "v0", None)]);
    poll(&mut state, NEW, Outcome::Refused(vec![late]));
    assert_eq!(said(&mut outbox, &sink, &state), "");
    poll(&mut state, NEW, vetoed("failed"));
    insta::assert_snapshot!(said(&mut outbox, &sink, &state), @"2-refused: feed1234feed is not deployed: the [[before_sync]] command check failed.");
    poll(&mut state, NEW, vetoed("failed in other words"));
    assert_eq!(said(&mut outbox, &sink, &state), "");
    poll(
        &mut state,
        NEW,
        Outcome::Refused(vec![Blocker::Drift(Vec::new())]),
    );
    assert!(!said(&mut outbox, &sink, &state).is_empty());
}

#[test]
fn git_outage_is_reported_only_after_a_grace_period() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let mut state = report(OLD);
    state.git.failure = git_away("2026-01-02T03:05:01Z");
    insta::assert_snapshot!(said(&mut outbox, &sink, &state), @"1-synced: Deployed 0defaced0def.");
    state.git.failure = git_away("2026-01-02T03:05:00Z");
    insta::assert_snapshot!(said(&mut outbox, &sink, &state), @"2-git-stale: Git has been unreachable since 2026-01-02T03:05:00Z.");
    state.git.failure = None;
    assert_eq!(said(&mut outbox, &sink, &state), "");
}

#[test]
fn unknown_status_neither_starts_nor_ends_an_event() {
    let (mut outbox, sink) = (Outbox::default(), people());
    let state = with_hosts(None, Vec::new());
    said(&mut outbox, &sink, &state);
    let unknown = StatusInputs::default();
    assert_eq!(said(&mut outbox, &sink, &unknown), "");
    assert_eq!(said(&mut outbox, &sink, &state), "");
}

#[test]
fn commit_status_is_updated_until_success_or_supersession() {
    let (mut outbox, sink) = (Outbox::default(), forge(Until::Converged));
    let mut said = |report: &StatusInputs| said(&mut outbox, &sink, report);
    let mut state = report(OLD);
    insta::assert_snapshot!(said(&state), @"0def Success: Deployed.");
    poll(&mut state, NEW, Outcome::Planned);
    insta::assert_snapshot!(said(&state), @"feed Pending: Waiting to be deployed.");
    poll(&mut state, NEW, vetoed(&"x".repeat(500)));
    assert!(said(&state).len() < 160);
    state = with_hosts(Some(NEW), vec![host("a", OLD, None)]);
    insta::assert_snapshot!(said(&state), @"feed Pending: Deployed; hosts are converging.");
    state = with_hosts(Some(OLD), vec![host("a", OLD, None)]);
    insta::assert_snapshot!(said(&state), @"
    feed Overtaken: Superseded by 0defaced0def.
    0def Success: Deployed to all hosts.
    ");
}

#[test]
fn until_applied_reports_success_before_hosts_converge() {
    let state = with_hosts(Some(NEW), vec![host("a", OLD, None)]);
    let sink = forge(Until::Applied);
    insta::assert_snapshot!(said(&mut Outbox::default(), &sink, &state), @"feed Success: Deployed.");
}

#[test]
fn only_the_newest_status_of_a_commit_is_queued() {
    let (mut outbox, sink) = (Outbox::default(), forge(Until::Converged));
    let mut state = with_hosts(Some(NEW), vec![host("a", OLD, None)]);
    outbox.observe(
        &ClusterStatus::of(&state),
        now(),
        "x",
        std::slice::from_ref(&sink),
    );
    state = with_hosts(Some(NEW), vec![host("a", NEW, None)]);
    outbox.observe(
        &ClusterStatus::of(&state),
        now(),
        "x",
        std::slice::from_ref(&sink),
    );
    let id = outbox.waiting("forge").next().unwrap().id.clone();
    assert!(outbox.answered("forge", &id));
    assert_eq!(outbox.waiting("forge").next(), None);
}

#[test]
fn full_outbox_drops_the_oldest_messages() {
    let (mut outbox, sinks) = (Outbox::default(), [people(), forge(Until::Converged)]);
    let mut dropped = 0;
    for number in 0..200 {
        let state = report(if number % 2 == 0 { OLD } else { NEW });
        match outbox.observe(&ClusterStatus::of(&state), now(), "x", &sinks) {
            Observed::News { dropped: more } => dropped += more,
            Observed::Nothing => panic!("another commit is news"),
        }
    }
    // Statuses replace each other: two of them wait.
    assert_eq!(dropped, 2);
    assert_eq!(outbox.keep_only(&["forge"]), 198);
    assert!(outbox.waiting("people").next().is_none() && outbox.waiting("forge").next().is_some());
}

/// A cluster whose commands have failed at these hours.
fn with_failed_steps(hours: &[i64]) -> StatusInputs {
    let failure = |hour: &i64| StepFailure {
        sync_ids: vec![format!("sync-{hour}")],
        commit: Revision::parse(OLD),
        step: format!("command {hour}"),
        reason: format!("command {hour} failed"),
        at: now() + jiff::SignedDuration::from_hours(*hour),
        is_refusal: false,
        is_open: true,
    };
    let mut known = report(OLD);
    reading(&mut known).after_sync.failures = hours.iter().map(failure).collect();
    known
}

#[test]
fn failure_from_a_fast_clock_hides_no_later_failure() {
    let sink = chat("people", &[Event::AfterSyncFailed]);
    let mut outbox = Outbox::default();
    let mut count = |hours| {
        said(&mut outbox, &sink, &with_failed_steps(hours))
            .matches("failed.")
            .count()
    };

    assert_eq!(count(&[9]), 1);
    assert_eq!(count(&[9, 0]), 1);
    assert_eq!(count(&[]), 0, "the log is unreadable");
    assert_eq!(count(&[9, 0]), 0);
    assert_eq!(count(&[0, -9]), 1);
}

#[test]
fn outbox_of_0_10_0_repeats_no_failure_and_hides_none() {
    let sink = chat("people", &[Event::AfterSyncFailed]);
    let mut outbox: Outbox =
        serde_json::from_slice(br#"{"said":{"step_failed":"2026-01-02T12:20:00Z"}}"#).unwrap();
    let said = said(&mut outbox, &sink, &with_failed_steps(&[1, 9, 0]));
    assert!(
        said.contains("command 0") && said.matches("failed.").count() == 1,
        "{said}"
    );
}
