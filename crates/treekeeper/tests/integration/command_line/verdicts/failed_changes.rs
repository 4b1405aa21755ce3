//! A failure names the commits of its change, which stays out after a rollback while a commit has all of it.

use serde_json::{Value, json};
use treekeeper_testkit::repository::text_of;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

const STAGES: [&str; 2] = ["", "[[stage]]\nname = 'dev'\n"];
const GOOD: (&str, &str) = ("app.zk", "/app\n  workers = 1\n");
const BAD: (&str, &str) = ("app.zk", "/app\n  workers = 0\n");
const OTHER: (&str, &str) = ("crm.zk", "/crm\n");

/// Deploys these files together with a later README commit, and returns both commits.
fn failed(stages: &str, on_failure: &str, files: &[(&str, &str)]) -> (Fixture, [String; 2]) {
    let fixture = Fixture::builder().clusters(&["dev-1"]).build();
    fixture.configure_clusters(&(fixture.health("0s", on_failure) + stages));
    fixture.push(1);
    fixture.run("sync --wait --cluster dev-1").expect(0);

    let culprit = fixture.push_files(files);
    let readme = fixture.push_files(&[files, &[("README.md", "words")]].concat());
    let said = fixture.run("sync --wait --cluster dev-1").expect(9).stderr;
    assert!(said.contains(&culprit[..12]), "{said}");
    (fixture, [culprit, readme])
}

#[test]
fn status_blames_only_commits_that_changed_the_tree() {
    for on_failure in ["report", "stop", "rollback"] {
        let (fixture, [culprit, _]) = failed("", on_failure, &[BAD]);
        assert!(
            fixture
                .run("status --cluster dev-1")
                .stdout
                .contains(&culprit[..12])
        );
        let status: Value =
            serde_json::from_str(&fixture.run("status --json --cluster dev-1").stdout).unwrap();
        assert_eq!(status["failed_change"]["commits"], json!([culprit]));
    }
}

#[test]
fn unrelated_commit_is_held_until_the_failed_change_is_reverted() {
    for stages in STAGES {
        let (fixture, [culprit, _]) = failed(stages, "rollback", &[BAD]);
        fixture.push_files(&[BAD, OTHER]);
        let said = fixture.run("sync --cluster dev-1").expect(3).stderr;
        for part in [&culprit[..12], "/app", "revert", "retry"] {
            assert!(said.contains(part), "{part}: {said}");
        }

        fixture.push_files(&[GOOD, OTHER]);
        fixture.run("sync --wait --cluster dev-1").expect(0);
    }
}

#[test]
fn edits_beside_the_failed_change_are_held_and_told_to_retry() {
    for stages in STAGES {
        let (fixture, _) = failed(stages, "rollback", &[BAD]);
        for beside in ["  /pool\n", "  region = 'us'\n"] {
            fixture.push_files(&[("app.zk", &format!("{}{beside}", BAD.1))]);
            let said = fixture.run("sync --cluster dev-1").expect(3).stderr;
            assert!(
                said.contains("a fix that only adds something needs `retry`"),
                "{said}"
            );
        }

        fixture.push_files(&[("app.zk", "/app\n  workers = 2\n  region = 'us'\n")]);
        fixture.run("sync --wait --cluster dev-1").expect(0);
    }
}

/// Returns a cluster that was rolled back from the `bad` files of a mount, because a command refused them.
fn refused_by_command(good: &[(&str, &str)], bad: &[(&str, &str)]) -> Fixture {
    let mount = "[[mount]]\nat = '/configs/shop'\nfrom = 'conf'\nlayout = 'files'\n";
    let fixture = Fixture::new();
    let marker = fixture.treekeeper.file("refuse-once", "");
    let command = format!(
        "[[after_sync]]\npaths = ['/**']\nrequired = true\nrun = ['sh', '-c', '! grep -q . {0} || ! : > {0}']\n",
        marker.display()
    );
    fixture.configure(&format!("{mount}{command}"));
    fixture.commit("good", good);
    fixture.run("sync").expect(0);

    std::fs::write(&marker, "yes").unwrap();
    fixture.commit("bad", bad);
    fixture.run("sync").expect(9);
    fixture
}

