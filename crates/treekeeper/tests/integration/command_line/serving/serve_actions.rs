//! `--server`: every action has an id and an outcome, and the command ends as the local one would.

use insta::assert_snapshot;
use serde_json::{Value, json};
use treekeeper_reconciler::election::RELEASE;
use treekeeper_testkit::waiting::wait;
use treekeeper_zookeeper::{Acl, Permissions};

use crate::command_line::program::json::check;
use crate::support::fixture::{APP_FILES, Fixture, RARELY, SECRET};
use crate::support::foreground::Foreground;
use crate::support::other_client;
use crate::support::requests::request;
use crate::support::treekeeper::Treekeeper;

/// A person who has a token and no access to ZooKeeper.
struct Person {
    treekeeper: Treekeeper,
    server: String,
}

impl Person {
    fn new(token: &str, address: &str) -> Person {
        Person {
            treekeeper: Treekeeper::offline().with_environment("TREEKEEPER_TOKEN", token),
            server: format!("http://{address}"),
        }
    }

    fn run(&self, line: &str, status: i32) -> String {
        let words: Vec<&str> = line.split(' ').chain(["--server", &self.server]).collect();
        let output = self.treekeeper.run(&words).expect(status);
        (output.stdout + &output.stderr).replace(&self.server, "URL")
    }

    fn json(&self, line: &str, status: i32) -> Value {
        let words: Vec<&str> = line
            .split(' ')
            .chain(["--json", "--server", &self.server])
            .collect();
        serde_json::from_str(&self.treekeeper.run(&words).expect(status).stdout).expect("JSON")
    }
}

/// Starts a replica that deploys only when it is asked to, and waits until it has its role.
fn replica(fixture: &Fixture, mirror: &str, token: &str) -> (Foreground, Person) {
    let options = "--sync manual --tokens tokens --session-timeout 2s --poll".split(' ');
    let (daemon, address) = fixture.serve(
        &options
            .chain([RARELY, "--tree-directory", mirror])
            .collect::<Vec<_>>(),
    );
    let person = Person::new(token, &address);
    wait("the election", || person.json("status", 0)["leader"].is_string());
    (daemon, person)
}

fn push(fixture: &Fixture, n: usize) -> String {
    fixture
        .repository
        .commit(&[("app.zk", &format!("/app\n  n = {n}\n"))])
}

