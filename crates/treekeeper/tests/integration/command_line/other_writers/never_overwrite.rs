//! `on_drift = "never-overwrite"`: a sync never undoes another client's write.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::command_line::program::json::check;
use crate::support::commands::desk::token;
use crate::support::commands::desk::{Desk, request};
use crate::support::commands::scene::Scene;

const LINE: &str = "on_drift = \"never-overwrite\"\n";
const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'solr'\nlayout = 'files'\n";

fn tree(both: usize, ours: usize) -> String {
    format!("/app\n  /both\n    n = {both}\n  /ours\n    n = {ours}\n  /theirs\n    n = 1\n")
}

/// Returns a cluster in which another client has changed `both` and `theirs`, and created `new`.
fn drifted() -> Scene {
    let scene = Scene::synced(&[("treekeeper.toml", LINE), ("a.zk", &tree(1, 1))]);
    scene.session.set("/app/both", b"{\"n\":7}");
    scene.session.set("/app/theirs", b"{\"n\":7}");
    scene.session.create("/app/new", b"only here");
    scene
}

fn values(scene: &Scene) -> [serde_json::Value; 3] {
    ["both", "ours", "theirs"].map(|name| scene.session.json(&format!("/app/{name}"))["n"].clone())
}

fn capture(scene: &Scene, arguments: &[&str], status: i32) {
    let arguments = [&["capture"], arguments].concat();
    scene
        .treekeeper
        .run_in(&scene.repository.path(), &arguments)
        .expect(status);
    scene.repository.git(&["add", "--all", "."]);
}

#[test]
fn a_conflict_is_refused_until_overwrite_names_it() {
    let scene = drifted();
    scene
        .session
        .set("/app/both", b"{\"n\":7,\"password\":\"hunter2\"}");
    scene.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    let said = scene.refusal(&["sync", "--quiet"], 3);
    assert!(
        said.contains("/app/both, from ZooKeeper (-) to git (+):"),
        "{said}"
    );
    assert!(
        said.contains("~ n = 7 -> 2") && said.contains("- password"),
        "{said}"
    );
    assert!(!said.contains("hunter2"), "{said}");
    let plan = scene.treekeeper.run(&["plan", "--json"]).stdout;
    check("plan", &plan, "a conflict");
    assert!(plan.contains("TK1028") && !plan.contains("hunter2"), "{plan}");
    let said = scene.refusal(&["sync", "--overwrite", "/app"], 3);
    assert!(said.contains("overwriting /app has no effect"), "{said}");
    let said = scene.said(&["sync", "--overwrite", "/app/both"]);
    assert!(said.contains("Saved 1 znode in backup 2"), "{said}");
    assert_eq!(values(&scene), [2, 2, 7]);
    // At the deployed commit it reverts one znode, also in a mode that would overwrite all drift.
    scene.said(&["sync", "--overwrite", "/app/theirs", "--on-drift", "overwrite"]);
    assert_eq!(values(&scene), [2, 2, 1]);
    assert!(scene.session.exists("/app/new"));
    scene.said(&["sync", "--repair"]);
    assert!(!scene.session.exists("/app/new"));
}

#[test]
fn deletions_on_either_side_conflict() {
    let scene = drifted();
    scene.session.delete_tree("/app/ours");
    scene.commit(
        "second",
        &[
            ("treekeeper.toml", LINE),
            ("a.zk", "/app\n  /ours\n    n = 2\n  /theirs\n    n = 1\n"),
        ],
    );
    assert_snapshot!(scene.refusal(&["sync", "--quiet"], 3), @"
    refused[TK1028]: both git and another client changed /app/both, /app/ours
      /app/both, deleted in git; ZooKeeper has:
          - n = 7
      /app/ours, deleted in ZooKeeper; git has:
          + n = 2
    hint: to keep the live value, run `treekeeper capture --take-live /app/both /app/ours` in a clone and commit
    hint: to let git win (with a backup), run `treekeeper sync --overwrite /app/both --overwrite /app/ours`
    ");
}

#[test]
fn a_captured_value_is_no_conflict() {
    let scene = drifted();
    scene.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    capture(&scene, &["/app/both"], 1);
    capture(&scene, &["/app/both", "--take-live"], 0);
    scene.repository.commit_index("captured");
    scene.commit("third", &[("treekeeper.toml", LINE), ("a.zk", &tree(8, 2))]);
    scene.commit("fourth", &[("treekeeper.toml", LINE), ("a.zk", &tree(9, 2))]);
    scene.said(&["sync"]);
    assert_eq!(values(&scene), [9, 2, 7]);
}

#[test]
fn without_a_deployed_commit_only_missing_znodes_are_written() {
    let scene = Scene::new();
    for (path, data) in [
        ("/app", ""),
        ("/app/both", "{\"n\":7}"),
        ("/app/new", "only here"),
    ] {
        scene.session.create(path, data.as_bytes());
    }
    scene.commit("first", &[("treekeeper.toml", LINE), ("a.zk", &tree(1, 1))]);
    let said = scene.first_refusal(&["sync"], 3);
    assert!(
        said.contains("differ at /app/both, and no deployed commit"),
        "{said}"
    );
    scene.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(7, 1))]);
    scene.said(&["sync"]);
    assert_eq!(values(&scene), [7, 1, 1]);
    scene.repository.git(&["reset", "--hard", "HEAD~1"]);
    scene.commit("rewritten", &[("treekeeper.toml", LINE), ("a.zk", &tree(7, 3))]);
    scene.refusal(&["sync", "--allow-rewind"], 3);
    scene.said(&["sync", "--allow-rewind", "--overwrite", "/app/ours"]);
    assert_eq!(values(&scene), [7, 3, 1]);
    assert_eq!(scene.session.text("/app/new"), "only here");
}

