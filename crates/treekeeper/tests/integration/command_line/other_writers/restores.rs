//! Whatever a sync can overwrite, a restore can put back.

use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::support::commands::scene::Scene;
use crate::support::other_client::wait;

const FILES: [(&str, &str); 1] = [("a.zk", "/app\n  n = 1\n")];

#[test]
fn odd_names_come_back_and_leave_our_records_readable() {
    let scene = Scene::synced(&FILES);
    let paths = ["/app/a b ", "/app/\u{202e}x", "/app/...", "/app/\"\\"];
    paths
        .iter()
        .for_each(|path| scene.session.create(path, path.as_bytes()));
    scene.said(&["sync", "--repair"]);
    scene.said(&["restore", "2"]);
    for path in paths {
        assert_eq!(scene.session.text(path), path);
    }
    scene.said(&["pause", "--heal", "--until", "1h"]);
    assert!(scene.printed(&["status"]).contains("restored from backup 2"));
}

#[test]
fn children_come_back_below_a_parent_that_grants_no_create() {
    let scene = Scene::synced(&FILES);
    let client = scene.session.client();
    for acl in [
        Permissions::READ | Permissions::DELETE | Permissions::ADMIN,
        Permissions::READ | Permissions::DELETE,
    ] {
        let parent = format!("/app/p{}", scene.session.children("/app").len());
        wait(client.create(
            &parent,
            b"parent",
            &[Acl::anyone(Permissions::ALL)],
            CreateMode::Persistent,
        ))
        .unwrap();
        scene.session.create(&format!("{parent}/child"), b"child");
        wait(client.set_acl(&parent, &[Acl::anyone(acl)], -1)).unwrap();
    }
    scene.said(&["sync", "--repair"]);
    scene.said(&["restore", "2"]);
    for parent in ["/app/p0", "/app/p1"] {
        assert_eq!(scene.session.text(&format!("{parent}/child")), "child");
        assert!(
            scene
                .session
                .try_create(&format!("{parent}/new"), b"", CreateMode::Persistent)
                .is_err()
        );
    }
}

#[test]
fn no_number_of_restores_blocks_a_restore_or_a_pause() {
    let scene = Scene::synced(&FILES);
    let paths: Vec<String> = (0..120).map(|number| format!("/app/k{number}")).collect();
    paths
        .iter()
        .for_each(|path| scene.session.create(path, b"theirs"));
    scene.said(&["sync", "--repair", "--allow-delete", "120"]);
    for path in &paths {
        scene.said(&["restore", "2", path]);
    }
    scene.said(&["pause", "--heal", "--until", "1h"]);
    assert_eq!(scene.session.children("/app").len(), paths.len());
}

#[test]
fn a_znode_that_is_recreated_during_a_hook_is_backed_up_with_its_new_data() {
    let scene = Scene::synced(&FILES);
    scene.session.create("/app/theirs", b"old");
    let script = "touch began; while [ ! -e done ]; do sleep 0.05; done";
    scene.configure(&format!(
        "[[before_sync]]\nrun = ['sh', '-c', {script:?}]\ntimeout = '30s'\n"
    ));
    let sync = scene.treekeeper.start(&["sync", "--repair"]);
    treekeeper_testkit::waiting::wait("the hook", || scene.treekeeper.home().join("began").exists());
    scene.session.delete("/app/theirs");
    scene.session.create("/app/theirs", b"new");
    scene.treekeeper.file("done", "");
    sync.finish().expect(0);
    scene.said(&["restore", "2"]);
    assert_eq!(scene.session.text("/app/theirs"), "new");
}
