//! Refused transactions and lost replies: the outcome is read, never guessed, and reported.

use treekeeper_model::Observed;
use treekeeper_model::cluster::StateNode;

use super::*;

const UNKNOWN: CommitAnswer = CommitAnswer::Unknown(String::new());

pub(super) fn lost() -> (&'static str, Answer) {
    ("commit", Answer::Commit(UNKNOWN))
}

pub(super) fn rejected(transaction: usize, operation: usize, cause: OpFault) -> (&'static str, Answer) {
    (
        "commit",
        Answer::Commit(CommitAnswer::Rejected {
            transaction,
            operation: Some(operation),
            cause,
        }),
    )
}

pub(super) fn barrier_answered(held: bool, cluster: ClusterReading) -> (&'static str, Answer) {
    ("barrier", Answer::BarrierAnswered { held, cluster })
}

pub(super) fn session_lost(request: &'static str) -> (&'static str, Answer) {
    let failure = Failure::new("the session was lost").with_kind(FailureKind::SessionLost);
    (request, Answer::Failed(failure))
}

fn broken(request: &'static str) -> (&'static str, Answer) {
    (request, Answer::Failed(Failure::new("it broke")))
}

pub(super) fn reopened(cluster: ClusterReading) -> (&'static str, Answer) {
    ("reopen", Answer::Cluster(cluster))
}

pub(super) fn before() -> ClusterReading {
    cluster(&format!("{{\"version\":\"{OLD}\"}}"), clean())
}

pub(super) fn half() -> ClusterReading {
    cluster("{\"version\":false}", applying(SYNC, 1, 2))
}

fn whole() -> ClusterReading {
    cluster(&format!("{{\"version\":\"{NEW}\"}}"), finished(SYNC))
}

/// A sync of two batches.
pub(super) fn two_batches(world: World) -> String {
    let world = World {
        files: vec![("a.zk", "/a\n  v = 2\n  /b\n")],
        ..world
    };
    world.sync_with(|_, context| {
        context.batch_limits.transaction_operations_max = 1;
        context.batch_limits.batch_bytes_max = 1;
    })
}

