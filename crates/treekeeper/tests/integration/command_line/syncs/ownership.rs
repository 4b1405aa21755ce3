//! Whose tree it is: two configurations of one repository, and own znodes that others have changed.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::repository::Repository;
use crate::support::treekeeper::Treekeeper;

const PRODUCTION: &str = "/app\n  db = 'production'\n  /keep\n";
const STAGING: &str = "/app\n  db = 'staging'\n";

#[test]
fn syncing_a_different_path_requires_adopt() {
    let fixture = Fixture::new();
    fixture.commit(
        "first",
        &[("production/a.zk", PRODUCTION), ("staging/a.zk", STAGING)],
    );
    fixture.said(&["sync", "--path", "production"]);
    assert_snapshot!(fixture.refusal(&["sync", "--path", "staging"], 3), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    refused[TK1014]: earlier syncs of this tree read the files in production, but this sync would read the files in staging
    hint: use the repository and the settings of the earlier syncs
    hint: or deploy <first short> with `--adopt`, which takes over the cluster
    ");
    fixture.refusal(&["sync", "--path", "staging", "--force", "--repair"], 3);
    fixture.refusal(&["sync", "--path", "production", "--overlay", "replace"], 3);
    assert_snapshot!(fixture.said(&["sync", "--path", "./production/"]), @"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    Already at <first short> (branch main). The live tree was not compared; `treekeeper diff --path ./production/` checks for drift.
    ");
    // What was deployed is compared, not what the commit would mean here.
    assert_snapshot!(fixture.printed(&["diff", "--exit-code", "--path", "staging"]), @"Nothing to change: 2 znodes are in sync.");
    assert_snapshot!(fixture.said(&["sync", "--path", "staging", "--adopt"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: <first>
    INFO Importing a.zk
    warning: on_drift = "keep" does not apply, because this commit cannot be compared with the deployed commit <first short>: any drift is overwritten
    Saved 2 znodes in backup 2; `treekeeper restore 2 --path staging` restores the data.
    ~ /app
    - /app/keep
    Synced to <first short>: 0 created, 1 changed, 1 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.session().text("/app"), r#"{"db":"staging"}"#);
    fixture.refusal(&["sync", "--path", "production"], 3);
}

/// An agent or an operator may set `/hosts` to a commit that no sync has deployed.
#[test]
fn sync_deploys_a_version_that_was_set_manually() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let next = fixture.commit("next", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["stop"]).expect(0);
    assert_snapshot!(fixture.said(&["resume", &next]), @"
    The stop is lifted, but hosts wait for the next sync: the live tree is at <first short>, not at <next short>.
    hint: `treekeeper sync --revision <next>` deploys that commit; to let hosts deploy it with the current tree, use `treekeeper resume <next> --force`
    ");
    assert_eq!(fixture.session().json("/hosts")["version"], false);
    fixture.treekeeper.run(&["resume", &next, "--force"]).expect(0);
    assert_eq!(fixture.session().json("/hosts")["version"], next);
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(2);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <next>
    INFO ZK Version: <next>
    INFO Importing a.zk
    ~ /a
    warning: the cluster version was changed manually after the last sync
    Synced to <next short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.session().text("/a"), r#"{"n":2}"#);
    assert_snapshot!(fixture.said(&["sync"]), @"
    INFO VCS Version: <next>
    INFO ZK Version: <next>
    Already at <next short> (branch main). The live tree was not compared; `treekeeper diff` checks for drift.
    ");
}

/// Whoever removes the state does not lift the protections.
#[test]
fn deleted_state_is_recreated_with_its_protections() {
    let fixture = Fixture::new();
    let protecting = "[delete]\nprotect = ['/a/keep/**']\n";
    fixture.commit(
        "first",
        &[("a.zk", "/a\n  /keep\n"), ("treekeeper.toml", protecting)],
    );
    fixture.treekeeper.run(&["sync"]).expect(0);
    let state = fixture.session().json("/treekeeper/state");
    fixture.session().delete("/treekeeper/state");
    let status = fixture.printed(&["status"]);
    assert!(status.contains("/treekeeper/state is missing"), "{status}");
    fixture.treekeeper.run(&["sync"]).expect(0);
    let again = fixture.session().json("/treekeeper/state");
    for key in ["commit", "repository", "protected", "meaning", "lock"] {
        assert_eq!(again[key], state[key], "{key}");
    }
    fixture.commit("second", &[("a.zk", "/a\n"), ("treekeeper.toml", "")]);
    fixture.refusal(&["sync"], 3);
}

/// Hosts choose where the link of their version leads.
#[test]
fn host_version_link_does_not_reveal_a_secret() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  password = 'canary'\n")]);
    fixture
        .session()
        .create("/hosts/web-1", br#"{"version =>":"/a password"}"#);
    fixture
        .session()
        .create("/hosts/web-2", br#"{"version =>":"/hosts version"}"#);
    let status = fixture.printed(&["status"]);
    let hosts: Vec<_> = status.lines().filter(|line| line.starts_with("host")).collect();
    assert_snapshot!(hosts.join("\n"), @"
    host      web-1  •••  behind
    host      web-2  <first short>
    ");
    fixture.commit("next", &[("a.zk", "/a\n")]);
    for arguments in [&["sync"][..], &["plan", "--json"], &["status", "--json"]] {
        let said = fixture.both(&fixture.treekeeper.run(arguments));
        let plan_shows_it_hashed = !said.contains("canary");
        assert!(plan_shows_it_hashed, "{said}");
    }
}

/// A repository has as many root commits as unrelated histories were merged into it.
#[test]
fn merging_an_unrelated_history_keeps_the_repository_identity() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let git = |arguments: &[&str]| fixture.repository.git(arguments).trim().to_owned();
    let (deployed, tree) = (git(&["rev-parse", "HEAD"]), git(&["rev-parse", "HEAD^{tree}"]));
    // The root with the smallest id stands for the repository.
    let roots = (0..400).map(|number| git(&["commit-tree", &tree, "-m", &format!("root {number}")]));
    let root = roots
        .into_iter()
        .find(|root| *root < deployed)
        .expect("one of 400 is smaller");
    let merge = git(&["commit-tree", &tree, "-p", &deployed, "-p", &root, "-m", "merge"]);
    git(&["update-ref", "HEAD", &merge]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.treekeeper.run(&["rollback", "1"]).expect(0);
}

/// Restoring ZooKeeper from a backup brings back a state that was true once.
#[test]
fn rewound_cluster_state_is_reported_until_a_sync_names_its_commit() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let backup = fixture.session().get("/treekeeper/state");
    for number in 2..4 {
        fixture.commit("next", &[("a.zk", &format!("/a\n  n = {number}\n"))]);
        fixture.treekeeper.run(&["sync"]).expect(0);
    }
    fixture.treekeeper.run(&["plan"]).expect(0);
    fixture.session().set("/treekeeper/state", &backup);
    let warnings = |arguments: &[&str]| {
        let said = fixture.treekeeper.run(arguments).expect(0).stderr;
        said.lines().filter(|line| line.contains("rewound")).count()
    };
    assert_eq!(warnings(&["status"]), 1);
    assert!(fixture.said(&["plan"]).contains("TK1037"));
    fixture.refusal(&["sync"], 3);
    assert_eq!(warnings(&["sync", "--revision", "main"]), 1, "which repairs it");
    assert_eq!(warnings(&["sync"]), 0);
}

#[test]
fn sync_that_another_process_has_seen_first_suspects_no_restore() {
    let fixture = Fixture::builder()
        .files(&[("a.zk", "/a\n  n = 1\n")])
        .proxy()
        .synced()
        .build();
    fixture.commit("next", &[("a.zk", "/a\n  n = 2\n")]);
    let mirror = fixture.repository.place("mirror");
    let mirror = mirror.to_str().unwrap();
    // As a daemon on the same mirror would, after it has seen the sync's own write.
    let record = serde_json::json!({ fixture.proxy().connect(fixture.connect()): 2 }).to_string();

    let synced = fixture.sync_with(&["--tree-directory", mirror], 1, || {
        std::fs::write(format!("{mirror}.seen"), record).unwrap();
    });

    assert!(!synced.expect(0).stderr.contains("rewound"));
}

/// A connection string may end in a chroot: that cluster's own znodes are ordinary ones to whoever manages the znode
/// above.
#[test]
fn nested_cluster_below_a_managed_root_is_protected() {
    let fixture = Fixture::synced(&[("a.zk", "/teams\n  n = 1\n  /web\n")]);
    fixture.overwrite_drift();
    let repository = Repository::new();
    repository.commit(&[("w.zk", "/pool\n  size = 1\n")]);
    let theirs = Treekeeper::new(&format!("{}/teams/web", fixture.connect()), repository.path())
        .with_environment("TREEKEEPER_ACTOR", "ann@ci-2");
    theirs.run(&["sync"]).expect(0);
    fixture.commit("second", &[("a.zk", "/teams\n  n = 2\n  /web\n")]);
    assert_snapshot!(fixture.refusal(&["sync", "--allow-delete", "100"], 3), @r#"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1017]: the plan changes the version or the state of another cluster, which is rooted at /teams/web and was last synced by ann@ci-2
    hint: exclude the other cluster with `protect = ["/teams/web/**"]` in [delete] of the repository file; if that cluster no longer exists, delete /teams/web/treekeeper/state and /teams/web/hosts manually
    "#);
    fixture.commit(
        "third",
        &[
            ("a.zk", "/teams\n  n = 3\n  /web\n"),
            ("treekeeper.toml", "[delete]\nprotect = ['/teams/web/**']\n"),
        ],
    );
    fixture.said(&["sync"]);
    theirs.run(&["status", "--exit-code"]).expect(0);
    for own in ["/teams/web/hosts", "/teams/web/treekeeper/state"] {
        let refusal = fixture.refusal(&["set", own, "version='x'"], 3);
        assert!(refusal.contains("[TK1017]"), "{own}: {refusal}");
    }
}

/// Whatever of treekeeper's own znodes was removed, the next sync writes it again, also at an equal version.
#[test]
fn sync_recreates_missing_treekeeper_znodes() {
    let fixture = Fixture::new();
    let first = fixture.commit("first", &[("a.zk", "/a\n  n = 1\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let all = ["/treekeeper/state", "/treekeeper/roots", "/treekeeper/history"];
    for gone in [
        &all[..1],
        &all[1..2],
        &all[2..],
        &all[..2],
        &all[1..],
        &["/treekeeper"],
    ] {
        for path in gone {
            fixture.session().delete_tree(path);
        }
        let status = fixture.printed(&["status"]);
        assert!(
            status.contains("is missing; the next sync recreates it"),
            "{gone:?}: {status}"
        );
        let found = fixture.treekeeper.run(&["doctor"]).stdout;
        assert!(found.contains("is missing"), "{gone:?}: {found}");
        fixture.treekeeper.run(&["stop"]).expect(0);
        // The history says what to go back to, as long as it is there.
        let resumed = fixture.treekeeper.run(&["resume"]);
        if resumed.status != 0 {
            assert!(gone != &all[..1], "{}", resumed.stderr);
            fixture.treekeeper.run(&["resume", &first]).expect(0);
        }
        fixture.treekeeper.run(&["sync"]).expect(0);
        for path in all {
            assert!(fixture.session().exists(path), "{gone:?}: {path}");
        }
        assert!(!fixture.printed(&["status"]).contains("missing"), "{gone:?}");
        let next = fixture.said(&["sync"]);
        assert!(
            next.contains("The live tree was not compared"),
            "{gone:?}: {next}"
        );
    }
}

#[test]
fn sync_fails_when_the_hosts_znode_is_too_large() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let version = fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    let data = |bytes: usize| {
        format!(
            "{{\"version\":\"{version}\",\"notes\":\"{}\"}}",
            "x".repeat(bytes)
        )
    };
    fixture.session().set("/hosts", data(70_000).as_bytes());
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1136]: /hosts is 70065 bytes; the limit is 65536
    hint: every batch rewrites this znode: move unrelated data to another znode
    ");
    fixture.session().set("/hosts", data(60_000).as_bytes());
    fixture.said(&["sync"]);
}

/// Each link by itself would cost a read, and a thousand hosts nearly a minute.
#[test]
fn hosts_linking_to_the_same_version_share_one_read() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    for number in 0..40 {
        let host = format!("/hosts/web-{number}");
        fixture
            .session()
            .create(&host, br#"{"version =>":"/hosts version"}"#);
    }
    let status = fixture.treekeeper.run(&["status", "-vv"]).expect(0);
    let reads = status.stderr.matches("zookeeper: reading ").count();
    assert!((1..30).contains(&reads), "{}", status.stderr);
}

#[test]
fn plan_with_a_new_root_names_the_missing_ignored_znodes() {
    let fixture = Fixture::new();
    fixture.session().create("/present.json", b"{}");
    let settings = "[ownership]\nignore = ['/security.json', '/present.json', '/app/key', '/logs/*']\n";
    let commit = |tree| fixture.push_files(&[("treekeeper.toml", settings), ("a.zk", tree)]);

    commit("/app\n");
    let first = fixture.run("sync").expect(0).stderr;
    assert!(
        first.contains("warning: /app/key, /security.json do not exist"),
        "{first}"
    );

    commit("/app\n  n = 1\n");
    assert!(!fixture.run("sync").expect(0).stderr.contains("exist"));

    commit("/app\n  n = 1\n/shop\n");
    let later = fixture.run("plan").expect(0).stderr;
    assert!(
        later.contains("warning: /security.json does not exist"),
        "{later}"
    );
}

#[test]
fn rename_names_the_ignored_znodes_that_stay_under_the_old_root() {
    let ignoring = |root: &str| format!("[ownership]\nignore = ['{root}/*/password']\n");
    for ignored_root in ["/crm", "/sales"] {
        let fixture = Fixture::synced(&[("treekeeper.toml", &ignoring("/crm")), ("a.zk", "/crm\n  /db\n")]);
        fixture.session().create("/crm/db/password", b"example");
        fixture.push_files(&[
            ("treekeeper.toml", &ignoring(ignored_root)),
            ("a.zk", "/sales\n  /db\n"),
        ]);

        let warning = "/crm/db/password is not in git, and stays under the old root";
        for (command, is_named) in [("plan", true), ("sync", true), ("plan", false)] {
            let said = fixture.run(command).expect(0).stderr;
            assert_eq!(said.contains(warning), is_named, "{command}: {said}");
        }
    }
}
