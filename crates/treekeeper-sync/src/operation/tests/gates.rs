//! The gates and the requests before them: a gate that refuses leaves nothing behind.

use treekeeper_model::Observed;
use treekeeper_model::cluster::StateNode;

use super::*;
use crate::action::Force;

fn at(version: &str) -> ClusterReading {
    cluster(&format!("{{\"version\":{version}}}"), clean())
}

fn old() -> ClusterReading {
    at(&format!("\"{OLD}\""))
}

/// Returns a world whose first reading is this.
fn first(reading: ClusterReading) -> World {
    World {
        readings: VecDeque::from([reading]),
        ..World::new()
    }
}

/// Returns a world whose reading inside the lock is this.
fn inside(reading: ClusterReading) -> World {
    World::new().reading(old()).reading(reading)
}

fn with_state(edit: impl FnOnce(&mut ClusterState)) -> ClusterReading {
    let mut state = clean();
    edit(&mut state);
    cluster(&format!("{{\"version\":\"{OLD}\"}}"), state)
}

fn lagging() -> ClusterReading {
    ClusterReading {
        hosts: vec![host("web", "older")],
        ..old()
    }
}

#[test]
fn successful_sync_runs_every_step_in_order() {
    insta::assert_snapshot!(World::new().sync(), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn all_stop_refuses_a_sync_before_the_fetch() {
    insta::assert_snapshot!(first(at("null")).sync(), @"
    read
    refused: the cluster is stopped (by a host or a manual edit)
    CRITICAL ALL STOP, cluster version is None
    ");
}

#[test]
fn all_stop_detected_under_the_lock_refuses_the_sync() {
    insta::assert_snapshot!(inside(at("null")).sync(), @"
    read fetch relate files read lock read release
    refused: the cluster is stopped (by a host or a manual edit)
    CRITICAL ALL STOP, cluster version is None
    ");
}

#[test]
fn force_overrides_an_existing_stop() {
    insta::assert_snapshot!(first(at("null")).sync_with(|options, _| options.policy.overrides.force = Force::ALL), @"
    read fetch relate files read lock read observe files commit
    applied
    CRITICAL ALL STOP, cluster version is None
    ");
}

#[test]
fn force_does_not_override_a_stop_raised_during_the_sync() {
    insta::assert_snapshot!(inside(at("null")).sync_with(|options, _| options.policy.overrides.force = Force::ALL), @"
    read fetch relate files read lock read release
    refused: the cluster is stopped (by a host or a manual edit)
    CRITICAL ALL STOP, cluster version is None
    ");
    let mut later = at("null");
    later.hosts_node = Some(HostsNode::new(b"{\"version\":null}", DataVersion(4)));
    let world = first(at("null")).reading(at("null")).reading(later);
    insta::assert_snapshot!(world.sync_with(|options, _| options.policy.overrides.force = Force::ALL), @"
    read fetch relate files read lock read release
    refused: the cluster is stopped (by a host or a manual edit)
    CRITICAL ALL STOP, cluster version is None
    CRITICAL ALL STOP, cluster version is None
    ");
}

#[test]
fn invalid_hosts_znode_fails_the_sync_even_with_force() {
    for data in ["[]", "{}", "{\"version\":true}"] {
        let reading = cluster(data, clean());
        let reported =
            first(reading.clone()).sync_with(|options, _| options.policy.overrides.force = Force::ALL);
        assert!(reported.starts_with("read\nfailed: "), "{reported}");
        let reported = inside(reading).sync();
        assert!(
            reported.starts_with("read fetch relate files read lock read release\nfailed: "),
            "{reported}"
        );
    }
}

#[test]
fn unreadable_state_znode_fails_the_sync() {
    let reading = ClusterReading {
        state: StateReading::new(b"{\"schema\":99}", DataVersion(5), Zxid(1)),
        ..old()
    };
    let reported = first(reading).sync();
    assert!(
        reported.starts_with("read\nfailed: cannot read /treekeeper/state: "),
        "{reported}"
    );
}

#[test]
fn already_deployed_commit_is_in_sync_without_reading_files() {
    insta::assert_snapshot!(first(cluster(&format!("{{\"version\":\"{NEW}\"}}"), finished("x"))).sync(), @"
    read fetch
    in sync
    ");
}

#[test]
fn incomplete_batches_are_applied_even_if_the_version_matches() {
    let world = first(cluster(
        &format!("{{\"version\":\"{NEW}\"}}"),
        applying("dead", 1, 2),
    ));
    insta::assert_snapshot!(world.sync(), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn concurrent_sync_is_detected_under_the_lock() {
    let world = inside(cluster(&format!("{{\"version\":\"{NEW}\"}}"), finished("x")));
    insta::assert_snapshot!(world.sync(), @"
    read fetch relate files read lock read release
    in sync
    ");
}

#[test]
fn invalid_files_fail_the_sync_before_the_lock_is_taken() {
    let world = World {
        files: vec![("a.zk", "/a\n  v = \n"), ("b.zk", "/hosts\n")],
        ..World::new()
    };
    insta::assert_snapshot!(world.sync(), @"
    read fetch relate files
    invalid: 2 diagnostics
    ");
}

#[test]
fn lagging_host_blocks_the_sync_before_and_under_the_lock() {
    insta::assert_snapshot!(first(lagging()).sync(), @"
    read fetch relate files read
    refused: host web has not converged (older -> OLD)
    ERROR Version mismatch detected, can't resync since host web has not converged (older -> OLD)
    ");
    insta::assert_snapshot!(inside(lagging()).sync(), @"
    read fetch relate files read lock read release
    refused: host web has not converged (older -> OLD)
    ERROR Version mismatch detected, can't resync since host web has not converged (older -> OLD)
    ");
    insta::assert_snapshot!(first(lagging()).sync_with(|options, _| options.policy.overrides.force = Force::ALL), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn repair_is_not_blocked_by_lagging_hosts() {
    let mut reading = at(&format!("\"{NEW}\""));
    reading.hosts = vec![host("web", "older")];
    insta::assert_snapshot!(first(reading.clone()).reading(reading).sync_with(|options, _| options.policy.intent = Intent::Repair), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn lagging_host_does_not_block_a_sync_while_the_version_is_false() {
    let reading = ClusterReading {
        hosts: vec![host("web", "older")],
        ..at("false")
    };
    insta::assert_snapshot!(first(reading).sync(), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn older_commit_is_refused_after_a_second_fetch() {
    let world = || World {
        relation: Relation::Backward,
        ..World::new()
    };
    insta::assert_snapshot!(world().sync(), @"
    read fetch relate fetch relate files read
    refused: NEW is older than the deployed commit OLD
    ");
    insta::assert_snapshot!(world().sync_with(|options, _| options.policy.overrides.allow_rewind = true), @"
    read fetch relate fetch relate files read lock read observe files commit
    applied
    ");
    insta::assert_snapshot!(world().sync_with(|options, _| options.wanted = CommitChoice::Named), @"
    read fetch relate files read
    refused: NEW is older than the deployed commit OLD
    ");
}

#[test]
fn every_blocker_is_reported_at_once() {
    let mut reading = with_state(|state| {
        state.repository = Some(revision(OLD));
        state.lock = LockStyle::Kazoo;
        state.pinned = Some(pin(OLD));
    });
    reading.hosts = vec![host("web", "older")];
    let world = World {
        relation: Relation::Unknown,
        ..first(reading)
    };
    insta::assert_snapshot!(world.sync(), @"
    read fetch relate fetch relate files read
    refused: host web has not converged (older -> OLD); this tree was deployed from another repository (root commit OLD; this repository has ROOT); earlier syncs of this tree used the kazoo lock, but this sync would use the zktools lock; the cluster is pinned at OLD by jim@host since then
    ERROR Version mismatch detected, can't resync since host web has not converged (older -> OLD)
    ");
}

#[test]
fn adopt_overrides_repository_and_lock_style_mismatches() {
    let reading = with_state(|state| {
        state.repository = Some(revision(OLD));
        state.lock = LockStyle::Kazoo;
    });
    insta::assert_snapshot!(first(reading).sync_with(|options, _| options.policy.overrides.adopt = true), @"
    read fetch relate files read lock read observe files commit
    applied
    ");
}

#[test]
fn too_many_deletes_are_refused_inside_the_lock() {
    let world = World {
        live: live(&[("/a", ""), ("/a/x", ""), ("/a/y", "")]),
        ..World::new()
    };
    let strict = |_: &mut SyncOptions, context: &mut Context| {
        context.delete_budget = DeleteBudget {
            znodes_max: 1,
            percent_max: 0,
        };
    };
    insta::assert_snapshot!(world.sync_with(strict), @"
    read fetch relate files read lock read observe files release
    refused: the plan deletes 2 znodes; the limit is 1
    ");
}

#[test]
fn recorded_delete_override_is_reused_only_for_the_same_commit() {
    let mut state = applying("dead", 1, 2);
    state.grants.commit = Some(revision(NEW));
    state.grants.allow_delete = Some(2);
    let world = |state: ClusterState| World {
        live: live(&[("/a", ""), ("/a/x", ""), ("/a/y", "")]),
        ..first(cluster("{\"version\":false}", state))
    };
    let strict = |_: &mut SyncOptions, context: &mut Context| {
        context.delete_budget = DeleteBudget {
            znodes_max: 1,
            percent_max: 0,
        };
    };
    assert!(world(state.clone()).sync_with(strict).contains("applied"));
    state.grants.commit = Some(revision(OLD));
    assert!(
        world(state)
            .sync_with(strict)
            .contains("refused: the plan deletes 2 znodes")
    );
}

#[test]
fn recorded_delete_override_is_dropped_when_the_sync_switches_commits() {
    let mut state = applying("dead", 1, 2);
    state.grants.commit = Some(revision(NEW));
    state.grants.allow_delete = Some(2);
    let mut later = state.clone();
    later.commit = Some(revision(LATER));
    let world = World {
        live: live(&[("/a", ""), ("/a/x", ""), ("/a/y", "")]),
        ..first(cluster("{\"version\":false}", state))
    };
    let fetched = |id: &str| Answer::Fetched {
        branch: None,
        revision: revision(id),
        repository: revision(ROOT),
    };
    let world = world.reading(cluster("{\"version\":false}", later)).answers([
        ("fetch", fetched(NEW)),
        ("relate", Answer::Relation(Relation::Forward)),
        ("relate", Answer::Relation(Relation::Unknown)),
        ("fetch", fetched(LATER)),
    ]);
    let strict = |_: &mut SyncOptions, context: &mut Context| {
        context.delete_budget = DeleteBudget {
            znodes_max: 1,
            percent_max: 0,
        };
    };
    insta::assert_snapshot!(world.sync_with(strict), @"
    read fetch relate files read lock read relate fetch files read read observe files release
    refused: the plan deletes 2 znodes; the limit is 1
    ");
}

#[test]
fn version_in_hosts_takes_precedence_over_the_pre_batch_version() {
    let mut state = applying("dead", 1, 2);
    (state.commit, state.from) = (None, Some(format!("\"{OLD}\"")));
    let deployed = |version: &str| {
        let reading = cluster(&format!("{{\"version\":{version}}}"), state.clone());
        reading.deployed().map(|revision| revision.to_string())
    };
    assert_eq!(deployed("false").as_deref(), Some(OLD));
    assert_eq!(deployed(&format!("\"{LATER}\"")).as_deref(), Some(LATER));
}

#[test]
fn sync_fails_when_another_client_holds_the_lock() {
    let world = World {
        lock: LockAnswer::Busy(LockHeld {
            holder: None,
            held_for: Duration::ZERO,
            waited: Duration::ZERO,
        }),
        ..World::new()
    };
    insta::assert_snapshot!(world.sync(), @"
    read fetch relate files read lock
    lock held: the lock was held by another client (now released)
    ERROR Refused to update zookeeper tree, couldn't obtain cluster lock
    ");
}

#[test]
fn a_dry_run_takes_no_lock() {
    insta::assert_snapshot!(World::new().sync_with(|options, _| options.mode = Mode::DryRun), @"
    read fetch relate files read observe files read
    planned
    ");
}

#[test]
fn plan_is_computed_even_when_a_gate_would_refuse_the_sync() {
    let reading = ClusterReading {
        hosts: vec![host("web", "older")],
        ..at("null")
    };
    insta::assert_snapshot!(first(reading).sync_with(|options, _| options.mode = Mode::Plan), @"
    read fetch relate files read observe files read
    planned, would be refused: the cluster is stopped (by a host or a manual edit)
    ");
    insta::assert_snapshot!(first(lagging()).sync_with(|options, _| options.mode = Mode::Plan), @"
    read fetch relate files read observe files read
    planned, would be refused: host web has not converged (older -> OLD)
    ");
}

#[test]
fn batched_sync_checks_acls_before_writing() {
    let world = || World {
        files: vec![("a.zk", "/a\n  v = 2\n  /b\n")],
        denied: vec![Denial::of(Right::CreateIn, &ZnodePath::parse("/a").unwrap())],
        ..World::new()
    };
    let small = |_: &mut SyncOptions, context: &mut Context| {
        context.batch_limits.transaction_operations_max = 1;
        context.batch_limits.batch_bytes_max = 1;
    };
    insta::assert_snapshot!(world().sync_with(small), @"
    read fetch relate files read lock read observe files access release
    failed: ZooKeeper denies creating in /a; nothing was written
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    ");
    insta::assert_snapshot!(World { denied: Vec::new(), ..world() }.sync_with(small), @"
    read fetch relate files read lock read observe files access commit
    applied
    ");
}

#[test]
fn deleted_state_znodes_are_recreated_a_bounded_number_of_times() {
    let gone = ClusterReading {
        state: Observed::Known(StateNode::Absent),
        ..old()
    };
    insta::assert_snapshot!(inside(gone.clone()).reading(old()).sync(), @"
    read fetch relate files read lock read prepare read observe files commit
    applied
    ");
    insta::assert_snapshot!(inside(gone).sync(), @"
    read fetch relate files read lock read prepare read prepare read prepare read prepare read prepare read release
    failed: other clients kept changing the tree: 5 plans had conflicts, most recently at /treekeeper
    hint: find the client that writes to that znode, then run the same command again
    ");
}

#[test]
fn edit_is_gated_only_by_the_stop_and_the_lock() {
    insta::assert_snapshot!(World::new().edit(), @"
    read lock read observe commit
    applied
    ");
    insta::assert_snapshot!(first(at("null")).edit(), @"
    read
    refused: the cluster is stopped (by a host or a manual edit)
    CRITICAL ALL STOP, cluster version is None
    ");
    insta::assert_snapshot!(World::new().reading(at("null")).edit(), @"
    read lock read release
    refused: the cluster is stopped (by a host or a manual edit)
    CRITICAL ALL STOP, cluster version is None
    ");
    insta::assert_snapshot!(World { live: live(&[]), ..World::new() }.edit(), @"
    read lock read observe release
    failed: there is no znode /a
    hint: create the znode first, or correct the path
    ");
}
