//! One commit in a fleet: following it, `reject`, `retry`, the confirmation of an approval, and a stage's events.

use std::fs;

use treekeeper_testkit::waiting::wait;

use super::staged::{ONE_BY_ONE, Scene};
use crate::support::commands::desk::get;

const CLUSTERS: [&str; 3] = ["dev-1", "prod-1", "prod-2"];

/// Returns a fleet that has a first commit, and whose prod then requires approvals.
fn with_approvals(health: &str) -> Scene {
    let mut scene = Scene::new(&CLUSTERS, health, ONE_BY_ONE);
    scene.reconfigure("max_parallel = 1", "approve = true");
    scene
}

#[test]
fn a_rejected_commit_goes_no_further_and_pins_nothing() {
    let scene = with_approvals("period = '0s'");
    let (fleet, unwanted) = (&scene.fleet, scene.push("unwanted"));
    scene.wait_until_shown(&format!("fleet --commit {unwanted}"), "an approval");
    let output = fleet
        .run(&format!("reject {unwanted} --reason mistake"))
        .expect(0);
    assert!(
        output.stderr.contains("stays deployed in dev-1"),
        "{}",
        output.stderr
    );
    scene.wait_until_shown(&format!("fleet --commit {unwanted}"), "mistake");
    scene.wait_until_shown("fleet", "suspect");
    fleet
        .run(&format!("fleet --commit {unwanted} --wait prod"))
        .expect(9);
    fleet.run(&format!("approve prod {unwanted}")).expect(3);

    let same = fleet.repository.commit_index("only the README");
    scene.wait_until_shown(&format!("fleet --commit {same}"), "rejected");
    fleet.run(&format!("approve prod {same}")).expect(3);

    let next = scene.push("next");
    fleet.wait_for("dev-1", &next, "passed");
    fleet.run(&format!("approve prod {next}")).expect(0);
    fleet.run(&format!("fleet --commit {next} --wait prod")).expect(0);
    fleet.run("fleet --exit-code").expect(0);
    assert!(fleet.verdict("prod-1", &unwanted).is_null());
}

#[test]
fn a_retry_runs_the_checks_again_and_skips_no_approval() {
    for on_failure in ["report", "rollback"] {
        let scene = with_approvals(&format!(
            "period = '0s'\nfailures = 2\non_failure = '{on_failure}'"
        ));
        let (fleet, down) = (&scene.fleet, scene.fleet.treekeeper.file("down", ""));
        let commit = scene.push("innocent");
        fleet
            .run(&format!("fleet --commit {commit} --wait prod"))
            .expect(9);
        wait("the response", || {
            on_failure == "report" || scene.value("dev-1") == "first"
        });
        fs::remove_file(down).unwrap();

        fleet.run(&format!("retry {commit}")).expect(0);
        fleet.wait_for("dev-1", &commit, "passed");
        assert_eq!(scene.value("dev-1"), "innocent");
        let waited = fleet
            .run(&format!("fleet --commit {commit} --wait prod --wait-timeout 1s"))
            .expect(8);
        assert!(waited.stderr.contains("approval"), "{}", waited.stderr);
        assert_eq!(scene.value("prod-1"), "first");
        let refused = fleet.run(&format!("retry {commit}")).expect(3).stderr;
        assert!(refused.contains("neither failed nor"), "{refused}");
    }
}

#[test]
fn a_failure_marks_the_clusters_that_have_the_commit_or_rolls_them_back() {
    for rolls_back in [false, true] {
        let stages = format!("{ONE_BY_ONE}rollback_all = {rolls_back}\n");
        let scene = Scene::new(&CLUSTERS, "period = '0s'\nfailures = 2", &stages);
        let bad = scene.push("bad-only-prod-2");
        scene.fleet.wait_for("prod-2", &bad, "failed");
        if rolls_back {
            wait("the rollback", || scene.value("prod-1") == "first");
            scene.wait_until_shown("status --cluster prod-1", "failed in prod-2");
        } else {
            scene.wait_until_shown("fleet", "suspect");
            scene.wait_until_shown("status --cluster prod-1", "it still has");
            assert_eq!(scene.value("prod-1"), "bad-only-prod-2");
        }
        scene.fleet.run("fleet --exit-code").expect(2);
        let fix = scene.push("fix");
        scene
            .fleet
            .run(&format!("fleet --commit {fix} --wait prod"))
            .expect(0);
    }
}

#[test]
fn an_approval_is_requested_once_and_confirmed_on_a_terminal() {
    let scene = with_approvals("period = '0s'");
    let (fleet, commit) = (&scene.fleet, scene.push("second"));
    let command = format!("approve prod {commit:.12}");
    scene.wait_for_event("approval-required", &command);
    wait("the metrics", || {
        get(&scene.address, "/metrics")
            .1
            .contains("treekeeper_stage_commits_waiting{stage=\"prod\"} 1")
    });
    let metrics = get(&scene.address, "/metrics").1;
    assert!(
        metrics.contains("treekeeper_stage_stuck{stage=\"prod\"} 0"),
        "{metrics}"
    );
    let sync = metrics
        .lines()
        .find(|it| it.starts_with("treekeeper_sync_status{cluster=\"prod-2\""));
    assert!(
        sync.is_some_and(|it| it.contains("reason=\"waiting\"")),
        "{metrics}"
    );

    let (status, screen) = fleet.treekeeper.run_on_terminal(&command, "\n");
    assert!(
        status == Some(1) && screen.find("second") < screen.find("[y/N]"),
        "{screen}"
    );
    assert!(fleet.json("prod-1", "/treekeeper/promotion")["approvals"][0].is_null());
    let (status, screen) = fleet.treekeeper.run_on_terminal(&command, "y\n");
    assert_eq!(status, Some(0), "{screen}");
    fleet.wait_for("prod-2", &commit, "passed");
    assert_eq!(scene.events("approval-required", &commit[..12]), 1);

    let third = scene.push("third");
    let (status, screen) = fleet
        .treekeeper
        .run_on_terminal(&format!("promote prod {third} --reason now --yes"), "");
    assert!(status == Some(0) && !screen.contains("[y/N]"), "{screen}");
}

#[test]
fn a_stage_that_does_not_get_on_is_stuck() {
    let scene = Scene::new(
        &CLUSTERS,
        "period = '0s'",
        &format!("{ONE_BY_ONE}timeout = '3s'\n"),
    );
    scene
        .fleet
        .run("pause --sync --until 1h --cluster prod-2")
        .expect(0);
    let commit = scene.push("second");
    scene.wait_for_event("stage-stuck", &commit[..12]);
    let is_stuck = || {
        get(&scene.address, "/metrics")
            .1
            .contains("treekeeper_stage_stuck{stage=\"prod\"} 1")
    };
    assert!(is_stuck());
    scene.fleet.run("resume --sync --cluster prod-2").expect(0);
    wait("the end", || !is_stuck());
    assert_eq!(scene.events("stage-stuck", &commit[..12]), 1);
}
