//! Test repositories: what a commit contains, and that nothing of the machine gets in.

use treekeeper_testkit::repository::Repository;

#[test]
fn commit_contains_exactly_the_given_files() {
    let repository = Repository::new();
    let first = repository.commit(&[("a.zk", "/a\n"), ("sub/b.zk", "/b\n")]);
    let second = repository.commit(&[("c.zk", "/c\n")]);
    assert_eq!(
        repository.git(&["ls-tree", "-r", "--name-only", &first]),
        "a.zk\nsub/b.zk"
    );
    assert_eq!(repository.git(&["ls-tree", "-r", "--name-only", &second]), "c.zk");
    repository.point_at(&first);
    assert_eq!(repository.git(&["rev-parse", "main"]), first);
    assert_ne!(repository.commit(&[]), second);
}

#[test]
fn commits_use_a_fixed_author_and_date() {
    let repository = Repository::new();
    let commit = repository.commit(&[("a.zk", "/a\n")]);
    let said = repository.git(&["show", "--no-patch", "--format=%an %ae %aI %cn %ce %cI", &commit]);
    let who = "Ada ada@example.com 2026-01-02T03:04:05+01:00";
    assert_eq!(said, format!("{who} {who}"));
    // Two repositories have two identities: their root commits differ.
    assert_ne!(Repository::new().commit(&[("a.zk", "/a\n")]), commit);
}

#[test]
fn git_wrapper_script_runs_before_the_real_git() {
    let repository = Repository::new();
    let path = repository.path_with_git("echo first");
    let output = std::process::Command::new("git")
        .arg("--version")
        .env("PATH", path)
        .output();
    let text = String::from_utf8(output.expect("git can be started").stdout).expect("text");
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!((lines[0], &lines[1][..11]), ("first", "git version"));
}
