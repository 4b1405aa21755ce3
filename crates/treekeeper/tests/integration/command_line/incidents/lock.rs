//! `lock show` and `lock break`: who holds the cluster lock, and how an abandoned one is removed.

use insta::assert_snapshot;
use treekeeper_model::cluster::LockStyle;
use treekeeper_session::{CandidateRemoval, Session, SessionOptions, break_candidate, contenders};

use crate::support::fixture::{Fixture, Frozen};
use crate::support::locks::{OtherClientLock, Style};
use crate::support::other_client::{OtherClient, wait};
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const GOOD: &str = "/a\n  n = 1\n";
const QUEUE: &str = "/ZktoolsLocks/,hosts";

/// Returns the output without ages and ports.
fn shown(fixture: &Fixture, arguments: &[&str]) -> String {
    without_ports(&without_ages(&fixture.printed(arguments)))
}

fn without_ages(text: &str) -> String {
    let mut out = String::new();
    for part in text.split_inclusive(" ago)") {
        match part.rsplit_once('(') {
            Some((before, age)) if age.ends_with(" ago)") => out.push_str(&format!("{before}(AGE ago)")),
            _ => out.push_str(part),
        }
    }
    out
}

fn without_ports(text: &str) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some(start) = rest.find("127.0.0.1:") {
        let (before, after) = rest.split_at(start + "127.0.0.1:".len());
        out.push_str(&format!("{before}PORT"));
        rest = after.trim_start_matches(|character: char| character.is_ascii_digit());
    }
    out + rest
}

