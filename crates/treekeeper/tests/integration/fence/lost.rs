//! Broken connections and lost sessions: what was applied is reported correctly.

use std::collections::BTreeMap;

use super::*;
use crate::support::proxy::{Counted, Proxy, Script};

/// Sessions short enough to wait for.
const SHORT: &str = "[limits]\nsession_timeout = \"3s\"\nrequest_timeout = \"10s\"\n";
/// Gives up quickly on a server that is gone.
const IMPATIENT: &str =
    "[limits]\nsession_timeout = \"2s\"\nrequest_timeout = \"2s\"\nconnect_timeout = \"5s\"\n";

/// Runs a sync whose first transaction meets a fault that it must survive.
fn survive(fate: Fate, multis: usize) -> Fixture {
    let (fixture, [_, after]) = fixture();
    let hosts_before = fixture.stat("/hosts").version;
    fixture.proxy().script(0, fate);
    let output = fixture.sync(&[]).expect(0);
    assert!(!output.stderr.contains("error"), "{}", output.stderr);
    assert_eq!(fixture.proxy().counted(), multis);
    expect_after(&fixture, &after);
    // Applied exactly once.
    assert_eq!(fixture.stat("/app/changed").version, 1);
    assert_eq!(fixture.stat("/hosts").version, hosts_before + 1);
    fixture
}

#[test]
fn applied_transaction_with_a_lost_reply_is_confirmed_from_the_state() {
    survive(Fate::After, 1);
}

#[test]
fn disconnect_before_the_transaction_arrives_triggers_a_replan() {
    survive(Fate::Before, 2);
}

#[test]
fn truncated_request_frame_triggers_a_replan() {
    survive(Fate::HalfFrame, 2);
}

#[test]
fn stalled_transaction_is_applied_once_after_a_reconnect() {
    let (fixture, [_, after]) = fixture_with(Some(SHORT));
    fixture.proxy().hold(0);
    let running = fixture.start_sync(&[]);
    fixture.proxy().wait_held(0);
    let connections = fixture.proxy().connections();
    // The client gives up this connection and reconnects in the same session.
    wait("another connection", || {
        fixture.proxy().connections() > connections
    });
    fixture.proxy().release(0, Fate::Forward);
    running.finish().expect(0);
    expect_after(&fixture, &after);
    assert_eq!(fixture.stat("/app/changed").version, 1);
}

/// Makes the session of a running sync expire while its transaction is in flight, then answers again.
fn expire_in_flight(fate: Fate, status: i32) -> (Fixture, [String; 2], String) {
    let (fixture, commits) = fixture_with(Some(SHORT));
    fixture.proxy().hold(0);
    let running = fixture.start_sync(&[]);
    fixture.proxy().wait_held(0);
    let owner = fixture.stat(&fixture.candidate()).ephemeral_owner;
    fixture.proxy().release(0, fate);
    fixture.proxy().wait_dark();
    wait("the session to expire", || !Server::shared().is_alive(owner));
    fixture.proxy().light();
    let output = running.finish().expect(status);
    (fixture, commits, talk(&output))
}

#[test]
fn sync_succeeds_when_the_session_expires_after_the_transaction() {
    let (fixture, [_, after], talk) = expire_in_flight(Fate::AfterAndDark, 0);
    insta::assert_snapshot!(talk, @r#"
    warning: the session was lost after everything had been applied
    ~ /app/changed
    + /app/new
    - /app/gone
    Synced to ID: 1 created, 1 changed, 1 deleted in 1 transaction (branch main, "Edit").
    "#);
    expect_after(&fixture, &after);
}

#[test]
fn sync_fails_when_the_session_expires_before_the_transaction() {
    let (fixture, [before, after], talk) = expire_in_flight(Fate::BeforeAndDark, 1);
    insta::assert_snapshot!(talk, @r"
    error[TK1102]: the session was lost before anything was written
    hint: run the same command again
    ");
    expect_before(&fixture, &before);
    fixture.sync(&[]).expect(0);
    expect_after(&fixture, &after);
}

#[test]
fn process_suspended_past_its_session_timeout_writes_nothing() {
    let (fixture, [before, _]) = fixture_with(Some(SHORT));
    fixture.proxy().hold(0);
    let running = fixture.start_sync(&[]);
    fixture.proxy().wait_held(0);
    running.signal("STOP");
    fixture.wait_unlocked();
    running.signal("CONT");
    fixture.proxy().release(0, Fate::Forward);
    running.finish().expect(1);
    expect_before(&fixture, &before);
    assert_eq!(fixture.version(), before);
}

#[test]
fn permanently_unreachable_server_leaves_the_outcome_unknown() {
    side_by_side([Fate::AfterAndDark, Fate::BeforeAndDark], |fate| {
        let (fixture, [before, after]) = fixture_with(Some(IMPATIENT));
        fixture.proxy().script(0, fate);
        let output = fixture.sync(&[]).expect(8);
        let errors = output
            .stderr
            .lines()
            .filter(|line| line.starts_with("error[TK1101]: it is unknown whether the plan was applied"));
        assert_eq!(errors.count(), 1, "{}", output.stderr);
        match fate {
            Fate::BeforeAndDark => expect_before(&fixture, &before),
            _ => assert_eq!(fixture.tree("/app"), TREE_AFTER),
        }
        fixture.proxy().light();
        fixture.wait_unlocked();
        fixture.sync(&[]).expect(0);
        expect_after(&fixture, &after);
    });
}

#[test]
fn an_import_survives_broken_connections() {
    for fate in [Fate::After, Fate::Before, Fate::HalfFrame] {
        let (fixture, [before, _]) = fixture();
        let file = fixture.treekeeper.file("one.zk", "/app/changed\n  v = 5\n");
        fixture.proxy().script(0, fate);
        let output = fixture
            .treekeeper
            .run(&["import", &file.display().to_string()])
            .expect(0);
        assert!(!output.stderr.contains("error"), "{}", output.stderr);
        assert_eq!(
            fixture.tree("/app"),
            TREE_BEFORE.replace("changed {\"v\":1}", "changed {\"v\":5}")
        );
        assert_eq!(fixture.stat("/app/changed").version, 1);
        fixture.expect_clean(&before);
    }
}

#[test]
fn session_lost_during_the_last_reads_is_not_called_a_refusal() {
    let through = |fixture: &Fixture, fates| {
        let script = Script {
            counted: Counted::Frames,
            fates,
            ..Script::default()
        };
        let proxy = Proxy::start_with(fixture.connect(), script);
        let running = fixture
            .direct()
            .start(&["sync", "--zookeeper", &proxy.connect(fixture.connect())]);
        (proxy, running)
    };
    let frames = || {
        let (undisturbed, _) = fixture();
        let (proxy, running) = through(&undisturbed, BTreeMap::new());
        running.finish().expect(0);
        proxy.counted()
    };
    // The last two frames are the transaction and the end of the session. On ZooKeeper 3.4, which ends the first
    // connection, the first sync after the server's start can have more frames than later ones.
    let transaction = frames().min(frames()) - 2;

    side_by_side(transaction - 3..transaction, |frame| {
        let (fixture, [before, _]) = fixture_with(Some(SHORT));
        let (proxy, running) = through(&fixture, BTreeMap::from([(frame, Fate::BeforeAndDark)]));
        proxy.wait_dark();
        fixture.wait_unlocked();
        proxy.light();
        let said = running.finish().expect(1).stderr;
        assert!(
            said.contains("session") && !said.contains("refused"),
            "{frame}: {said}"
        );
        expect_before(&fixture, &before);
    });
}
