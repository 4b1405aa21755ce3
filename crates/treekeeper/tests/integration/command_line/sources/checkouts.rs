//! Shallow, partial and detached clones, as CI systems make them, of a repository that `init` wrote.

use std::fs;
use std::path::PathBuf;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

/// Returns an adopted cluster with drift, and with a commit that is not deployed yet.
fn adopted() -> Fixture {
    let fixture = Fixture::new();
    for (path, data) in [
        ("/config", ""),
        ("/config/shop", ""),
        ("/config/shop/port", "8080"),
    ] {
        fixture.session().create(path, data.as_bytes());
    }
    fixture.said(&["init", "--yes", &fixture.repository.url()]);
    fixture.name("first", &fixture.repository.commit_index("Adopt"));
    fixture.said(&["sync"]);
    fixture.session().create("/config/shop/manual", b"1");

    fs::write(fixture.repository.path().join("spring/shop.yaml"), "port: 9090\n").unwrap();
    fixture
        .repository
        .git(&["commit", "--all", "--message", "Another port"]);
    fixture
        .repository
        .git(&["config", "uploadpack.allowFilter", "true"]);
    fixture
}

/// Checks the newest commit out without a local branch.
fn checkout(fixture: &Fixture, name: &str, option: &str) -> PathBuf {
    let job = fixture.repository.place(name);
    let directory = job.to_str().unwrap();
    fixture.repository.git(&[
        "clone",
        option,
        &format!("file://{}", fixture.repository.url()),
        directory,
    ]);
    fixture.repository.git(&["-C", directory, "checkout", "--detach"]);
    fixture.repository.git(&["-C", directory, "branch", "-D", "main"]);
    job
}

#[test]
fn worktree_plan_works_in_shallow_and_partial_clones() {
    let fixture = adopted();
    for (name, option) in [
        ("shallow", "--depth=1"),
        ("blobless", "--filter=blob:none"),
        ("treeless", "--filter=tree:0"),
        ("whole", "--quiet"),
    ] {
        let job = checkout(&fixture, name, option);
        fixture.treekeeper.run_in(&job, &["validate"]).expect(0);
        let output = fixture.both(&fixture.treekeeper.run_in(&job, &["plan", "--worktree"]).expect(0));
        assert!(
            output.contains("9090") && !output.contains("refused") && !output.contains("--adopt"),
            "{output}"
        );
        assert_eq!(output.contains("fetch-depth: 0"), name != "whole", "{output}");
    }
}

#[test]
fn a_detached_clone_is_synced_by_revision() {
    let mut fixture = adopted();
    let shallow = Treekeeper::new(fixture.connect(), checkout(&fixture, "shallow", "--depth=1"));
    let refusal = shallow.run(&["sync", "--revision", "HEAD"]).expect(1).stderr;
    assert!(refusal.contains("fetch-depth: 0"), "{refusal}");

    let job = checkout(&fixture, "repository-job", "--quiet");
    fixture.treekeeper = Treekeeper::new(fixture.connect(), job);
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1205]: the remote HEAD of REPOSITORY-job is detached
    hint: run `plan` or `sync` with `--revision HEAD` to use the checked-out commit, or choose a branch with `--branch`
    ");
    assert!(
        fixture
            .said(&["sync", "--revision", "HEAD"])
            .contains("1 changed")
    );
    assert!(
        fixture
            .said(&["sync", "--revision", "HEAD"])
            .contains("Already at")
    );
}
