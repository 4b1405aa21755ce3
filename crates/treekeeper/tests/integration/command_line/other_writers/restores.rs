//! Whatever a sync can overwrite, a restore can put back.

use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::support::fixture::Fixture;
use crate::support::other_client::wait;

const FILES: [(&str, &str); 1] = [("a.zk", "/app\n  n = 1\n")];

#[test]
fn restore_handles_znode_names_with_special_characters() {
    let fixture = Fixture::synced(&FILES);
    let paths = ["/app/a b ", "/app/\u{202e}x", "/app/...", "/app/\"\\"];
    paths
        .iter()
        .for_each(|path| fixture.session().create(path, path.as_bytes()));
    fixture.said(&["sync", "--repair"]);
    fixture.said(&["restore", "2"]);
    for path in paths {
        assert_eq!(fixture.session().text(path), path);
    }
    fixture.said(&["pause", "--heal", "--until", "1h"]);
    assert!(fixture.printed(&["status"]).contains("restored from backup 2"));
}

#[test]
fn restore_recreates_children_of_a_parent_without_create_permission() {
    let fixture = Fixture::synced(&FILES);
    let client = fixture.session().client();
    for acl in [
        Permissions::READ | Permissions::DELETE | Permissions::ADMIN,
        Permissions::READ | Permissions::DELETE,
    ] {
        let parent = format!("/app/p{}", fixture.session().children("/app").len());
        wait(client.create(
            &parent,
            b"parent",
            &[Acl::anyone(Permissions::ALL)],
            CreateMode::Persistent,
        ))
        .unwrap();
        fixture.session().create(&format!("{parent}/child"), b"child");
        wait(client.set_acl(&parent, &[Acl::anyone(acl)], -1)).unwrap();
    }
    fixture.said(&["sync", "--repair"]);
    fixture.said(&["restore", "2"]);
    for parent in ["/app/p0", "/app/p1"] {
        assert_eq!(fixture.session().text(&format!("{parent}/child")), "child");
        assert!(
            fixture
                .session()
                .try_create(&format!("{parent}/new"), b"", CreateMode::Persistent)
                .is_err()
        );
    }
}

#[test]
fn many_restores_do_not_block_later_restores_or_pauses() {
    let fixture = Fixture::synced(&FILES);
    let paths: Vec<String> = (0..120).map(|number| format!("/app/k{number}")).collect();
    paths
        .iter()
        .for_each(|path| fixture.session().create(path, b"theirs"));
    fixture.said(&["sync", "--repair", "--allow-delete", "120"]);
    for path in &paths {
        fixture.said(&["restore", "2", path]);
    }
    fixture.said(&["pause", "--heal", "--until", "1h"]);
    assert_eq!(fixture.session().children("/app").len(), paths.len());
}

#[test]
fn znode_recreated_during_a_hook_is_backed_up_with_its_new_data() {
    let fixture = Fixture::synced(&FILES);
    fixture.session().create("/app/theirs", b"old");
    let script = "touch began; while [ ! -e done ]; do sleep 0.05; done";
    fixture.configure(&format!(
        "[[before_sync]]\nrun = ['sh', '-c', {script:?}]\ntimeout = '30s'\n"
    ));
    let sync = fixture.treekeeper.start(&["sync", "--repair"]);
    treekeeper_testkit::waiting::wait("the hook", || fixture.treekeeper.home().join("began").exists());
    fixture.session().delete("/app/theirs");
    fixture.session().create("/app/theirs", b"new");
    fixture.treekeeper.file("done", "");
    sync.finish().expect(0);
    fixture.said(&["restore", "2"]);
    assert_eq!(fixture.session().text("/app/theirs"), "new");
}
