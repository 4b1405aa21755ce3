//! `[ownership]`: znodes of applications inside a managed tree.

use insta::assert_snapshot;
use treekeeper_zookeeper::{Acl, CreateMode, Permissions};

use crate::command_line::program::json::check;
use crate::support::commands::scene::Scene;
use crate::support::other_client::wait;

const MOUNT: &str = "[[mount]]\nat = \"/configs\"\nfrom = \"solr\"\nlayout = \"files\"\n";
const OWNED: &str = "[ownership]\nignore = [\"/configs/*/overlay\"]\ncreate_only = [\"/configs/*/schema\"]\n";

fn commit(scene: &Scene, name: &str, settings: &str, config: &str) {
    let settings = format!("{MOUNT}{settings}");
    let files = [
        ("treekeeper.toml", settings.as_str()),
        ("solr/a/config", config),
        ("solr/a/schema", config),
        ("solr/a/overlay", "from git"),
    ];
    scene.commit(name, &files);
}

fn solr() -> Scene {
    let scene = Scene::new();
    commit(&scene, "first", OWNED, "1");
    scene.said(&["sync"]);
    assert_eq!(scene.session.children("/configs/a"), ["config", "schema"]);
    scene.session.set("/configs/a/schema", b"by Solr");
    scene
}

#[test]
fn znodes_of_applications_are_neither_written_nor_reported() {
    let scene = solr();
    let theirs = [Acl::new(Permissions::ALL, "digest", "solr:none")];
    let client = scene.session.client();
    wait(client.create("/configs/a/overlay", b"x", &theirs, CreateMode::Persistent)).unwrap();
    scene.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    for path in [
        "/configs/b",
        "/configs/b/overlay",
        "/configs/b/overlay/below",
        "/configs/b/other",
    ] {
        scene.session.create(path, b"theirs");
    }
    commit(&scene, "second", OWNED, "2");
    assert_snapshot!(scene.printed(&["plan"]), @"
    Changes in this commit:
    ~ /configs/a/config: 1 -> 2
    Drift since the last sync:
    - /configs/b/other
    = /configs/b is kept: it contains an application's znodes
    Plan: 0 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    ");
    scene.said(&["sync", "--repair"]);
    assert_eq!(scene.session.text("/configs/a/config"), "2");
    assert_eq!(scene.session.text("/configs/a/schema"), "by Solr");
    assert_eq!(scene.session.children("/configs/b"), ["overlay"]);
    assert!(scene.session.exists("/configs/b/overlay/below"));
    scene.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    scene.session.delete("/configs/a/schema");
    scene.said(&["sync", "--repair"]);
    assert_eq!(scene.session.text("/configs/a/schema"), "2");
}

#[test]
fn blame_names_the_owner() {
    let scene = solr();
    scene.session.create("/configs/b", b"");
    scene.session.create("/configs/b/overlay", b"");
    assert_snapshot!(scene.printed(&["blame", "/configs/b/overlay"]), @"No file in <first short> defines /configs/b/overlay: it belongs to an application, and treekeeper ignores it (/configs/*/overlay in `ignore` of [ownership] in the repository).");
    assert_snapshot!(scene.printed(&["blame", "/configs/a/schema"]).lines().last().unwrap(), @"owner   an application: treekeeper only creates it if it is absent (/configs/*/schema in `create_only` of [ownership] in the repository)");
    for path in ["/configs/b/overlay", "/configs/a/schema"] {
        check(
            "blame",
            &scene.treekeeper.stdout(&["blame", path, "--json"]),
            path,
        );
    }
}

#[test]
fn removing_a_glob_takes_the_znodes_back_in_every_mode() {
    let scene = solr();
    commit(&scene, "second", "", "1");
    let plan = scene.printed(&["plan", "--on-drift", "keep"]);
    assert!(
        plan.contains("~ /configs/a/schema") && plan.contains("+ /configs/a/overlay"),
        "{plan}"
    );
    let said = scene.said(&["sync", "--on-drift", "keep"]);
    assert!(said.contains("Saved 1 znode in backup 2"), "{said}");
    assert_eq!(scene.session.text("/configs/a/schema"), "1");
}

#[test]
fn a_rollback_honors_the_ownership_of_the_commit_that_it_leaves() {
    let scene = Scene::new();
    commit(&scene, "first", "", "1");
    scene.said(&["sync"]);
    commit(&scene, "second", OWNED, "2");
    scene.said(&["sync"]);
    scene.session.set("/configs/a/schema", b"by Solr");
    scene.session.set("/configs/a/overlay", b"by Solr");
    scene.said(&["rollback", "1"]);
    scene.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    let texts = ["config", "schema", "overlay"].map(|name| scene.session.text(&format!("/configs/a/{name}")));
    assert_eq!(texts, ["1", "by Solr", "by Solr"]);
}

#[test]
fn the_configuration_and_the_ignores_of_a_mount_count_too() {
    let scene = Scene::new();
    scene.configure("[ownership]\nignore = [\"/configs/theirs\"]\n");
    commit(&scene, "first", "", "1");
    scene.said(&["sync"]);
    scene.session.create("/configs/theirs", b"");
    commit(&scene, "second", "ignore = [\"schema\"]\n", "2");
    scene.said(&["sync"]);
    assert_eq!(scene.session.text("/configs/a/schema"), "1");
    assert!(scene.session.exists("/configs/theirs"));
}

#[test]
fn ten_thousand_globs_are_taken_and_wrong_ones_are_named() {
    let scene = Scene::new();
    let globs = |count: usize| {
        let globs: Vec<String> = (0..count)
            .map(|it| format!("\"/configs/collection-{it}/overlay.json\""))
            .collect();
        format!("[ownership]\nignore = [{}]\n", globs.join(",\n"))
    };
    commit(&scene, "first", &globs(10_000), "1");
    scene.said(&["sync"]);
    let last_lines = |settings: &str| {
        commit(&scene, "wrong", settings, "1");
        scene.refusal(&["sync", "--quiet"], 1)
    };
    assert!(last_lines(&globs(10_001)).contains("[ownership] has 10001 globs; the limit is 10000"));
    assert_snapshot!(last_lines("[ownership]\ncreate_only = [\"configs\"]\n"), @r#"
    error[TK1110]: treekeeper.toml:6 in commit <wrong short>: "configs" in `create_only` of [ownership]: a glob must begin with a slash, such as /roles/**
    hint: correct the repository file, and check it with `treekeeper validate`
    "#);
}
