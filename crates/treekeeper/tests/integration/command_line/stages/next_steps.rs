//! The commands that are offered after a failure in a stage are accepted.

use super::staged::{ONE_BY_ONE, Scene};

/// Returns the arguments of the first command in a line.
fn offered(line: &str) -> &str {
    line.split('`')
        .find_map(|part| part.strip_prefix("treekeeper "))
        .expect("a command")
}

fn take_next_step(scene: &Scene) {
    let status = scene.fleet.run("status --cluster prod-1").stdout;
    let next = status
        .lines()
        .find(|line| line.starts_with("next"))
        .expect("a next step");
    scene.fleet.run(offered(next)).expect(0);
}

#[test]
fn the_fix_for_a_stopped_cluster_is_approved_and_then_skips_the_queue() {
    let mut scene = Scene::new(
        &["dev-1", "prod-1", "prod-2", "prod-3"],
        "period = '0s'\nfailures = 1\non_failure = 'stop'",
        ONE_BY_ONE,
    );
    scene.push("bad-prod");
    scene.wait_until_shown("status --cluster prod-1", "state     stopped");

    // From now on, prod-2 keeps its turn.
    scene.reconfigure("max_parallel = 1", "max_parallel = 1\napprove = true");
    scene.reconfigure("[clusters.prod-2]", "[clusters.prod-2]\nhealth.period = '10min'");
    let fix = scene.push("fix");
    scene.fleet.wait_for("dev-1", &fix, "passed");
    take_next_step(&scene);
    scene.fleet.wait_for("prod-2", &fix, "watching");

    take_next_step(&scene);
    assert_eq!(scene.value("prod-1"), "fix");
    let refusal = scene.fleet.run("sync --force --cluster prod-3").expect(3).stderr;
    assert!(
        refusal.contains("other clusters are first") && !refusal.contains("promote"),
        "{refusal}"
    );
}

#[test]
fn a_failed_commit_is_not_announced_and_a_stopped_stage_says_so() {
    let scene = Scene::new(
        &["dev-1", "prod-1"],
        "period = '0s'\nfailures = 1\non_failure = 'rollback'",
        ONE_BY_ONE,
    );
    assert!(scene.fleet.run("stop").expect(64).stderr.contains("`--all`"));
    scene.fleet.run("stop --stage prod").expect(0);
    scene.wait_until_shown("fleet", "prod: Stopped in prod-1.");
    scene.fleet.run("resume --stage prod").expect(0);

    scene.push("bad-prod");
    scene.wait_until_shown("status --cluster prod-1", "will not be deployed");
    let refusal = scene.fleet.run("sync --force --cluster prod-1").expect(3).stderr;
    assert!(offered(&refusal).starts_with("retry"), "{refusal}");
    scene.fleet.run(offered(&refusal)).expect(0);
}
