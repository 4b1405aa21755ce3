//! Commits that move the files, add files that nothing reads, or change no file of ours.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::support::commands::desk::get;
use crate::support::commands::scene::Scene;
use crate::support::foreground::Foreground;

const SETTINGS: &str =
    "on_drift = 'never-overwrite'\n[[mount]]\nat = '/app'\nfrom = 'app'\nlayout = 'files'\n";

fn commit(scene: &Scene, directory: &str, mode: &str) -> String {
    scene.commit(
        mode,
        &[
            (&format!("{directory}/treekeeper.toml"), SETTINGS),
            (&format!("{directory}/app/mode"), mode),
        ],
    )
}

fn mode(scene: &Scene) -> Vec<u8> {
    scene.session.get("/app/mode")
}

#[test]
fn a_move_is_refused_then_adopted_and_can_be_rolled_back() {
    for (old, new, status) in [
        (".", "zookeeper", 3),
        ("config", "zookeeper", 1),
        ("config", ".", 1),
    ] {
        let scene = Scene::new();
        commit(&scene, old, "old");
        scene.said(&["sync", "--path", old]);
        commit(&scene, new, "new");
        let refusal = scene.refusal(&["sync", "--path", old], status);
        assert!(refusal.contains(&format!("`--path {new} --adopt`")), "{refusal}");

        // With drift, only git can tell what was deployed.
        scene.said(&["set", "/app", "manual=1"]);
        scene.said(&["sync", "--path", new, "--adopt"]);
        assert_eq!(mode(&scene), b"new");

        scene.configure(&format!("git.path = '{new}'"));
        scene.said(&["rollback", "1"]);
        assert_eq!(mode(&scene), b"old");
        assert!(!scene.printed(&["diff"]).contains("/app/mode"));

        let blamed = scene.printed(&["blame", "/app/mode"]);
        assert!(blamed.contains("commit  <old>"), "{blamed}");
        for number in ["3", "4"] {
            assert!(
                scene
                    .printed(&["history", "show", number])
                    .contains("~ /app/mode")
            );
        }

        scene.said(&["unpin"]);
        scene.said(&["sync"]);
        assert_eq!(mode(&scene), b"new");
        scene.refusal(&["sync", "--path", old], status);
    }
}

#[test]
fn an_empty_tree_file_defines_nothing_on_purpose() {
    let scene = Scene::synced(&[("treekeeper.toml", SETTINGS), ("app/mode", "old")]);
    scene.commit("lost", &[("treekeeper.toml", "")]);
    assert_snapshot!(scene.refusal(&["sync", "--quiet"], 3), @"
    refused[TK1013]: the commit has no tree files and no mounts, but earlier commits defined 1 subtree
    hint: to follow a move, add `--path NEW --adopt` and set `git.path`; to define nothing on purpose, commit an empty `.zk` file
    ");
    scene.commit("empty", &[("empty.zk", "")]);
    scene.said(&["sync"]);
    assert_eq!(mode(&scene), b"old");
}

#[test]
fn files_beside_mounted_ones_are_named() {
    let mounts = "[[mount]]\nat = '/shop'\nfrom = 'spring/shop.yaml'\nlayout = 'leaves'\n\
                  [[mount]]\nat = '/configs/a'\nfrom = 'solr/a/conf'\nlayout = 'files'\n";
    let mut files = vec![
        ("treekeeper.toml", mounts),
        ("spring/shop.yaml", "a: 1"),
        ("solr/a/conf/solrconfig.xml", "<config/>"),
    ];
    let scene = Scene::synced(&files);
    files.extend(
        [
            "spring/orders.yml",
            "spring/README.md",
            "docs/site.yaml",
            "solr/b/conf/solrconfig.xml",
        ]
        .map(|name| (name, "")),
    );
    scene.commit("second", &files);

    let warning = "no mount covers solr/b/conf, spring/orders.yml;";
    assert!(scene.said(&["plan"]).contains(warning));
    assert!(
        scene
            .said(&["validate", &scene.repository.url()])
            .contains(warning)
    );
    scene.said(&["sync"]);
    scene.commit("third", &files);
    assert!(!scene.said(&["plan"]).contains("no mount"));
}

#[test]
fn a_rollback_without_changes_names_the_last_real_change() {
    let scene = Scene::new();
    let good = commit(&scene, ".", "good");
    scene.said(&["sync"]);
    commit(&scene, ".", "broken");
    scene.said(&["sync"]);
    for subject in ["Add notes", "Fix a typo"] {
        scene.name(subject, &scene.repository.commit_index(subject));
        scene.said(&["sync"]);
    }

    assert_snapshot!(scene.said(&["rollback", "1", "--dry-run"]), @r#"
    Plan for a rollback to <Add notes short> "Add notes":
    warning: a rollback to <Add notes short> changes no znode; `treekeeper rollback <good short>` undoes the last change, which <broken short> made
    "#);
    assert!(
        scene
            .said(&["rollback", "1"])
            .contains("`treekeeper rollback <good short>`")
    );
    assert!(
        !scene
            .said(&["rollback", &good[..12]])
            .contains("changes no znode")
    );
    assert_eq!(mode(&scene), b"good");
}

#[test]
fn the_page_of_a_commit_compares_across_a_move() {
    let scene = Scene::new();
    commit(&scene, ".", "old");
    scene.said(&["sync"]);
    let moved = commit(&scene, "zookeeper", "new");
    scene.said(&["sync", "--path", "zookeeper", "--adopt"]);
    scene.configure("git.path = 'zookeeper'\n[[stage]]\nname = 'prod'\n[clusters.one]\nstage = 'prod'\n");

    let mut daemon =
        Foreground::start_with_messages(&scene.treekeeper, &["serve", "--listen", "127.0.0.1:0"]);
    let line = daemon.line_with("treekeeper serves http://");
    let address = line.rsplit('/').next().unwrap();
    wait("the update, not a creation", || {
        let (_, body) = get(address, &format!("/fleet/commit?revision={moved}"));
        body.contains("~ /app/mode")
    });
}
