//! Backups of what git cannot give back, and `restore`.

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::command_line::program::json::check;
use crate::support::fixture::Fixture;
use crate::support::other_client::{OtherClient, wait, with_digest};

const FILES: [(&str, &str); 1] = [("a.zk", "/app\n  n = 1\n  /kept\n")];
const BYTES: &[u8] = b"\xff\0 no text";

/// Returns a cluster where sync 2 has overwritten `/app` and deleted `/app/theirs` with its child.
fn overwritten() -> Fixture {
    let fixture = Fixture::synced(&FILES);
    fixture.overwrite_drift();
    fixture.session().set("/app", b"{ \"n\": 7 }");
    fixture.session().create("/app/theirs", b"");
    fixture.session().create("/app/theirs/blob", BYTES);
    fixture.commit("second", &[FILES[0], ("README.md", "")]);
    let said = fixture.said(&["sync", "--quiet"]);
    assert_eq!(
        said,
        "Saved 3 znodes in backup 2; `treekeeper restore 2` restores the data.\n"
    );
    fixture
}

fn kinds(fixture: &Fixture) -> Vec<String> {
    let history = fixture.treekeeper.stdout(&["history", "--json"]);
    check("history", &history, "history");
    let history: Value = serde_json::from_str(&history).unwrap();
    let entries = history["deployments"].as_array().unwrap().iter().rev();
    entries
        .map(|it| {
            format!(
                "{} {} {}",
                it["number"],
                it["kind"].as_str().unwrap(),
                it["saved"]
            )
        })
        .collect()
}

