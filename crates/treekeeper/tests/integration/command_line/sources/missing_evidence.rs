//! The protections that hold without a deployed commit to compare with.

use crate::support::fixture::Fixture;

const MOUNT: &str = "[[mount]]\nat = '/app'\nfrom = 'conf'\nlayout = 'files'\n";

#[test]
fn refused_first_sync_stays_refused_after_another_commit() {
    let wildcard = format!("{MOUNT}ignore = ['*.{{pem,key}}']\n");
    let conflict = "<<<<<<< ours\na\n=======\nb\n>>>>>>> theirs\n";
    for (settings, content) in [(wildcard.as_str(), "private"), (MOUNT, conflict)] {
        let fixture = Fixture::new();
        for readme in ["one", "two"] {
            fixture.repository.commit(&[
                ("treekeeper.toml", settings),
                ("conf/tls.key", content),
                ("README", readme),
            ]);
            fixture.run("sync").expect(3);
        }
        assert!(!fixture.session().exists("/app"));
    }
}

/// Deploys a commit, and replaces it by a force push that a new mirror has never seen.
fn rewritten() -> Fixture {
    let fixture = Fixture::new();
    let first = fixture.commit_tree("/app\n  n = 1\n");
    fixture.commit_tree("/app\n  n = 2\n");
    fixture.run("sync").expect(0);
    fixture.repository.point_at(&first);
    fixture.commit_tree("/app\n  n = 3\n");
    fixture
}

#[test]
fn keep_spares_manual_edits_without_the_deployed_commit() {
    let fixture = rewritten();
    fixture.write("/app", r#"{"n":9}"#);
    fixture.run("sync --allow-rewind --tree-directory new").expect(3);
    assert_eq!(fixture.session().text("/app"), r#"{"n":9}"#);

    fixture.session().create("/app/extra", b"manual");
    let synced = fixture
        .run("sync --allow-rewind --tree-directory new --overwrite /app")
        .expect(0);
    assert!(
        synced.stderr.contains("drift is kept at /app/extra"),
        "{}",
        synced.stderr
    );
}

#[test]
fn tree_without_drift_needs_no_deployed_commit() {
    let fixture = rewritten();
    fixture.run("sync --allow-rewind --tree-directory new").expect(0);
    assert_eq!(fixture.session().text("/app"), r#"{"n":3}"#);
}
