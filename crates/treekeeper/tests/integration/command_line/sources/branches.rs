//! A cluster stays on the branch that it follows.

use insta::assert_snapshot;

use crate::support::commands::desk::{Desk, state};
use crate::support::commands::scene::Scene;
use crate::support::treekeeper::Treekeeper;
use treekeeper_testkit::waiting::wait;

fn commit(scene: &Scene, value: &str) {
    scene.commit(value, &[("app.zk", &format!("/app\n  v = '{value}'\n"))]);
}

fn runs(scene: &Scene, value: &str) -> bool {
    scene.session.text("/app").contains(value)
}

/// Lets the scene sync from a bare repository, which is its `origin`.
fn hosted() -> Scene {
    let mut scene = Scene::new();
    commit(&scene, "first");
    scene.repository.git(&["clone", "--bare", ".", "../host.git"]);
    scene.repository.git(&["remote", "add", "origin", "../host.git"]);
    scene.treekeeper = Treekeeper::new(&scene.connect, scene.repository.place("host.git"));
    scene.said(&["sync"]);
    scene
}

#[test]
fn a_clone_follows_the_recorded_branch_whatever_is_checked_out() {
    let mut scene = Scene::synced(&[("app.zk", "/app\n")]);
    commit(&scene, "reviewed");
    scene.repository.git(&["checkout", "-b", "experiment"]);
    commit(&scene, "unfinished");
    assert!(
        scene
            .said(&["plan"])
            .contains("<reviewed short> \"Edit\" (branch main)")
    );

    // Another machine has only the cluster's record.
    scene.treekeeper = Treekeeper::new(&scene.connect, scene.repository.path());
    assert!(scene.said(&["sync"]).contains("(branch main,"));
    assert!(runs(&scene, "reviewed"));

    scene.said(&["sync", "--branch", "experiment"]);
    scene.repository.git(&["checkout", "main"]);
    assert!(
        scene
            .said(&["sync"])
            .contains("Already at <unfinished short> (branch experiment)")
    );
}

#[test]
fn the_daemon_ignores_a_checkout() {
    let desk = Desk::new();
    desk.treekeeper.run(&["sync"]).expect(0);
    let reviewed = desk.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    desk.repository.git(&["checkout", "-b", "experiment"]);
    let merged = desk.repository.commit(&[("app.zk", "/app\n  n = 3\n")]);
    let unmerged = desk.repository.commit(&[("app.zk", "/app\n  n = 4\n")]);

    let (_daemon, address) = desk.serve(&["--poll", "1s"]);
    desk.wait_for(&reviewed);
    desk.repository.git(&["branch", "--force", "main", &merged]);
    desk.wait_for(&merged);
    wait("the status", || state(&address).to_string().contains(&merged));
    assert!(!state(&address).to_string().contains(&unmerged));
}

#[test]
fn a_forgotten_branch_is_refused_alone_and_in_a_stage() {
    for is_staged in [false, true] {
        let scene = hosted();
        if is_staged {
            scene.configure("[[stage]]\nname = 'prod'\n[clusters.one]\nstage = 'prod'\n");
        }
        scene.repository.git(&["push", "origin", "main:prod"]);
        assert!(
            scene
                .said(&["sync", "--branch", "prod"])
                .contains("Already at <first short> (branch prod)")
        );
        commit(&scene, "second");
        scene.repository.git(&["push", "origin", "main"]);

        assert!(scene.said(&["plan"]).contains("TK1032"));
        assert!(
            scene
                .refusal(&["plan", "--out", "plan.json"], 3)
                .contains("no plan was saved")
        );
        let refusal = scene
            .treekeeper
            .run(&["sync", "--quiet", "--force"])
            .expect(3)
            .stderr;
        assert!(
            refusal.contains("follows branch prod, but the repository's HEAD is branch main")
                && refusal.contains("--branch prod"),
            "{refusal}"
        );
        assert!(runs(&scene, "first"));
        scene.said(&["sync", "--branch", "main"]);
        assert!(runs(&scene, "second"));
    }
}

#[test]
fn a_renamed_branch_is_followed_only_with_the_deployed_commit() {
    let scene = hosted();
    scene
        .repository
        .git(&["-C", "../host.git", "branch", "--move", "trunk"]);
    commit(&scene, "second");
    scene.repository.git(&["push", "origin", "main:trunk"]);
    assert!(scene.said(&["sync"]).contains("(branch trunk,"));

    scene
        .repository
        .git(&["-C", "../host.git", "branch", "--move", "older"]);
    scene
        .repository
        .git(&["push", "--force", "origin", "main~:refs/heads/older"]);
    assert_snapshot!(scene.refusal(&["sync", "--quiet"], 3), @"
    refused[TK1032]: this cluster follows branch trunk, but the repository's HEAD is branch older
    hint: the cluster's branch is gone; restore it, or add `--branch older` to follow that branch from now on
    ");
}

#[test]
fn a_clone_of_one_branch_is_no_rename() {
    let scene = hosted();
    commit(&scene, "unfinished");
    scene.repository.git(&["push", "origin", "main:wip"]);
    scene.repository.git(&[
        "clone",
        "--single-branch",
        "--branch",
        "wip",
        "../host.git",
        "../job",
    ]);
    let job = Treekeeper::new(&scene.connect, scene.repository.place("job"));
    assert!(job.run(&["sync"]).expect(3).stderr.contains("TK1032"));

    assert!(
        job.run(&["sync", "--branch", "main"])
            .expect(1)
            .stderr
            .contains("`git fetch origin main:main`")
    );
    scene
        .repository
        .git(&["-C", "../job", "fetch", "origin", "main:main"]);
    job.run(&["sync", "--branch", "main"]).expect(0);
    assert!(runs(&scene, "first"));
}

#[test]
fn clones_that_are_both_named_by_a_dot_share_no_mirror() {
    let machine = Treekeeper::offline();
    let scenes = [Scene::new(), Scene::new()];
    for scene in &scenes {
        commit(scene, "first");
    }
    for command in [&["sync"][..], &["status", "--exit-code"]] {
        for scene in &scenes {
            machine
                .run_in(
                    &scene.repository.path(),
                    &[command, &["--zookeeper", &scene.connect, "--url", "."]].concat(),
                )
                .expect(0);
        }
    }
}

#[test]
fn the_mirror_that_0_4_0_kept_for_a_dot_is_taken_over_with_its_records() {
    let machine = Treekeeper::offline();
    let run = |scene: &Scene, command: &[&str]| {
        let target = ["--zookeeper", &scene.connect, "--url", "."];
        machine.run_in(&scene.repository.path(), &[command, &target].concat())
    };
    let mirrors = machine.home().join(".local/state/treekeeper/mirrors");
    let old = mirrors.join("-b7b5a760.git");
    let scenes = [Scene::new(), Scene::new()];
    machine.configure(&format!("git.mirror = {old:?}"));
    for scene in &scenes {
        commit(scene, "first");
        run(scene, &["sync"]).expect(0);
    }
    machine.configure("");
    let seen = serde_json::json!({&scenes[0].connect: 9, &scenes[1].connect: 9});
    std::fs::write(old.with_extension("git.seen"), seen.to_string()).unwrap();

    for (earlier, scene) in scenes.iter().enumerate() {
        let warnings = run(scene, &["sync"]).expect(0).stderr;
        assert!(warnings.contains("was at generation 9"), "{warnings}");
        let entries = std::fs::read_dir(&mirrors).unwrap().flatten();
        assert_eq!(
            entries
                .filter(|entry| entry.file_type().unwrap().is_dir())
                .count(),
            earlier + 1
        );
    }
}
