//! The commands that are offered after a failure in a stage are accepted.

use super::staged::{ONE_BY_ONE, live_value, reconfigure, staged, wait_until_shown};
use crate::support::fixture::Fixture;

/// Returns the arguments of the first command in a line.
fn offered(line: &str) -> &str {
    line.split('`')
        .find_map(|part| part.strip_prefix("treekeeper "))
        .expect("a command")
}

/// Takes the first step that leads to the fix.
fn take_next_step(fixture: &Fixture) {
    let status = fixture.run("status --cluster prod-1").stdout;
    let mut steps = status.lines().filter(|line| line.starts_with("next"));
    let next = steps
        .find(|line| !line.contains("treekeeper rollback"))
        .expect("a next step");
    fixture.run(offered(next)).expect(0);
}

#[test]
fn the_fix_for_a_stopped_cluster_is_approved_and_then_skips_the_queue() {
    let mut fixture = staged(
        &["dev-1", "prod-1", "prod-2", "prod-3"],
        "period = '0s'\nfailures = 1\non_failure = 'stop'",
        ONE_BY_ONE,
    );
    fixture.commit_value("bad-prod");
    wait_until_shown(&fixture, "status --cluster prod-1", "state     stopped");

    // From now on, prod-2 keeps its turn.
    reconfigure(
        &mut fixture,
        "max_parallel = 1",
        "max_parallel = 1\napprove = true",
    );
    reconfigure(
        &mut fixture,
        "[clusters.prod-2]",
        "[clusters.prod-2]\nhealth.period = '10min'",
    );
    let fix = fixture.commit_value("fix");
    fixture.wait_for_verdict("dev-1", &fix, "passed");
    take_next_step(&fixture);
    fixture.wait_for_verdict("prod-2", &fix, "watching");

    take_next_step(&fixture);
    assert_eq!(live_value(&fixture, "prod-1"), "fix");
    let refusal = fixture.run("sync --force --cluster prod-3").expect(3).stderr;
    assert!(
        refusal.contains("other clusters are ahead in the queue") && !refusal.contains("promote"),
        "{refusal}"
    );
}

#[test]
fn status_reports_failed_commits_as_not_deployable_and_stages_as_stopped() {
    let fixture = staged(
        &["dev-1", "prod-1"],
        "period = '0s'\nfailures = 1\non_failure = 'rollback'",
        ONE_BY_ONE,
    );
    assert!(fixture.run("stop").expect(64).stderr.contains("`--all`"));
    fixture.run("stop --stage prod").expect(0);
    wait_until_shown(&fixture, "fleet", "prod: Stopped in prod-1.");
    fixture.run("resume --stage prod").expect(0);

    fixture.commit_value("bad-prod");
    wait_until_shown(&fixture, "status --cluster prod-1 --json", "will not be deployed");
    let refusal = fixture.run("sync --force --cluster prod-1").expect(3).stderr;
    let retry = refusal.split('`').find(|span| span.starts_with("retry")).unwrap();
    fixture.run(retry).expect(0);
}
