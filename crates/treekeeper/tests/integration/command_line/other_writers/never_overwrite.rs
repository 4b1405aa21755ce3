//! `on_drift = "never-overwrite"`: a sync never undoes another client's write.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;
use crate::support::requests::request;

const LINE: &str = "on_drift = \"never-overwrite\"\n";
const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";

fn tree(both: usize, ours: usize) -> String {
    format!("/app\n  /both\n    n = {both}\n  /ours\n    n = {ours}\n  /theirs\n    n = 1\n")
}

/// Returns a cluster in which another client has changed `both` and `theirs`, and created `new`.
fn drifted() -> Fixture {
    let fixture = Fixture::synced(&[("treekeeper.toml", LINE), ("a.zk", &tree(1, 1))]);
    fixture.session().set("/app/both", b"{\"n\":7}");
    fixture.session().set("/app/theirs", b"{\"n\":7}");
    fixture.session().create("/app/new", b"only here");
    fixture
}

fn values(fixture: &Fixture) -> [serde_json::Value; 3] {
    ["both", "ours", "theirs"].map(|name| fixture.session().json(&format!("/app/{name}"))["n"].clone())
}

fn capture(fixture: &Fixture, arguments: &[&str], status: i32) {
    let arguments = [&["capture"], arguments].concat();
    fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &arguments)
        .expect(status);
    fixture.repository.git(&["add", "--all", "."]);
}

#[test]
fn conflict_blocks_sync_until_passed_to_overwrite() {
    let fixture = drifted();
    fixture
        .session()
        .set("/app/both", b"{\"n\":7,\"password\":\"hunter2\"}");
    fixture.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    let said = fixture.refusal(&["sync", "--quiet"], 3);
    assert!(
        said.contains("/app/both, from ZooKeeper (-) to git (+):"),
        "{said}"
    );
    assert!(
        said.contains("~ n = 7 -> 2") && said.contains("(1 unchanged)"),
        "{said}"
    );
    assert!(!said.contains("hunter2"), "{said}");
    let plan = fixture.treekeeper.run(&["plan", "--json"]).stdout;
    check("plan", &plan, "a conflict");
    assert!(plan.contains("TK1028") && !plan.contains("hunter2"), "{plan}");
    let said = fixture.refusal(&["sync", "--overwrite", "/app"], 3);
    assert!(said.contains("overwriting /app has no effect"), "{said}");
    let said = fixture.said(&["sync", "--overwrite", "/app/both"]);
    assert!(said.contains("Saved 1 znode in backup 2"), "{said}");
    assert_eq!(values(&fixture), [2, 2, 7]);
    // At the deployed commit it reverts one znode, also in a mode that would overwrite all drift.
    fixture.said(&["sync", "--overwrite", "/app/theirs", "--on-drift", "overwrite"]);
    assert_eq!(values(&fixture), [2, 2, 1]);
    assert!(fixture.session().exists("/app/new"));
    fixture.said(&["sync", "--repair"]);
    assert!(!fixture.session().exists("/app/new"));
}

