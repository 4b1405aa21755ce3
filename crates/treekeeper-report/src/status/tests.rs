//! The state and the sentence that follow from observations.

mod rows;

use std::sync::Arc;

use treekeeper_model::cluster::{ClusterReading, HostsNode, StateNode};
use treekeeper_model::code::Code;
use treekeeper_model::{DataVersion, Failure, Observed, Revision};
use treekeeper_plan::Counts;
use treekeeper_status::drift::{Drift, UnknownDrift};
use treekeeper_status::observation::ReadingWithRecords;
use treekeeper_status::reading::ReadingWithDrift;
use treekeeper_status::*;
use treekeeper_sync::gate::{Asked, Question};
use treekeeper_sync::operation::{Outcome, Receipt, Timestamp};
use treekeeper_sync::remedies::Command;

const DEPLOYED: &str = "0defaced0defaced0defaced0defaced0defaced";
const NEWER: &str = "feed1234feed1234feed1234feed1234feed1234";

fn cluster(version: &str, drift: Drift) -> Option<(ReadingWithDrift, Timestamp)> {
    let data = format!("{{\"version\":{version}}}");
    let reading = ClusterReading {
        hosts_node: Some(HostsNode::new(data.as_bytes(), DataVersion(0))),
        hosts: Vec::new(),
        state: Observed::Known(StateNode::Absent),
        history: None,
        denied: Vec::new(),
        is_state_gone: false,
        ..ClusterReading::never_synced()
    };
    let report = ReadingWithDrift::of(
        ReadingWithRecords::without_records(reading),
        drift,
        Timestamp::UNIX_EPOCH,
    );
    Some((report, "2026-01-02T03:04:05Z".parse().unwrap()))
}

fn poll(revision: &str, outcome: Outcome) -> Attempt {
    let receipt = Receipt {
        outcome,
        revision: Revision::parse(revision),
        ..Receipt::default()
    };
    Attempt::of(&receipt, Command::Serve)
}

fn said(known: &StatusInputs) -> String {
    let report = ClusterStatus::of(known);
    format!("{}: {}", report.state().into_str(), report.sentence())
}

fn drift(set: usize) -> Drift {
    Drift::Known(Counts {
        set,
        ..Counts::default()
    })
}

#[test]
fn never_synced_cluster_is_not_in_sync_while_git_is_unreachable() {
    let mut known = StatusInputs {
        cluster: Some((
            ReadingWithDrift::of(
                ReadingWithRecords::without_records(ClusterReading::never_synced()),
                drift(0),
                Timestamp::UNIX_EPOCH,
            ),
            Timestamp::UNIX_EPOCH,
        )),
        ..StatusInputs::default()
    };
    known.record_poll(
        poll("", Outcome::Failed(Failure::new("git is away"))),
        Timestamp::UNIX_EPOCH,
    );
    insta::assert_snapshot!(said(&known), @"waiting: Never synced: /hosts does not exist.");
}

#[test]
fn state_and_sentence_summarize_the_cluster_status() {
    let deployed = format!("\"{DEPLOYED}\"");
    let mut known = StatusInputs::default();
    insta::assert_snapshot!(said(&known), @"unknown: The daemon is starting.");
    known.outage = Some("no server answers".to_owned());
    insta::assert_snapshot!(said(&known), @"unreachable: The cluster cannot be read: no server answers.");
    known.cluster = cluster(&deployed, drift(0));
    known.record_poll(poll(DEPLOYED, Outcome::InSync), Timestamp::UNIX_EPOCH);
    assert!(said(&known).starts_with("unreachable: The cluster cannot be read: no server answers."));
    assert!(!ClusterStatus::of(&known).is_leader());
    known.outage = None;
    insta::assert_snapshot!(said(&known), @"ok: At version 0defaced0def.");
    known.cluster = cluster(&deployed, drift(2));
    insta::assert_snapshot!(said(&known), @"drifted: The tree has drifted: 2 changed, 0 missing, 0 extra.");
    known.record_poll(poll(NEWER, Outcome::Planned), Timestamp::UNIX_EPOCH);
    insta::assert_snapshot!(said(&known), @"drifted: The tree has drifted: 2 changed, 0 missing, 0 extra.");
    known.record_poll(
        poll(NEWER, Outcome::Failed(Failure::new("git is away"))),
        Timestamp::UNIX_EPOCH,
    );
    insta::assert_snapshot!(said(&known), @"drifted: The tree has drifted: 2 changed, 0 missing, 0 extra.");
    let unchanged = Receipt {
        outcome: Outcome::InSync,
        revision: Revision::parse(NEWER),
        stays_at: Revision::parse(DEPLOYED),
        ..Receipt::default()
    };
    known.cluster = cluster(&deployed, drift(0));
    let failed = known.git.poll.clone();
    known.record_poll(Attempt::of(&unchanged, Command::Serve), Timestamp::UNIX_EPOCH);
    insta::assert_snapshot!(said(&known), @"ok: At version 0defaced0def.");
    (known.git.poll, known.daemon.is_stalled) = (failed, true);
    insta::assert_snapshot!(said(&known), @"blocked: No successful reconciliation for ten minutes: git is away.");
    known.cluster = cluster("null", drift(2));
    insta::assert_snapshot!(said(&known), @"stopped: ALL STOP, by a host or a manual edit.");
}

