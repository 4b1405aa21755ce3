//! Lost replies after which the state is not as this operation knew it: others wrote, removed or recreated
//! it.

use super::lost::{barrier_answered, before, half, lost, rejected, reopened, session_lost, two_batches};
use super::*;

#[test]
fn batches_overwritten_by_another_sync_are_not_reported_as_unwritten() {
    let theirs = || cluster(&format!("{{\"version\":\"{NEW}\"}}"), finished("theirs"));
    insta::assert_snapshot!(two_batches(World::new().answers([lost(), barrier_answered(false, theirs())])), @"
    read fetch relate files read lock read observe files access commit barrier
    failed: the cluster lock was lost while the plan was being applied, and another sync has since written to the cluster
    hint: run the same command again
    ");
    insta::assert_snapshot!(two_batches(World::new().answers([lost(), barrier_answered(true, theirs())])), @"
    read fetch relate files read lock read observe files access commit barrier release
    failed: the cluster lock was lost while the plan was being applied, and another sync has since written to the cluster
    hint: run the same command again
    ");
    insta::assert_snapshot!(
        two_batches(World::new().answers([lost(), session_lost("barrier"), reopened(theirs())])),
        @"
    read fetch relate files read lock read observe files access commit barrier reopen
    failed: the session was lost while the plan was being applied, and another sync has since written to the cluster
    hint: run the same command again
    "
    );
}

#[test]
fn lost_final_transaction_does_not_report_earlier_batches_as_unwritten() {
    let theirs = || {
        let mut state = finished("theirs");
        state.generation = 3;
        cluster(&format!("{{\"version\":\"{NEW}\"}}"), state)
    };
    let all = live(&[("/a", "{\"v\":2}"), ("/a/b", "")]);
    let world = World {
        readings: VecDeque::from([before(), before(), half()]),
        ..World::new()
    };
    let answers = [
        rejected(2, 3, OpFault::BadVersion),
        ("observe", Answer::Observed(Box::new(all))),
        lost(),
        barrier_answered(false, theirs()),
    ];
    insta::assert_snapshot!(two_batches(world.answers(answers)), @"
    read fetch relate files read lock read observe files access commit read observe commit barrier
    failed: the cluster lock was lost while the plan was being applied, and another sync has since written to the cluster
    hint: run the same command again
    ");
}

#[test]
fn outcome_is_unknown_when_the_state_znode_was_recreated() {
    let recreated = || {
        let mut state = ClusterState::initial(LockStyle::Zktools, "somebody@else", "later");
        state.sync_id = "theirs".to_owned();
        cluster(&format!("{{\"version\":\"{OLD}\"}}"), state)
    };
    insta::assert_snapshot!(World::new().answers([lost(), barrier_answered(false, recreated())]).sync(), @"
    read fetch relate files read lock read observe files commit barrier
    unknown: the cluster lock was lost, and /treekeeper/state no longer records what was written
    hint: `treekeeper plan` shows the differences and how to repair them
    ");
    insta::assert_snapshot!(World::new().answers([lost(), session_lost("barrier"), reopened(recreated())]).sync(), @"
    read fetch relate files read lock read observe files commit barrier reopen
    unknown: the session was lost, and /treekeeper/state no longer records what was written
    hint: `treekeeper plan` shows the differences and how to repair them
    ");
}

#[test]
fn outcome_is_unknown_when_another_sync_wrote_a_recreated_state() {
    let recreated = || {
        let mut state = finished("theirs");
        state.created = Some(Zxid(99));
        cluster(&format!("{{\"version\":\"{OLD}\"}}"), state)
    };
    insta::assert_snapshot!(World::new().answers([lost(), session_lost("barrier"), reopened(recreated())]).sync(), @"
    read fetch relate files read lock read observe files commit barrier reopen
    unknown: the session was lost, and /treekeeper/state no longer records what was written
    hint: `treekeeper plan` shows the differences and how to repair them
    ");
}

#[test]
fn outcome_is_unknown_after_more_than_eight_later_syncs() {
    let later = |generations: u64| {
        let mut state = finished("theirs");
        state.generation = 1 + generations;
        cluster(&format!("{{\"version\":\"{OLD}\"}}"), state)
    };
    let reported = |generations| {
        World::new()
            .answers([lost(), session_lost("barrier"), reopened(later(generations))])
            .sync()
    };
    insta::assert_snapshot!(reported(8), @"
    read fetch relate files read lock read observe files commit barrier reopen
    failed: the session was lost before anything was written
    hint: run the same command again
    ");
    insta::assert_snapshot!(reported(9), @"
    read fetch relate files read lock read observe files commit barrier reopen
    unknown: the session was lost, and /treekeeper/state no longer records what was written
    hint: `treekeeper plan` shows the differences and how to repair them
    ");
}
