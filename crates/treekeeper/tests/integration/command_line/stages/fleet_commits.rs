//! One commit in a fleet: following it, `reject`, `retry`, the confirmation of an approval, and a stage's events.

use std::fs;

use treekeeper_testkit::waiting::wait;

use super::staged::{
    ONE_BY_ONE, count_events, live_value, reconfigure, staged, wait_for_event, wait_until_shown,
};
use crate::support::fixture::Fixture;
use crate::support::requests::get;

const CLUSTERS: [&str; 3] = ["dev-1", "prod-1", "prod-2"];

/// Returns a fleet that has a first commit, and whose prod then requires approvals.
fn with_approvals(health: &str) -> Fixture {
    let mut fixture = staged(&CLUSTERS, health, ONE_BY_ONE);
    reconfigure(&mut fixture, "max_parallel = 1", "approve = true");
    fixture
}

#[test]
fn rejected_commit_is_not_promoted_and_pins_no_cluster() {
    let fixture = with_approvals("period = '0s'");
    let unwanted = fixture.commit_value("unwanted");
    wait_until_shown(&fixture, &format!("fleet --commit {unwanted}"), "an approval");
    let output = fixture
        .run(&format!("reject {unwanted} --reason mistake"))
        .expect(0);
    assert!(
        output.stderr.contains("the commit remains deployed in dev-1"),
        "{}",
        output.stderr
    );
    wait_until_shown(&fixture, &format!("fleet --commit {unwanted}"), "mistake");
    wait_until_shown(&fixture, "fleet", "suspect");
    fixture
        .run(&format!("fleet --commit {unwanted} --wait prod"))
        .expect(9);
    fixture.run(&format!("approve prod {unwanted}")).expect(3);

    let same = fixture.repository.commit_index("only the README");
    wait_until_shown(&fixture, &format!("fleet --commit {same}"), "rejected");
    fixture.run(&format!("approve prod {same}")).expect(3);

    let next = fixture.commit_value("next");
    fixture.wait_for_verdict("dev-1", &next, "passed");
    fixture.run(&format!("approve prod {next}")).expect(0);
    fixture
        .run(&format!("fleet --commit {next} --wait prod"))
        .expect(0);
    fixture.run("fleet --exit-code").expect(0);
    assert!(fixture.verdict("prod-1", &unwanted).is_null());
}

#[test]
fn retry_reruns_health_checks_and_still_requires_approval() {
    for on_failure in ["report", "rollback"] {
        let fixture = with_approvals(&format!(
            "period = '0s'\nfailures = 2\non_failure = '{on_failure}'"
        ));
        let down = fixture.treekeeper.file("down", "");
        let commit = fixture.commit_value("innocent");
        fixture
            .run(&format!("fleet --commit {commit} --wait prod"))
            .expect(9);
        wait("the response", || {
            on_failure == "report" || live_value(&fixture, "dev-1") == "first"
        });
        fs::remove_file(down).unwrap();

        fixture.run(&format!("retry {commit}")).expect(0);
        fixture.wait_for_verdict("dev-1", &commit, "passed");
        assert_eq!(live_value(&fixture, "dev-1"), "innocent");
        let waited = fixture
            .run(&format!("fleet --commit {commit} --wait prod --wait-timeout 1s"))
            .expect(8);
        assert!(waited.stderr.contains("approval"), "{}", waited.stderr);
        assert_eq!(live_value(&fixture, "prod-1"), "first");
        let refused = fixture.run(&format!("retry {commit}")).expect(3).stderr;
        assert!(refused.contains("did not fail and was not"), "{refused}");
    }
}

#[test]
fn failure_marks_other_clusters_as_suspect_or_rolls_them_back() {
    for rolls_back in [false, true] {
        let stages = format!("{ONE_BY_ONE}rollback_all = {rolls_back}\n");
        let fixture = staged(&CLUSTERS, "period = '0s'\nfailures = 2", &stages);
        let bad = fixture.commit_value("bad-only-prod-2");
        fixture.wait_for_verdict("prod-2", &bad, "failed");
        if rolls_back {
            wait("the rollback", || live_value(&fixture, "prod-1") == "first");
            wait_until_shown(&fixture, "status --cluster prod-1", "failed in prod-2");
        } else {
            wait_until_shown(&fixture, "fleet", "suspect");
            wait_until_shown(&fixture, "status --cluster prod-1", "the cluster still has");
            assert_eq!(live_value(&fixture, "prod-1"), "bad-only-prod-2");
        }
        fixture.run("fleet --exit-code").expect(2);
        let fix = fixture.commit_value("fix");
        fixture
            .run(&format!("fleet --commit {fix} --wait prod"))
            .expect(0);
    }
}

#[test]
fn an_approval_is_requested_once_and_confirmed_on_a_terminal() {
    let fixture = with_approvals("period = '0s'");
    let commit = fixture.commit_value("second");
    let command = format!("approve prod {commit:.12}");
    wait_for_event(&fixture, "approval-required", &command);
    wait("the metrics", || {
        get(fixture.address(), "/metrics")
            .1
            .contains("treekeeper_stage_commits_waiting{stage=\"prod\"} 1")
    });
    let metrics = get(fixture.address(), "/metrics").1;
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

    let (status, screen) = fixture.treekeeper.run_on_terminal(&command, "\n");
    let (before_question, _) = screen.split_once("[y/N]").expect(&screen);
    assert!(
        status == Some(1) && before_question.contains("second"),
        "{screen}"
    );
    assert!(fixture.json("prod-1", "/treekeeper/promotion")["approvals"][0].is_null());
    let (status, screen) = fixture.treekeeper.run_on_terminal(&command, "y\n");
    assert_eq!(status, Some(0), "{screen}");
    fixture.wait_for_verdict("prod-2", &commit, "passed");
    assert_eq!(count_events(&fixture, "approval-required", &commit[..12]), 1);

    let third = fixture.commit_value("third");
    let (status, screen) = fixture
        .treekeeper
        .run_on_terminal(&format!("promote prod {third} --reason now --yes"), "");
    assert!(status == Some(0) && !screen.contains("[y/N]"), "{screen}");
}

#[test]
fn stage_without_progress_is_reported_as_stuck() {
    let fixture = staged(
        &CLUSTERS,
        "period = '0s'",
        &format!("{ONE_BY_ONE}timeout = '3s'\n"),
    );
    fixture.run("pause --sync --until 1h --cluster prod-2").expect(0);
    let commit = fixture.commit_value("second");
    wait_for_event(&fixture, "stage-stuck", &commit[..12]);
    let is_stuck = || {
        get(fixture.address(), "/metrics")
            .1
            .contains("treekeeper_stage_stuck{stage=\"prod\"} 1")
    };
    assert!(is_stuck());
    fixture.run("resume --sync --cluster prod-2").expect(0);
    wait("the end", || !is_stuck());
    assert_eq!(count_events(&fixture, "stage-stuck", &commit[..12]), 1);
}