#[test]
fn write_conflict_triggers_a_new_plan() {
    insta::assert_snapshot!(World::new().answers([rejected(0, 3, OpFault::BadVersion)]).sync(), @"
    read fetch relate files read lock read observe files commit read observe commit
    applied
    ");
}

#[test]
fn repeated_conflicts_fail_after_five_retries_and_report_the_path() {
    let conflicts = (0..6).map(|_| rejected(0, 3, OpFault::NoNode));
    insta::assert_snapshot!(World::new().answers(conflicts).sync(), @"
    read fetch relate files read lock read observe files commit read observe commit read observe commit read observe commit read observe commit read observe commit release
    failed: other clients kept changing the tree: 5 plans had conflicts, most recently at /a
    hint: find the client that writes to that znode, then run the same command again
    ");
}

#[test]
fn only_conflict_errors_trigger_a_new_plan() {
    for cause in [
        OpFault::NoNode,
        OpFault::NodeExists,
        OpFault::BadVersion,
        OpFault::NotEmpty,
        OpFault::NoChildrenForEphemerals,
    ] {
        let reported = World::new().answers([rejected(0, 3, cause.clone())]).sync();
        assert!(
            reported.contains("commit read observe commit\napplied"),
            "{cause}: {reported}"
        );
    }
    let reported = World::new()
        .answers([rejected(0, 3, OpFault::Other("odd".to_owned()))])
        .sync();
    insta::assert_snapshot!(reported, @"
    read fetch relate files read lock read observe files commit release
    failed: the server refused to write /a: odd
    hint: `treekeeper doctor` checks the server
    ");
}

#[test]
fn lost_lock_fails_the_sync_without_a_release() {
    for cause in [OpFault::NoNode, OpFault::BadVersion] {
        insta::allow_duplicates! {
            insta::assert_snapshot!(World::new().answers([rejected(0, 0, cause)]).sync(), @"
            read fetch relate files read lock read observe files commit
            failed: the cluster lock was lost while the plan was being applied
            hint: nothing was written; check the lock with `treekeeper lock show`, then run the same command again
            ");
        }
    }
}

#[test]
fn rejection_of_the_whole_request_is_not_reported_as_a_lost_lock() {
    let cause = OpFault::Other("throttled".to_owned());
    let answer = Answer::Commit(CommitAnswer::Rejected {
        transaction: 0,
        operation: None,
        cause,
    });
    insta::assert_snapshot!(World::new().answers([("commit", answer)]).sync(), @"
    read fetch relate files read lock read observe files commit release
    failed: the server refused the plan: throttled
    hint: `treekeeper doctor` checks the server
    ");
}

#[test]
fn acl_denial_reports_the_denied_operations() {
    let world = World {
        denied: vec![Denial::of(Right::Set, &ZnodePath::parse("/a").unwrap())],
        ..World::new()
    };
    insta::assert_snapshot!(world.answers([rejected(0, 3, OpFault::NoAuth)]).sync(), @"
    read fetch relate files read lock read observe files commit access release
    failed: ZooKeeper denies setting /a; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    insta::assert_snapshot!(World::new().answers([rejected(0, 1, OpFault::NoAuth)]).sync(), @"
    read fetch relate files read lock read observe files commit release
    failed: ZooKeeper denies writing /hosts; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
}

#[test]
fn sync_succeeds_when_the_plan_was_applied_but_the_reply_was_lost() {
    insta::assert_snapshot!(World::new().answers([lost(), barrier_answered(false, whole())]).sync(), @"
    read fetch relate files read lock read observe files commit barrier
    applied
    ");
}

#[test]
fn lost_request_triggers_a_new_plan() {
    insta::assert_snapshot!(World::new().answers([lost(), barrier_answered(true, before())]).sync(), @"
    read fetch relate files read lock read observe files commit barrier observe commit
    applied
    ");
    let world = World::new().answers((0..6).flat_map(|_| [lost(), barrier_answered(true, before())]));
    insta::assert_snapshot!(world.sync(), @"
    read fetch relate files read lock read observe files commit barrier observe commit barrier observe commit barrier observe commit barrier observe commit barrier observe commit barrier release
    failed: the plan was sent 6 times, and the connection was lost each time
    hint: find out why connections to ZooKeeper are dropping, then run the same command again
    ");
}

#[test]
fn lost_request_and_lost_lock_report_that_nothing_was_written() {
    insta::assert_snapshot!(World::new().answers([lost(), barrier_answered(false, before())]).sync(), @"
    read fetch relate files read lock read observe files commit barrier
    failed: the cluster lock was lost while the plan was being applied
    hint: nothing was written; check the lock with `treekeeper lock show`, then run the same command again
    ");
    // Another syncer's sync is not ours.
    let theirs = cluster(&format!("{{\"version\":\"{NEW}\"}}"), finished("theirs"));
    insta::assert_snapshot!(World::new().answers([lost(), barrier_answered(false, theirs)]).sync(), @"
    read fetch relate files read lock read observe files commit barrier
    failed: the cluster lock was lost while the plan was being applied
    hint: nothing was written; check the lock with `treekeeper lock show`, then run the same command again
    ");
}

#[test]
fn applied_batches_are_counted_from_the_state_after_a_lost_reply() {
    insta::assert_snapshot!(two_batches(World::new().answers([lost(), barrier_answered(true, half())])), @"
    read fetch relate files read lock read observe files access commit barrier observe access commit
    applied
    ");
    insta::assert_snapshot!(two_batches(World::new().answers([lost(), barrier_answered(false, half())])), @"
    read fetch relate files read lock read observe files access commit barrier
    failed: the cluster lock was lost while the plan was being applied; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: `treekeeper lock show` shows the lock holder; run `treekeeper sync` to repair the tree
    ");
    insta::assert_snapshot!(two_batches(World::new().answers([lost(), barrier_answered(false, whole())])), @"
    read fetch relate files read lock read observe files access commit barrier
    applied
    ");
}

#[test]
fn all_stop_is_detected_after_a_lost_reply() {
    let stopped = cluster("{\"version\":null}", applying(SYNC, 1, 2));
    insta::assert_snapshot!(two_batches(World::new().answers([lost(), barrier_answered(true, stopped)])), @"
    read fetch relate files read lock read observe files access commit barrier release
    refused: the cluster is stopped (by a host or a manual edit)
    warning: 1 of 2 batches were applied, and the sync is marked as incomplete
    CRITICAL ALL STOP, cluster version is None
    ");
}

#[test]
fn applied_batches_are_reported_for_every_kind_of_failure() {
    let world = || World {
        readings: VecDeque::from([before(), before(), half()]),
        ..World::new()
    };
    let after_one = |operation, cause| two_batches(world().answers([rejected(2, operation, cause)]));
    insta::assert_snapshot!(after_one(0, OpFault::NoNode), @"
    read fetch relate files read lock read observe files access commit
    failed: the cluster lock was lost while the plan was being applied; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: `treekeeper lock show` shows the lock holder; run `treekeeper sync` to repair the tree
    ");
    insta::assert_snapshot!(after_one(3, OpFault::Other("odd".to_owned())), @"
    read fetch relate files read lock read observe files access commit release
    failed: the server refused to write /a: odd; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: `treekeeper doctor` checks the server; run `treekeeper sync` to repair the tree
    ");
    insta::assert_snapshot!(after_one(3, OpFault::NoAuth), @"
    read fetch relate files read lock read observe files access commit release
    failed: ZooKeeper denies writing /a; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]; run `treekeeper sync` to repair the tree
    ");
    // Refused in the second transaction, and then at the first of each new plan.
    let answers = std::iter::once(rejected(2, 3, OpFault::BadVersion))
        .chain((0..5).map(|_| rejected(0, 1, OpFault::BadVersion)));
    insta::assert_snapshot!(two_batches(world().answers(answers)), @"
    read fetch relate files read lock read observe files access commit read observe access commit read observe access commit read observe access commit read observe access commit read observe access commit release
    failed: other clients kept changing the tree: 5 plans had conflicts, most recently at /hosts; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: find the client that writes to that znode, then run the same command again; run `treekeeper sync` to repair the tree
    ");
    // The lock is lost while the rest is one transaction.
    let answers = [
        rejected(2, 3, OpFault::BadVersion),
        rejected(0, 0, OpFault::NoNode),
    ];
    insta::assert_snapshot!(two_batches(world().answers(answers)), @"
    read fetch relate files read lock read observe files access commit read observe access commit
    failed: the cluster lock was lost while the plan was being applied; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: `treekeeper lock show` shows the lock holder; run `treekeeper sync` to repair the tree
    ");
    // The session is lost while the rest is planned.
    let observed = ("observe", Answer::Observed(Box::new(World::new().live)));
    let answers = [
        observed,
        rejected(2, 3, OpFault::BadVersion),
        session_lost("observe"),
    ];
    insta::assert_snapshot!(two_batches(world().answers(answers)), @"
    read fetch relate files read lock read observe files access commit read observe
    failed: the session was lost; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: run `treekeeper sync` to repair the tree
    ");
}

#[test]
fn batches_continue_only_while_the_marker_is_intact() {
    let run = |reading| {
        let world = World {
            readings: VecDeque::from([before(), before(), before(), reading]),
            ..World::new()
        };
        two_batches(world.answers([rejected(2, 1, OpFault::BadVersion)]))
    };
    insta::assert_snapshot!(run(cluster("{\"version\":false,\"note\":1}", applying(SYNC, 1, 2))), @"
    read fetch relate files read lock read observe files access commit read observe access commit
    applied
    ");
    insta::assert_snapshot!(run(cluster("{\"version\":\"by hand\"}", applying(SYNC, 1, 2))), @"
    read fetch relate files read lock read observe files access commit read release
    failed: another client changed the cluster version or state while the batches were being applied; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: `treekeeper status` shows the current state; run `treekeeper sync` to repair the tree
    ");
    let theirs = run(cluster("{\"version\":false}", applying("theirs", 1, 2)));
    assert!(
        theirs.contains("another client changed the cluster version or state"),
        "{theirs}"
    );
    let gone = run(ClusterReading {
        state: Observed::Known(StateNode::Absent),
        ..half()
    });
    assert!(
        gone.contains("another client changed the cluster version or state"),
        "{gone}"
    );
    insta::assert_snapshot!(run(cluster("{\"version\":null}", applying(SYNC, 1, 2))), @"
    read fetch relate files read lock read observe files access commit read release
    refused: the cluster is stopped (by a host or a manual edit)
    warning: 1 of 2 batches were applied, and the sync is marked as incomplete
    CRITICAL ALL STOP, cluster version is None
    ");
}

#[test]
fn a_lost_session_is_reopened() {
    let run = |answer| two_batches(World::new().answers([lost(), session_lost("barrier"), answer]));
    insta::assert_snapshot!(run(reopened(whole())), @"
    read fetch relate files read lock read observe files access commit barrier reopen
    applied
    warning: the session was lost after everything had been applied
    ");
    insta::assert_snapshot!(run(reopened(half())), @"
    read fetch relate files read lock read observe files access commit barrier reopen
    failed: the session was lost while the plan was being applied; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: run `treekeeper sync` to repair the tree
    ");
    insta::assert_snapshot!(run(reopened(before())), @"
    read fetch relate files read lock read observe files access commit barrier reopen
    failed: the session was lost before anything was written
    hint: run the same command again
    ");
    insta::assert_snapshot!(run(broken("reopen")), @"
    read fetch relate files read lock read observe files access commit barrier reopen
    unknown: it is unknown whether the plan was applied: it broke
    hint: run `treekeeper status` when ZooKeeper is reachable again; a sync applies any missing changes
    ");
}

#[test]
fn lost_edit_reply_is_resolved_by_rereading_the_tree() {
    let done = live(&[("/a", "{\"v\":2}")]);
    let run = |answer: Answer, live: LiveTree| {
        World { live, ..World::new() }.answers([
            (
                "observe",
                Answer::Observed(Box::new(super::live(&[("/a", "{\"v\":1}")]))),
            ),
            lost(),
            ("barrier", answer),
        ])
    };
    let held = |held| Answer::BarrierAnswered {
        held,
        cluster: before(),
    };
    insta::assert_snapshot!(run(held(false), done.clone()).edit(), @"
    read lock read observe commit barrier observe
    applied
    ");
    insta::assert_snapshot!(run(held(false), live(&[("/a", "{\"v\":1}")])).edit(), @"
    read lock read observe commit barrier observe
    failed: the lock or the session was lost, and the edit was applied only partially or not at all
    hint: run the same command again to write the remaining changes
    ");
    insta::assert_snapshot!(run(held(true), done.clone()).edit(), @"
    read lock read observe commit barrier observe release
    applied
    ");
    let gone = session_lost("barrier").1;
    insta::assert_snapshot!(run(gone.clone(), done.clone()).edit(), @"
    read lock read observe commit barrier reopen observe
    applied
    ");
    insta::assert_snapshot!(run(gone, done).answers([("reopen", Answer::Cluster(before())), broken("observe")]).edit(), @"
    read lock read observe commit barrier reopen observe
    unknown: it broke
    ");
    // Replies that are lost again and again end it.
    let world = World::new().answers((0..6).flat_map(|_| [lost(), barrier_answered(true, before())]));
    insta::assert_snapshot!(world.edit(), @"
    read lock read observe commit barrier observe commit barrier observe commit barrier observe commit barrier observe commit barrier observe commit barrier release
    failed: the plan was sent 6 times, and the connection was lost each time
    hint: find out why connections to ZooKeeper are dropping, then run the same command again
    ");
}

#[test]
fn failed_lock_release_does_not_change_the_result() {
    let world = World {
        live: live(&[("/a", ""), ("/a/x", "")]),
        ..World::new()
    };
    let reported = world.answers([broken("release")]).sync_with(|_, context| {
        context.delete_budget = DeleteBudget {
            znodes_max: 0,
            percent_max: 0,
        };
    });
    insta::assert_snapshot!(reported, @"
    read fetch relate files read lock read observe files release
    refused: the plan deletes 1 znode; the limit is 0
    ");
}

#[test]
fn failure_before_the_commit_releases_the_lock_unless_the_session_is_lost() {
    for request in ["read", "fetch", "relate", "files", "lock"] {
        let reported = World::new().answers([broken(request)]).sync();
        assert!(
            reported.ends_with(&format!("{request}\nfailed: it broke")),
            "{reported}"
        );
    }
    insta::assert_snapshot!(World::new().answers([broken("observe")]).sync(), @"
    read fetch relate files read lock read observe release
    failed: it broke
    ");
    insta::assert_snapshot!(World::new().answers([session_lost("observe")]).sync(), @"
    read fetch relate files read lock read observe
    failed: the session was lost
    ");
}

#[test]
fn interrupted_sync_releases_the_lock_and_reports_its_progress() {
    let interrupted = |request| (request, Answer::Failed(Failure::interrupted()));
    insta::assert_snapshot!(World::new().answers([interrupted("fetch")]).sync(), @"
    read fetch
    failed: interrupted; nothing was written
    hint: the next sync starts over
    ");
    insta::assert_snapshot!(World::new().answers([interrupted("observe")]).sync(), @"
    read fetch relate files read lock read observe release
    failed: interrupted; nothing was written
    hint: the next sync starts over
    ");
    let halted = CommitAnswer::Halted { transactions: 2 };
    insta::assert_snapshot!(two_batches(World::new().answers([("commit", Answer::Commit(halted))])), @"
    read fetch relate files read lock read observe files access commit release
    failed: interrupted; 1 of 2 batches were applied, and the sync is marked as incomplete
    hint: run `treekeeper sync` to repair the tree
    ");
    insta::assert_snapshot!(World::new().answers([lost(), interrupted("barrier"), interrupted("reopen")]).sync(), @"
    read fetch relate files read lock read observe files commit barrier reopen
    unknown: it is unknown whether the plan was applied: interrupted
    hint: run `treekeeper status` when ZooKeeper is reachable again; a sync applies any missing changes
    ");
}