#[test]
fn znodes_that_become_managed_are_not_overwritten() {
    let owned =
        format!("{MOUNT}[ownership]\ncreate_only = ['/configs/schema']\nignore = ['/configs/extra']\n");
    let scene = Scene::synced(&[("treekeeper.toml", &owned), ("solr/schema", "ours")]);
    scene.session.set("/configs/schema", b"theirs");
    scene.session.create("/configs/extra", b"theirs");
    let managed = format!("{LINE}{MOUNT}");
    scene.commit(
        "second",
        &[("treekeeper.toml", &managed), ("solr/schema", "ours")],
    );
    let said = scene.refusal(&["sync"], 3);
    assert!(said.contains("changed /configs/schema\n"), "{said}");
    scene.commit(
        "third",
        &[("treekeeper.toml", &managed), ("solr/schema", "theirs")],
    );
    scene.said(&["sync"]);
    assert_eq!(scene.session.text("/configs/extra"), "theirs");
}

#[test]
fn the_strictest_layer_counts_and_the_machine_wins() {
    let scene = Scene::new();
    let layers = "[git]\npath = ['base', 'prod']\n";
    scene.configure(layers);
    let commit = |name: &str, n: usize| {
        let files = [
            ("base/treekeeper.toml", LINE),
            ("base/a.zk", &tree(n, n)),
            ("prod/treekeeper.toml", "on_drift = 'overwrite'\n"),
            ("prod/b.zk", "/b\n"),
        ];
        scene.commit(name, &files)
    };
    commit("first", 1);
    scene.said(&["sync"]);
    scene.session.set("/app/both", b"{\"n\":7}");
    commit("second", 2);
    scene.refusal(&["sync"], 3);
    scene.said(&["sync", "--dry-run", "--on-drift", "keep"]);
    scene.configure(&format!("on_drift = 'overwrite'\n{layers}"));
    scene.refusal(&["sync", "--on-drift", "never-overwrite"], 3);
    scene.said(&["sync"]);
    assert_eq!(values(&scene), [2, 2, 1]);
}

#[test]
fn a_saved_plan_remembers_the_mode_of_the_repository() {
    let scene = drifted();
    scene.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    scene.treekeeper.run(&["plan", "--out", "conflict.json"]);
    scene.refusal(&["apply", "conflict.json"], 3);
    scene.refusal(&["apply", "conflict.json", "--on-drift", "keep"], 64);
    scene.commit("third", &[("treekeeper.toml", LINE), ("a.zk", &tree(1, 2))]);
    scene.printed(&["plan", "--out", "plan.json"]);
    scene.said(&["apply", "plan.json"]);
    assert_eq!(values(&scene), [7, 2, 7]);
}

#[test]
fn a_rollback_keeps_drift_even_if_its_target_lacks_the_line() {
    let scene = Scene::synced(&[("a.zk", &tree(1, 1))]);
    scene.commit("second", &[("treekeeper.toml", LINE), ("a.zk", &tree(2, 2))]);
    scene.said(&["sync"]);
    scene.session.set("/app/both", b"{\"n\":7}");
    scene.session.set("/app/theirs", b"{\"n\":7}");
    scene.said(&["rollback", "1"]);
    assert_eq!(values(&scene), [1, 1, 7]);
}

#[test]
fn a_daemon_heals_and_overwrites_only_on_request() {
    let desk = Desk::new();
    let first = desk
        .repository
        .commit(&[("treekeeper.toml", LINE), ("app.zk", "/app\n  n = 1\n")]);
    let admin = token(&desk, "admin", "admin");
    let (_daemon, address) = desk.serve(&["--poll", "1s", "--drift", "heal", "--tokens", "tokens"]);
    let send = |line: &str, body: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {admin}");
        request(&address, &head, body).1
    };
    desk.wait_for(&first);
    desk.session.create("/app/theirs", b"only copy");
    desk.session.set("/app", b"{\"n\":7}");
    wait("the reason", || {
        send("GET /api/v1/status", "").contains("Self-healing only reports")
    });
    let second = desk
        .repository
        .commit(&[("treekeeper.toml", LINE), ("app.zk", "/app\n  n = 2\n")]);
    wait("the refusal", || {
        send("GET /api/v1/status", "").contains("both git and another client")
    });
    assert_eq!(desk.session.json("/app")["n"], 7);
    desk.treekeeper.file("token", &admin);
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
    desk.treekeeper.run(&sync).expect(0);
    desk.wait_for(&second);
    assert_eq!(desk.session.json("/app")["n"], 2);
    assert!(desk.session.exists("/app/theirs"));
    send("POST /api/v1/heal", "{}");
    wait("the heal", || !desk.session.exists("/app/theirs"));
}
