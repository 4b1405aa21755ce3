//! `serve` and data of others: a commit changes what it changed, and nothing is overwritten without a backup.

use treekeeper_testkit::waiting::wait;

use crate::support::commands::desk::token;
use crate::support::commands::desk::{Desk, SECRET, get, request, state};
use crate::support::fleet::Fleet;

fn push(desk: &Desk, n: usize) -> String {
    desk.repository
        .commit(&[("app.zk", &format!("/app\n  n = {n}\n"))])
}

#[test]
fn a_daemon_that_reports_drift_keeps_it() {
    let desk = Desk::new();
    let (_daemon, address) = desk.serve(&["--poll", "1s"]);
    wait("the first sync", || state(&address)["state"] == "in-sync");
    desk.session.create("/app/theirs", b"only copy");
    let commit = push(&desk, 2);
    wait("the sync", || state(&address)["commit"] == commit);
    assert_eq!(state(&address)["state"], "drifted");
    assert_eq!(desk.session.text("/app/theirs"), "only copy");
    assert!(get(&address, "/api/v1/plan").1.contains("\"drift_kept\":1"));
}

#[test]
fn a_heal_is_backed_up_and_a_restore_is_neither_healed_nor_synced_away() {
    let desk = Desk::new();
    let (_daemon, address) = desk.serve(&["--poll", "1s", "--drift", "heal"]);
    wait("the first sync", || state(&address)["state"] == "in-sync");
    desk.session.create("/app/theirs", b"only copy");
    wait("the heal", || !desk.session.exists("/app/theirs"));
    assert!(desk.treekeeper.stdout(&["history"]).contains("heal"));
    let part = &desk.session.children("/treekeeper/backups")[0];
    let part = format!("path=/treekeeper/backups/{part}");
    let pages = [format!("/api/v1/znode?{part}"), format!("/tree?{part}")];
    for page in pages
        .iter()
        .map(String::as_str)
        .chain(["/history", "/history/2", "/api/v1/history/2"])
    {
        let (status, body) = get(&address, page);
        assert!(status == 200 && !body.contains("only copy"), "{page}: {body}");
    }
    assert!(get(&address, "/history/2").1.contains("/app/theirs"));
    desk.treekeeper
        .run(&["restore", "2", "--lock-wait", "10s"])
        .expect(0);
    desk.wait_for(&push(&desk, 2));
    desk.session.create("/app/other", b"");
    wait("the next heal", || !desk.session.exists("/app/other"));
    assert_eq!(desk.session.text("/app/theirs"), "only copy");
}

#[test]
fn a_daemon_blocks_until_an_admin_declines_the_backup() {
    let desk = Desk::configured(SECRET, |_| {
        "on_drift = \"overwrite\"\n[backup]\nbytes_max = 500\n".to_owned()
    });
    let [operator, admin] = ["operator", "admin"].map(|role| token(&desk, role, role));
    let (_daemon, address) = desk.serve(&["--poll", "1s", "--tokens", "tokens"]);
    desk.wait_for(&push(&desk, 2));
    desk.session.create("/app/theirs", &[7; 1_000]);
    let commit = push(&desk, 3);
    let send = |line: &str, token: &str, body: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}");
        request(&address, &head, body)
    };
    wait("the refusal", || {
        send("GET /api/v1/status", &admin, "")
            .1
            .contains("the backup exceeds")
    });
    assert!(desk.session.exists("/app/theirs"));
    assert_eq!(
        send("POST /api/v1/sync", &operator, r#"{"no_backup":true}"#).0,
        403
    );
    desk.treekeeper.file("token", admin);
    let server = format!("http://{address}");
    desk.treekeeper
        .run(&[
            "sync",
            "--no-backup",
            "--server",
            &server,
            "--token-file",
            "token",
        ])
        .expect(0);
    desk.wait_for(&commit);
    assert!(!desk.session.exists("/app/theirs"));
}

#[test]
fn a_daemon_neither_reads_nor_heals_what_applications_own() {
    let desk = Desk::new();
    let settings = "[ownership]\nignore = [\"/app/*/state\"]\n";
    desk.repository
        .commit(&[("app.zk", "/app\n  /a\n"), ("treekeeper.toml", settings)]);
    let (_daemon, address) = desk.serve(&["--poll", "1s", "--drift", "heal"]);
    wait("the first sync", || state(&address)["state"] == "in-sync");
    for path in ["/app/a/state", "/app/a/state/below", "/app/a/stray"] {
        desk.session.create(path, b"theirs");
    }
    wait("the heal", || desk.session.children("/app/a") == ["state"]);
    assert!(desk.session.exists("/app/a/state/below"));
    assert!(get(&address, "/tree?path=/app/a").1.contains("ignored"));
    assert!(
        get(&address, "/tree?path=/app/a/state&tab=files")
            .1
            .contains("belongs to an application")
    );
}

#[test]
fn a_commit_that_only_ignores_a_znode_takes_effect_for_healing() {
    let desk = Desk::configured(SECRET, |_| "bump = 'tree'\n".to_owned());
    let commit = |ignore: &str| {
        let mount = format!("[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\nignore = [{ignore}]\n");
        desk.repository
            .commit(&[("m/f", "1"), ("treekeeper.toml", &mount)])
    };
    let first = commit("");
    let (_daemon, _) = desk.serve(&["--poll", "1s", "--drift", "heal"]);
    desk.wait_for(&first);
    let second = commit("'theirs'");
    wait("the note", || {
        desk.session.json("/treekeeper/state")["seen"] == second
    });
    desk.session.create("/m/theirs", b"only copy");
    desk.session.create("/m/stray", b"");
    wait("the heal", || !desk.session.exists("/m/stray"));
    assert_eq!(desk.session.text("/m/theirs"), "only copy");
    assert_eq!(desk.session.json("/hosts")["version"], first);
}

#[test]
fn an_undefined_znode_is_drift_as_soon_as_its_last_ephemeral_child_ends() {
    let fleet = Fleet::new(&["a"]);
    let session = &fleet.clusters["a"].1;
    fleet.configure("");
    fleet.push(1);
    fleet.run("sync").expect(0);
    session.create("/app/members", b"");
    session.create_ephemeral("/app/members/one", b"");
    let (_daemon, address) = fleet.serve_on_webhooks(&[]);
    fleet.wait_until_idle();
    assert_eq!(state(&address)["state"], "in-sync");

    session.delete("/app/members/one");

    wait("the drift", || state(&address)["state"] == "drifted");
}