#[test]
fn restore_writes_the_exact_bytes_and_can_be_undone() {
    let fixture = overwritten();
    let shown = fixture.printed(&["history", "show", "2"]);
    assert_snapshot!(&shown[shown.find("The backup contains").unwrap()..], @"
    The backup contains 3 znodes (restore with `treekeeper restore 2`):
      ~ /app (10 bytes)
      - /app/theirs (0 bytes)
      - /app/theirs/blob (10 bytes)
    ");
    check(
        "history-show",
        &fixture.treekeeper.stdout(&["history", "show", "2", "--json"]),
        "show",
    );
    let before = fixture.freeze();
    assert!(
        fixture
            .printed(&["restore", "2", "--dry-run"])
            .contains("+ /app/theirs/blob")
    );
    assert_eq!(fixture.freeze(), before);
    fixture.said(&["restore", "2", "/app/theirs/blob"]);
    assert_eq!(fixture.session().get("/app/theirs/blob"), BYTES);
    assert_eq!(fixture.session().json("/app")["n"], 1);
    assert_snapshot!(fixture.said(&["restore", "2"]), @"
    Saved 1 znode in backup 4; `treekeeper restore 4` restores the data.
    note: /app is managed: a later sync can revert any difference from <second short> as drift, unless [ownership] allows the difference
    Done: 0 created, 1 changed, 0 deleted in 1 transaction.
    Self-healing of the restored znodes is paused until TIME.
    ");
    assert_eq!(fixture.session().text("/app"), "{ \"n\": 7 }");
    assert!(fixture.printed(&["status"]).contains("restored from backup 2"));
    fixture.said(&["restore", "4"]);
    assert_eq!(fixture.session().json("/app")["n"], 1);
    assert_eq!(
        kinds(&fixture),
        [
            "1 sync 0",
            "2 sync 3",
            "3 restore 0",
            "4 restore 1",
            "5 restore 1"
        ]
    );
    // Edits are no steps of a rollback.
    assert!(
        fixture
            .said(&["rollback", "1"])
            .contains("pinned at <first short>")
    );
}

#[test]
fn restore_reports_missing_or_corrupt_backups() {
    let fixture = overwritten();
    assert_snapshot!(fixture.refusal(&["restore", "1"], 1), @"
    error[TK1120]: backup 1 does not exist: the operation saved no znodes, or newer backups replaced this backup
    hint: `treekeeper history` shows which operations saved znodes
    ");
    assert_snapshot!(fixture.refusal(&["restore", "2", "/app/kept"], 1), @"
    error[TK1106]: backup 2 has no znode at or below /app/kept
    hint: `treekeeper history show 2` lists the znodes in the backup
    ");
    fixture.said(&["stop"]);
    fixture.treekeeper.run(&["restore", "2"]).expect(5);
    assert!(!fixture.printed(&["status"]).contains("restored from"));
    let part = &fixture.session().children("/treekeeper/backups")[0];
    let part = format!("/treekeeper/backups/{part}");
    fixture.session().set(&part, &fixture.session().get(&part));
    assert_snapshot!(fixture.refusal(&["restore", "2"], 1), @"error[TK1120]: part of backup 2 is missing, or was modified after it was written");
}

#[test]
fn edits_are_backed_up_without_git_and_before_any_sync() {
    let fixture = Fixture::new();
    fixture.session().create("/theirs", b"{\"n\":1}");
    assert!(fixture.said(&["set", "/theirs", "n=2"]).contains("backup 1"));
    fixture.treekeeper.file("more.zk", "/theirs\n  n = 3\n");
    assert!(fixture.said(&["import", "more.zk"]).contains("backup 2"));
    assert!(
        fixture
            .printed(&["history", "show", "1"])
            .contains("~ /theirs (7 bytes)")
    );
    fixture.said(&["restore", "1"]);
    assert_eq!(fixture.session().text("/theirs"), "{\"n\":1}");
    fixture.commit("first", &FILES);
    fixture.said(&["sync"]);
    assert_eq!(
        kinds(&fixture),
        ["1 edit 1", "2 edit 1", "3 restore 1", "4 sync 0"]
    );
}

#[test]
fn large_backups_are_split_and_the_oldest_are_evicted() {
    let fixture = Fixture::synced(&FILES);
    fixture.configure("[backup]\nbytes_max = 4000000\n");
    let large = |seed: usize| -> Vec<u8> { (0..900_000).map(|it| (it * seed % 251) as u8).collect() };
    for round in 1..=2 {
        (0..3).for_each(|it| {
            fixture
                .session()
                .create(&format!("/app/large-{it}"), &large(round + it))
        });
        fixture.said(&["sync", "--repair"]);
    }
    assert!(
        fixture
            .printed(&["history", "show", "2"])
            .contains("no longer stored")
    );
    fixture.refusal(&["restore", "2"], 1);
    fixture.said(&["restore", "3"]);
    assert!((0..3).all(|it| fixture.session().get(&format!("/app/large-{it}")) == large(2 + it)));
    assert_eq!(
        kinds(&fixture),
        ["1 sync 0", "2 repair 3", "3 repair 3", "4 restore 0"]
    );
}

#[test]
fn sync_overwrites_without_a_backup_only_if_that_is_declined_or_disabled() {
    let fixture = overwritten();
    let repaired = |arguments: &[&str]| {
        fixture.session().create("/app/theirs", &[7; 2_000]);
        let said = fixture.said(&[&["sync", "--repair", "--quiet"], arguments].concat());
        assert!(!fixture.session().exists("/app/theirs"));
        said
    };
    assert_snapshot!(repaired(&["--no-backup"]), @"warning: no backup of 1 overwritten znode: the backup was declined");
    fixture.configure("[backup]\nbytes_max = 0\n");
    assert_snapshot!(repaired(&[]), @"warning: no backup of 1 overwritten znode: backups are disabled ([backup] bytes_max = 0)");
}

/// The two ways in which a backup fails.
const OBSTACLES: [fn(&Fixture); 2] = [
    |fixture| fixture.configure("on_drift = 'overwrite'\n[backup]\nbytes_max = 1000\n"),
    |fixture| {
        let read_only = [Acl::anyone(Permissions::READ)];
        let client = fixture.session().client();
        wait(client.set_acl("/treekeeper/backups", &read_only, -1)).unwrap();
    },
];

#[test]
fn every_command_is_refused_if_its_backup_fails_and_takes_no_backup() {
    let theirs = format!(r#"{{"blob": "{}"}}"#, "x".repeat(2_000));
    for obstruct in OBSTACLES {
        let fixture = overwritten();
        obstruct(&fixture);
        fixture.treekeeper.file("app.zk", "/app\n  n = 5\n");
        for command in [
            "sync --repair",
            "apply plan.json",
            "import app.zk",
            "set /app n=3",
            "set /app --raw app.zk",
            "ln /app/kept /app/link",
            "restore 2 /app",
        ] {
            fixture.write("/app", &theirs);
            fixture.run("plan --out plan.json");
            let refused = fixture.run(command).expect(3).stderr;
            assert!(
                refused.contains("refused[TK1020]") && refused.contains("--no-backup"),
                "{command}: {refused}"
            );
            assert_eq!(fixture.session().text("/app"), theirs, "{command}");

            fixture.run(&format!("{command} --no-backup")).expect(0);
            assert_ne!(fixture.session().text("/app"), theirs, "{command}");
        }

        // Previews say so too.
        fixture.write("/app", &theirs);
        fixture.run("sync --repair --dry-run").expect(3);
        fixture.run("sync --repair --dry-run --no-backup").expect(0);
        fixture.run("restore 2 --dry-run --no-backup").expect(0);
    }
}

#[test]
fn rollback_without_a_backup_undoes_only_its_commits_and_names_what_is_lost() {
    let mut warnings = Vec::new();
    for obstruct in OBSTACLES {
        let fixture = overwritten();
        fixture.commit("third", &[("a.zk", "/app\n  n = 2\n  /kept\n  /added\n")]);
        fixture.said(&["sync"]);
        obstruct(&fixture);
        let theirs = "x".repeat(2_000);
        fixture.write("/app", &theirs);
        fixture.write("/app/kept", &theirs);
        fixture.session().create("/app/theirs", theirs.as_bytes());

        let said = fixture.said(&["rollback", "1"]);
        assert_eq!(fixture.session().text("/app"), r#"{"n":1}"#);
        assert!(!fixture.session().exists("/app/added"));
        assert_eq!(fixture.session().text("/app/kept"), theirs);
        assert_eq!(fixture.session().text("/app/theirs"), theirs);
        warnings.extend(
            said.lines()
                .filter(|line| line.starts_with("warning"))
                .map(str::to_owned),
        );
    }
    assert_snapshot!(warnings.join("\n"), @"
    warning: the rollback does not change /app/kept, /app/theirs, because it cannot make a backup
    warning: no backup of 1 overwritten znode (/app): the backup exceeds the limit of 1000 bytes ([backup] bytes_max)
    warning: the rollback does not change /app/kept, /app/theirs, because it cannot make a backup
    warning: no backup of 1 overwritten znode (/app): the backup cannot be written to /treekeeper/backups: permission denied by the ACL
    ");
}

#[test]
fn rollback_ends_if_only_the_acls_make_its_backup_too_large() {
    let fixture = Fixture::synced(&FILES);
    fixture.commit("second", &[("a.zk", "/app\n  n = 2\n  /kept\n")]);
    fixture.said(&["sync"]);
    fixture.configure("on_drift = 'overwrite'\nbackup.bytes_max = 1000\n");
    fixture.write("/app/kept", "theirs");
    let readers = (0..100).map(|user| Acl::new(Permissions::READ, "digest", &format!("user{user}:hash")));
    let acl = Vec::from_iter(readers.chain([Acl::anyone(Permissions::ALL)]));
    wait(fixture.session().client().set_acl("/app/kept", &acl, -1)).unwrap();

    let said = fixture.said(&["rollback", "1"]);
    assert!(said.contains("the rollback does not change /app/kept"), "{said}");
    assert_eq!(fixture.session().text("/app"), r#"{"n":1}"#);
    assert_eq!(fixture.session().text("/app/kept"), "theirs");
}

#[test]
fn automatic_rollback_of_the_daemon_is_not_refused_for_its_backup() {
    let fixture = Fixture::synced(&FILES);
    let broken = fixture.treekeeper.home().join("broken");
    fixture.configure(&format!(
        "backup.bytes_max = 1000\n[health]\nperiod = '60s'\nevery = '200ms'\non_failure = 'rollback'\n\
         run = ['test', '!', '-e', {broken:?}]\n"
    ));
    let good = fixture.version();
    let (_daemon, _) = fixture.serve(&["--poll", "400ms"]);
    let bad = fixture.commit("bad", &[("a.zk", "/app\n  n = 2\n  /kept\n")]);
    fixture.wait_for_commit(&bad);

    fixture.write("/app", &"x".repeat(2_000));
    std::fs::write(broken, "").unwrap();
    fixture.wait_for_commit(good.as_str().unwrap());
    assert_eq!(fixture.session().text("/app"), r#"{"n":1}"#);
}

#[test]
fn anonymous_restore_gives_admin_to_nobody_who_lacked_it() {
    let fixture = Fixture::synced(&FILES);
    let client = fixture.session().client();
    let without_admin = Acl::anyone(Permissions(Permissions::ALL.0 & !Permissions::ADMIN.0));
    let masked = [
        without_admin.clone(),
        Acl::new(Permissions::ALL, "digest", "solr:hash"),
    ];
    wait(client.create("/app/masked", b"x", &masked, CreateMode::Persistent)).unwrap();
    wait(client.create(
        "/app/plain",
        b"x",
        std::slice::from_ref(&without_admin),
        CreateMode::Persistent,
    ))
    .unwrap();
    fixture.said(&["sync", "--repair"]);

    // One of them exists again, with an open ACL.
    fixture.session().create("/app/plain", b"y");
    fixture.said(&["restore", "2"]);
    for path in ["/app/masked", "/app/plain"] {
        assert_eq!(fixture.session().text(path), "x");
        assert!(wait(client.set_acl(path, &masked, -1)).is_err(), "{path}");
    }
}

/// Returns a synced fixture whose further commands authenticate as `ada`.
fn synced_and_logged_in() -> Fixture {
    let fixture = Fixture::synced(&FILES);
    let secret = fixture
        .treekeeper
        .file("digest", "ada:secret")
        .display()
        .to_string();
    fixture.configure(&format!("[auth]\ndigest = {{ file = {secret:?} }}\n"));
    fixture
}

#[test]
fn backup_preserves_the_acl_of_the_original_znode() {
    let fixture = synced_and_logged_in();
    let ada = OtherClient::with(with_digest(fixture.connect(), "ada:secret"));
    wait(ada.client().create(
        "/app/private",
        b"hunter2",
        &Acl::creator(),
        CreateMode::Persistent,
    ))
    .unwrap();
    let acl = || wait(ada.client().get_acl("/app/private")).unwrap().0;
    let original = acl();
    fixture.said(&["sync", "--repair"]);
    let parts = fixture.session().children("/treekeeper/backups");
    assert_eq!(parts.len(), 2);
    for part in parts {
        let read = wait(
            fixture
                .session()
                .client()
                .get_data(&format!("/treekeeper/backups/{part}")),
        );
        assert!(!String::from_utf8_lossy(&read.unwrap_or_default().0).contains("hunter2"));
    }
    assert!(
        !fixture
            .printed(&["tree", "--mask", "/treekeeper"])
            .contains("hunter2")
    );
    fixture.said(&["restore", "2"]);
    assert_eq!(
        (acl(), ada.text("/app/private")),
        (original.clone(), "hunter2".to_owned())
    );
    // A znode that was created again for everybody gets its ACL back with its data.
    ada.delete("/app/private");
    fixture.session().create("/app/private", b"public");
    fixture.said(&["restore", "2"]);
    assert_eq!(acl(), original);
}

#[test]
fn partial_restore_recreates_missing_parents_and_keeps_the_backup() {
    let fixture = Fixture::synced(&FILES);
    fixture.configure("[backup]\nbytes_max = 5000\n");
    let own = [Acl::anyone(
        Permissions::READ | Permissions::CREATE | Permissions::DELETE,
    )];
    wait(
        fixture
            .session()
            .client()
            .create("/app/p", b"parent", &own, CreateMode::Persistent),
    )
    .unwrap();
    fixture.session().create("/app/p/a", &[1; 1_500]);
    fixture.session().create("/app/p/b", &[2; 1_500]);
    fixture.said(&["sync", "--repair"]);
    fixture.said(&["restore", "2", "/app/p/a"]);
    assert_eq!(fixture.session().text("/app/p"), "parent");
    assert_eq!(wait(fixture.session().client().get_acl("/app/p")).unwrap().0, own);
    fixture.session().set("/app/p/a", &[3; 2_500]);
    assert!(
        fixture
            .said(&["restore", "2", "/app/p/a"])
            .contains("would evict backup 2")
    );
    fixture.said(&["restore", "2", "/app/p/b"]);
    assert_eq!(fixture.session().get("/app/p/b"), [2; 1_500]);
}

#[test]
fn restore_warns_when_an_acl_cannot_be_restored() {
    let fixture = synced_and_logged_in();
    let acl = [
        Acl::anyone(Permissions::READ),
        Acl::new(Permissions::ALL, "digest", "solr:hash"),
    ];
    wait(
        fixture
            .session()
            .client()
            .create("/app/theirs", b"x", &acl, CreateMode::Persistent),
    )
    .unwrap();
    fixture.said(&["sync", "--repair"]);
    let said = fixture.said(&["restore", "2"]);
    let restored = wait(
        OtherClient::with(with_digest(fixture.connect(), "ada:secret"))
            .client()
            .get_acl("/app/theirs"),
    );
    // Not every server hides hashes.
    assert_eq!(
        said.contains("cannot be restored"),
        restored.unwrap().0 != acl,
        "{said}"
    );
}

#[test]
fn a_backup_near_the_size_limit_is_either_stored_or_refused() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n")]);
    fixture.configure("backup.bytes_max = 400");
    let mut results = Vec::new();

    for bytes in (100..400).step_by(15) {
        let stored = || {
            fixture
                .session()
                .try_get("/treekeeper/backups")
                .map(|(_, stat)| stat.cversion)
        };
        let before = stored();
        fixture.session().set("/app", &vec![b'x'; bytes]);
        let said = fixture.run("sync --repair").stderr;

        assert_eq!(
            said.contains("refused[TK1020]"),
            stored() == before,
            "{bytes}: {said}"
        );
        results.push(stored() == before);
    }
    assert!(results.contains(&true) && results.contains(&false));
}

#[test]
fn machine_with_a_lower_limit_evicts_nothing_from_a_larger_store() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n  n = 1\n")]);
    fixture.session().create("/app/model", &[b'x'; 20_000]);
    fixture.run("sync --repair").expect(0);

    fixture.configure("[backup]\nbytes_max = 5000\n");
    fixture.run("set /app n=2").expect(0);
    fixture.configure("");
    fixture.run("restore 2").expect(0);
    assert_eq!(fixture.session().text("/app/model").len(), 20_000);
}
