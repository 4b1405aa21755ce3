//! A bad commit goes no further when a person steps in, or when two things happen together.

use std::fs;

use treekeeper_testkit::http;
use treekeeper_testkit::waiting::wait;

use super::staged::{ONE_BY_ONE, live_value, staged, wait_for_event, wait_until_shown};
use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

const DEV: &str = "[[stage]]\nname = 'dev'\n";

#[test]
fn failure_survives_a_restart_while_its_cluster_is_unreachable() {
    let mut fixture = staged(
        &["dev-1", "prod-1", "prod-2"],
        "period = '0s'\non_failure = 'rollback'",
        ONE_BY_ONE,
    );
    let bad = fixture.commit_value("bad-prod");
    wait("the copy", || {
        fixture.json("prod-2", "/treekeeper/promotion")["rejections"][0]["commit"] == bad
    });
    fixture.kill_daemon();
    fixture.clusters.get_mut("prod-1").expect("a cluster").connect = "127.0.0.1:1".to_owned();
    fixture.configure_clusters(&format!("limits.connect_timeout = '2s'\n{ONE_BY_ONE}"));
    let refused = fixture.run("sync --cluster prod-2").expect(3).stderr;
    assert!(refused.contains("it failed in prod-1"), "{refused}");
}

#[test]
fn unreachable_cluster_without_a_verdict_keeps_its_turn_after_a_restart() {
    let mut fixture = staged(
        &["dev-1", "prod-1", "prod-2"],
        "period = '0s'\nfailures = 1000",
        ONE_BY_ONE,
    );
    fixture.commit_value("bad-prod");
    wait("the deployment", || live_value(&fixture, "prod-1") == "bad-prod");
    fixture.kill_daemon();
    fixture.clusters.get_mut("prod-1").expect("a cluster").connect = "127.0.0.1:1".to_owned();
    fixture.configure_clusters(&format!(
        "limits.connect_timeout = '2s'\nhealth = {{ run = ['true'], period = '0s' }}\n{ONE_BY_ONE}timeout = '1s'\n"
    ));
    wait("the stage's timeout", || {
        let refused = fixture.run("sync --cluster prod-2").expect(3).stderr;
        refused.contains("limits parallel deployments to 1")
    });
    let fix = fixture.repository.commit(&[("app.zk", "/app\n  v = 'fix'\n")]);
    fixture.run("sync --wait --cluster dev-1").expect(0);
    fixture.run("sync --cluster prod-2").expect(0);
    assert_eq!(fixture.version_of("prod-2"), fix);
}

#[test]
fn commit_with_the_same_tree_inherits_the_failure_and_status_suggests_fixes() {
    let fixture = staged(
        &["dev-1", "prod-1", "prod-2"],
        "period = '0s'\non_failure = 'stop'",
        ONE_BY_ONE,
    );
    let first = fixture.version_of("prod-1").as_str().expect("a commit")[..12].to_owned();
    let bad = fixture.commit_value("bad-prod");
    wait_until_shown(
        &fixture,
        "status --cluster prod-1",
        &format!("`treekeeper rollback {first} --force"),
    );
    fixture.repository.commit_index("no change to the tree");
    wait_until_shown(
        &fixture,
        "status --fetch --cluster prod-2",
        &format!("has the same tree as {bad:.12}, which failed in prod-1"),
    );
    assert_eq!(live_value(&fixture, "prod-2"), "first");
    let warning = fixture.run("resume --cluster prod-1").expect(0).stderr;
    assert!(
        warning.contains(&format!("this command redeploys {bad:.12}, which failed")),
        "{warning}"
    );
    for command in [
        format!("promote prod {bad} --reason test -d"),
        format!("rollback {bad} --cluster dev-1 -d"),
    ] {
        let warning = fixture.run(&command).stderr;
        assert!(
            warning.contains(&format!("{bad:.12} failed in prod-1")),
            "{command}: {warning}"
        );
    }
    fixture.wait_for_verdict("prod-2", &fixture.commit_value("fix"), "passed");
}

