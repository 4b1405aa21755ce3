//! SIGINT and SIGTERM: what is being written is finished, nothing is left, and the next sync is announced.

use std::io::Read;
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use insta::assert_snapshot;
use treekeeper_testkit::waiting;

use crate::support::fixture::{Fixture, scrubbed, talk};
use crate::support::leaves::{leaves, text};
use crate::support::locks::{OtherClientLock, Style};
use crate::support::treekeeper::{Output, Running, Treekeeper};

/// Much less than a session lives: what is gone by then was given back.
const SOON: Duration = Duration::from_secs(10);

/// Waits for the end of a run that was signalled.
fn ended(mut running: Running) -> Output {
    let status = running.wait(SOON).expect("it ends soon after a signal");
    running.output(status)
}

/// Returns the first connection to a server that never answers.
fn asked(listener: &TcpListener) -> TcpStream {
    let changed = listener.set_nonblocking(true);
    changed.expect("a listener can be polled");
    let mut asked = None;
    waiting::wait("a connection", || {
        asked = listener.accept().ok().map(|(stream, _)| stream);
        asked.is_some()
    });
    asked.expect("it was waited for")
}

/// Returns how many candidates are in the queue of the lock.
fn candidates(fixture: &Fixture) -> usize {
    fixture.session().children("/ZktoolsLocks/,hosts").len()
}

#[test]
fn signal_while_waiting_for_the_lock_removes_the_candidate() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.commit("second", &[("a.zk", "/a\n/a2\n")]);
    fixture.treekeeper.run(&["sync", "--force"]).expect(0);
    fixture.commit("next", &[("a.zk", "/a\n/b\n")]);
    fixture.treekeeper.run(&["plan", "--out", "plan.json"]).expect(0);
    let file = fixture.treekeeper.file("more.zk", "/c\n").display().to_string();
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    for (signal, status, command) in [
        ("TERM", 143, &["sync"][..]),
        ("INT", 130, &["apply", "plan.json"]),
        ("TERM", 143, &["rollback", "1"]),
        ("INT", 130, &["import", &file]),
        ("TERM", 143, &["set", "/a", "x=1"]),
    ] {
        let running = fixture
            .treekeeper
            .start(&[command, &["--lock-wait", "600"]].concat());
        waiting::wait("its candidate", || candidates(&fixture) == 2);
        running.signal(signal);
        let output = ended(running).expect(status);
        assert_eq!(candidates(&fixture), 1, "{command:?} left its candidate");
        assert!(
            output.stderr.contains("interrupted; nothing was written\nhint: "),
            "{command:?}: {}",
            output.stderr
        );
    }
    lock.release();
    fixture.treekeeper.run(&["sync"]).expect(0);
}

#[test]
fn sigint_aborts_a_hanging_fetch() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}/r.git", listener.local_addr().unwrap());
    let treekeeper = Treekeeper::new(fixture.connect(), url);
    let running = treekeeper.start(&["sync"]);
    let mut git = asked(&listener);
    running.signal("INT");
    let output = ended(running).expect(130);
    assert_snapshot!(output.stderr, @"
    error[TK1131]: interrupted; nothing was written
    hint: the next sync starts over
    ");
    git.set_nonblocking(false).unwrap();
    git.set_read_timeout(Some(SOON)).unwrap();
    let end = git.read_to_end(&mut Vec::new());
    assert!(end.is_ok(), "git lives on: {end:?}");
}

/// A signal that comes while the result is printed cuts nothing off: a program would get half an object, and
/// nobody would hear what was written.
#[test]
fn signal_does_not_truncate_the_printed_result() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let names: String = (0..3000)
        .map(|number| format!("  /a-name-that-fills-the-pipe-{number}\n"))
        .collect();
    fixture.commit("many", &[("a.zk", &format!("/a\n{names}"))]);
    let mut child = fixture.treekeeper.command(&["sync", "--json"]).spawn().unwrap();
    // It is blocked on the rest.
    let mut first = [0; 1];
    let mut stdout = child.stdout.take().unwrap();
    stdout.read_exact(&mut first).unwrap();
    let signalled = treekeeper_testkit::runner::kill()
        .args(["-INT", &child.id().to_string()])
        .status();
    assert!(signalled.unwrap().success());
    let mut rest = String::new();
    stdout.read_to_string(&mut rest).unwrap();
    let output = child.wait_with_output().unwrap();
    let printed: serde_json::Value =
        serde_json::from_str(&format!("{}{rest}", char::from(first[0]))).unwrap();
    assert_eq!(printed["outcome"], "applied");
    assert_eq!(output.status.code(), Some(130));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.ends_with("no changes remain for the next sync.\n"), "{said}");
}

