//! A cluster records its safeguards, and they hold on every machine.

use insta::assert_snapshot;
use treekeeper_testkit::repository::text_of;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

const RECORD: &str = "/treekeeper/safeguards";
const VETO: &str = "[[before_sync]]\nrun = ['true', 'first-word']\n";

/// Returns a cluster that a machine with this configuration has synced.
fn guarded(configuration: &str) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.treekeeper = fixture
        .treekeeper
        .with_environment("TREEKEEPER_ACTOR", "ci@runner");
    fixture.configure(configuration);
    fixture.push(1);
    fixture.run("sync").expect(0);
    fixture
}

fn recorded(fixture: &Fixture) -> String {
    fixture.session().json(RECORD)["safeguards"].to_string()
}

#[test]
fn sync_and_apply_are_refused_without_any_recorded_safeguard() {
    for (configuration, name) in [
        (
            "[health]\nrun = ['true']\nevery = '100ms'\nperiod = '100ms'",
            "[health]",
        ),
        ("hosts.gate = 'seen'", "gate in [hosts]"),
        ("acl.mode = 'enforce'", "[acl]"),
        ("auth.acl = ['world:anyone:cdrwa']", "auth.acl"),
        ("on_drift = 'refuse'", "on_drift"),
        ("delete.protect = ['/app/**']", "/app/** in delete.protect"),
        ("ownership.ignore = ['/app/run']", "/app/run in ownership.ignore"),
        (
            "ownership.create_only = ['/app/seed']",
            "/app/seed in ownership.create_only",
        ),
        (VETO, "[[before_sync]] for /**"),
        (
            "[[after_sync]]\npaths = ['/app']\nrun = ['true']",
            "[[after_sync]] for /app",
        ),
    ] {
        let fixture = guarded(configuration);
        let deployed = fixture.version();
        let next = fixture.push(2);
        fixture.run("plan --out plan.json").expect(0);
        let plan = fixture.treekeeper.home().join("plan.json");

        let laptop = fixture.other_machine();
        for command in [
            &["sync"][..],
            &["sync", "--force"],
            &["sync", "--adopt"],
            &["apply", plan.to_str().unwrap()],
        ] {
            let said = laptop.run(command).expect(3).stderr;
            assert!(
                said.contains("TK1039") && said.contains("ci@runner") && said.contains(name),
                "{said}"
            );
        }
        assert_eq!(fixture.version(), deployed);

        laptop.configure(configuration);
        laptop.run(&["sync"]).expect(0);
        assert_eq!(fixture.version(), next);
    }
}

