//! A failure names the commits of its change, which stays out after a rollback until a commit touches it.

use serde_json::{Value, json};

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
fn the_status_names_only_the_commits_that_changed_the_tree() {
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
fn an_unrelated_commit_is_held_until_a_revert() {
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
fn a_retry_admits_the_held_commit_and_leaves_the_failed_one_failed() {
    for stages in STAGES {
        let (fixture, [_, readme]) = failed(stages, "rollback", &[BAD]);
        let held = fixture.push_files(&[BAD, OTHER]);
        fixture
            .run(&format!("retry {held:.12} --cluster dev-1"))
            .expect(0);
        fixture.run("sync --cluster dev-1").expect(0);
        assert_eq!(fixture.version_of("dev-1"), held);
        assert_eq!(fixture.verdict("dev-1", &readme)["state"], "failed");
    }
}

#[test]
fn a_change_beside_the_fault_deploys_with_a_warning_of_the_other_roots() {
    for stages in STAGES {
        let (fixture, _) = failed(stages, "rollback", &[BAD, OTHER]);
        fixture.push_files(&[("app.zk", "/app\n  workers = 0\n  /pool\n"), OTHER]);
        for command in ["plan", "sync"] {
            let said = fixture
                .run(&format!("{command} --cluster dev-1"))
                .expect(0)
                .stderr;
            assert!(said.contains("brings back the change of /crm"), "{said}");
        }
    }
}
