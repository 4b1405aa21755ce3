//! The rules that keep a bad or unjudged commit from spreading.

use super::*;

pub(super) fn own(facts: &mut Facts, member: usize) -> &mut Ledger {
    Arc::make_mut(&mut facts.members[member].health.ledger)
}

fn give_tree(facts: &mut Facts, member: usize, (digit, tree): (char, char)) {
    Arc::make_mut(&mut facts.members[member].trees).insert(commit(digit), Some(tree.to_string()));
}

/// Stores in each reachable cluster the rejections that the others share with it.
fn share(facts: &mut Facts) {
    for place in 0..facts.members.len() {
        let member = facts.members[place].clone();
        own(facts, place).rejections = member
            .health
            .ledger
            .with_shared(&member.name, &facts.to_share(&member));
    }
}

fn forget(facts: &mut Facts, member: usize) {
    facts.members[member].health = ClusterHealth::default();
    facts.members[member].unavailable = Some(Unavailable::Unreachable("down".to_owned()));
}

fn held_back(facts: &Facts, stage: usize, cluster: &str) -> String {
    let held = facts
        .view(stage, at(0))
        .outlook(facts.member(cluster).unwrap())
        .held_back;
    held.iter()
        .filter_map(|target| target.wait.as_ref())
        .map(Wait::to_string)
        .collect()
}

#[test]
fn shared_failure_survives_a_cluster_outage_and_ends_when_forgiven() {
    let mut facts = fleet('3', &["1+ 2+ 3+"], &["1+ 2! 1", "1+"]);
    give_tree(&mut facts, 1, ('3', '2'));
    share(&mut facts);
    let mut restarted = facts.clone();
    forget(&mut restarted, 1);
    share(&mut restarted);
    assert_eq!(
        restarted.rejection(1, &commit('2')).unwrap().to_string(),
        "failed in prod-1"
    );
    assert!(!aims(&restarted, 0).contains("prod-2"), "{}", aims(&restarted, 0));
    own(&mut facts, 1).forgive(&commit('2'), at(0));
    assert_eq!(facts.rejection(1, &commit('2')), None);
    share(&mut facts);
    assert_eq!(own(&mut facts, 2).rejections, []);
}

#[test]
fn commit_with_a_failed_tree_is_held_until_promoted_manually() {
    let mut facts = fleet('3', &["1+ 2+ 3+"], &["1+ 2! 1", "1+"]);
    facts.members[1].trees = Arc::default();
    assert_eq!(facts.missing_trees(&facts.members[1]), [commit('3')]);
    assert_eq!(aims(&facts, 0), "");
    give_tree(&mut facts, 1, ('3', '2'));
    assert_snapshot!(held_back(&facts, 1, "prod-2"), @"the commit has the same tree as 222222222222, which failed in prod-1");
    assert_eq!(
        facts.failure_warning(&commit('2')).unwrap(),
        "222222222222 failed in prod-1"
    );
    grant(&mut facts, Grant::Promote, '3').unwrap();
    assert_eq!(aims(&facts, 0), "prod-1: 3; prod-2: 3");
    own(&mut facts, 1).follow(&reading('3', '2', false), false, at(0));
    assert_eq!(own(&mut facts, 1).failed_trees().count(), 0);
}

#[test]
fn stop_during_the_health_period_holds_the_commit_and_its_tree() {
    let mut facts = fleet('3', &["1+ 2", "1+"], &["1+"]);
    give_tree(&mut facts, 0, ('3', '2'));
    facts.members[0].health.trouble = Some((ClusterBlocker::Stopped, "".into()));
    for second in [0, 9_000] {
        assert_eq!(
            aims(&facts, second),
            "dev-2: 2, but dev-1 was stopped before the commit passed there"
        );
    }
    facts.members[0].health.trouble = None;
    assert_eq!(aims(&facts, 0), "dev-2: 2");
}

