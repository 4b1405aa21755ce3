//! Rejections and retries by a person, `rollback_all`, and stuck stages.

use treekeeper_model::RecordFault;
use treekeeper_model::fleet_stop::FleetStop;
use treekeeper_model::pauses::{PAUSES_PATH, Pauses};

use super::failing_closed::own;
use super::*;

fn rule(facts: &mut Facts, action: CommitAction, digit: char) -> Result<(), CommitActionError> {
    let request = CommitRequest {
        action,
        stage: None,
        commit: commit(digit),
        by: "ada".to_owned(),
        reason: None,
    };
    let ruling = facts.ruling(&request, at(0))?;
    for place in 0..facts.members.len() {
        let name = facts.members[place].name.clone();
        own(facts, place).apply(&name, &ruling, &ClusterReading::never_synced(), at(0));
    }
    Ok(())
}

#[test]
fn automatic_rollback_skips_a_rejected_commit_and_its_tree() {
    let mut facts = fleet('4', &["1+ 2+"], &["1+"]);
    rule(&mut facts, CommitAction::Reject, '2').unwrap();
    assert_snapshot!(facts.failure_warning(&commit('2')).unwrap(), @"222222222222 was rejected by ada");
    let ledger = own(&mut facts, 0);
    ledger.follow(&reading('3', '2', false), false, at(0));
    check(ledger, Ok(()), (0..=60).step_by(10));
    ledger.follow(&reading('4', '4', false), false, at(0));
    assert_eq!(
        [ledger.last_good(), ledger.last_loaded()],
        [Some(&commit('1')); 2]
    );
}

#[test]
fn retry_is_refused_if_a_newer_commit_has_failed() {
    let mut facts = fleet('3', &["1+ 2+ 3+"], &["1+ 2! 1 3! 1"]);
    assert_eq!(
        rule(&mut facts, CommitAction::Retry, '2'),
        Err(CommitActionError::Replaced(commit('3')))
    );
    assert_eq!(aims(&facts, 0), "");
    rule(&mut facts, CommitAction::Retry, '3').unwrap();
    assert_eq!(aims(&facts, 0), "prod-1: 3");
}

#[test]
fn redeployed_failed_commit_is_not_reported_as_rolled_back() {
    let sentence = ledger("1+ 2! 1 3+ 2<").latest().unwrap().sentence();
    assert_eq!(sentence, "222222222222 failed: it is down");
}

#[test]
fn rollback_all_skips_a_cluster_while_it_is_stopped() {
    let mut facts = fleet('2', &["1+ 2+"], &["1+ 2+", "1+ 2!"]);
    assert_eq!(facts.failure_to_follow(&facts.members[1]), None);
    prod(&mut facts).rolls_back_all = true;
    assert_eq!(
        facts.failure_to_follow(&facts.members[1]).unwrap().cluster,
        "prod-2"
    );
    facts.members[1].health.trouble = Some((ClusterBlocker::Stopped, "".into()));
    assert_eq!(facts.failure_to_follow(&facts.members[1]), None);
}

#[test]
fn stage_awaiting_approval_is_stuck_only_if_partly_deployed() {
    for (first, is_stuck) in [("1+", false), ("1+ 2+", true)] {
        let mut facts = fleet('2', &["1+ 2+"], &[first, "1+"]);
        prod(&mut facts).needs_approval = true;
        let after = |backlog: Backlog, second| backlog.after(&facts, &facts.views(at(second))[1], at(second));
        let backlog = [0, 901].into_iter().fold(Backlog::default(), after);
        assert_eq!((backlog.waiting, backlog.stuck.is_some()), (1, is_stuck));
    }
}

#[test]
fn unreadable_stops_hold_other_clusters_despite_promotion_or_interruption() {
    let mut facts = fleet('3', &["1+ 2+"], &["1+", "1+"]);
    prod(&mut facts).max_parallel = Some(1);
    facts.members[2].note_stops(&RecordFault::denied(PAUSES_PATH).into());
    let held = "but cannot determine whether prod-2 stores a stop for this cluster: the pauses there are unreadable \
                (no permission to read /treekeeper/pauses)";
    let expected = |next| format!("dev-1: 3, {held}; prod-1: {next}, {held}; prod-2: {next}");
    assert_eq!(aims(&facts, 0), expected(2));
    grant(&mut facts, Grant::Promote, '3').unwrap();
    facts.members[0].health.applying = Some(commit('3'));
    assert_eq!(aims(&facts, 60), expected(3));
    facts.members[2].note_stops(&Observed::Known(Pauses::default()));
    assert!(aims(&facts, 60).starts_with("dev-1: 3; prod-1: 3; prod-2: 3, but"));
}

/// Plays stops (`S`) and resumes (`R`) of prod-1, and returns the one that is due there. Each word has an id, an hour,
/// and the places of the clusters that store the record; prod-1 has the place 1.
fn due_stop(story: &str) -> Option<String> {
    let mut facts = fleet('1', &["1+"], &["1+", "1+"]);
    let mut stored = vec![Pauses::default(); facts.members.len()];
    for word in story.split_whitespace() {
        let [id, hour, places] = word.split(':').collect::<Vec<_>>().try_into().unwrap();
        let record = FleetStop {
            id: id.to_owned(),
            at: at(hour.parse::<i64>().unwrap() * 3_600),
            by: "ada".to_owned(),
            reason: None,
            is_lifted: id.starts_with('R'),
            clusters: vec!["prod-1".to_owned()],
            replaced: None,
            taken_by: Vec::new(),
        };
        for place in places.bytes().map(|digit| usize::from(digit - b'0')) {
            stored[place] = stored[place].with_stop(record.clone());
        }
    }

    for (member, pauses) in facts.members.iter_mut().zip(stored) {
        member.note_stops(&Observed::Known(pauses));
    }
    facts.stop_due(&facts.members[1]).map(|stop| stop.id.clone())
}

#[test]
fn stored_stops_are_ordered_without_their_timestamps() {
    for (story, due) in [
        // A resume from a fast clock hides no later stop, even if no cluster has seen both.
        ("R1:9:012 S1:0:02", Some("S1")),
        ("R1:9:01 S1:0:2", Some("S1")),
        ("R1:9:0 S1:0:2", Some("S1")),
        // A stop from a fast clock does not come back after its resume.
        ("S1:9:012 R1:0:01", None),
        ("S1:9:02 R1:0:0", None),
        ("S1:9:012 R1:0:01 S2:0:01 R2:0:1", None),
        // A stop that was applied is not applied again.
        ("S1:0:02 S2:9:0 S2:9:1", None),
        // Of a stop and a resume at the same time, the stop wins.
        ("S1:0:0 R1:9:02 S1:0:2", Some("S1")),
    ] {
        assert_eq!(due_stop(story).as_deref(), due, "{story}");
    }
}