#[test]
fn deletion_in_git_or_zookeeper_conflicts_with_an_edit() {
    let fixture = drifted();
    fixture.session().delete_tree("/app/ours");
    fixture.commit(
        "second",
        &[
            ("treekeeper.toml", LINE),
            ("a.zk", "/app\n  /ours\n    n = 2\n  /theirs\n    n = 1\n"),
        ],
    );
    assert_snapshot!(fixture.refusal(&["sync", "--quiet"], 3), @"
    refused[TK1028]: both git and another client changed /app/both, /app/ours
      /app/both, deleted in git; ZooKeeper has:
          - n = 7
      /app/ours, deleted in ZooKeeper; git has:
          + n = 2
    hint: to keep the live values, capture them in a clone and commit, which discards your undeployed edits of those znodes: `treekeeper capture --take-live /app/both /app/ours`
    hint: or deploy <second short>, which overwrites the live values (with a backup): `treekeeper sync --revision <second short> --overwrite /app/both --overwrite /app/ours`
    ");
}

#[test]
fn capturing_the_live_value_resolves_the_conflict() {
    let fixture = drifted();
    fixture.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    capture(&fixture, &["/app/both"], 1);
    capture(&fixture, &["/app/both", "--take-live"], 0);
    fixture.repository.commit_index("captured");
    fixture.commit("third", &[("treekeeper.toml", LINE), ("a.zk", &tree(8, 2))]);
    fixture.commit("fourth", &[("treekeeper.toml", LINE), ("a.zk", &tree(9, 2))]);
    fixture.said(&["sync"]);
    assert_eq!(values(&fixture), [9, 2, 7]);
}

#[test]
fn without_a_deployed_commit_only_missing_znodes_are_written() {
    let fixture = Fixture::new();
    for (path, data) in [
        ("/app", ""),
        ("/app/both", "{\"n\":7}"),
        ("/app/new", "only here"),
    ] {
        fixture.session().create(path, data.as_bytes());
    }
    fixture.commit("first", &[("treekeeper.toml", LINE), ("a.zk", &tree(1, 1))]);
    let said = fixture.first_refusal(&["sync"], 3);
    assert!(
        said.contains("differ at /app/both, and no deployed commit"),
        "{said}"
    );
    fixture.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(7, 1))]);
    fixture.said(&["sync"]);
    assert_eq!(values(&fixture), [7, 1, 1]);
    fixture.repository.git(&["reset", "--hard", "HEAD~1"]);
    fixture.commit("rewritten", &[("treekeeper.toml", LINE), ("a.zk", &tree(7, 3))]);
    let other_mirror = fixture.repository.place("other-mirror");
    let sync = [
        "sync",
        "--allow-rewind",
        "--tree-directory",
        other_mirror.to_str().unwrap(),
    ];
    fixture.refusal(&sync, 3);
    fixture.said(&[&sync[..], &["--overwrite", "/app/ours"]].concat());
    assert_eq!(values(&fixture), [7, 3, 1]);
    assert_eq!(fixture.session().text("/app/new"), "only here");
}

#[test]
fn znodes_that_become_managed_are_not_overwritten() {
    let owned =
        format!("{MOUNT}[ownership]\ncreate_only = ['/configs/schema']\nignore = ['/configs/extra']\n");
    let fixture = Fixture::synced(&[("treekeeper.toml", &owned), ("solr/schema", "ours")]);
    fixture.session().set("/configs/schema", b"theirs");
    fixture.session().create("/configs/extra", b"theirs");
    let managed = format!("{LINE}{MOUNT}");
    fixture.commit(
        "second",
        &[("treekeeper.toml", &managed), ("solr/schema", "ours")],
    );
    let said = fixture.refusal(&["sync"], 3);
    assert!(said.contains("changed /configs/schema\n"), "{said}");
    fixture.commit(
        "third",
        &[("treekeeper.toml", &managed), ("solr/schema", "theirs")],
    );
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().text("/configs/extra"), "theirs");
}

#[test]
fn strictest_layer_applies_unless_machine_config_overrides_it() {
    let fixture = Fixture::new();
    let layers = "[git]\npath = ['base', 'prod']\n";
    fixture.configure(layers);
    let commit = |name: &str, n: usize| {
        let files = [
            ("base/treekeeper.toml", LINE),
            ("base/a.zk", &tree(n, n)),
            ("prod/treekeeper.toml", "on_drift = 'overwrite'\n"),
            ("prod/b.zk", "/b\n"),
        ];
        fixture.commit(name, &files)
    };
    commit("first", 1);
    fixture.said(&["sync"]);
    fixture.session().set("/app/both", b"{\"n\":7}");
    commit("second", 2);
    fixture.refusal(&["sync"], 3);
    fixture.said(&["sync", "--dry-run", "--on-drift", "keep"]);
    fixture.configure(&format!("on_drift = 'overwrite'\n{layers}"));
    fixture.refusal(&["sync", "--on-drift", "never-overwrite"], 3);
    fixture.said(&["sync"]);
    assert_eq!(values(&fixture), [2, 2, 1]);
}

#[test]
fn saved_plan_records_the_repository_drift_policy() {
    let fixture = drifted();
    fixture.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    fixture.treekeeper.run(&["plan", "--out", "conflict.json"]);
    fixture.refusal(&["apply", "conflict.json"], 3);
    fixture.refusal(&["apply", "conflict.json", "--on-drift", "keep"], 64);
    fixture.commit("third", &[("treekeeper.toml", LINE), ("a.zk", &tree(1, 2))]);
    fixture.printed(&["plan", "--out", "plan.json"]);
    fixture.said(&["apply", "plan.json"]);
    assert_eq!(values(&fixture), [7, 2, 7]);
}