#[test]
fn other_lines_and_keys_of_a_failed_file_are_no_fix() {
    for (name, [good, bad, beside, fixed]) in [
        (
            "conf/elevate.txt",
            [
                "<a>1</a>\n<b/>\n",
                "<a>0</a>\n<b/>\n",
                "<a>0</a>\n<c/>\n",
                "<a>2</a>\n<c/>\n",
            ],
        ),
        (
            "conf/pool.json",
            [
                r#"{"a":1,"b":1}"#,
                r#"{"a":0,"b":1}"#,
                r#"{"a":0,"b":2}"#,
                r#"{"a":2,"b":2}"#,
            ],
        ),
    ] {
        let fixture = refused_by_command(&[(name, good)], &[(name, bad)]);
        fixture.commit("beside", &[(name, beside)]);
        assert!(fixture.refusal(&["sync"], 3).contains("still contains"));

        fixture.commit("fixed", &[(name, fixed)]);
        fixture.run("sync").expect(0);
    }
}

#[test]
fn ignoring_a_failed_znode_is_a_fix_and_other_settings_are_not() {
    let (fixture, _) = failed("", "rollback", &[BAD]);
    for settings in ["on_drift = 'refuse'\n", "ownership.ignore = ['/app/sessions']\n"] {
        fixture.push_files(&[BAD, ("treekeeper.toml", settings)]);
        fixture.run("sync --cluster dev-1").expect(3);
    }
    fixture.push_files(&[BAD, ("treekeeper.toml", "ownership.create_only = ['/app']\n")]);
    fixture.run("plan --check --cluster dev-1").expect(0);
}

#[test]
fn failed_change_of_rules_alone_is_held() {
    let rule = ("treekeeper.toml", "ownership.ignore = ['/app/sessions']\n");
    let fixture = Fixture::synced(&[GOOD]);
    fixture.configure("[health]\nrun = ['true']\nperiod = '0s'\n");
    fixture.run("sync --wait").expect(0);
    fixture.configure("[health]\nrun = ['false']\nfailures = 1\non_failure = 'rollback'\n");
    fixture.commit("rule", &[GOOD, rule]);
    fixture.run("sync --wait").expect(9);

    fixture.commit("unrelated", &[GOOD, rule, OTHER]);
    let said = fixture.run("sync").expect(3).stderr;
    assert!(said.contains("still contains the change to the rules"), "{said}");
}

#[test]
fn retry_admits_the_held_commit_and_keeps_the_failed_verdict() {
    for stages in STAGES {
        let (fixture, [_, readme]) = failed(stages, "rollback", &[BAD]);
        let held = fixture.push_files(&[BAD, OTHER]);
        fixture
            .run(&format!("retry {held:.12} --cluster dev-1"))
            .expect(0);
        fixture.run("sync --no-wait --cluster dev-1").expect(0);
        assert_eq!(fixture.version_of("dev-1"), held);
        assert_eq!(fixture.verdict("dev-1", &readme)["state"], "failed");
    }
}

#[test]
fn part_of_a_failed_change_deploys_with_a_warning() {
    for stages in STAGES {
        let (fixture, _) = failed(stages, "rollback", &[BAD, OTHER]);
        fixture.push_files(&[BAD]);
        for command in ["plan", "sync --no-wait"] {
            let said = fixture
                .run(&format!("{command} --cluster dev-1"))
                .expect(0)
                .stderr;
            assert!(said.contains("reintroduces the change to /app from"), "{said}");
        }
    }
}

#[test]
fn a_forced_or_retried_commit_warns_of_the_failed_change() {
    for admit in ["sync --force", "retry"] {
        let (fixture, [culprit, _]) = failed("", "rollback", &[BAD]);
        let held = fixture.push_files(&[BAD, OTHER]);
        let mut sync = admit;
        if admit == "retry" {
            fixture.run(&format!("retry {held} --cluster dev-1")).expect(0);
            sync = "sync";
        }
        let said = fixture
            .run(&format!("{sync} --no-wait --cluster dev-1"))
            .expect(0)
            .stderr;
        assert!(
            said.contains(&format!("reintroduces the change to /app from {culprit:.12}")),
            "{said}"
        );
    }
}

