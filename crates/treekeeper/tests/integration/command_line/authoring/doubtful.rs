//! What is valid but most likely not meant: warnings of `validate`; and what git leaves in place of a tree file.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

/// Returns a home with these files in `trees`.
fn trees(files: &[(&str, &str)]) -> Treekeeper {
    let treekeeper = Treekeeper::offline();
    fs::create_dir(treekeeper.home().join("trees")).unwrap();
    for (name, text) in files {
        treekeeper.file(&format!("trees/{name}"), text);
    }
    treekeeper
}

#[test]
fn validate_prints_warnings_and_succeeds() {
    let treekeeper = trees(&[(
        "a.zk",
        "/logs\n  /region='eu'\n  window = 9-17\n  main -> /archive\n",
    )]);
    let output = treekeeper.run(&["validate", "trees"]).expect(0);
    assert_snapshot!(output.stderr, @r"
    warning[TK0501]: this line defines a property named /region, not a znode
     --> trees/a.zk:2:3
      |
    2 |   /region='eu'
      |   ^^^^^^^
      = help: for a znode whose name contains =, -> or =>, write `/ 'name'`; for a property, remove the slash

    warning[TK0502]: this value is evaluated as arithmetic
     --> trees/a.zk:3:12
      |
    3 |   window = 9-17
      |            ^^^^
      = help: write '9-17' with quotes; for arithmetic, put spaces around the operators

    warning[TK0503]: broken link: no tree file defines /archive
     --> trees/a.zk:4:3
      |
    4 |   main -> /archive
      |   ^^^^^^^^^^^^^^^^
      = help: correct the path or define the znode; ignore this warning if an application creates the znode
    ");
    assert_snapshot!(output.stdout, @"Valid: 1 file, 1 znode; 3 warnings.");
    let reported = treekeeper.stdout(&["validate", "--json", "trees"]);
    let reported: serde_json::Value = serde_json::from_str(&reported).unwrap();
    let codes: Vec<_> = reported["warnings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|warning| &warning["code"])
        .collect();
    assert_eq!(codes, ["TK0501", "TK0502", "TK0503"]);
    assert_eq!(reported["diagnostics"].as_array().unwrap().len(), 0);
}

#[test]
fn a_directory_without_tree_files_is_an_error() {
    let treekeeper = trees(&[("readme.md", "not a tree file")]);
    let said = |treekeeper: &Treekeeper| treekeeper.run(&["validate", "trees"]).expect(1).stderr;
    assert_snapshot!(said(&treekeeper), @"
    error[TK1210]: no tree files in trees
    hint: pass a directory that has tree files (*.zk or *.zkx, in lowercase), or a treekeeper.toml that mounts ordinary files
    ");
    treekeeper.file("trees/Overlay.ZKX", "/a\n");
    assert_snapshot!(said(&treekeeper), @"
    error[TK1210]: no tree files in trees: Overlay.ZKX is not read
    hint: pass a directory that has tree files (*.zk or *.zkx, in lowercase), or a treekeeper.toml that mounts ordinary files
    ");
    treekeeper.file("trees/a.zk", "/a\n");
    let output = treekeeper.run(&["validate", "trees"]).expect(0);
    assert_snapshot!(output.stderr, @"warning: trees/Overlay.ZKX is ignored: a tree file's extension must be .zk or .zkx, in lowercase");
}

#[test]
fn sync_without_tree_files_fails() {
    let fixture = Fixture::new();
    fixture.commit("empty", &[("A.Zk", "/a\n"), ("readme", "")]);
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    INFO VCS Version: <empty>
    INFO ZK Version: initial
    error[TK1210]: commit <empty short> has no tree files: A.Zk is not read
    hint: pass `--path` with a directory that has tree files (*.zk or *.zkx, in lowercase), or a treekeeper.toml that mounts ordinary files
    ");
    assert_snapshot!(fixture.refusal(&["plan"], 1), @"
    error[TK1210]: commit <empty short> has no tree files: A.Zk is not read
    hint: pass `--path` with a directory that has tree files (*.zk or *.zkx, in lowercase), or a treekeeper.toml that mounts ordinary files
    hint: push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
    ");
    // Where an earlier commit had some, they were lost.
    let fixture = Fixture::synced(&[("a.zk", "/a\n")]);
    fixture.commit("empty", &[("readme", "")]);
    assert!(fixture.refusal(&["sync"], 3).contains("TK1013"));
}

#[test]
fn lfs_pointer_or_merge_conflict_is_reported_as_a_single_error() {
    let treekeeper = trees(&[(
        "big.zk",
        "version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 9\n",
    )]);
    assert_snapshot!(treekeeper.run(&["validate", "trees/big.zk"]).expect(1).stderr, @"
    error[TK0116]: this is a Git LFS pointer, not the tree file itself
     --> trees/big.zk:1:1
      |
    1 | version https://git-lfs.github.com/spec/v1
      | ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
      = help: commit the file itself: remove its pattern from .gitattributes, and add the file again

    error: found 1 error in the files
    ");
    let sides = "/b\n  n = 1\n<<<<<<< HEAD\n  /c\n||||||| 1a2b3c4\n=======\n  /c\n    x = 1\n  n = 2\n>>>>>>> topic\n  ?\n";
    treekeeper.file("trees/b.zk", sides);
    assert_snapshot!(treekeeper.run(&["validate", "trees/b.zk"]).expect(1).stderr, @"
    error[TK0117]: the file contains an unresolved merge conflict; the rest of the file was not read
     --> trees/b.zk:3:1
      |
    3 | <<<<<<< HEAD
      | ^^^^^^^^^^^^
      = help: resolve the conflict, and remove the <<<<<<<, ======= and >>>>>>> lines

    error: found 1 error in the files
    ");
    // Someone removed only the first of the marks.
    treekeeper.file("trees/b.zk", "/b\n  n = 1\n=======\n  n = 2\n>>>>>>> topic\n");
    let said = treekeeper.run(&["validate", "trees/b.zk"]).expect(1).stderr;
    assert_eq!(said.matches("error[").count(), 1, "{said}");
}

#[test]
fn resolve_error_names_the_missing_znode() {
    let fixture = Fixture::new();
    fixture.session().create("/a", br#"{"l ->":"/b/c"}"#);
    fixture.session().create("/b", b"");
    assert_snapshot!(fixture.refusal(&["resolve", "/a/l"], 1), @"error[TK1118]: there is no znode /a/l: the path links to /b/c, which does not exist");
    assert_snapshot!(fixture.refusal(&["resolve", "/b/x/y"], 1), @"error[TK1106]: there is no znode /b/x/y: /b/x does not exist");
}