#[test]
fn a_deployed_commit_that_cannot_be_evaluated_is_not_in_sync() {
    let mut known = StatusInputs {
        cluster: cluster(
            &format!("\"{DEPLOYED}\""),
            Drift::Unknown(UnknownDrift::Unplannable),
        ),
        ..StatusInputs::default()
    };
    known.record_poll(poll(DEPLOYED, Outcome::InSync), Timestamp::UNIX_EPOCH);
    insta::assert_snapshot!(said(&known), @"unknown: Drift is unknown: the deployed commit cannot be planned.");
}

#[test]
fn unverified_tree_is_not_reported_as_in_sync() {
    let mut known = StatusInputs {
        cluster: cluster(&format!("\"{DEPLOYED}\""), drift(0)),
        ..StatusInputs::default()
    };
    known.tree.is_unverified = true;
    known.record_poll(poll(DEPLOYED, Outcome::InSync), Timestamp::UNIX_EPOCH);
    insta::assert_snapshot!(said(&known), @"waiting: The tree is being compared.");
    known.daemon.is_standby = true;
    assert_eq!(ClusterStatus::of(&known).state(), State::Waiting);
}

#[test]
fn blocker_clears_with_its_cause_and_an_invalid_commit_is_blocked() {
    let mut known = StatusInputs {
        cluster: cluster("null", drift(0)),
        ..StatusInputs::default()
    };
    let asked = Asked::of(
        known.reading().unwrap().cluster(),
        Question::default(),
        Timestamp::UNIX_EPOCH,
    );
    let refused = Attempt {
        asked: Arc::new(asked.clone()),
        ..poll(NEWER, Outcome::Refused(asked.answer))
    };
    known.record_poll(refused, Timestamp::UNIX_EPOCH);
    assert_eq!(ClusterStatus::of(&known).codes(), [Code::STOPPED]);
    known.cluster = cluster(&format!("\"{DEPLOYED}\""), drift(0));
    let report = ClusterStatus::of(&known);
    assert_eq!((report.state(), report.blockers().len()), (State::Pending, 0));
    let too_large = Failure::new("a file is too large").with_code(Code::TOO_MUCH_TEXT);
    known.record_poll(poll(NEWER, Outcome::Failed(too_large)), Timestamp::UNIX_EPOCH);
    insta::assert_snapshot!(said(&known), @"blocked: feed1234feed is not deployed: a file is too large.");
}

#[test]
fn the_sync_status_and_the_health_are_independent() {
    let deployed = format!("\"{DEPLOYED}\"");
    let judged = |version: &str, drift, newest: &str| {
        let mut known = StatusInputs {
            cluster: cluster(version, drift),
            source: treekeeper_status::Source::Command,
            ..StatusInputs::default()
        };
        known.note_newest(&Revision::parse(newest).unwrap(), Timestamp::UNIX_EPOCH);
        let status = ClusterStatus::of(&known);
        (status.sync().status, status.health().status, status.exit() as u8)
    };
    assert_eq!(
        judged(&deployed, drift(0), DEPLOYED),
        (SyncState::Synced, HealthState::Healthy, 0)
    );
    assert_eq!(
        judged(&deployed, drift(1), DEPLOYED),
        (SyncState::OutOfSync, HealthState::Healthy, 2)
    );
    assert_eq!(
        judged(&deployed, drift(0), NEWER),
        (SyncState::OutOfSync, HealthState::Healthy, 2)
    );
    assert_eq!(
        judged(&deployed, Drift::Unknown(UnknownDrift::NoRepository), DEPLOYED),
        (SyncState::Unknown, HealthState::Healthy, 8)
    );
    assert_eq!(
        judged("null", drift(0), NEWER),
        (SyncState::OutOfSync, HealthState::Suspended, 5)
    );
    assert_eq!(
        judged("true", drift(0), DEPLOYED),
        (SyncState::Unknown, HealthState::Unknown, 8)
    );
}

#[test]
fn released_commit_is_pending_before_the_next_poll() {
    let mut known = StatusInputs {
        cluster: cluster(&format!("\"{DEPLOYED}\""), drift(0)),
        ..StatusInputs::default()
    };
    known.stage.released = Revision::parse(NEWER);
    known.git.behind = Some(1);
    known.record_poll(poll(DEPLOYED, Outcome::InSync), Timestamp::UNIX_EPOCH);

    let text = super::status_text(
        &ClusterStatus::of(&known),
        &Default::default(),
        &Default::default(),
        crate::reading::Rows::All,
        Timestamp::UNIX_EPOCH,
    );
    assert!(text.contains("\nstate     pending\n"), "{text}");
    assert!(text.contains("1 commit ahead, at feed1234feed"), "{text}");
}