#[test]
fn daemon_notifies_when_a_failed_change_is_redeployed() {
    let (fixture, [culprit, _]) = failed("", "rollback", &[BAD, OTHER]);
    let events = fixture.treekeeper.file("events", "");
    let notify = format!(
        "[[notify]]\ncommand = ['sh', '-c', 'cat >> {}']\n",
        events.display()
    );
    fixture.configure_clusters(&(fixture.health("0s", "rollback") + &notify));
    let _daemon = fixture.serve_on_webhooks(&[]);
    fixture.wait_until_idle();

    fixture.push_files(&[("app.zk", "/app\n  workers = 0\n  /pool\n")]);
    let warning = format!("reintroduces the change to /app from {culprit:.12}");
    wait("the notification", || text_of(&events).contains(&warning));
}

#[test]
fn monorepo_commits_are_blamed_only_for_their_own_znodes() {
    let fixture = Fixture::new();
    let mut files = vec![
        ("base/a.zk", "/a\n  text = @\"texts/a.txt\"\n  /old\n"),
        ("prod/b.zk", "/b\n"),
        ("shared/x", "1"),
        ("base/texts/a.txt", "1"),
        ("src/main.c", ""),
    ];
    fixture.commit("first", &files);
    let layers = "git.path = ['base', 'prod']\n[[mount]]\nat = '/conf'\nfrom = 'shared'\nlayout = 'files'\n";
    fixture.configure(layers);
    fixture.run("sync").expect(0);

    for (name, place, text) in [
        ("mounted", 2, "2"),
        ("unrelated", 4, "main"),
        ("value", 3, "2"),
        ("deletion", 0, "/a\n  text = @\"texts/a.txt\"\n"),
        ("comment", 0, "# Hello\n/a\n  text = @\"texts/a.txt\"\n"),
    ] {
        files[place].1 = text;
        fixture.commit(name, &files);
    }
    fixture.configure(&format!(
        "{layers}[health]\nrun = ['false']\nfailures = 1\non_failure = 'report'"
    ));
    fixture.run("sync --wait").expect(9);

    let rows = || {
        let status = fixture.printed(&["status"]);
        Vec::from_iter(status.lines().filter(|row| row.starts_with("failed"))).join("\n")
    };
    let before = rows();
    insta::assert_snapshot!(before, @r#"
    failed    any change since the last commit that passed may be the cause:
    failed    <mounted short> "Edit": /conf/x
    failed    <value short> "Edit": /a
    failed    <deletion short> "Edit": /a/old
    "#);
    fixture.run("rollback 1").expect(0);
    assert_eq!(rows(), before);
}

#[test]
fn automatic_rollback_reports_overwritten_drift() {
    let fixture = Fixture::synced(&[GOOD, OTHER]);
    let check = format!(
        "{} set /crm owner=1 -z {}; exit 1",
        env!("CARGO_BIN_EXE_treekeeper"),
        fixture.connect()
    );
    let once = format!("[ -e ~/checked ] && exit 0; touch ~/checked; {check}");
    fixture.configure(&format!(
        "[health]\nrun = ['sh', '-c', {once:?}]\nevery = '200ms'\nfailures = 1\non_failure = 'rollback'"
    ));
    fixture.overwrite_drift();
    fixture.push_files(&[BAD, OTHER]);

    let said = fixture.run("sync --wait").expect(9).stderr;
    assert!(
        said.contains("conflict: /crm was also changed in ZooKeeper"),
        "{said}"
    );
    let status = fixture.run("status").stdout;
    assert!(
        status.contains("overwrote changes made outside git at /crm"),
        "{status}"
    );
}

#[test]
fn suggested_revert_omits_commits_without_znode_changes() {
    let (fixture, [_, readme]) = failed("", "report", &[BAD, OTHER]);
    fixture.run("rollback 1 --cluster dev-1").expect(0);
    fixture.push_files(&[BAD]);

    let status = fixture.run("status --fetch --cluster dev-1").stdout;
    let step = status.lines().find(|line| line.starts_with("next")).unwrap();
    assert!(step.contains(" push a revert"), "{status}");
    assert!(!step.contains(&readme[..12]), "{status}");
}

#[test]
fn older_commit_of_a_failed_push_is_superseded() {
    let (fixture, [culprit, _]) = failed(STAGES[1], "rollback", &[BAD]);
    let progress = fixture.run(&format!("fleet --commit {culprit}")).stdout;
    assert!(progress.contains("superseded"), "{progress}");
}

#[test]
fn unpin_reports_that_syncs_are_still_paused() {
    let (fixture, _) = failed("", "report", &[BAD]);
    fixture.run("rollback 1 --cluster dev-1").expect(0);
    fixture.run("pause --sync --until 1h --cluster dev-1").expect(0);
    let output = fixture.run("unpin --cluster dev-1").expect(0);
    assert!(fixture.both(&output).contains("Automatic syncs are still paused"));
}

#[test]
fn plan_and_unpin_warn_that_a_change_rolled_back_by_hand_returns() {
    for has_health_check in [false, true] {
        let fixture = Fixture::new();
        if has_health_check {
            fixture.configure(&fixture.health("0s", "rollback"));
        }
        for workers in [1, 2] {
            fixture.push(workers);
            fixture.run("sync --wait").expect(0);
        }
        fixture.run("rollback 1").expect(0);

        fixture.push_files(&[GOOD, OTHER]);
        assert!(!fixture.said(&["plan"]).contains("reintroduces"));

        fixture.push_files(&[("app.zk", "/app\n  workers = 2\n"), OTHER]);
        for command in ["plan", "unpin", "sync"] {
            let said = fixture.both(&fixture.run(command).expect(0));
            assert!(
                said.contains("reintroduces the change to /app"),
                "{command}: {said}"
            );
        }
    }
}

#[test]
fn status_asks_for_a_review_before_a_change_rolled_back_by_hand_returns() {
    let fixture = Fixture::new();
    for workers in [1, 2] {
        fixture.push(workers);
        fixture.run("sync").expect(0);
    }
    fixture.run("rollback 1").expect(0);
    fixture.run("unpin").expect(0);
    let status = || fixture.run("status --fetch").stdout;
    assert!(status().contains("review the next sync"), "{}", status());
    assert!(!status().contains("`treekeeper sync`"), "{}", status());

    fixture.push_files(&[GOOD, OTHER]);
    assert!(status().contains("`treekeeper sync`"), "{}", status());
}

#[test]
fn harmless_commit_is_not_blamed_alone_for_the_value_of_an_unreadable_one() {
    let harmless_first = [
        "workers = 1\n  note = 1",
        "workers = 0\n  note = (",
        "workers = 0\n  note = 1",
    ];
    let harmless_last = [
        "workers = 0\n  note = (",
        "workers = 0",
        "workers = 0\n  note = 1",
    ];
    for edits in [harmless_first, harmless_last] {
        let fixture = Fixture::new();
        fixture.configure(&fixture.health("0s", "report"));
        fixture.push(1);
        fixture.run("sync --wait").expect(0);
        for properties in edits {
            fixture.commit_tree(&format!("/app\n  {properties}\n"));
        }
        fixture.run("sync --wait").expect(9);

        let status = fixture.printed(&["status"]);
        assert!(status.contains("(some could not be read): /app"), "{status}");
    }
}

#[test]
fn notification_lists_the_commits_once_after_a_long_cause() {
    let fixture = Fixture::new();
    let events = fixture.treekeeper.file("events", "");
    let long_cause = format!("echo {}", "no workers ".repeat(18));
    let health = fixture
        .health("0s", "stop")
        .replace("echo no workers", &long_cause);
    fixture.configure(&format!(
        "{health}[[notify]]\nevents = ['deployment-failed', 'stopped']\ncommand = ['sh', '-c', 'cat >> {}; echo >> {0}']\n",
        events.display()
    ));
    fixture.push(1);
    fixture.run("sync --wait").expect(0);
    let culprit = fixture.push(0);
    for name in ["billing", "checkout", "inventory"] {
        let znodes: String = (0..3)
            .map(|n| format!("/{name}-with-a-long-name-{n}\n"))
            .collect();
        fixture.push_files(&[BAD, ("other.zk", &znodes)]);
    }

    let _daemon = fixture.serve(&["--poll", "400ms"]);
    wait("both notifications", || {
        text_of(&events).matches("\"event\"").count() == 2
    });
    for message in text_of(&events).lines().filter(|line| !line.is_empty()) {
        assert_eq!(message.matches(&culprit[..12]).count(), 1, "{message}");
    }
}
