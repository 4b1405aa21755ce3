//! A plan too big for one transaction on a real server: behind the marker until it is complete, whatever
//! breaks in the middle, and finished by the next plain sync.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use serde_json::Value;
use treekeeper_testkit::repository::text_of;
use treekeeper_testkit::waiting::{side_by_side, wait};

use crate::support::fixture::{Fixture, talk};
use crate::support::leaves::{Leaves, leaves, stored, text};
use crate::support::proxy::Fate;
use crate::support::server::Server;
use crate::support::treekeeper::Running;

const CRITICAL: &str = "CRITICAL ALL STOP, cluster version is None";

/// Small transactions, so that small trees need batches; long sessions.
const SMALL: &str = "[limits]\ntransaction_operations = 20\nbatch_bytes = 1900\nsession_timeout = \"60s\"\n";
/// The same with sessions short enough to wait for.
const SHORT: &str = "[limits]\ntransaction_operations = 20\nbatch_bytes = 1900\nsession_timeout = \"6s\"\n";

fn tree(fixture: &Fixture) -> String {
    let mut lines: Vec<String> = fixture
        .tree("/big")
        .lines()
        .map(|line| format!("{line}\n"))
        .collect();
    lines.sort();
    lines.concat()
}

/// Twelve groups at 1.
fn before() -> Leaves {
    leaves(12, 10, 1)
}

/// Nine groups at 2: seven of the twelve before, and two others.
fn after() -> Leaves {
    let mut all = leaves(14, 10, 2);
    all.retain(|path, _| !["g000", "g003", "g004", "g006", "g007"].contains(&&path[5..9]));
    all
}

/// More deletions than a plain sync may do.
const GRANT: [&str; 2] = ["--allow-delete", "55"];

fn fixture(config: &str) -> (Fixture, [String; 2]) {
    let fixture = Fixture::builder().proxy().configuration(config).build();
    let old = fixture.deploy(&text(&before()));
    let new = fixture.commit_tree(&text(&after()));
    (fixture, [old, new])
}

fn expect_whole(fixture: &Fixture, leaves: &Leaves, commit: &str) {
    assert_eq!(tree(fixture), stored(leaves));
    fixture.expect_clean(commit);
}

/// Returns how many batches the running sync has, once its marker is written.
fn steps(fixture: &Fixture) -> usize {
    usize::try_from(fixture.state()["steps"].as_u64().expect("a number")).expect("a small number")
}

/// Starts a sync that is held before its k-th batch, from 1, and waits for that.
fn held_at(fixture: &Fixture, batch: usize) -> Running {
    fixture.proxy().hold(batch);
    let running = fixture.start_sync(&GRANT);
    fixture.proxy().wait_held(batch);
    // Batches before it are in flight, and reach the server soon.
    wait("the batches before", || {
        fixture.phase().starts_with(&format!("applying {}/", batch - 1))
    });
    assert_eq!(fixture.version(), false);
    running
}

/// Kills a sync while its k-th multi is held, which then meets its fate, and lets a plain sync repair it.
fn killed_at(multi: usize, fate: Fate) -> (Fixture, [String; 2]) {
    let (fixture, commits) = fixture(SHORT);
    fixture.proxy().hold(multi);
    let running = fixture.start_sync(&GRANT);
    fixture.proxy().wait_held(multi);
    running.kill();
    fixture.proxy().release(multi, fate);
    fixture.wait_unlocked();
    (fixture, commits)
}

