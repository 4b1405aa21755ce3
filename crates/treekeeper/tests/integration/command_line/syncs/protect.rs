//! What is never deleted: by the configuration, by the repository, by the state in the cluster; and what
//! never deletes anything: an empty commit, a missing directory, a damaged mirror.

use std::fs;

use insta::assert_snapshot;
use serde_json::json;

use crate::support::fixture::Fixture;

const ALL: &str = "/roles\n  /db\n  /web\n/tmp\n  /x\n";
const LESS: &str = "/roles\n  /db\n/tmp\n";
const PROTECT: (&str, &str) = ("treekeeper.toml", "[delete]\nprotect = ['/roles/**']\n");

#[test]
fn znodes_protected_by_the_configuration_are_not_deleted() {
    let fixture = Fixture::synced(&[("a.zk", ALL)]);
    fixture.configure("[delete]\nprotect = ['/roles/*']\n");
    fixture.commit("less", &[("a.zk", LESS)]);
    assert_snapshot!(fixture.refusal(&["sync", "--allow-delete", "100"], 3), @"
    INFO VCS Version: <less>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1012]: the plan deletes /roles/web, protected by /roles/* in [delete] of the machine configuration
    hint: remove the glob from `protect` in [delete] of the machine configuration, and from the cluster's safeguards with `--outside-stages --adopt` (`--allow-delete` does not override the protection)
    ");
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["plan"]).expect(0)), @r#"
    - /roles/web
    - /tmp/x
    ! /roles/web cannot be deleted: it is protected by /roles/* in [delete] of the machine configuration
    Plan: 0 to create, 0 to change, 2 to delete (1 transaction, N bytes). The plan cannot be applied.
    Plan for commit <less short> "Edit" (branch main):
    A sync would be blocked now:
      - [TK1012] the plan deletes /roles/web, protected by /roles/* in [delete] of the machine configuration
    hint: remove the glob from `protect` in [delete] of the machine configuration, and from the cluster's safeguards with `--outside-stages --adopt` (`--allow-delete` does not override the protection)
    "#);
    let dry = fixture
        .treekeeper
        .run(&["sync", "--dry-run", "--force"])
        .expect(3);
    assert!(
        dry.stdout.contains("! /roles/web cannot be deleted"),
        "{}",
        dry.stdout
    );
    fixture.configure("");
    fixture.treekeeper.run(&["sync"]).expect(0);
}

#[test]
fn commit_cannot_remove_a_protection_and_delete_the_znode_at_once() {
    let fixture = Fixture::synced(&[("a.zk", ALL), PROTECT]);
    assert_eq!(
        fixture.session().json("/treekeeper/state")["protected"],
        json!(["/roles/**"])
    );
    fixture.commit("protected", &[("a.zk", LESS), PROTECT]);
    assert_snapshot!(fixture.refusal(&["sync"], 3), @"
    INFO VCS Version: <protected>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1012]: the plan deletes /roles/web, protected by /roles/** in the repository file
    hint: remove the glob from the repository file and sync that commit, then delete the znodes in a later commit (`--allow-delete` does not override the protection)
    ");
    fixture.commit("at once", &[("a.zk", LESS)]);
    assert_snapshot!(fixture.refusal(&["sync", "--allow-delete", "9"], 3), @"
    INFO VCS Version: <at once>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1012]: the plan deletes /roles/web, protected by /roles/** since the deployed commit
    hint: one commit cannot both remove a protection and delete the protected znodes: sync a commit that only removes the glob, then delete the znodes in a later commit (`--allow-delete` does not override the protection)
    ");
    // Neither a rollback nor an import bypasses it.
    fixture.treekeeper.run(&["rollback", "main"]).expect(3);
    let file = fixture.treekeeper.file("roles.zk", "/roles\n  /db\n");
    let import = fixture
        .treekeeper
        .run(&["import", file.to_str().unwrap_or_default(), "--trim"])
        .expect(3);
    assert_snapshot!(fixture.words(&import.stderr), @"
    refused[TK1012]: the plan deletes /roles/web, protected by /roles/** since the deployed commit
    hint: one commit cannot both remove a protection and delete the protected znodes: sync a commit that only removes the glob, then delete the znodes in a later commit (`--allow-delete` does not override the protection)
    ");
    // Two commits, one after the other, work.
    fixture.commit("lifted", &[("a.zk", ALL)]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.commit("less", &[("a.zk", LESS)]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(fixture.session().try_get("/roles/web").map(drop), None);
}

#[test]
fn invalid_repository_settings_and_protect_globs_are_rejected() {
    let fixture = Fixture::synced(&[("a.zk", ALL)]);
    let refused = |text: &str| {
        fixture.commit("bad", &[("a.zk", LESS), ("treekeeper.toml", text)]);
        fixture.refusal(&["sync"], 1)
    };
    assert_snapshot!(refused("zookeeper = 'evil:2181'\n"), @"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK1110]: treekeeper.toml:1 in commit <bad short>: unknown field `zookeeper`, expected one of `on_drift`, `delete`, `mount`, `validate`, `collection`, `ownership`, `acl`, `allow`, `encrypted`
    hint: check the spelling: the repository file accepts only [[mount]], [[validate]], [[acl.rule]], [[encrypted]], [[collection]], [[allow]], [ownership], `on_drift` and `delete.protect`; other keys belong in the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE)
    ");
    assert_snapshot!(refused("[delete]\nprotect = ['roles/**']\n"), @r#"
    INFO VCS Version: <bad>
    INFO ZK Version: <first>
    error[TK1110]: treekeeper.toml:2 in commit <bad short>: "roles/**" in `protect`: a glob must begin with a slash, such as /roles/**
    hint: correct the repository file, then check the file with `treekeeper validate`
    "#);
    fixture.configure("[delete]\nprotect = ['/a//b']\n");
    assert_snapshot!(fixture.refusal(&["sync"], 1), @r#"error[TK1110]: the machine configuration: "/a//b" in `protect`: a glob cannot have an empty segment or a trailing slash"#);
}

#[test]
fn a_commit_without_tree_files_deletes_nothing() {
    let fixture = Fixture::synced(&[("a.zk", ALL)]);
    let tree = fixture.freeze_tree();
    fixture.commit("empty", &[("README.md", "nothing here")]);
    let refused = fixture.refusal(&["sync", "--prune-roots"], 3);
    assert_snapshot!(refused, @"
    INFO VCS Version: <empty>
    INFO ZK Version: <first>
    refused[TK1013]: the commit has no tree files and no mounts, but earlier commits defined 2 subtrees
    hint: if the files were moved, add `--path NEW --adopt` and set `git.path`; if the tree is meant to be empty, commit an empty `.zk` file
    ");
    assert_eq!(
        fixture.refusal(&["sync", "--prune-roots", "--allow-delete", "100"], 3),
        refused
    );
    assert_eq!(fixture.refusal(&["sync"], 3), refused);
    assert_eq!(fixture.freeze_tree(), tree);
}

#[test]
fn missing_directory_fails_the_sync_and_deletes_nothing() {
    let fixture = Fixture::synced(&[("a.zk", ALL)]);
    fixture.commit("second", &[("a.zk", LESS)]);
    assert_snapshot!(fixture.refusal(&["sync", "--path", "trees", "--prune-roots"], 1), @"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    error[TK1206]: directory trees is not in commit <second>; tree files or mounts are in .
    hint: correct `--path`; to follow a move, sync with `--path . --adopt` and set `git.path`
    ");
}

#[test]
fn corrupt_mirror_is_recreated_and_deletes_nothing() {
    let fixture = Fixture::synced(&[("a.zk", ALL)]);
    fixture.configure("[git]\nretry_pause = '10ms'\n");
    fixture.commit(
        "second",
        &[("a.zk", "/roles\n  /db\n  /web\n  /new\n/tmp\n  /x\n")],
    );
    let mirrors = fixture.treekeeper.home().join(".local/state/treekeeper/mirrors");
    let objects = |directory: &std::path::Path| {
        let mut found = vec![directory.to_owned()];
        let mut files = Vec::new();
        while let Some(directory) = found.pop() {
            for entry in fs::read_dir(directory).expect("a directory").flatten() {
                match entry.path() {
                    path if path.is_dir() => found.push(path),
                    path if path.to_string_lossy().contains("objects") => files.push(path),
                    _ => {}
                }
            }
        }
        files
    };
    let damaged = objects(&mirrors);
    assert!(!damaged.is_empty(), "no objects below {}", mirrors.display());
    for path in damaged {
        fs::remove_file(path).expect("a file of ours");
    }
    let tree = fixture.freeze_tree();
    // The mirror is created again, and contains the complete commit.
    fixture.treekeeper.run(&["sync"]).expect(0);
    let after = fixture.freeze_tree();
    assert!(tree.keys().all(|path| after.contains_key(path)), "{after:?}");
    assert!(after.contains_key("/roles/new"));
}

#[test]
fn protected_application_znodes_do_not_block_a_sync() {
    let settings = ("treekeeper.toml", "[delete]\nprotect = ['/a/queue/**']\n");
    let fixture = Fixture::synced(&[("a.zk", "/a\n  /queue\n"), settings]);
    for number in 0..5 {
        fixture
            .session()
            .create(&format!("/a/queue/job{number}"), b"theirs");
    }
    fixture.commit("next", &[("a.zk", "/a\n  x = 2\n  /queue\n"), settings]);
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <next>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    ~ /a
    note: 5 znodes are kept, such as /a/queue/job0: they are protected, and no tree file defined them
    Synced to <next short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.session().children("/a/queue").len(), 5);
    fixture.treekeeper.run(&["diff", "--exit-code"]).expect(0);
    // A repair compares with the deployed commit itself.
    fixture.treekeeper.run(&["sync", "--repair"]).expect(0);
}
