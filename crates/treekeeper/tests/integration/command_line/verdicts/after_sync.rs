//! When an `[[after_sync]]` command runs, and what it is told.

use std::fs;

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;

const FILES: [(&str, &str); 1] = [("a.zk", "/app\n  n = 1\n")];

/// Configures a command that records its environment and input; returns a function that takes the record.
fn record(fixture: &Fixture, more: &str) -> impl Fn() -> String + use<> {
    let out = fixture.treekeeper.file("told", "");
    fixture.configure(&format!(
        "cluster = 'prod'\n[[after_sync]]\npaths = ['/app/**']\n\
         run = ['sh', '-c', '(echo $TREEKEEPER_CLUSTER $TREEKEEPER_ZOOKEEPER $TREEKEEPER_VERSION; cat) >> {}']\n{more}",
        out.display()
    ));
    move || {
        let told = fs::read_to_string(&out).unwrap();
        fs::write(&out, "").unwrap();
        told
    }
}

#[test]
fn command_receives_the_cluster_and_commit_after_sync_and_restore() {
    let fixture = Fixture::new();
    let told = record(&fixture, "");
    let commit = fixture.commit("first", &FILES);
    let expected = format!("prod {} {commit}\n/app\n", fixture.connect());
    let run = |arguments: &[&str]| fixture.treekeeper.run(arguments).expect(0);
    run(&["sync"]);
    assert_eq!(told(), expected);
    fixture.session().set("/app", b"urgent");
    run(&["sync", "--repair"]);
    assert_eq!(told(), expected);
    run(&["restore", "2", "--dry-run"]);
    assert_eq!(told(), "");
    run(&["restore", "2"]);
    assert_eq!(fixture.session().text("/app"), "urgent");
    assert_eq!(told(), expected);
}

#[test]
fn command_does_not_run_for_acl_only_changes() {
    let fixture = Fixture::synced(&FILES);
    let machine = "[acl]\nmode = 'enforce'\n[acl.principals]\nlocal = 'ip:127.0.0.1'\n";
    let told = record(&fixture, machine);
    let rule = "[[acl.rule]]\npaths = ['/app/**']\ngrant = { local = 'r', anyone = 'cdrwa' }\n";
    fixture.commit("second", &[FILES[0], ("treekeeper.toml", rule)]);
    let said = fixture.treekeeper.stdout(&["sync", "--json"]);
    assert!(said.contains("\"acls_changed\":1"), "{said}");
    assert_eq!(told(), "");
}

/// Configures a command that runs the file `hook`; returns a function that replaces that file.
fn script(fixture: &Fixture, more: &str) -> impl Fn(&str) + use<> {
    let file = fixture.treekeeper.file("hook", "");
    fixture.configure(&format!(
        "[[after_sync]]\npaths = ['/app/**']\nrun = ['sh', '{}']\n{more}",
        file.display()
    ));
    move |text| fs::write(&file, text).unwrap()
}

#[test]
fn failing_required_command_rolls_back_and_blocks_the_commit() {
    let fixture = Fixture::synced(&FILES);
    let hook = script(&fixture, "required = true\n");
    let bad = fixture.commit("bad", &[("a.zk", "/app\n  n = 0\n")]);
    hook(&format!(
        "test $TREEKEEPER_VERSION != {bad} || {{ echo n is 0 >&2; exit 1; }}"
    ));
    let said = fixture.treekeeper.run(&["sync"]).expect(9).stderr;
    assert!(said.contains("n is 0") && said.contains("Rolled back"), "{said}");
    assert_eq!(fixture.session().json("/app")["n"], 1);
    assert!(fixture.refusal(&["sync"], 3).contains("TK1025"));
}

#[test]
fn timed_out_required_command_is_retried_with_its_paths() {
    let fixture = Fixture::synced(&FILES);
    let hook = script(&fixture, "required = true\ntimeout = '2s'\n");
    fixture.commit("second", &[("a.zk", "/app\n  n = 2\n")]);
    hook("exec sleep 60");
    fixture.treekeeper.run(&["sync"]).expect(8);
    assert!(fixture.printed(&["status"]).contains("is owed"));
    hook("cat >> ~/paths");
    for _ in 0..2 {
        fixture.treekeeper.run(&["sync"]).expect(0);
    }
    assert_eq!(
        fs::read_to_string(fixture.treekeeper.home().join("paths")).unwrap(),
        "/app\n"
    );
}

#[test]
fn the_failure_of_an_optional_command_is_shown_until_it_succeeds() {
    let fixture = Fixture::synced(&FILES);
    let events = fixture.treekeeper.home().join("events");
    let hook = script(
        &fixture,
        &format!(
            "[[notify]]\ncommand = ['sh', '-c', 'cat >> {}']\n",
            events.display()
        ),
    );
    hook("echo no such cache >&2; exit 1");
    let arguments = ["serve", "--listen", "127.0.0.1:0", "--poll", "400ms"];
    let mut daemon = Foreground::start_with_messages(&fixture.treekeeper, &arguments);
    daemon.line_with("treekeeper serves");
    fixture.commit("second", &[("a.zk", "/app\n  n = 2\n")]);
    wait("the notification", || {
        fs::read_to_string(&events).is_ok_and(|text| text.contains("no such cache"))
    });
    for command in [
        &["status"][..],
        &["history"],
        &["history", "show", "2"],
        &["history", "--json"],
    ] {
        let printed = fixture.printed(command);
        assert!(printed.contains("no such cache"), "{printed}");
    }
    hook("");
    fixture.commit("third", &[("a.zk", "/app\n  n = 3\n")]);
    wait("the status", || {
        !fixture.printed(&["status"]).contains("no such cache")
    });
}

#[test]
fn sync_after_an_interruption_warns_of_skipped_optional_commands() {
    let fixture = Fixture::synced(&FILES);
    let _told = record(&fixture, "");
    let mut state = fixture.state();
    state["phase"] = "applying".into();
    state["to"] = fixture.commit("second", &[("a.zk", "/app\n  n = 2\n")]).into();
    fixture
        .session()
        .set("/treekeeper/state", state.to_string().as_bytes());
    fixture.session().set("/hosts", br#"{"version":false}"#);
    fixture.session().set("/app", br#"{"n":2}"#);

    assert!(
        fixture
            .said(&["sync", "--quiet"])
            .contains("sh for /app/** did not run")
    );
    fixture.commit("third", &FILES);
    assert_eq!(fixture.said(&["sync", "--quiet"]), "");
}