#[test]
fn sync_killed_before_the_marker_changes_nothing() {
    let (fixture, [old, new]) = killed_at(0, Fate::Before);
    assert_eq!(
        (fixture.version(), fixture.phase()),
        (Value::from(old), "clean 0/0".to_owned())
    );
    assert_eq!(tree(&fixture), stored(&before()));
    // The grant was for a sync that never began.
    fixture.sync(&[]).expect(3);
    fixture.sync(&GRANT).expect(0);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn sync_killed_between_batches_is_repaired_by_the_next_sync() {
    let moments = [
        (0, Fate::Forward),
        (1, Fate::Before),
        (3, Fate::Forward),
        (4, Fate::Before),
    ];
    side_by_side(moments, |(multi, fate)| {
        let (fixture, [_, new]) = killed_at(multi, fate);
        assert_eq!(fixture.version(), false);
        assert!(fixture.phase().starts_with("applying "));
        fixture.sync(&[]).expect(0);
        expect_whole(&fixture, &after(), &new);
    });
}

#[test]
fn sync_killed_before_the_final_transaction_is_completed_by_the_next_sync() {
    let (fixture, [_, new]) = fixture(SHORT);
    let running = held_at(&fixture, 1);
    let end = steps(&fixture) + 1;
    fixture.proxy().hold(end);
    fixture.proxy().release(1, Fate::Forward);
    fixture.proxy().wait_held(end);
    running.kill();
    fixture.proxy().release(end, Fate::Before);
    fixture.wait_unlocked();
    assert_eq!(fixture.version(), false);
    assert_eq!(tree(&fixture), stored(&after()));
    let multis = fixture.proxy().counted();
    fixture.sync(&[]).expect(0);
    assert_eq!(fixture.proxy().counted(), multis + 1);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn sync_killed_at_a_random_moment_is_repaired_by_the_next_sync() {
    // Every run of this test tries other moments; a failure message names them.
    let seed = RandomState::new().hash_one("moments");
    side_by_side(0..6_u64, |round| {
        let random = seed.wrapping_mul(2 * round + 1).rotate_left(17);
        let (multis, pause) = (random % 8, Duration::from_micros(random >> 32 & 0x1fff));
        let moment = format!("seed {seed}, round {round}: {pause:?} after {multis} multis");
        let (fixture, [old, new]) = fixture(SHORT);
        let running = fixture.start_sync(&GRANT);
        fixture.proxy().wait_counted(usize::try_from(multis).unwrap());
        std::thread::sleep(pause);
        running.kill();
        fixture.wait_unlocked();
        let (version, now) = (fixture.version(), tree(&fixture));
        if version == old {
            assert_eq!(now, stored(&before()), "{moment}");
            assert_eq!(fixture.phase(), "clean 0/0", "{moment}");
            fixture.sync(&GRANT).expect(0);
        } else {
            assert!(
                version == false || (version == *new && now == stored(&after())),
                "{moment}: {version}"
            );
            fixture.sync(&[]).expect(0);
        }
        expect_whole(&fixture, &after(), &new);
    });
}

#[test]
fn sync_killed_between_batches_is_repaired_by_a_newer_commit() {
    let (fixture, _) = killed_at(3, Fate::Forward);
    let mut newest = after();
    newest.extend(leaves(3, 10, 3));
    newest.remove("/big/g008/n003");
    let commit = fixture.commit_tree(&text(&newest));
    fixture.sync(&[]).expect(0);
    expect_whole(&fixture, &newest, &commit);
}

#[test]
fn allow_delete_is_remembered_only_for_the_interrupted_commit() {
    let (fixture, _) = killed_at(3, Fate::Forward);
    assert_eq!(fixture.state()["grants"]["allow_delete"], 55);
    // Another commit that deletes the same needs a grant of its own.
    let mut newer = after();
    newer.insert("/big/g008/more".to_owned(), 1);
    let commit = fixture.commit_tree(&text(&newer));
    fixture.sync(&[]).expect(3);
    assert_eq!(fixture.version(), false);
    fixture.sync(&GRANT).expect(0);
    expect_whole(&fixture, &newer, &commit);
}

#[test]
fn all_stop_between_batches_blocks_syncs_until_resume() {
    let (fixture, [_, new]) = fixture(SMALL);
    let running = held_at(&fixture, 3);
    fixture.set_version("null");
    let stopped = tree(&fixture);
    fixture.proxy().release(3, Fate::Forward);
    let output = running.finish().expect(5);
    assert_eq!(output.log().last().unwrap(), CRITICAL);
    let expect_stopped = || {
        assert_eq!(fixture.session().text("/hosts"), "{\"version\": null}");
        assert!(fixture.phase().starts_with("applying 2/"), "{}", fixture.phase());
        assert_eq!(tree(&fixture), stopped);
        assert_eq!(fixture.candidates(), Vec::<String>::new());
    };
    expect_stopped();
    fixture.sync(&[]).expect(5);
    expect_stopped();
    fixture.direct().run(&["resume", &new]).expect(0);
    assert_eq!(fixture.version(), false);
    fixture.sync(&[]).expect(0);
    expect_whole(&fixture, &after(), &new);
}

// `stop` and `pause` write /hosts and the state once each, as the marker does: what follows the marker must
// not be sent before the server has accepted it.

#[test]
fn operator_stop_before_the_marker_leaves_the_tree_unchanged() {
    let (fixture, _) = fixture(SMALL);
    let stop = || {
        fixture.direct().run(&["stop", "--reason", "smoke"]).expect(0);
    };
    let output = fixture.sync_with(&GRANT, 0, stop).expect(5);
    assert_eq!(output.log().last().unwrap(), CRITICAL);
    assert_eq!(fixture.version(), Value::Null);
    assert_eq!(fixture.phase(), "clean 0/0");
    assert_eq!(fixture.state()["stop"]["reason"], "smoke");
    assert_eq!(tree(&fixture), stored(&before()));
}

#[test]
fn operator_pause_before_the_marker_triggers_a_new_plan() {
    let (fixture, [_, new]) = fixture(SMALL);
    let pause = || {
        fixture.direct().run(&["pause"]).expect(0);
        fixture.write("/big/g000/n000", "{\"v\":9}");
    };
    let named = [&GRANT[..], &["--revision", &new]].concat();
    fixture.sync_with(&named, 0, pause).expect(0);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn operator_stop_between_batches_persists_until_resume() {
    let (fixture, [_, new]) = fixture(SMALL);
    let running = held_at(&fixture, 2);
    fixture.direct().run(&["stop", "--reason", "smoke"]).expect(0);
    fixture.proxy().release(2, Fate::Forward);
    let output = running.finish().expect(5);
    assert_eq!(output.log().last().unwrap(), CRITICAL);
    assert!(
        talk(&output).contains("refused[TK1001]: the cluster is stopped by ")
            && output.stderr.contains(": smoke"),
        "{}",
        output.stderr
    );
    assert_eq!(fixture.version(), Value::Null);
    assert!(fixture.phase().starts_with("applying 1/"), "{}", fixture.phase());
    fixture.direct().run(&["resume"]).expect(0);
    assert_eq!(fixture.version(), false);
    fixture.sync(&[]).expect(0);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn unrelated_hosts_property_change_does_not_abort_batches() {
    let (fixture, [_, new]) = fixture(SMALL);
    let running = held_at(&fixture, 2);
    fixture.write("/hosts", "{\"version\": false, \"note\": 1}");
    fixture.proxy().release(2, Fate::Forward);
    running.finish().expect(0);
    expect_whole(&fixture, &after(), &new);
    assert_eq!(fixture.session().json("/hosts")["note"], 1);
}

#[test]
fn manual_version_change_aborts_the_remaining_batches() {
    let (fixture, [_, new]) = fixture(SMALL);
    let running = held_at(&fixture, 3);
    fixture.set_version("\"by-hand\"");
    let stopped = tree(&fixture);
    fixture.proxy().release(3, Fate::Forward);
    let output = running.finish().expect(1);
    let steps = steps(&fixture);
    insta::assert_snapshot!(talk(&output).replace(&format!("of {steps} "), "of N "), @"
    error[TK1009]: another client changed the cluster version or state while the batches were being applied; 2 of N batches were applied, and the sync is marked as incomplete
    hint: `treekeeper status` shows the current state; run `treekeeper sync` to repair the tree
    ");
    assert_eq!(fixture.version(), "by-hand");
    assert_eq!(tree(&fixture), stopped);
    fixture.sync(&[]).expect(0);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn concurrent_edit_between_batches_triggers_a_new_plan() {
    let (fixture, [_, new]) = fixture(&format!("on_drift = 'overwrite'\n{SMALL}"));
    let running = held_at(&fixture, 2);
    // Sets and deletes come after creates, so these are still to come.
    fixture.write("/big/g011/n009", "{\"v\":9}");
    fixture.session().create("/big/g000/n000/child", b"");
    fixture.session().delete("/big/g005/n005");
    fixture.proxy().release(2, Fate::Forward);
    // One more deletion than was granted.
    let output = running.finish().expect(3);
    let landed = fixture.phase().replace("applying ", "").replace('/', " of ");
    let reported = format!("warning: {landed} batches were applied, and the sync is marked as incomplete");
    assert!(output.stderr.contains(&reported), "{reported}: {}", output.stderr);
    assert_eq!(fixture.version(), false);
    fixture.sync(&["--allow-delete", "56"]).expect(0);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn continuous_conflicts_fail_the_sync_and_leave_the_marker() {
    let (fixture, [_, new]) = fixture(SMALL);
    let mut held = 0;
    fixture.proxy().hold(held);
    let running = fixture.start_sync(&GRANT);
    fixture.proxy().wait_held(held);
    // Each plan meets the edit in the batch that sets the node.
    let edit = |value: usize| fixture.write("/big/g011/n009", &format!("{{\"v\":{value}}}"));
    edit(100);
    for round in 1..200 {
        fixture.proxy().hold(held + 1);
        fixture.proxy().release(held, Fate::Forward);
        held += 1;
        wait("the next multi or the end", || {
            fixture.proxy().counted() > held || !running.is_running()
        });
        if !running.is_running() {
            break;
        }
        fixture.proxy().wait_held(held);
        edit(100 + round);
    }
    fixture.proxy().script(held, Fate::Forward);
    let output = running.finish().expect(1);
    let said = talk(&output);
    assert!(said.contains(
        "error[TK1009]: other clients kept changing the tree: 5 plans had conflicts, most recently at /big/g011/n009; "
    ));
    assert!(
        said.contains(" batches were applied, and the sync is marked as incomplete"),
        "{said}"
    );
    assert_eq!(fixture.version(), false);
    fixture.sync(&[]).expect(0);
    expect_whole(&fixture, &after(), &new);
}

/// Fails unless every node was written at most once since `before`.
fn expect_written_once(fixture: &Fixture) {
    let (old, new) = (before(), after());
    for (path, value) in &new {
        let version = fixture.stat(path).version;
        let writes = i32::from(old.get(path).is_some_and(|known| known != value));
        assert_eq!(version, writes, "{path}");
    }
}

/// Breaks each transaction of a sync in turn in one way; the sync must survive it, and write nothing twice.
fn break_each(fate: impl Fn(usize) -> Fate) {
    let mut multi = 0;
    let mut last = usize::MAX;
    while multi <= last {
        let (fixture, [_, new]) = fixture(SMALL);
        if multi == 0 {
            fixture.proxy().script(0, fate(usize::MAX));
            fixture.sync(&GRANT).expect(0);
        } else {
            let running = held_at(&fixture, 1);
            last = steps(&fixture) + 1;
            assert!(last > 7, "a plan of {last} transactions proves little");
            let fault = fate(last + 1 - multi);
            match multi {
                1 => fixture.proxy().release(1, fault),
                _ => {
                    fixture.proxy().script(multi, fault);
                    fixture.proxy().release(1, Fate::Forward);
                }
            }
            let output = running.finish();
            assert_eq!(output.status, 0, "multi {multi} of {last}: {}", output.stderr);
        }
        expect_whole(&fixture, &after(), &new);
        expect_written_once(&fixture);
        multi += 1;
    }
}

#[test]
fn batched_sync_survives_a_lost_reply_at_any_transaction() {
    break_each(|_| Fate::After);
}

#[test]
fn batched_sync_survives_four_consecutive_lost_replies() {
    // The marker is sent alone; nothing follows it before its reply.
    break_each(|left| match left {
        usize::MAX => Fate::After,
        left => Fate::AfterWrites(left.min(4)),
    });
}

#[test]
fn batched_sync_survives_a_lost_request_at_any_transaction() {
    break_each(|_| Fate::Before);
}

#[test]
fn batched_sync_survives_a_truncated_request_at_any_transaction() {
    break_each(|_| Fate::HalfFrame);
}

#[test]
fn lock_loss_between_batches_leaves_the_marker() {
    let (fixture, [_, new]) = fixture(SMALL);
    let running = held_at(&fixture, 3);
    let candidate = fixture.candidate();
    fixture.session().delete(&candidate);
    let stopped = tree(&fixture);
    fixture.proxy().release(3, Fate::Forward);
    let output = running.finish().expect(1);
    let steps = steps(&fixture);
    insta::assert_snapshot!(talk(&output).replace(&format!("of {steps} "), "of N "), @"
    error[TK1111]: the cluster lock was lost while the plan was being applied; 2 of N batches were applied, and the sync is marked as incomplete
    hint: `treekeeper lock show` shows the lock holder; run `treekeeper sync` to repair the tree
    ");
    assert_eq!(fixture.version(), false);
    assert_eq!(fixture.phase(), format!("applying 2/{steps}"));
    assert_eq!(tree(&fixture), stopped);
    fixture.sync(&[]).expect(0);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn session_expiry_between_batches_leaves_the_marker() {
    let (fixture, [_, new]) = fixture(SHORT);
    let running = held_at(&fixture, 3);
    let owner = fixture.stat(&fixture.candidate()).ephemeral_owner;
    fixture.proxy().release(3, Fate::AfterAndDark);
    fixture.proxy().wait_dark();
    wait("the session to expire", || !Server::shared().is_alive(owner));
    fixture.proxy().light();
    let output = running.finish().expect(1);
    let steps = steps(&fixture);
    insta::assert_snapshot!(talk(&output).replace(&format!("of {steps} "), "of N "), @"
    error[TK1102]: the session was lost while the plan was being applied; 3 of N batches were applied, and the sync is marked as incomplete
    hint: run `treekeeper sync` to repair the tree
    ");
    assert_eq!(fixture.phase(), format!("applying 3/{steps}"));
    fixture.sync(&[]).expect(0);
    expect_whole(&fixture, &after(), &new);
}

#[test]
fn rollback_after_an_interrupted_sync_restores_the_last_complete_commit() {
    let fixture = Fixture::builder().proxy().configuration(SHORT).build();
    fixture.deploy("/big\n");
    let complete = fixture.deploy(&text(&before()));
    fixture.commit_tree(&text(&after()));
    held_at(&fixture, 2).kill();
    fixture.wait_unlocked();

    fixture.direct().run(&["rollback", "1"]).expect(0);
    expect_whole(&fixture, &before(), &complete);
}

#[test]
fn sync_result_includes_batches_applied_before_a_reconnect() {
    let results = [Fate::Forward, Fate::Before, Fate::After].map(|fate| {
        let (fixture, _) = fixture(&format!(
            "{SMALL}[[after_sync]]\npaths = ['/big/**']\nrun = ['sh', '-c', 'cat > ~/paths']"
        ));
        fixture.proxy().script(4, fate);
        let reply: Value =
            serde_json::from_str(&fixture.sync(&[&GRANT[..], &["--json"]].concat()).expect(0).stdout)
                .unwrap();
        let changes = reply["plan"]["changes"].as_array().unwrap().len();
        (changes, text_of(&fixture.treekeeper.home().join("paths")))
    });

    let (changes, paths) = &results[0];
    assert!(*changes > 100 && paths.lines().count() == *changes);
    assert_eq!(results[1], results[0]);
    assert_eq!(results[2], results[0]);
}

#[test]
fn edit_reports_its_change_after_a_lost_reply() {
    let fixture = Fixture::for_faults();
    fixture.deploy("/app\n");
    fixture.proxy().script(0, Fate::After);
    assert!(
        fixture
            .said(&["set", "/app", "n=1"])
            .contains("0 created, 1 changed")
    );
}

#[test]
fn twenty_thousand_znodes_are_applied_in_batches_behind_a_marker() {
    let fixture = Fixture::for_faults();
    let old = fixture.deploy("/big\n");
    let many = leaves(100, 199, 1);
    let commit = fixture.commit_tree(&text(&many));
    // The first request tests the size of a batch.
    fixture.proxy().hold(1);
    fixture.proxy().hold(10);
    let running = fixture.start_sync(&[]);
    fixture.proxy().at(1, || {
        assert_eq!(
            (fixture.version(), fixture.phase()),
            (Value::from(old), "clean 0/0".to_owned())
        )
    });
    fixture.proxy().wait_held(10);
    wait("eight batches", || fixture.phase().starts_with("applying 8/"));
    assert_eq!(fixture.version(), false);
    let steps = steps(&fixture);
    fixture.proxy().hold(steps + 2);
    fixture.proxy().release(10, Fate::Forward);
    // All batches are in the tree, and still no reader sees the new version.
    fixture.proxy().wait_held(steps + 2);
    wait("all batches", || {
        fixture.phase() == format!("applying {steps}/{steps}")
    });
    assert_eq!(fixture.version(), false);
    fixture.proxy().release(steps + 2, Fate::Forward);
    let output = running.finish().expect(0);
    let reported = format!(
        "20000 created, 0 changed, 0 deleted in {} transactions",
        steps + 2
    );
    assert!(output.stderr.contains(&reported), "{}", output.stderr);
    assert_eq!(fixture.proxy().counted(), steps + 3);
    expect_whole(&fixture, &many, &commit);
}