#[test]
fn standby_returns_the_leader_result_with_the_local_exit_code() {
    let fixture = Fixture::for_daemon();
    let admin = fixture.token("ada --role admin");
    let (_leader, at_leader) = replica(&fixture, "first", &admin);
    let (_standby, ada) = replica(&fixture, "second", &admin);
    assert!(ada.run("sync", 0).contains("+ /app\nSynced to "));
    assert!(ada.run("sync", 0).starts_with("Already at "));
    assert_eq!(ada.run("sync --quiet", 0), "");
    ada.run("resume", 1);
    ada.run("stop --reason fire", 0);
    ada.run("pause", 5);
    push(&fixture, 2);
    let refused = ada.run("sync", 5);
    assert!(refused.contains(" --force=stop --server URL`"), "{refused}");
    let refused = ada.json("sync", 5);
    check("serve-order", &refused.to_string(), "a refused sync");
    assert_eq!(
        (&refused["outcome"], &refused["codes"]),
        (&json!("refused"), &json!(["TK1001"]))
    );
    ada.run("resume", 0);
    fixture
        .session()
        .create("/hosts/web-1", br#"{"version":"older"}"#);
    ada.run("sync", 4);
    let queued = ada.json("sync --force --no-wait --reason urgent", 0);
    let id = queued["order"].as_str().expect("an id");
    wait("the outcome", || {
        ada.json(&format!("audit {id}"), 0)["action"]["state"] == "succeeded"
    });
    assert_eq!(fixture.session().json("/app")["n"], 2);
    fixture.repository.commit(&[("app.zk", "/app\n  n = (\n")]);
    assert!(ada.run("sync --force", 1).contains("app.zk:2"));

    let log = ada.json("audit", 0);
    check("audit", &log.to_string(), "the audit log");
    assert_eq!(log, at_leader.json("audit", 0));
    let line = |entry: &Value| {
        format!(
            "{} {} {} {}\n",
            entry["by"], entry["request"], entry["reason"], entry["state"]
        )
    };
    assert_snapshot!(log["entries"].as_array().expect("entries").iter().rev().map(line).collect::<String>().replace('"', ""), @"
    ada sync null succeeded
    ada sync null succeeded
    ada sync null succeeded
    ada resume null refused
    ada stop fire succeeded
    ada pause host deploys null refused
    ada sync null refused
    ada sync null refused
    ada resume null succeeded
    ada sync null refused
    ada sync by force urgent succeeded
    ada sync by force null failed
    ");
}

#[test]
fn admin_can_override_roll_back_and_restore_through_the_server() {
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration("[delete]\nznodes_max = 1\n")
        .build();
    let [admin, operator] = ["admin", "operator"].map(|role| fixture.token(&format!("{role} --role {role}")));
    let first = fixture
        .repository
        .commit(&[("app.zk", "/app\n  n = 1\n  /a\n  /b\n")]);
    let (_daemon, ada) = replica(&fixture, "mirror", &admin);
    let otto = Person::new(&operator, ada.server.trim_start_matches("http://"));
    let second = push(&fixture, 2);
    ada.run(&format!("sync --revision {first}"), 0);
    assert!(otto.run("sync", 3).contains("--allow-delete 2"));
    for line in [
        "sync --allow-delete 2",
        "sync --repair",
        "sync --revision main",
        "sync --on-drift overwrite",
        "restore 1",
        "hosts remove web-1",
    ] {
        assert!(otto.run(line, 1).contains("this action requires admin"), "{line}");
    }
    ada.run("sync --allow-delete 2", 0);
    assert!(otto.run("rollback 1 --dry-run", 0).contains("~ n = 2 -> 1"));
    assert!(ada.run("rollback 1", 0).contains("The cluster is pinned at"));
    wait("the pin", || {
        otto.run("status", 0).contains("`treekeeper unpin --server URL`")
    });
    assert!(ada.run("unpin", 0).starts_with("Unpinned: "));
    assert_eq!(ada.run("unpin", 0), "The cluster is not pinned.\n");
    fixture.session().set("/app", br#"{"n":7}"#);
    let saved = ada.run("sync --repair --allow-delete 2", 0);
    assert!(saved.contains("`treekeeper restore 4 --server URL`"), "{saved}");
    assert!(otto.run("restore 4 /app --dry-run", 0).contains("~ n = 2 -> 7"));
    assert!(
        ada.run("restore 4 /app", 0)
            .contains("Self-healing of the restored znodes is paused")
    );
    assert_eq!(fixture.session().json("/app")["n"], 7);
    assert!(ada.run("restore 99", 1).contains("backup 99"));
    assert!(ada.run("hosts drain web-9", 1).contains("is not on the roster"));
    // The subjects of commits come from the local mirror.
    fixture.treekeeper.run(&["plan"]).expect(0);
    for line in [
        "history",
        "history show 2",
        "hosts",
        "blame /app",
        "blame /app n",
        &format!("blame /app --revision {second}"),
    ] {
        let local = fixture.treekeeper.stdout(&line.split(' ').collect::<Vec<_>>());
        let local = local.replace(
            &format!(
                " --config {}/treekeeper.toml",
                fixture.treekeeper.home().display()
            ),
            "",
        );
        assert_eq!(otto.run(line, 0).replace(" --server URL", ""), local, "{line}");
    }
}

#[test]
fn queued_action_survives_failover_but_not_a_later_stop() {
    let fixture = Fixture::for_daemon();
    let admin = fixture.token("ada --role admin");
    let (leader, _) = replica(&fixture, "first", &admin);
    let (_standby, ada) = replica(&fixture, "second", &admin);
    ada.run("sync", 0);
    leader.signal("-KILL");
    push(&fixture, 2);
    assert!(ada.run("sync", 0).contains("Synced to "));

    // A candidate that sorts first and does nothing, as a leader that hangs.
    let candidate = json!({ "release": RELEASE }).to_string();
    fixture
        .session()
        .create("/treekeeper/leader/0-0000000000", candidate.as_bytes());
    wait("the other leader", || ada.json("status", 0)["is_leader"] == false);
    push(&fixture, 3);
    let [forced, dropped] = ["sync --force", "sync"].map(|line| {
        ada.json(&format!("{line} --no-wait"), 0)["order"]
            .as_str()
            .expect("an id")
            .to_owned()
    });
    let state = |id: &str| ada.json(&format!("audit {id}"), 0)["action"]["state"].clone();
    assert_eq!(state(&forced), "pending");
    // A leader of another release deletes a request and records nothing.
    fixture
        .session()
        .delete(&format!("/treekeeper/requests/action-{dropped}"));
    wait("the loss", || state(&dropped) == "unknown");
    ada.run("stop --reason later", 0);
    fixture.session().delete("/treekeeper/leader/0-0000000000");
    wait("the refusal", || state(&forced) == "refused");
    assert_eq!(fixture.session().json("/app")["n"], 2);
}

#[test]
fn leader_of_another_release_gets_no_action_but_a_stop_and_an_abort_work() {
    let fixture = Fixture::for_daemon();
    let admin = fixture.token("ada --role admin");
    let (leader, _) = replica(&fixture, "first", &admin);
    let (_standby, ada) = replica(&fixture, "second", &admin);
    let first = push(&fixture, 2);
    ada.run("sync", 0);
    leader.signal("-KILL");
    let second = push(&fixture, 3);
    ada.run("sync", 0);

    // The candidates of 0.10.0 name no release.
    let candidate = "/treekeeper/leader/0-0000000000";
    fixture.session().create(candidate, br#"{"by":"old","pid":1}"#);
    wait("the other leader", || ada.json("status", 0)["leader"] == "old");
    let refused = ada.run("rollback 1 --force", 3);
    assert_snapshot!(refused.replace(&first[..12], "FIRST").replace(RELEASE, "RELEASE"), @r"
    refused: the action was not queued: the leader runs another release than this replica (RELEASE)
    hint: run `treekeeper rollback FIRST --force` without --server, on a machine with the daemon's configuration; upgrade all replicas to the same release, and then try again
    ");
    assert!(ada.run("sync", 3).contains("`treekeeper sync` without --server"));
    let head = format!("POST /api/v1/sync HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {admin}");
    let reviewed = json!({ "commit": second }).to_string();
    let (status, answer) = request(&ada.server["http://".len()..], &head, &reviewed);
    assert_eq!(status, 409, "{answer}");
    assert!(
        answer.contains(&format!("`treekeeper sync --revision {second:.12}`")),
        "{answer}"
    );
    assert!(fixture.session().children("/treekeeper/requests").is_empty());

    ada.run("stop", 0);
    assert_eq!(fixture.session().json("/hosts")["version"], Value::Null);
    let abort = head.replace("/sync", "/abort");
    assert_eq!(request(&ada.server["http://".len()..], &abort, "{}").0, 202);
    assert_eq!(fixture.session().children("/treekeeper/requests"), ["abort"]);

    fixture.session().delete(candidate);
    ada.run("rollback 1 --force", 0);
    assert_eq!(fixture.session().json("/app")["n"], 2);
}

#[test]
fn unwritable_audit_log_does_not_block_actions() {
    let fixture = Fixture::for_daemon();
    let admin = fixture.token("ada --role admin");
    let (_daemon, ada) = replica(&fixture, "mirror", &admin);
    ada.run("sync", 0);
    push(&fixture, 2);
    ada.run("sync", 0);
    let read_only = [Acl {
        permissions: Permissions::READ,
        ..Acl::open().remove(0)
    }];
    other_client::wait(
        fixture
            .session()
            .client()
            .set_acl("/treekeeper/audit", &read_only, -1),
    )
    .expect("the ACL is set");
    ada.run("stop", 0);
    ada.run("rollback 1 --force", 0);
    assert_eq!(fixture.session().json("/app")["n"], 1);
    let stopped = fixture.treekeeper.run(&["stop"]).expect(0).stderr;
    assert!(
        stopped.contains("warning: the action succeeded but could not be recorded in the audit log: "),
        "{stopped}"
    );
    assert_eq!(fixture.session().json("/hosts")["version"], Value::Null);
}

#[test]
fn stale_leader_does_not_overwrite_the_new_leader_outcome() {
    let hang = std::cell::OnceCell::new();
    let fixture = Fixture::builder().files(APP_FILES).webhook(SECRET).configuration_with(|treekeeper| {
        let hang = hang.get_or_init(|| treekeeper.file("hang", "").with_extension("now"));
        let script = "mv \"$0\" \"$0.taken\" || exit 0; for _ in $(seq 600); do [ -e \"$0.taken\" ] || break; sleep 0.1; done";
        format!("[[before_sync]]\nrun = ['sh', '-c', '{script}', {hang:?}]\n")
    }).build();
    let hang = hang.get().expect("a path");
    let taken = hang.with_extension("now.taken");
    let admin = fixture.token("ada --role admin");
    let (leader, at_leader) = replica(&fixture, "first", &admin);
    let (_standby, ada) = replica(&fixture, "second", &admin);
    ada.run("sync", 0);
    let commit = push(&fixture, 2);
    std::fs::write(hang, "").expect("a file");
    let id = ada.json("sync --no-wait", 0)["order"].clone();
    wait("the hook", || taken.exists());
    wait("the fetched commit", || {
        let status = at_leader.json("status", 0);
        status["state"] == "pending" && status["target"] == commit
    });

    leader.signal("-STOP");
    let state = |person: &Person| {
        person.json(&format!("audit {}", id.as_str().expect("an id")), 0)["action"]["state"].clone()
    };
    wait("the successor", || state(&ada) == "succeeded");
    std::fs::remove_file(taken).expect("it is there");
    leader.signal("-CONT");
    wait("the old leader", || {
        let status = at_leader
            .treekeeper
            .run(&["status", "--server", &at_leader.server]);
        status.stdout.contains("standby   the leader is")
    });
    assert_eq!([state(&at_leader), state(&ada)], ["succeeded"; 2]);
}
