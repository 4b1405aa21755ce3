//! `validate` gives the verdict of `plan --worktree`, and warns of rules and globs that have no effect.

use std::fs;
use std::os::unix::fs::symlink;

use insta::assert_snapshot;

use crate::support::commands::scene::Scene;

const SETTINGS: &str =
    "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'\n[[validate]]\npaths = ['/m/**']\nformat = 'xml'\n";

/// Runs both commands, which must end with `status`, and returns what `validate` said.
fn both(scene: &Scene, status: i32) -> String {
    let top = scene.repository.path();
    scene
        .treekeeper
        .run_in(&top, &["plan", "--worktree"])
        .expect(status);
    scene
        .treekeeper
        .run_in(&top.join("m"), &["validate"])
        .expect(status)
        .stderr
}

#[test]
fn files_that_git_ignores_do_not_count_unless_they_are_tracked() {
    let ignored = "*.swp\nbuild/\n.#*\n";
    let scene = Scene::synced(&[
        ("treekeeper.toml", SETTINGS),
        (".gitignore", ignored),
        ("m/a", "<a/>"),
    ]);
    let top = scene.repository.path();
    fs::create_dir(top.join("m/build")).unwrap();
    for name in ["m/.a.swp", "m/build/b"] {
        fs::write(top.join(name), "\0").unwrap();
    }
    symlink("lock", top.join(".#a.zk")).unwrap();
    assert_eq!(both(&scene, 0), "");
    scene.repository.git(&["add", "--force", "m/build/b"]);
    assert!(both(&scene, 1).contains("/m/build/b is not well-formed"));
}

#[test]
fn a_file_that_git_would_commit_as_an_lfs_pointer_is_refused() {
    let scene = Scene::synced(&[("treekeeper.toml", SETTINGS), ("m/a", "<a/>")]);
    let top = scene.repository.path();
    fs::write(top.join(".gitattributes"), "*.big filter=lfs\n").unwrap();
    fs::write(top.join("m/b.big"), "<b/>").unwrap();
    assert_eq!(both(&scene, 0), "");
    let clean =
        "cat >/dev/null; printf 'version https://git-lfs.github.com/spec/v1\\noid sha256:00\\nsize 4\\n'";
    scene.repository.git(&["config", "filter.lfs.clean", clean]);
    assert!(both(&scene, 1).contains("m/b.big is a Git LFS pointer"));
}

#[test]
fn rules_and_globs_without_an_effect_get_a_warning() {
    let scene = Scene::new();
    let settings = "[[mount]]\nat = '/m'\nfrom = 'm.yaml'\nlayout = 'leaves'\n\
                    [[mount]]\nat = '/empty'\nfrom = 'empty.yaml'\nlayout = 'leaves'\n\
                    [[validate]]\npaths = ['/m']\nformat = 'yaml'\n\
                    [[validate]]\npaths = ['/m/a', '/m/*.{yml,yaml}']\nformat = 'yaml'\nschema = 's.json'\n\
                    [[validate]]\npaths = ['/m/*']\nexclude = ['/m/a']\nformat = 'json'\n\
                    [ownership]\nignore = ['/m/shard?', '/m/hosts[0]']\n";
    let files = [
        ("treekeeper.toml", settings),
        ("m.yaml", "a: 1\n"),
        ("empty.yaml", ""),
        ("s.json", r#"{"typ":"object"}"#),
    ];
    scene.commit("first", &files);
    let warnings = |said: &str| {
        said.lines()
            .filter(|line| line.starts_with("warning"))
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let synced = warnings(&scene.said(&["sync"]));
    assert_snapshot!(synced.join("\n"), @"
    warning: treekeeper.toml:13: {yml,yaml} is not a supported wildcard, and matches only itself [TK0585]
    warning: treekeeper.toml:21: ? is not a supported wildcard, and matches only itself [TK0585]
    warning: treekeeper.toml:10: this [[validate]] rule matches only znodes without data, such as directories [TK0581]
    warning: treekeeper.toml:17: this [[validate]] rule excludes every znode that it matches [TK0581]
    warning: treekeeper.toml:15: the schema s.json accepts every value [TK0581]
    ");
    let validated = scene
        .treekeeper
        .run_in(&scene.repository.path(), &["validate"])
        .expect(0);
    assert_eq!(warnings(&validated.stderr).len(), synced.len());
    assert!(scene.session.children("/empty").is_empty());
}
