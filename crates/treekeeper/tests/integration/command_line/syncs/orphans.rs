//! The roots that a manual rollback removes, and the pruning of the deployed commit.

use crate::support::fixture::Fixture;

#[test]
fn a_rollback_removes_only_the_untouched_roots_of_the_latest_deployment() {
    let fixture = Fixture::new();
    fixture.configure("delete.protect = ['/protected/**']");
    fixture.session().create("/adopted", b"{}");
    for tree in [
        "/app\n",
        "/app\n/older\n",
        "/app\n/older\n/new\n/edited\n/adopted\n/protected\n/used\n",
    ] {
        fixture.commit_tree(tree);
        fixture.run("sync").expect(0);
    }
    fixture.session().set("/edited", b"fix");
    fixture.session().create_ephemeral("/used/member", b"");

    let said = fixture.both(&fixture.run("rollback 2").expect(0));
    assert!(!fixture.session().exists("/new"));
    assert!(
        said.contains("`treekeeper plan --prune-roots --revision "),
        "{said}"
    );
    for root in ["/older", "/edited", "/adopted", "/protected", "/used"] {
        assert!(
            fixture.session().exists(root) && said.contains(root),
            "{root}: {said}"
        );
    }
}

#[test]
fn vetoed_root_removal_does_not_block_the_rollback() {
    let fixture = Fixture::new();
    for tree in ["/app\n  n = 1\n", "/app\n  n = 2\n/new\n"] {
        fixture.commit_tree(tree);
        fixture.run("sync").expect(0);
    }
    fixture.configure("[[before_sync]]\nrun = ['sh', '-c', '! grep -Eq \"action.: ?.delete\"']");
    fixture.run("rollback 1").expect(0);
    assert_eq!(fixture.session().json("/app")["n"], 1);
    assert!(fixture.session().exists("/new"));
}

#[test]
fn pruning_the_deployed_commit_does_not_overwrite_drift() {
    for (on_drift, commands) in [
        ("overwrite", "sync --prune-roots"),
        ("refuse", "sync --prune-roots"),
        ("overwrite", "plan --prune-roots --out saved; apply saved"),
        ("overwrite", "rollback COMMIT --prune-roots"),
        (
            "never-overwrite",
            "rollback COMMIT; rollback COMMIT --prune-roots",
        ),
        ("keep", "rollback COMMIT; sync --revision COMMIT --prune-roots"),
    ] {
        let fixture = Fixture::synced(&[("app.zk", "/app\n/old\n")]);
        fixture.configure(&format!("on_drift = '{on_drift}'"));
        let commit = fixture.commit_tree("/app\n");
        fixture.run("sync").expect(0);
        fixture.session().set("/app", b"fix");
        fixture.session().create("/app/extra", b"");

        for command in commands.replace("COMMIT", &commit).split("; ") {
            assert!(fixture.session().exists("/old"));
            fixture.run(command).expect(0);
        }
        assert!(
            !fixture.session().exists("/old") && fixture.session().exists("/app/extra"),
            "{commands}"
        );
        assert_eq!(fixture.session().text("/app"), "fix");
    }
}

#[test]
fn pruning_does_not_count_as_a_rollback_step() {
    let fixture = Fixture::synced(&[("app.zk", "/old\n")]);
    fixture.commit_tree("/new\n");
    for command in ["sync", "sync --prune-roots", "rollback 1"] {
        fixture.run(command).expect(0);
    }
    assert!(fixture.session().exists("/old") && !fixture.session().exists("/new"));
}
