//! The lock holder refuses all others, whatever way they take the lock.

use super::*;
use crate::support::fixture::{Fixture, KAZOO_LOCK};
use crate::support::locks::{OtherClientLock, Style};
use crate::support::treekeeper::Treekeeper;

const REFUSED: &str = "ERROR Refused to update zookeeper tree, couldn't obtain cluster lock";

#[test]
fn lock_is_mutually_exclusive_with_zktools_and_kazoo_clients() {
    for (lock, styles) in [
        ("zktools", &[Style::Zktools][..]),
        ("kazoo", &[Style::Kazoo]),
        ("both", &[Style::Zktools, Style::Kazoo]),
    ] {
        let fixture = Fixture::for_faults();
        let commit = fixture.commit_tree(BEFORE);
        for style in styles {
            let mut other_client = OtherClientLock::new(*style, fixture.connect());
            other_client.hold();
            let output = fixture.sync(&["--lock", lock]).expect(6);
            assert_eq!(output.log().last().unwrap(), REFUSED);
            assert!(
                talk(&output).contains("the lock is held by /"),
                "{}",
                output.stderr
            );
            assert!(!fixture.session().exists("/app"));
            other_client.release();
        }
        // None of our candidates is left.
        for style in styles {
            assert!(
                OtherClientLock::new(*style, fixture.connect()).try_hold(),
                "{lock}: {style:?}"
            );
        }
        fixture
            .sync_with(&["--lock", lock], 0, || {
                for style in styles {
                    assert!(
                        !OtherClientLock::new(*style, fixture.connect()).try_hold(),
                        "{lock}: {style:?}"
                    );
                }
            })
            .expect(0);
        assert_eq!(fixture.version(), commit);
        for style in styles {
            assert!(
                OtherClientLock::new(*style, fixture.connect()).try_hold(),
                "{lock}: {style:?}"
            );
        }
        assert_eq!(fixture.session().exists(LOCK), lock != "kazoo");
        assert_eq!(fixture.session().exists(KAZOO_LOCK), lock != "zktools");
    }
}

#[test]
fn lock_wait_acquires_the_lock_after_release() {
    let (fixture, [_, after]) = fixture();
    let mut other_client = OtherClientLock::new(Style::Zktools, fixture.connect());
    other_client.hold();
    let running = fixture.start_sync(&["--lock-wait", "60"]);
    wait("our candidate", || fixture.candidates().len() == 2);
    assert!(running.is_running());
    assert_eq!(fixture.tree("/app"), TREE_BEFORE);
    other_client.release();
    running.finish().expect(0);
    expect_after(&fixture, &after);
}

#[test]
fn lock_wait_times_out_while_the_lock_is_held() {
    let (fixture, [before, _]) = fixture();
    let mut other_client = OtherClientLock::new(Style::Zktools, fixture.connect());
    other_client.hold();
    let output = fixture.sync(&["--lock-wait", "1"]).expect(6);
    assert_eq!(output.log().last().unwrap(), REFUSED);
    assert!(
        output.stderr.contains("even after waiting 1 s"),
        "{}",
        output.stderr
    );
    expect_before(&fixture, &before);
    other_client.release();
    assert_eq!(fixture.candidates(), Vec::<String>::new());
}

#[test]
fn changing_the_lock_style_requires_adopt() {
    let (fixture, [before, after]) = fixture();
    let output = fixture.sync(&["--lock", "kazoo"]).expect(3);
    insta::assert_snapshot!(talk(&output), @"
    refused[TK1005]: earlier syncs of this tree used the zktools lock, but this sync would use the kazoo lock
    hint: use the repository and the settings of the earlier syncs
    hint: or deploy ID with `--adopt`, which takes over the cluster
    ");
    expect_before(&fixture, &before);
    assert!(!fixture.session().exists(KAZOO_LOCK));
    fixture.sync(&["--lock", "kazoo", "--adopt"]).expect(0);
    expect_after(&fixture, &after);
    let next = fixture.commit_tree(BEFORE);
    fixture.sync(&[]).expect(3);
    assert_eq!(fixture.version(), after);
    fixture.sync(&["--lock", "kazoo"]).expect(0);
    expect_before(&fixture, &next);
}

#[test]
fn concurrent_syncs_are_mutually_exclusive() {
    let (fixture, [_, after]) = fixture();
    let other = Treekeeper::new(fixture.connect(), fixture.repository.path());
    fixture
        .sync_with(&[], 0, || drop(other.run(&["sync"]).expect(6)))
        .expect(0);
    expect_after(&fixture, &after);
    other.run(&["sync"]).expect(0);
}