#[test]
fn rollback_keeps_drift_when_its_target_predates_never_overwrite() {
    let fixture = Fixture::synced(&[("a.zk", &tree(1, 1))]);
    fixture.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    fixture.said(&["sync"]);
    fixture.session().set("/app/both", b"{\"n\":7}");
    fixture.session().set("/app/theirs", b"{\"n\":7}");
    fixture.said(&["rollback", "1"]);
    assert_eq!(values(&fixture), [1, 1, 7]);
}

#[test]
fn a_daemon_heals_and_overwrites_only_on_request() {
    let fixture = Fixture::for_daemon();
    let first = fixture
        .repository
        .commit(&[("treekeeper.toml", LINE), ("app.zk", "/app\n  n = 1\n")]);
    let admin = fixture.token("admin --role admin");
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--drift", "heal", "--tokens", "tokens"]);
    let send = |line: &str, body: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {admin}");
        request(&address, &head, body).1
    };
    fixture.wait_for_commit(&first);
    fixture.session().create("/app/theirs", b"only copy");
    fixture.session().set("/app", b"{\"n\":7}");
    wait("the reason", || {
        send("GET /api/v1/status", "").contains("Self-healing only reports")
    });
    let second = fixture
        .repository
        .commit(&[("treekeeper.toml", LINE), ("app.zk", "/app\n  n = 2\n")]);
    wait("the refusal", || {
        send("GET /api/v1/status", "").contains("both git and another client")
    });
    assert_eq!(fixture.session().json("/app")["n"], 7);
    fixture.treekeeper.file("token", &admin);
    let server = format!("http://{address}");
    let sync = [
        "sync",
        "--overwrite",
        "/app",
        "--server",
        &server,
        "--token-file",
        "token",
    ];
    fixture.treekeeper.run(&sync).expect(0);
    fixture.wait_for_commit(&second);
    assert_eq!(fixture.session().json("/app")["n"], 2);
    assert!(fixture.session().exists("/app/theirs"));
    send("POST /api/v1/heal", "{}");
    wait("the heal", || !fixture.session().exists("/app/theirs"));
}

#[test]
fn changes_of_an_amended_commit_are_not_taken_for_manual_edits() {
    let fixture = Fixture::synced(&[("treekeeper.toml", LINE), ("a.zk", &tree(1, 1))]);
    let dropped = tree(1, 2) + "  /dropped\n";
    fixture.commit("dropped", &[("treekeeper.toml", LINE), ("a.zk", &dropped)]);
    fixture.run("sync").expect(0);
    fixture.session().set("/app/theirs", b"{\"n\":7}");
    fixture.repository.git(&["reset", "--quiet", "--hard", "HEAD~1"]);
    fixture.commit("amended", &[("treekeeper.toml", LINE), ("a.zk", &tree(1, 3))]);

    let refusal = fixture.refusal(&["sync"], 3);
    assert!(
        refusal.contains("--allow-rewind") && !refusal.contains("--overwrite"),
        "{refusal}"
    );
    let other_mirror = fixture.repository.place("other-mirror");
    let other_mirror = ["--tree-directory", other_mirror.to_str().unwrap()];
    for unreadable in [&other_mirror[..], &["--adopt"]] {
        let refusal = fixture.refusal(&[&["sync", "--allow-rewind"], unreadable].concat(), 3);
        assert!(refusal.contains("TK1028"), "{refusal}");
    }

    let said = fixture.said(&["sync", "--allow-rewind"]);
    assert!(
        said.contains("Saved 2 znodes") && !said.contains("changed in ZooKeeper"),
        "{said}"
    );
    assert_eq!(values(&fixture), [1, 3, 7]);
    assert!(!fixture.session().exists("/app/dropped"));
}

#[test]
fn force_push_is_decided_before_drift_that_does_not_block_it() {
    let fixture = Fixture::synced(&[("treekeeper.toml", LINE), ("a.zk", &tree(1, 1))]);
    fixture.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(1, 2))]);
    fixture.run("sync").expect(0);
    fixture.session().set("/app/theirs", b"{\"n\":7}");
    fixture.repository.git(&["commit", "--amend", "-m", "Reworded"]);

    let status = fixture.run("status --fetch").stdout;

    let first = status.lines().find(|line| line.starts_with("next"));
    assert!(first.unwrap().contains("restore the branch"), "{status}");
}