#[test]
fn manually_fixed_commit_does_not_pass_until_the_fix_is_committed() {
    let stages = "[[stage]]\nname = 'dev'\ntimeout = '3s'\n[[stage]]\nname = 'prod'\n";
    let fixture = staged(&["dev-1", "prod-1"], "period = '1s'\nfailures = 1000", stages);
    let bad = fixture.commit_value("bad-dev");
    wait("the deployment", || live_value(&fixture, "dev-1") == "bad-dev");
    fixture.clusters["dev-1"]
        .session
        .set("/app", br#"{"v":"by hand"}"#);
    wait_until_shown(&fixture, "status --cluster dev-1", "another client changed /app");
    wait_for_event(&fixture, "verdict-overdue", &bad);
    assert_eq!(live_value(&fixture, "prod-1"), "first");
    fixture.wait_for_verdict("prod-1", &fixture.commit_value("by hand"), "passed");
}

#[test]
fn committed_manual_fix_deploys_without_waiting_for_the_timeout() {
    let fixture = staged(&["dev-1", "prod-1"], "period = '1s'\nfailures = 1000", ONE_BY_ONE);
    fixture.commit_value("bad-dev");
    wait("the deployment", || live_value(&fixture, "dev-1") == "bad-dev");
    fixture.clusters["dev-1"]
        .session
        .set("/app", br#"{"v":"by hand"}"#);
    wait_until_shown(&fixture, "status --cluster dev-1", "another client changed /app");
    fixture.wait_for_verdict("prod-1", &fixture.commit_value("by hand"), "passed");
}

#[test]
fn commit_that_changes_several_nested_znodes_passes() {
    let fixture = Fixture::builder().clusters(&["dev-1"]).build();
    fixture.configure_clusters(&format!(
        "[health]\nrun = ['true']\nevery = '200ms'\nperiod = '1s'\n{DEV}"
    ));
    for value in 1..=2 {
        let tree = format!("/app\n  /deep\n    /a\n      v = {value}\n    /b\n      v = {value}\n");
        let commit = fixture.repository.commit(&[("app.zk", &tree)]);
        fixture
            .run("sync --wait --wait-timeout 60s --cluster dev-1")
            .expect(0);
        assert_eq!(fixture.version_of("dev-1"), commit);
    }
}

#[test]
fn rollback_removes_new_roots_reports_kept_roots_and_is_health_checked() {
    let fixture = staged(
        &["dev-1"],
        "period = '2s'\nfailures = 2\non_failure = 'rollback'",
        DEV,
    );
    let session = &fixture.clusters["dev-1"].session;
    session.create("/older", b"{}");
    let down = fixture.treekeeper.file("down", "");
    fixture
        .repository
        .commit(&[("more.zk", "/new\n  /child\n/older\n")]);
    wait_until_shown(
        &fixture,
        "status --cluster dev-1",
        "Rolled back, but the cluster is still unhealthy",
    );
    wait_until_shown(
        &fixture,
        "status --cluster dev-1",
        "the rollback did not remove /older",
    );
    assert!(session.try_get("/new").is_none() && session.try_get("/older").is_some());
    fixture.run("monitor --cluster dev-1").expect(2);
    wait_for_event(
        &fixture,
        "deployment-failed",
        "still unhealthy after the rollback",
    );
    fs::remove_file(down).expect("it is there");
    wait("the recovery", || {
        !fixture.run("status --cluster dev-1").stdout.contains("unhealthy")
    });
}

#[test]
fn every_failure_is_notified_even_when_a_newer_commit_is_pending() {
    let fixture = staged(
        &["dev-1"],
        "period = '0s'\nfailures = 10\non_failure = 'rollback'",
        DEV,
    );
    for round in 0..3 {
        let bad = fixture.commit_value(&format!("bad-dev{round}"));
        wait("the deployment", || !fixture.verdict("dev-1", &bad).is_null());
        fixture.wait_for_verdict("dev-1", &fixture.commit_value(&format!("good{round}")), "passed");
        wait_for_event(&fixture, "deployment-failed", &bad);
    }
}

#[test]
fn a_revert_and_the_fix_of_an_invalid_commit_do_not_wait_for_the_soak() {
    let fixture = staged(&["dev-1", "prod-1"], "period = '0s'\nfailures = 1000", ONE_BY_ONE);
    let bad = fixture.commit_value("bad-dev");
    wait("the deployment", || live_value(&fixture, "dev-1") == "bad-dev");
    fixture.wait_for_verdict("prod-1", &fixture.commit_value("first"), "passed");
    assert!(fixture.verdict("prod-1", &bad).is_null());
    let invalid = fixture.repository.commit(&[("app.zk", "/app\n  v = = 1\n")]);
    wait_for_event(&fixture, "deployment-failed", &invalid);
    wait_until_shown(&fixture, "status --cluster dev-1", "\nstate     blocked");
    fixture.wait_for_verdict("prod-1", &fixture.commit_value("fix"), "passed");
}

#[test]
fn overview_shows_the_newest_commit_while_it_is_held_back() {
    let fixture = staged(&["dev-1", "prod-1"], "period = '0s'\nfailures = 1000", ONE_BY_ONE);
    fixture.commit_value("bad-dev");
    wait("the deployment", || live_value(&fixture, "dev-1") == "bad-dev");
    let newest = fixture.commit_value("next");
    wait("the overview", || {
        let head = "GET /clusters/dev-1/ HTTP/1.1\r\nHost: localhost";
        let page = http::exchange(fixture.address(), head, "").expect("an answer");
        let after = page.split_once("<dt>newest</dt>").unwrap_or_default().1;
        let row = after.split_once("</dd>").unwrap_or_default().0;
        row.contains(&newest[..12]) && page.contains("<dt>held</dt>")
    });
}

#[test]
fn sync_outside_stages_requires_a_flag_and_is_recorded() {
    let mut fixture = staged(
        &["dev-1", "prod-1"],
        "period = '0s'\non_failure = 'rollback'",
        ONE_BY_ONE,
    );
    fixture.wait_for_verdict("dev-1", &fixture.commit_value("bad-dev"), "failed");
    let cron = Treekeeper::new(&fixture.clusters["prod-1"].connect, fixture.repository.path());
    let refused = cron.run(&["sync", "--force"]).expect(3).stderr;
    assert!(
        refused.contains("belongs to stage prod") && refused.contains("--outside-stages"),
        "{refused}"
    );
    cron.run(&["rollback", "main"]).expect(3);
    assert_eq!(live_value(&fixture, "prod-1"), "first");
    cron.run(&["sync", "--outside-stages"]).expect(0);
    wait_until_shown(&fixture, "fleet", "was deployed outside the stages");
    for command in ["stop", "resume", "rollback 1", "unpin"] {
        cron.run(&command.split(' ').collect::<Vec<_>>()).expect(0);
    }
    fixture.stop_daemon();
    fixture.configure_clusters("");
    let _without_stages = fixture.serve(&["--poll", "400ms", "--sync", "manual"]);
    wait("the end of the stage", || {
        fixture.json("prod-1", "/treekeeper/promotion")["stage"].is_null()
    });
    // The health check is a safeguard of its own.
    let refused = cron.run(&["sync"]).expect(3).stderr;
    assert!(
        refused.contains("[health]") && !refused.contains("belongs to stage"),
        "{refused}"
    );
}

#[test]
fn failed_tree_is_not_redeployed_in_a_cluster_without_stages() {
    let fixture = staged(&["dev-1"], "period = '0s'\non_failure = 'rollback'", "");
    let bad = fixture.commit_value("bad-dev");
    wait_for_event(&fixture, "rolled-back", &bad);
    fixture.repository.commit_index("no change to the tree");
    wait_until_shown(
        &fixture,
        "status --fetch",
        &format!("it has the same tree as {bad:.12}, which failed here"),
    );
    assert_eq!(live_value(&fixture, "dev-1"), "first");
}
