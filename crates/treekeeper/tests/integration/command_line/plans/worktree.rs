//! `plan --worktree`: the plan of files that are not committed.

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;

const MOUNT: &str = "[[mount]]\nat = '/files'\nfrom = 'files'\nlayout = 'files'\n";

fn edited() -> Fixture {
    let fixture = Fixture::synced(&[
        ("treekeeper.toml", MOUNT),
        (".gitignore", "*.swp\n"),
        ("files/a.xml", "<a>\n  <b/>\n</a>\n"),
        ("files/gone", "1"),
    ]);
    let files = fixture.repository.path().join("files");
    fs::write(files.join("a.xml"), "<a>\n  <c/>\n</a>\n").unwrap();
    fs::write(files.join("new.properties"), "port=1\npassword=canary\n").unwrap();
    fs::write(files.join("a.swp"), "editor").unwrap();
    fs::remove_file(files.join("gone")).unwrap();
    fixture
}

#[test]
fn worktree_plan_runs_from_a_subdirectory_without_modifying_the_clone() {
    let fixture = edited();
    let state = || {
        fixture.repository.git(&["status", "--porcelain"]) + &fixture.repository.git(&["count-objects", "-v"])
    };
    let (before, top) = (state(), fixture.repository.path());
    let output = fixture
        .treekeeper
        .run_in(&top.join("files"), &["plan", "--worktree", "--exit-code"])
        .expect(2);
    assert_snapshot!(fixture.words(&output.stdout), @"
    ~ /files/a.xml
        ~ text: 1 of 3 lines changed
              1  <a>
            - 2    <b/>
            + 2    <c/>
              3  </a>
    + /files/new.properties
        + text: 2 lines
            + 1  port=1
            + 2  password=•••
    - /files/gone
    Plan: 1 to create, 1 to change, 1 to delete (1 transaction, N bytes).
    ");
    assert_eq!(
        output.stderr,
        format!("Plan for the files in {}:\n", top.display())
    );
    assert_eq!(state(), before);
    let json = fixture
        .treekeeper
        .run_in(&top, &["plan", "--worktree", "--json"])
        .expect(0)
        .stdout;
    crate::command_line::program::json::check("plan", &json, "plan --worktree");
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(
        (json["commit"].is_null(), json["directory"].as_str()),
        (true, top.to_str())
    );
    fixture
        .treekeeper
        .run_in(&top, &["plan", "--worktree", "--out", "plan.json"])
        .expect(64);
}

#[test]
fn worktree_plan_requires_tree_files_but_no_git_repository() {
    let fixture = Fixture::new();
    let directory = fixture.repository.place("plain");
    fs::create_dir(&directory).unwrap();
    let plan = || {
        fixture
            .treekeeper
            .run(&["plan", "--worktree", directory.to_str().unwrap()])
    };
    assert!(
        plan()
            .expect(1)
            .stderr
            .contains("has no treekeeper.toml and no tree files")
    );
    fs::write(directory.join("a.zk"), "/a\n").unwrap();
    assert!(plan().expect(0).stdout.starts_with("+ /a\n"));
    assert!(!directory.join(".git").exists());
}

#[test]
fn validate_checks_the_whole_clone_from_a_subdirectory() {
    let fixture = edited();
    let (top, files) = (fixture.repository.path(), fixture.repository.path().join("files"));
    let from_the_top = fixture.treekeeper.run_in(&top, &["validate"]).expect(0).stdout;
    assert!(from_the_top.contains("1 mount"), "{from_the_top}");
    let from_below = fixture.treekeeper.run_in(&files, &["validate"]).expect(0).stdout;
    assert_eq!(from_below, from_the_top);
    fs::write(top.join("a.zk"), "/a\n  n = \n").unwrap();
    let said = fixture.treekeeper.run_in(&files, &["validate"]).expect(1).stderr;
    assert!(said.contains("../a.zk:2"), "{said}");
}

#[test]
fn file_ignored_by_ownership_rules_produces_a_warning() {
    let settings = format!("{MOUNT}[ownership]\nignore = ['/files/*.xml', '/files/absent']\n");
    let fixture = Fixture::synced(&[
        ("treekeeper.toml", &settings),
        ("files/a.xml", "<a/>"),
        ("files/b", "1"),
    ]);
    for command in [&["validate"][..], &["plan", "--worktree"]] {
        let said = fixture
            .treekeeper
            .run_in(&fixture.repository.path(), command)
            .expect(0)
            .stderr;
        assert_eq!(said.matches("TK0582").count(), 1, "{said}");
        assert!(
            said.contains("/files/a.xml is defined in the files but never synced"),
            "{said}"
        );
    }
}
