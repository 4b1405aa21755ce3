//! `serve` and data of others: a commit changes what it changed, and nothing is overwritten without a backup.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::{APP_FILES, Fixture, SECRET};
use crate::support::requests::{get, request, state};

fn push(fixture: &Fixture, n: usize) -> String {
    fixture
        .repository
        .commit(&[("app.zk", &format!("/app\n  n = {n}\n"))])
}

#[test]
fn daemon_in_report_mode_keeps_drift_during_sync() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the first sync", || state(&address)["state"] == "ok");
    fixture.session().create("/app/theirs", b"only copy");
    let commit = push(&fixture, 2);
    wait("the sync", || state(&address)["commit"] == commit);
    wait("the comparison", || state(&address)["state"] != "waiting");
    assert_eq!(state(&address)["state"], "drifted");
    assert_eq!(fixture.session().text("/app/theirs"), "only copy");
    assert!(get(&address, "/api/v1/plan").1.contains("\"drift_kept\":1"));
}

#[test]
fn healing_creates_a_backup_and_restored_znodes_are_kept() {
    let fixture = Fixture::for_daemon();
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--drift", "heal"]);
    wait("the first sync", || state(&address)["state"] == "ok");
    fixture.session().create("/app/theirs", b"only copy");
    wait("the heal", || !fixture.session().exists("/app/theirs"));
    assert!(fixture.treekeeper.stdout(&["history"]).contains("heal"));
    let part = &fixture.session().children("/treekeeper/backups")[0];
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
    fixture
        .treekeeper
        .run(&["restore", "2", "--lock-wait", "10s"])
        .expect(0);
    fixture.wait_for_commit(&push(&fixture, 2));
    fixture.session().create("/app/other", b"");
    wait("the next heal", || !fixture.session().exists("/app/other"));
    assert_eq!(fixture.session().text("/app/theirs"), "only copy");
}

#[test]
fn oversized_backup_blocks_sync_until_an_admin_skips_it() {
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration("on_drift = \"overwrite\"\n[backup]\nbytes_max = 500\n")
        .build();
    let [operator, admin] = ["operator", "admin"].map(|role| fixture.token(&format!("{role} --role {role}")));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--tokens", "tokens"]);
    fixture.wait_for_commit(&push(&fixture, 2));
    fixture.session().create("/app/theirs", &[7; 1_000]);
    let commit = push(&fixture, 3);
    let send = |line: &str, token: &str, body: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}");
        request(&address, &head, body)
    };
    wait("the refusal", || {
        send("GET /api/v1/status", &admin, "")
            .1
            .contains("the backup exceeds")
    });
    assert!(fixture.session().exists("/app/theirs"));
    assert_eq!(
        send("POST /api/v1/sync", &operator, r#"{"no_backup":true}"#).0,
        403
    );
    fixture.treekeeper.file("token", admin);
    let server = format!("http://{address}");
    fixture
        .treekeeper
        .run(&[
            "sync",
            "--no-backup",
            "--server",
            &server,
            "--token-file",
            "token",
        ])
        .expect(0);
    fixture.wait_for_commit(&commit);
    assert!(!fixture.session().exists("/app/theirs"));
}

#[test]
fn self_healing_skips_application_owned_znodes() {
    let fixture = Fixture::for_daemon();
    let settings = "[ownership]\nignore = [\"/app/*/state\"]\n";
    fixture
        .repository
        .commit(&[("app.zk", "/app\n  /a\n"), ("treekeeper.toml", settings)]);
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--drift", "heal"]);
    wait("the first sync", || state(&address)["state"] == "ok");
    for path in ["/app/a/state", "/app/a/state/below", "/app/a/stray"] {
        fixture.session().create(path, b"theirs");
    }
    wait("the heal", || fixture.session().children("/app/a") == ["state"]);
    assert!(fixture.session().exists("/app/a/state/below"));
    assert!(get(&address, "/tree?path=/app/a").1.contains("ignored"));
    assert!(
        get(&address, "/tree?path=/app/a/state&tab=files")
            .1
            .contains("belongs to an application")
    );
}

#[test]
fn self_healing_honors_a_commit_that_only_adds_an_ignore_rule() {
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration("bump = 'tree'\n")
        .build();
    let commit = |ignore: &str| {
        let mount = format!("[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\nignore = [{ignore}]\n");
        fixture
            .repository
            .commit(&[("m/f", "1"), ("treekeeper.toml", &mount)])
    };
    let first = commit("");
    let (_daemon, _) = fixture.serve(&["--poll", "400ms", "--drift", "heal"]);
    fixture.wait_for_commit(&first);
    let second = commit("'theirs'");
    wait("the note", || {
        fixture.session().json("/treekeeper/state")["seen"] == second
    });
    fixture.session().create("/m/theirs", b"only copy");
    fixture.session().create("/m/stray", b"");
    wait("the heal", || !fixture.session().exists("/m/stray"));
    assert_eq!(fixture.session().text("/m/theirs"), "only copy");
    assert_eq!(fixture.session().json("/hosts")["version"], first);
}

#[test]
fn undefined_znode_becomes_drift_when_its_last_ephemeral_child_is_deleted() {
    let fixture = Fixture::builder().clusters(&["a"]).build();
    let session = &fixture.clusters["a"].session;
    fixture.configure_clusters("");
    fixture.push(1);
    fixture.run("sync").expect(0);
    session.create("/app/members", b"");
    session.create_ephemeral("/app/members/one", b"");
    let (_daemon, address) = fixture.serve_on_webhooks(&[]);
    fixture.wait_until_idle();
    assert_eq!(state(&address)["state"], "ok");

    session.delete("/app/members/one");

    wait("the drift", || state(&address)["state"] == "drifted");
}