#[test]
fn check_is_skipped_once_or_the_safeguard_is_dropped() {
    let fixture = guarded(VETO);
    assert_snapshot!(recorded(&fixture), @r#"[{"by":"ci@runner","name":"before-sync","paths":["/**"]}]"#);
    let laptop = fixture.other_machine();
    fixture.commit_value("second");
    assert_snapshot!(fixture.words(&laptop.run(&["sync", "--quiet"]).expect(3).stderr), @"
    refused[TK1039]: this configuration lacks safeguards that ci@runner recorded for the cluster: [[before_sync]] for /**
    hint: sync on a machine that has these settings
    hint: to drop these safeguards for good, sync with `--outside-stages --adopt`
    hint: or deploy <second short>, which skips these safeguards once: `treekeeper sync --revision <second short> --outside-stages`
    ");

    laptop.run(&["sync", "--outside-stages"]).expect(0);
    fixture.push(3);
    laptop.run(&["sync"]).expect(3);

    let said = laptop
        .run(&["sync", "--outside-stages", "--adopt"])
        .expect(0)
        .stderr;
    assert!(
        said.contains("no longer need these safeguards: [[before_sync]]"),
        "{said}"
    );
    fixture.push(4);
    laptop.run(&["sync"]).expect(0);
}

#[test]
fn sync_with_a_further_safeguard_adds_it_without_a_new_commit() {
    let fixture = guarded("");
    let laptop = fixture.other_machine();
    laptop.configure(VETO);

    let said = laptop.run(&["sync", "--quiet"]).expect(0).stderr;
    assert!(
        said.contains("now needs these safeguards: [[before_sync]]"),
        "{said}"
    );
    fixture.push(2);
    assert!(fixture.run("sync").expect(3).stderr.contains("bob@laptop"));
}

#[test]
fn only_a_daemon_that_is_not_retired_adds_to_the_record() {
    let mut fixture = guarded("");
    fixture.configure("on_drift = 'refuse'");
    fixture.start_daemon(&["--sync", "manual"]);
    wait("the record", || recorded(&fixture).contains("on-drift"));
    fixture.stop_daemon();

    let laptop = fixture.other_machine();
    laptop.configure(VETO);
    fixture.push(2);
    assert!(laptop.run(&["sync"]).expect(3).stderr.contains("--server"));
    let said = laptop
        .run(&["sync", "--outside-stages", "--adopt"])
        .expect(0)
        .stderr;
    assert!(
        said.contains("no longer need these safeguards: on_drift"),
        "{said}"
    );
    assert_eq!(recorded(&fixture), "[]");

    fixture.run("serve --retire").expect(0);
    laptop.run(&["sync", "--outside-stages", "--adopt"]).expect(0);
    assert_snapshot!(recorded(&fixture), @r#"[{"by":"bob@laptop","name":"before-sync","paths":["/**"]}]"#);
}

#[test]
fn daemon_without_a_safeguard_neither_deploys_nor_heals_until_it_is_dropped() {
    let mut fixture = guarded("ownership.ignore = ['/app/run']");
    let deployed = fixture.version();
    fixture.session().create("/app/run", b"42");
    fixture.configure("");
    let token = fixture.token("ada --role admin");
    fixture.treekeeper.file("token", token);
    fixture.start_daemon(&["--tokens", "tokens", "--drift", "heal", "--poll", "400ms"]);
    let server = format!("--server http://{} --token-file token", fixture.address());
    let status = || fixture.run(&format!("status {server}")).stdout;

    wait("the refused heal", || {
        fixture
            .run(&format!("status --json {server}"))
            .stdout
            .contains("self-healing failed")
    });
    let next = fixture.push(2);
    wait("the refused sync", || {
        status().contains("the daemon's configuration")
    });
    assert_eq!(fixture.version(), deployed);
    assert_eq!(fixture.session().text("/app/run"), "42");

    fixture
        .run(&format!("sync --outside-stages --adopt {server}"))
        .expect(0);
    assert_eq!(fixture.version(), next);
    assert_eq!(recorded(&fixture), "[]");
}

#[test]
fn leader_without_a_safeguard_is_blocked_until_a_local_command_drops_it() {
    let mut fixture = guarded(VETO);
    fixture.configure("[[notify]]\ncommand = ['sh', '-c', 'cat >> ~/events']\n");
    fixture.start_daemon(&["--poll", "400ms"]);
    let status = || {
        fixture
            .run(&format!("status --server http://{}", fixture.address()))
            .stdout
    };

    wait("the state", || status().contains("state     blocked"));
    assert!(status().contains("can neither deploy nor heal"));
    wait("the event", || {
        text_of(&fixture.treekeeper.home().join("events")).contains("\"refused\"")
    });
    assert!(
        fixture
            .run("doctor")
            .expect(1)
            .stdout
            .contains("[[before_sync]] for /**")
    );

    fixture.run("sync --outside-stages --adopt").expect(0);
    let next = fixture.push(2);
    fixture.wait_for_commit(&next);
    wait("the state", || status().contains("state     ok"));
}

#[test]
fn solr_is_recorded_only_for_a_tree_with_a_configset() {
    let fixture = guarded("solr.url = 'http://127.0.0.1:1/solr'");
    assert_eq!(recorded(&fixture), "[]");

    let configured = fixture.other_machine();
    fixture.commit_tree("/app\n/configs\n  /shop\n");
    configured.run(&["sync"]).expect(0);
    fixture.run("sync").expect(0);
    assert!(recorded(&fixture).contains("solr"));
}

#[test]
fn dropped_safeguard_takes_its_owed_steps_along_even_under_a_pin() {
    let hook = |path: &str| {
        format!(
            "[[after_sync]]\npaths = ['{path}']\nrun = ['sh', '-c', 'echo {path} >> ~/ran']\nrequired = true\n"
        )
    };
    let fixture = guarded(&(hook("/app") + &hook("/a*")));
    fixture.push(2);
    fixture.run("sync").expect(0);
    fixture.other_machine().run(&["rollback", "1"]).expect(8);
    std::fs::remove_file(fixture.treekeeper.home().join("ran")).unwrap();

    fixture.configure(&hook("/app"));
    let said = fixture.run("sync --outside-stages --adopt").expect(3).stderr;

    assert!(said.contains("dropped the after_sync command for /a*"), "{said}");
    assert_eq!(text_of(&fixture.treekeeper.home().join("ran")), "/app\n");
    assert!(!fixture.printed(&["status"]).contains("owed"));
    assert!(
        fixture
            .printed(&["audit"])
            .contains("drop required [[after_sync]] for /a*")
    );
}

#[test]
fn other_machine_honors_the_recorded_ownership() {
    let fixture = guarded("ownership.ignore = ['/app/run']\nownership.create_only = ['/app/seed']");
    for (workers, seed) in [(2, 1), (3, 2)] {
        fixture.push_files(&[(
            "app.zk",
            &format!("/app\n  workers = {workers}\n  /seed\n    n = {seed}\n"),
        )]);
        fixture.run("sync").expect(0);
    }
    fixture.session().create("/app/run", b"42");
    fixture.write("/app/seed", "live");

    let laptop = fixture.other_machine();
    laptop.run(&["status", "--exit-code"]).expect(0);
    laptop.run(&["diff", "--exit-code"]).expect(0);
    laptop
        .run(&["rollback", "1", "--on-drift", "overwrite"])
        .expect(0);
    assert_eq!(fixture.session().json("/app")["workers"], 2);
    assert_eq!(
        ["/app/run", "/app/seed"].map(|path| fixture.session().text(path)),
        ["42", "live"]
    );
}

#[test]
fn rollback_and_restore_leave_their_commands_to_the_next_configured_sync() {
    for (required, command) in [
        (true, "rollback 1"),
        (false, "rollback 1"),
        (true, "restore 3"),
        (false, "restore 3"),
    ] {
        let hook = format!(
            "[[after_sync]]\npaths = ['/app']\nrun = ['sh', '-c', 'cat >> ~/ran']\nrequired = {required}"
        );
        let fixture = guarded(&hook);
        fixture.push(2);
        fixture.run("sync").expect(0);
        fixture.write("/app", r#"{"workers": 9}"#);
        fixture.run("sync --repair").expect(0);
        let runs = || text_of(&fixture.treekeeper.home().join("ran")).lines().count();
        assert_eq!(runs(), 3);

        let laptop = fixture.other_machine();
        let said = laptop.run(&Vec::from_iter(command.split(' '))).expect(8).stderr;
        assert!(
            said.contains("is owed") && said.contains("configured machine"),
            "{said}"
        );
        assert_ne!(fixture.session().json("/app")["workers"], 2);

        let status = laptop.stdout(&["status"]);
        let first = status.lines().find(|row| row.starts_with("next")).unwrap();
        assert!(
            first.contains("on a configured machine, finish the reload"),
            "{status}"
        );

        fixture.run("sync");
        assert_eq!(runs(), 4, "{command}, required: {required}");
        assert!(!fixture.printed(&["status"]).contains("owed"));
    }
}

#[test]
fn daemon_runs_the_commands_that_a_rollback_has_left() {
    for required in [true, false] {
        let hook = format!(
            "[[after_sync]]\npaths = ['/app']\nrun = ['sh', '-c', 'cat >> ~/ran']\nrequired = {required}"
        );
        let mut fixture = guarded(&hook);
        let next = fixture.push(2);
        fixture.start_daemon(&["--poll", "400ms"]);
        fixture.wait_for_commit(&next);
        let runs = || text_of(&fixture.treekeeper.home().join("ran")).lines().count();
        wait("the second run", || runs() == 2);

        fixture
            .other_machine()
            .run(&["rollback", "1", "--lock-wait", "30s"]);
        assert_eq!(fixture.session().json("/app")["workers"], 1);
        wait("the owed run", || runs() == 3);
    }
}

#[test]
fn damaged_record_blocks_a_sync_but_no_stop_or_rollback() {
    let fixture = guarded(VETO);
    fixture.push(2);
    fixture.run("sync").expect(0);
    fixture.write(RECORD, "{");
    fixture.push(3);

    assert!(fixture.run("sync").expect(1).stderr.contains(RECORD));
    let said = fixture.run("rollback 1").expect(0).stderr;
    assert!(said.contains("safeguards are unknown"), "{said}");
    fixture.run("stop").expect(0);
    assert_eq!(fixture.session().text(RECORD), "{");
}

#[test]
fn status_has_the_same_state_on_a_machine_without_the_safeguards() {
    let fixture = guarded(VETO);
    fixture.push(2);

    let status = fixture.other_machine().stdout(&["status", "--fetch"]);
    assert!(status.contains("state     pending"), "{status}");
    assert!(status.contains("on a configured machine, deploy"), "{status}");
}
