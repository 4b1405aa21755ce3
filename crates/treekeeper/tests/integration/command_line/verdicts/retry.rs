//! `retry` in clusters without stages.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

/// Returns a cluster whose second commit has failed by a false alarm, and that commit.
fn after_a_false_alarm(on_failure: &str) -> (Fixture, String) {
    let fixture = Fixture::builder().clusters(&["a", "b"]).build();
    fixture.configure_clusters(&format!(
        "[health]\nrun = ['sh', '-c', '[ ! -e ~/alarm ]']\nevery = '200ms'\nperiod = '0s'\nfailures = 1\non_failure = '{on_failure}'"
    ));
    fixture.push(1);
    fixture.run("sync --wait --cluster b").expect(0);
    let alarm = fixture.treekeeper.file("alarm", "");
    let commit = fixture.push(2);
    fixture.run("sync --wait --cluster b").expect(9);
    std::fs::remove_file(alarm).unwrap();
    (fixture, commit)
}

#[test]
fn suggested_retry_clears_the_failure_without_lifting_a_stop() {
    for on_failure in ["report", "stop", "rollback"] {
        let (fixture, commit) = after_a_false_alarm(on_failure);
        let retry = format!("retry {commit:.12} --cluster b");
        let status = fixture.run("status --cluster b").stdout;
        assert!(status.contains(&format!("`treekeeper {retry}`")), "{status}");

        fixture.run(&retry).expect(0);
        if on_failure == "stop" {
            fixture.run("sync --cluster b").expect(5);
            fixture.run("resume --cluster b").expect(0);
        }
        fixture.run("sync --wait --cluster b").expect(0);
        assert_eq!(fixture.verdict("b", &commit)["state"], "passed");
        fixture.run(&retry).expect(3);
    }
}

#[test]
fn daemon_retries_the_commit_immediately_in_the_named_cluster() {
    let (fixture, commit) = after_a_false_alarm("rollback");
    fixture
        .treekeeper
        .file("token", fixture.token("ops --role operator"));
    let (mut daemon, address) = fixture.serve(&["--tokens", "tokens", "--poll", "1h"]);
    daemon.line_with("TK1025");

    let retry = format!("retry {commit} --server http://{address} --token-file token");
    assert_snapshot!(fixture.run(&retry).expect(64).stderr.lines().next().unwrap(), @"error: this daemon manages several clusters, but the request does not specify a cluster");
    fixture.run(&format!("{retry} --cluster b")).expect(0);
    fixture.wait_for_verdict("b", &commit, "passed");
}
