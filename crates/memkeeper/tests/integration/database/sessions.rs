//! How sessions begin, come back and end, and what goes with them.

use std::net::{IpAddr, Ipv4Addr};

use memkeeper::database::{Connect, Connected, Database, DatabaseOptions, Dialect, Restored, SessionId};

use super::script::{play, play_on};

#[test]
fn session_timeout_is_clamped_to_the_server_limits() {
    insta::assert_snapshot!(play("
        ada connect 1
        bob connect 5000
        eve connect 999999
    "), @"
    ada connect 1
        granted 400
    bob connect 5000
        granted 5000
    eve connect 999999
        granted 60000
    ");
}

#[test]
fn closing_a_session_deletes_its_ephemerals_in_one_transaction() {
    insta::assert_snapshot!(play("
        ada create /a
        ada create -e /a/e
        ada create -s -e /a/s-
        ada exists /a/e
        ada mine /
        ada mine /a/s
        ada mine /b
        bob mine /
        bob ls -w /a
        bob get -w /a/e
        ada close
        ada ping
        bob ls /a
    "), @r#"
    ada create /a
        2: /a
    ada create -e /a/e
        3: /a/e
    ada create -s -e /a/s-
        4: /a/s-0000000001
    ada exists /a/e
        4: c3 m3 p3 at 0/0 versions 0/0/0 0 bytes 0 children owner 1
    ada mine /
        4: [/a/e, /a/s-0000000001]
    ada mine /a/s
        4: [/a/s-0000000001]
    ada mine /b
        4: []
    bob mine /
        5: []
    bob ls -w /a
        5: [e, s-0000000001], c2 m2 p4 at 0/0 versions 0/2/0 0 bytes 2 children
    bob get -w /a/e
        5: "", c3 m3 p3 at 0/0 versions 0/0/0 0 bytes 0 children owner 1
    ada close
        6: done
        bob is told: /a/e Deleted
        bob is told: /a ChildrenChanged
    ada ping
        6: session expired
    bob ls /a
        6: [], c2 m2 p6 at 0/0 versions 0/4/0 0 bytes 0 children
    "#);
}

#[test]
fn idle_session_expires_after_its_timeout() {
    insta::assert_snapshot!(play("
        at 0
        ada connect 4000
        ada create -e /ada
        bob connect 8000
        bob create -e /bob
        at 3000
        ada ping
        at 6999
        tick
        at 7000
        tick
        bob ls /
        at 14999
        tick
        at 15000
        tick
        bob back
    "), @"
    at 0
    ada connect 4000
        granted 4000
    ada create -e /ada
        2: /ada
    bob connect 8000
        granted 8000
    bob create -e /bob
        4: /bob
    at 3000
    ada ping
        4: done
    at 6999
    tick
    at 7000
    tick
        ada's session ends
    bob ls /
        5: [bob, zookeeper], c0 m0 p5 at 0/0 versions 0/2/0 0 bytes 2 children
    at 14999
    tick
    at 15000
    tick
        bob's session ends
    bob back
        Expired
    ");
}

#[test]
fn resuming_a_session_requires_its_password() {
    insta::assert_snapshot!(play("
        ada create -e /a
        ada leave
        ada forge
        ada back
        ada exists /a
        ada back
        ada mine /
    "), @"
    ada create -e /a
        2: /a
    ada leave
    ada forge
        Expired
    ada back
    ada exists /a
        2: c2 m2 p2 at 0/0 versions 0/0/0 0 bytes 0 children owner 1
    ada back
    ada mine /
        2: [/a]
    ");
}

#[test]
fn deleted_ephemeral_is_no_longer_owned_by_its_session() {
    insta::assert_snapshot!(play("
        ada create -e /a
        bob delete /a
        bob create /a
        ada mine /
        ada close
        bob exists /a
    "), @"
    ada create -e /a
        2: /a
    bob delete /a
        4: done
    bob create /a
        5: /a
    ada mine /
        5: []
    ada close
        6: done
    bob exists /a
        6: c5 m5 p5 at 0/0 versions 0/0/0 0 bytes 0 children
    ");
}

/// Opens a session, or comes back to one that another database has given.
fn come(database: &mut Database, session: SessionId, password: &[u8], last_zxid_seen: i64) -> Connected {
    let connect = Connect {
        last_zxid_seen,
        timeout: 10_000,
        session,
        password: password.to_vec(),
        read_only: false,
    };
    database.connect(&connect, IpAddr::V4(Ipv4Addr::LOCALHOST), 0)
}

#[test]
fn session_from_a_previous_server_is_reported_as_expired() {
    let mut first = Database::new(DatabaseOptions::begun_at(1_700_000_000_000));
    let Connected::Open {
        session, password, ..
    } = come(&mut first, SessionId::NONE, &[0; 16], 0)
    else {
        panic!("a new session opens");
    };
    let mut next = Database::new(DatabaseOptions::begun_at(1_700_000_000_001));
    let others = come(&mut next, SessionId::NONE, &[0; 16], 0);
    assert!(matches!(others, Connected::Open { session: theirs, .. } if theirs != session));
    assert_eq!(
        come(&mut next, session, &password, first.last_zxid()),
        Connected::Expired
    );

    // A server that counts from 0 turns it away without a word, as a real one does that is behind.
    let mut behind = Database::new(DatabaseOptions::default());
    assert_eq!(
        come(&mut behind, session, &password, first.last_zxid()),
        Connected::Ahead
    );
}

#[test]
fn server_restored_from_a_backup_reuses_data_versions() {
    insta::assert_snapshot!(play("
        ada create /a first
        ada create -e /mine
        ada set /a second
        keep
        ada set /a third
        bob create -e /his
        at 9000
        restore alone
        ada get /a
        ada back
        bob back
        ada get /a
        ada set /a other
        eve ls /
        at 18000
        tick
        at 19000
        tick
        eve ls /
        restore ensemble
        at 20000
        eve back
        ada back
        ada set /a more
    "), @r#"
    ada create /a first
        2: /a
    ada create -e /mine
        3: /mine
    ada set /a second
        4: c2 m4 p2 at 0/0 versions 1/0/0 6 bytes 0 children
    keep
    ada set /a third
        5: c2 m5 p2 at 0/0 versions 2/0/0 5 bytes 0 children
    bob create -e /his
        7: /his
    at 9000
    restore alone
    ada get /a
        4: session expired
    ada back
    bob back
        Expired
    ada get /a
        4: "second", c2 m4 p2 at 0/0 versions 1/0/0 6 bytes 0 children
    ada set /a other
        5: c2 m5 p2 at 0/9000 versions 2/0/0 5 bytes 0 children
    eve ls /
        6: [a, mine, zookeeper], c0 m0 p3 at 0/0 versions 0/1/0 0 bytes 3 children
    at 18000
    tick
    at 19000
    tick
        ada's session ends
        eve's session ends
    eve ls /
        8: session expired
    restore ensemble
    at 20000
    eve back
        Expired
    ada back
    ada set /a more
        4294967297: c2 m4294967297 p2 at 0/20000 versions 2/0/0 4 bytes 0 children
    "#);
}

#[test]
fn restored_server_refuses_clients_with_a_newer_zxid() {
    let mut database = Database::new(DatabaseOptions::default());
    let Connected::Open {
        session, password, ..
    } = come(&mut database, SessionId::NONE, &[0; 16], 0)
    else {
        panic!("a new session opens");
    };
    let backup = database.backup();
    come(&mut database, SessionId::NONE, &[0; 16], 0);
    let seen = database.last_zxid();
    database.restore(&backup, Restored::Alone, 0);
    assert_eq!(come(&mut database, session, &password, seen), Connected::Ahead);
    come(&mut database, SessionId::NONE, &[0; 16], 0);
    let back = come(&mut database, session, &password, seen);
    assert!(matches!(back, Connected::Open { session: same, .. } if same == session));
    database.restore(&backup, Restored::Ensemble, 0);
    let back = come(&mut database, session, &password, seen);
    assert!(matches!(back, Connected::Open { session: same, .. } if same == session));
}

#[test]
fn keeper_reconnect_opens_a_new_session_and_keeps_old_ephemerals() {
    let keeper = DatabaseOptions {
        dialect: Dialect::Keeper,
        ..DatabaseOptions::default()
    };
    insta::assert_snapshot!(play_on(keeper, "
        ada create -e /e
        bob ls /
        bob exists -w /e
        ada leave
        ada back
        ada exists /e
        ada create -e /e
        ada exists /e
    "), @"
    ada create -e /e
        2: /e
    bob ls /
        3: [e, keeper], c0 m0 p2 at 0/0 versions 0/0/0 0 bytes 2 children
    bob exists -w /e
        3: c2 m2 p2 at 0/0 versions 0/0/0 0 bytes 0 children owner 1
    ada leave
    ada back
    ada exists /e
        4: c2 m2 p2 at 0/0 versions 0/0/0 0 bytes 0 children owner 1
    ada create -e /e
        5: node exists
    ada exists /e
        5: c2 m2 p2 at 0/0 versions 0/0/0 0 bytes 0 children owner 1
    ");
}

#[test]
fn keeper_expires_a_session_that_only_reads() {
    let survivors = |dialect| {
        let options = DatabaseOptions {
            dialect,
            ..DatabaseOptions::default()
        };
        let script = "
            at 0
            ada connect 4000
            ada create -e /reads
            bob connect 4000
            bob create -e /pings
            at 3000
            ada ls /reads
            bob ping
            at 5000
            tick
            bob ls /
        ";
        let played = play_on(options, script);
        let listing = played.trim_end().lines().last().unwrap();
        ["pings", "reads"].map(|name| listing.contains(name))
    };
    assert_eq!(survivors(Dialect::ZooKeeper), [true, true]);
    assert_eq!(survivors(Dialect::Keeper), [true, false]);
    assert_eq!(survivors(Dialect::OldKeeper), [true, false]);
}