#[test]
fn timeout_grants_no_further_turn_to_a_commit_without_a_verdict() {
    let mut facts = fleet('2', &["1+ 2+"], &["1+ 2", "1+"]);
    prod(&mut facts).max_parallel = Some(1);
    for unreachable in [None, Some(Unavailable::Unreachable("down".to_owned()))] {
        facts.members[1].unavailable = unreachable;
        assert!(aims(&facts, 9_000).ends_with("other clusters are ahead in the queue"));
    }
}

#[test]
fn a_revert_ends_the_soak_even_if_the_reverted_commit_passes_afterwards() {
    let mut facts = fleet('4', &["1+ 2", "1+"], &["1+"]);
    give_tree(&mut facts, 0, ('3', '1'));
    assert_eq!(aims(&facts, 0), "dev-1: 4; dev-2: 4");
    share(&mut facts);
    check(own(&mut facts, 0), Ok(()), (0..=60).step_by(10));
    assert_snapshot!(facts.rejection(0, &commit('2')).unwrap(), @"was reverted by 333333333333 before it passed in dev-1");
}

#[test]
fn invalid_files_in_one_cluster_let_the_next_commit_start_immediately() {
    let mut facts = fleet('3', &["1+ 2", "1+"], &["1+"]);
    own(&mut facts, 1).note_files("dev-2", &commit('2'), Some("a.zk:1: bad"), at(0));
    assert_eq!(aims(&facts, 0), "dev-1: 3; dev-2: 3");
    facts.branch = Arc::new(Branch::new(vec![commit('2'), commit('1')]));
    assert_eq!(
        aims(&facts, 0),
        "dev-2: 2, but the commit failed in dev-2: a.zk:1: bad"
    );
    own(&mut facts, 1).note_files("dev-2", &commit('2'), None, at(0));
    assert_eq!(aims(&facts, 0), "dev-2: 2");
}

#[test]
fn intermittent_health_check_failures_fail_the_commit() {
    let mut ledger = ledger("1+ 2");
    check(&mut ledger, Err("it is down"), [0]);
    check(&mut ledger, Ok(()), [10]);
    assert_eq!(ledger.verdicts[1].state, VerdictState::Watching);
    check(&mut ledger, Err("it is down"), [20]);
    assert_snapshot!(ledger.verdicts[1].sentence(), @"222222222222 failed: 2 checks failed (last failure: it is down)");
}

#[test]
fn drift_in_a_written_znode_pauses_the_soak_and_makes_the_verdict_overdue() {
    let mut ledger = ledger("1+ 2");
    ledger.note_differences(Ok(&["/app".to_owned()]));
    check(&mut ledger, Ok(()), (0..=200).step_by(10).chain([90_000]));
    assert_eq!(
        ledger.due(&HostsState::Converged, &RULES, at(90_000)),
        WatchStep::CheckIn(RULES.every)
    );
    assert_snapshot!(ledger.verdicts[1].sentence(), @"222222222222 has not passed: another client changed /app after the sync; the stage's timeout expired without a verdict");
    ledger.note_differences(Ok(&[]));
    check(&mut ledger, Ok(()), (90_010..=90_070).step_by(10));
    assert_eq!(ledger.verdicts[1].sentence(), "222222222222 has passed");
}

#[test]
fn health_check_continues_after_a_rollback_until_the_cluster_recovers() {
    let mut ledger = ledger("1+ 2! 1");
    check(&mut ledger, Err("still down"), [20, 30]);
    assert_snapshot!(ledger.latest().unwrap().sentence(), @"222222222222 failed and was rolled back to 111111111111: it is down; the cluster is still unhealthy: still down");
    assert_eq!(
        ledger.due(&HostsState::Converged, &RULES, at(30)),
        WatchStep::CheckIn(RULES.every)
    );
    for (result, time) in [(Ok(()), 32), (Err("still down"), 34), (Ok(()), 36)] {
        check(&mut ledger, result, [time]);
        assert!(ledger.latest().unwrap().still_unhealthy.is_some());
    }
    check(&mut ledger, Ok(()), [40]);
    assert_eq!(ledger.latest().unwrap().still_unhealthy, None);
    assert_eq!(
        ledger.due(&HostsState::Converged, &RULES, at(50)),
        WatchStep::Nothing
    );
}

