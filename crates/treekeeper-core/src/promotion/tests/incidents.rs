//! Rejections and retries by a person, `rollback_all`, and stuck stages.

use treekeeper_model::RecordFault;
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