#[test]
fn lock_show_lists_the_holder_and_waiters() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    assert_snapshot!(shown(&fixture, &["lock", "show"]), @"The zktools lock is free.");
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    fixture.session().create_candidate(
        "/ZktoolsLocks/,hosts/0123456789abcdef0123456789abcdef-lock--",
        b"{\"by\":\"jim\"}",
    );
    fixture
        .session()
        .create("/ZktoolsLocks/,hosts/by-hand--9999999999", b"\x1b[31m");
    assert_snapshot!(shown(&fixture, &["lock", "show"]), @r#"
    The zktools lock is held, and 2 clients are waiting.
    holds  /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE
           since TIME (AGE ago), session 0xSESSION, from 127.0.0.1:PORT
           data 0
    waits  /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE
           since TIME (AGE ago), session 0xSESSION, from 127.0.0.1:PORT
           data {"by":"jim"}
    waits  /ZktoolsLocks/,hosts/by-hand--9999999999
           since TIME (AGE ago), created manually (not ephemeral, so it will never expire)
           data \u{1b}[31m
    "#);
    assert_snapshot!(shown(&fixture, &["lock", "show", "--json"]), @r#"
    {
      "codes": [],
      "holder": {
        "address": "127.0.0.1:PORT",
        "created_ms": MILLISECONDS,
        "data": "0",
        "ephemeral": true,
        "lock": "zktools",
        "node": "/ZktoolsLocks/,hosts/HEX-lock--SEQUENCE",
        "role": "holds",
        "session": "0xSESSION"
      },
      "lock": "zktools",
      "others": [],
      "outcome": "ok",
      "schema": 3,
      "waiters": [
        {
          "address": "127.0.0.1:PORT",
          "created_ms": MILLISECONDS,
          "data": "{\"by\":\"jim\"}",
          "ephemeral": true,
          "lock": "zktools",
          "node": "/ZktoolsLocks/,hosts/HEX-lock--SEQUENCE",
          "role": "waits",
          "session": "0xSESSION"
        },
        {
          "address": null,
          "created_ms": MILLISECONDS,
          "data": "\\u{1b}[31m",
          "ephemeral": false,
          "lock": "zktools",
          "node": "/ZktoolsLocks/,hosts/by-hand--9999999999",
          "role": "waits",
          "session": null
        }
      ]
    }
    "#);
    lock.release();
    assert_snapshot!(shown(&fixture, &["lock", "show"]), @r#"
    The zktools lock is held, and 1 client is waiting.
    holds  /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE
           since TIME (AGE ago), session 0xSESSION, from 127.0.0.1:PORT
           data {"by":"jim"}
    waits  /ZktoolsLocks/,hosts/by-hand--9999999999
           since TIME (AGE ago), created manually (not ephemeral, so it will never expire)
           data \u{1b}[31m
    "#);
}

#[test]
fn lock_show_reports_both_lock_styles() {
    let fixture = Fixture::new();
    assert_snapshot!(shown(&fixture, &["lock", "show", "--lock", "both"]), @r"
    The zktools lock is free.
    The kazoo lock is free.
    ");
    let mut kazoo = OtherClientLock::new(Style::Kazoo, fixture.connect());
    kazoo.hold();
    let both = shown(&fixture, &["lock", "show", "--lock", "both"]);
    assert!(
        both.starts_with("The zktools lock is free.\nThe kazoo lock is held.\nholds  /hosts-lock/"),
        "{both}"
    );
    let other = shown(&fixture, &["lock", "show"]);
    assert!(
        other.contains(
            "The kazoo lock is held. This lock is ignored, because this configuration uses the zktools lock."
        ),
        "{other}"
    );
}

#[test]
fn lock_break_removes_a_manually_created_candidate() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("next", &[("a.zk", "/a\n  n = 2\n")]);
    let path = format!("{QUEUE}/by-hand--0000000000");
    fixture.session().create(&path, b"jim was here");
    let before = fixture.freeze();
    assert_snapshot!(fixture.said(&["lock", "break", "by-hand--0000000000"]), @r"
    Removed /ZktoolsLocks/,hosts/by-hand--0000000000: the zktools lock is free.
    note: the candidate was created manually; make sure that no tool that relies on it is running, because such tools do not recheck the lock
    ");
    let mut after = before;
    after.remove(&path);
    let children = |frozen: &Frozen| frozen.keys().cloned().collect::<Vec<_>>();
    assert_eq!(
        children(&fixture.freeze()),
        children(&after),
        "exactly one znode went"
    );
    fixture.treekeeper.run(&["sync"]).expect(0);
}

#[test]
fn lock_break_removes_holders_and_waiters_by_path() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    let session = OtherClient::connect(fixture.connect());
    let candidate = |data: &[u8]| {
        let prefix = format!("{QUEUE}/0123456789abcdef0123456789abcdef-lock--");
        session.create_candidate(&prefix, data)
    };
    let waits = candidate(br#"{"by":"jim@web-1","pid":42}"#);
    let then = candidate(br#"{"by":"ada@web-2","pid":43}"#);
    assert_snapshot!(fixture.said(&["lock", "break", &waits]), @r"
    Removed /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE: the zktools lock is held by /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE.
    note: treekeeper on jim@web-1 (process 42) was waiting for the lock and will stop waiting
    ");
    let holder = fixture.session().children(QUEUE);
    let holder = holder.iter().find(|name| !then.ends_with(name.as_str())).unwrap();
    assert_snapshot!(fixture.said(&["lock", "break", holder]), @"
    Removed /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE: the zktools lock is held by /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE.
    note: the lock was held by another tool, which does not recheck its lock and may still write; make sure that the tool has exited
    ");
    assert_snapshot!(fixture.printed(&["lock", "break", &then, "--json"]), @r#"
    {
      "codes": [],
      "holder": null,
      "outcome": "applied",
      "removed": {
        "created_ms": MILLISECONDS,
        "data": "{\"by\":\"ada@web-2\",\"pid\":43}",
        "ephemeral": true,
        "lock": "zktools",
        "node": "/ZktoolsLocks/,hosts/HEX-lock--SEQUENCE",
        "session": "0xSESSION"
      },
      "schema": 3,
      "waiters": []
    }
    "#);
    assert!(fixture.session().children(QUEUE).is_empty());
}

#[test]
fn lock_break_reports_the_treekeeper_process_that_held_the_lock() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let prefix = format!("{QUEUE}/0123456789abcdef0123456789abcdef-lock--");
    let path = fixture
        .session()
        .create_candidate(&prefix, b"{\"by\":\"jim\x1b[31m@web-1\",\"pid\":42}");
    fixture
        .session()
        .set(&path, br#"{"by":"jim\u001b[31m@web-1","pid":42}"#);
    assert_snapshot!(fixture.said(&["lock", "break", &path]), @r"
    Removed /ZktoolsLocks/,hosts/HEX-lock--SEQUENCE: the zktools lock is free.
    note: the lock was held by treekeeper on jim\u{1b}[31m@web-1 (process 42), which stops at its next transaction if it is still running; the next sync finishes any incomplete work
    ");
}

#[test]
fn lock_break_removes_only_lock_candidates() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.session().create("/hosts-lock", b"");
    fixture.session().create("/hosts-lock/junk", b"");
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    assert_snapshot!(fixture.refusal(&["lock", "break", "/a"], 64), @"
    error[TK1130]: /a is not a lock entry: lock entries are direct children of /ZktoolsLocks/,hosts and /hosts-lock
    hint: `treekeeper lock show` lists the lock entries
    ");
    for other in [
        "/ZktoolsLocks",
        "/ZktoolsLocks/,hosts",
        "/ZktoolsLocks/,hosts/",
        "/ZktoolsLocks/,hosts/x/y",
        "/hosts-lock",
        "/hosts",
        "/",
        "",
        "/ZktoolsLocks/,hosts/../../a",
        "../a",
    ] {
        fixture.refusal(&["lock", "break", other], 64);
    }
    assert_snapshot!(fixture.refusal(&["lock", "break", "0123456789abcdef0123456789abcdef-lock--0000000009"], 1), @"
    error[TK1130]: lock entry HEX-lock--SEQUENCE does not exist; nothing was removed
    hint: the entry may have been released; `treekeeper lock show` lists the current entries
    ");
    // kazoo does not count it, so it blocks nobody and is no candidate.
    fixture.refusal(&["lock", "break", "/hosts-lock/junk"], 1);
    fixture.refusal(&["lock", "break", ".."], 1);
}

#[test]
fn lock_break_accepts_the_escaped_name_from_lock_show() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let odd = format!("{QUEUE}/x\u{202e}y-lock--0000000007");
    fixture
        .session()
        .create(&odd, br#"{"run":"deploy --password hunter2"}"#);
    let shown = fixture.printed(&["lock", "show"]);
    assert!(!shown.contains("hunter2"), "{shown}");
    let name = shown
        .lines()
        .find_map(|line| line.strip_prefix("holds  "))
        .unwrap();
    assert!(name.contains("\\u{202e}"), "{name}");
    fixture.treekeeper.run(&["lock", "break", name]).expect(0);
    assert!(!fixture.session().exists(&odd));
}

#[test]
fn lock_break_rejects_a_candidate_with_children() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let path = format!("{QUEUE}/by-hand--0000000000");
    fixture.session().create(&path, b"");
    fixture.session().create(&format!("{path}/child"), b"");
    assert_snapshot!(fixture.refusal(&["lock", "break", "by-hand--0000000000"], 1), @"
    error[TK1130]: by-hand--0000000000 has children, so it is not a lock entry; nothing was removed
    hint: inspect the children with `zkCli.sh ls /ZktoolsLocks/,hosts/by-hand--0000000000`, then remove the entry and its children with `zkCli.sh deleteall /ZktoolsLocks/,hosts/by-hand--0000000000`
    ");
}

#[test]
fn lock_break_requires_a_full_path_for_an_ambiguous_name() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.session().create("/hosts-lock", b"");
    for queue in [QUEUE, "/hosts-lock"] {
        fixture
            .session()
            .create(&format!("{queue}/x__lock__0000000000"), b"");
    }
    assert_snapshot!(fixture.refusal(&["lock", "break", "x__lock__0000000000"], 1), @"
    error[TK1130]: both locks have an entry x__lock__0000000000
    hint: pass the entry's full path, as printed by `treekeeper lock show`
    ");
    fixture.said(&["lock", "break", "/hosts-lock/x__lock__0000000000"]);
    assert_eq!(fixture.session().children(QUEUE).len(), 1);
}

#[test]
fn lock_break_keeps_a_concurrently_modified_candidate() {
    let connect = Server::shared().chroot();
    let somebody = OtherClient::connect(&connect);
    for path in ["/ZktoolsLocks", QUEUE] {
        somebody.create(path, b"");
    }
    let path = format!("{QUEUE}/by-hand--0000000000");
    let look_then = |meanwhile: &dyn Fn()| {
        let options = SessionOptions {
            connect: connect.clone(),
            ..SessionOptions::default()
        };
        let session = wait(Session::open(&options)).unwrap();
        let seen = wait(contenders(&session, LockStyle::Both)).unwrap();
        meanwhile();
        let broken = wait(break_candidate(&session, &seen[0])).unwrap();
        wait(session.close());
        broken
    };
    somebody.create(&path, b"");
    let again = || {
        somebody.delete(&path);
        somebody.create(&path, b"");
    };
    assert_eq!(
        look_then(&again),
        CandidateRemoval::Changed,
        "another one stands there"
    );
    let write = || {
        somebody.set(&path, b"x");
    };
    assert_eq!(
        look_then(&write),
        CandidateRemoval::Changed,
        "somebody wrote to it"
    );
    assert!(somebody.exists(&path));
    assert_eq!(look_then(&|| somebody.delete(&path)), CandidateRemoval::Gone);
    somebody.create(&path, b"");
    assert_eq!(look_then(&|| {}), CandidateRemoval::Removed);
    assert!(!somebody.exists(&path));
}

#[test]
fn lock_break_help_matches_snapshot() {
    assert_snapshot!(first_lines(&Treekeeper::offline().stdout(&["lock", "break", "--help"])), @"
    Remove one lock holder or waiter

    If treekeeper held the lock, it is fenced: its next transaction fails, it writes nothing more, and
    the next sync finishes its work. Other tools do not recheck their lock and may keep writing, so make
    sure that they have exited.

    ZooKeeper removes the entry of a dead client automatically when its session expires.

    Usage: treekeeper lock break [OPTIONS] <NODE>

    Arguments:
      <NODE>
              Path or name of the entry, as printed by `lock show`

    Options:
          --reason <TEXT>
              Reason to record in the audit log

          --no-wait
              With --server: return once the action is queued, instead of waiting for its outcome

          --server <URL>
              Send the request to `treekeeper serve` at this URL; requires a token, but no access to
              ZooKeeper or git

          --token-file <FILE>
              File with the token for --server [default: the token in TREEKEEPER_TOKEN]

          --server-ca <FILE>
              CA file for the server's certificate [default: the system's certificate authorities]

      -h, --help
              Print help (see a summary with '-h')

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
    assert_snapshot!(first_lines(&Treekeeper::offline().stdout(&["lock", "--help"])), @"
    Show or break the cluster lock

    Usage: treekeeper lock [OPTIONS] <COMMAND>

    Commands:
      show   Show the lock holder and the queue, with each entry's znode, session, address (if
             reported), age and data
      break  Remove one lock holder or waiter
      help   Print this message or the help of the given subcommand(s)

    Options:
          --server <URL>
              Send the request to `treekeeper serve` at this URL; requires a token, but no access to
              ZooKeeper or git

          --token-file <FILE>
              File with the token for --server [default: the token in TREEKEEPER_TOKEN]

          --server-ca <FILE>
              CA file for the server's certificate [default: the system's certificate authorities]

      -h, --help
              Print help (see a summary with '-h')

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
}

/// Returns the help up to the options that every command has.
fn first_lines(help: &str) -> String {
    help.split("Global options:")
        .next()
        .unwrap_or(help)
        .trim_end()
        .to_owned()
}

#[test]
fn a_sync_that_changes_the_lock_style_waits_for_the_previous_lock() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("app.zk", "/app\n  n = 1\n")]);
    fixture.treekeeper.run(&["sync", "--lock", "kazoo"]).expect(0);
    let mut kazoo = OtherClientLock::new(Style::Kazoo, fixture.connect());
    kazoo.hold();
    fixture.treekeeper.run(&["sync", "--adopt"]).expect(6);
    kazoo.release();
    fixture.treekeeper.run(&["sync", "--adopt"]).expect(0);
}