/// Returns a fleet whose prod takes one cluster at a time, after prod-1 has claimed commit 2 and become unreachable.
fn after_a_claim(tip: char, dev: &str) -> Facts {
    let mut facts = fleet(tip, &[dev], &["1+", "1+"]);
    prod(&mut facts).max_parallel = Some(1);
    let turn = Turn {
        commit: commit('2'),
        cluster: "prod-1".to_owned(),
    };
    facts.clone().claim(own(&mut facts, 0), &turn);
    forget(&mut facts, 1);
    facts
}

#[test]
fn unreachable_cluster_keeps_its_turn_until_its_health_period_ends() {
    let mut facts = after_a_claim('2', "1+ 2+");
    // Without the ledger of prod-1, the stage keeps commit 1 until its timeout.
    assert_eq!(aims(&facts, 0), "prod-1: 1");
    assert_snapshot!(aims(&facts, 900), @"prod-1: 2; prod-2: 2, but the stage limits parallel deployments to 1, and other clusters are ahead in the queue");
    facts.members[1].unavailable = None;
    *own(&mut facts, 1) = ledger("1+ 2+");
    assert_eq!(aims(&facts, 0), "prod-2: 2");
    let turn = Turn {
        commit: commit('2'),
        cluster: "prod-2".to_owned(),
    };
    facts.clone().claim(own(&mut facts, 0), &turn);
    assert_eq!(own(&mut facts, 0).turns, [turn]);
}

#[test]
fn claimed_turn_holds_a_newer_commit_unless_its_tree_is_known_to_differ() {
    let mut facts = after_a_claim('3', "1+ 2+ 3+");
    let waits = |facts: &Facts| facts.turn_wait(&facts.members[2], &commit('3')).is_some();
    assert!(!waits(&facts));
    give_tree(&mut facts, 1, ('3', '2'));
    assert!(waits(&facts));
    facts.members[1].trees = Arc::default();
    assert!(waits(&facts));
    assert_eq!(
        facts.missing_trees(&facts.members[1]),
        ['1', '2', '3'].map(commit)
    );
}

#[test]
fn refusal_fails_an_unproven_rollback_target_without_another_rollback() {
    let mut unproven = ledger("1+ 2 3! 2<");
    unproven.refuse(&commit('2'), "it is refused", &[], Some(OnFailure::Rollback));
    let verdict = unproven.current_verdict().unwrap();
    assert_eq!(
        (verdict.state, verdict.is_responding()),
        (VerdictState::Failed, false)
    );

    let mut proven = ledger("1+ 2+ 3! 2<");
    proven.refuse(&commit('2'), "it is refused", &[], Some(OnFailure::Rollback));
    assert_eq!(proven.current_verdict().unwrap().state, VerdictState::Passed);
}

#[test]
fn retry_scope_names_the_failures_that_hosts_do_not_explain() {
    let mut facts = fleet('2', &["1+ 2+"], &["1+ 2! 1", "1+ 2! 1", "1+"]);
    let scope = |facts: &Facts| facts.retry_scope(&facts.members[1]).unwrap();
    assert_eq!(scope(&facts).redeployed, ["prod-1", "prod-2"]);
    assert_eq!(scope(&facts).unexplained, ["prod-2"]);

    let place = own(&mut facts, 2).place(&commit('2')).unwrap();
    own(&mut facts, 2).verdicts[place].watch.has_failed_on_hosts = true;
    assert_eq!(scope(&facts).unexplained, ["prod-2"]);
    facts.members[2].health.have_hosts_failed_again = true;
    assert!(scope(&facts).unexplained.is_empty());

    share(&mut facts);
    forget(&mut facts, 2);
    assert_eq!(scope(&facts).unexplained, ["prod-2"]);
    assert_eq!(facts.retry_scope(&facts.members[3]), None);
}