/// A treekeeper that is killed ends nothing; whoever needs its mirror next does.
#[test]
fn orphaned_git_process_does_not_keep_the_mirror_locked() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    let mirror = fixture.treekeeper.home().join("shared-mirror");
    let mirror = ["--tree-directory", mirror.to_str().unwrap()];
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}/r.git", listener.local_addr().unwrap());
    let killed = Treekeeper::new(fixture.connect(), url).with(&mirror);
    let running = killed.start(&["sync"]);
    let mut git = asked(&listener);
    running.signal("KILL");
    ended(running);
    let next = Treekeeper::new(fixture.connect(), fixture.repository.path()).with(&mirror);
    let output = ended(next.start(&["sync"])).expect(0);
    assert!(output.stderr.contains("Already at"), "{}", output.stderr);
    git.set_nonblocking(false).unwrap();
    git.set_read_timeout(Some(SOON)).unwrap();
    let end = git.read_to_end(&mut Vec::new());
    assert!(end.is_ok(), "git lives on: {end:?}");
}

#[test]
fn sigterm_finishes_in_flight_batches_and_the_next_sync_completes_the_plan() {
    let fixture = Fixture::builder()
        .proxy()
        .configuration("[limits]\nsession_timeout = \"60s\"\ntransaction_bytes = 2000\nbatch_bytes = 2000\n")
        .build();
    let commit = fixture.commit_tree(&text(&leaves(12, 10, 1)));
    fixture.proxy().hold(3);
    let running = fixture.start_sync(&[]);
    fixture.proxy().at(3, || running.signal("TERM"));
    let output = ended(running).expect(143);
    let last = output.stderr.lines().last().unwrap_or_default();
    assert_eq!(
        last, "hint: run `treekeeper sync` to repair the tree",
        "{}",
        output.stderr
    );
    assert!(
        output
            .stderr
            .contains("batches were applied, and the sync is marked as incomplete")
    );
    assert_eq!(fixture.candidates(), Vec::<String>::new());
    assert_eq!(fixture.version(), false);
    fixture.sync(&[]).expect(0);
    fixture.expect_clean(&commit);
}

#[test]
fn sigterm_waits_for_the_in_flight_transaction() {
    let fixture = Fixture::for_faults();
    let commit = fixture.commit_tree("/a\n  x = 1\n");
    fixture.proxy().hold(0);
    let running = fixture.start_sync(&[]);
    fixture.proxy().at(0, || running.signal("TERM"));
    let output = ended(running).expect(143);
    fixture.expect_clean(&commit);
    // On a busy machine the signal is heard after that.
    let said = scrubbed(&talk(&output));
    let said = said.replace(
        "warning: the plan was applied but could not be verified: interrupted\n",
        "",
    );
    assert_snapshot!(said, @r#"
    + /a
    Synced to ID: 1 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    SIGTERM arrived after the operation finished; no changes remain for the next sync.
    "#);
}

#[test]
fn second_signal_exits_immediately() {
    let fixture = Fixture::for_faults();
    fixture.commit_tree("/a\n  x = 1\n");
    fixture.proxy().hold(0);
    let running = fixture.start_sync(&[]);
    fixture.proxy().at(0, || {
        running.signal("INT");
        std::thread::sleep(Duration::from_millis(300));
        assert!(running.is_running(), "it waits for what is in flight");
        running.signal("INT");
        let status = running.wait(SOON).expect("it ends at once");
        assert_eq!(status.code(), Some(130));
    });
}

/// `timeout` sends its signal to the process and to its group.
#[test]
fn duplicate_signal_delivery_counts_as_one_signal() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.commit("next", &[("a.zk", "/a\n/b\n")]);
    let mut lock = OtherClientLock::new(Style::Zktools, fixture.connect());
    lock.hold();
    let mut command = fixture.treekeeper.command(&["sync", "--lock-wait", "600"]);
    let child = command.spawn().unwrap();
    waiting::wait("its candidate", || candidates(&fixture) == 2);
    let id = child.id().to_string();
    let sent = treekeeper_testkit::runner::kill()
        .args(["-TERM", &id, &id])
        .status();
    assert!(sent.unwrap().success());
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(143));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.ends_with("hint: the next sync starts over\n"), "{said}");
    assert_eq!(candidates(&fixture), 1);
}

#[test]
fn sigterm_interrupts_commands_waiting_for_zookeeper() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let connect = listener.local_addr().unwrap().to_string();
    let treekeeper = Treekeeper::without_repository(&connect);
    for command in [
        &["status"][..],
        &["tree"],
        &["stop"],
        &["get", "/a"],
        &["history"],
        &["doctor"],
    ] {
        let running = treekeeper.start(command);
        let _asked = asked(&listener);
        running.signal("TERM");
        let output = ended(running).expect(143);
        assert!(
            output.stderr.contains("[TK1131]: interrupted"),
            "{command:?}: {}",
            output.stderr
        );
    }
}
