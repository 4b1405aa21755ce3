//! Test repositories: what a commit contains, and that nothing of the machine gets in.

use treekeeper_testkit::repository::Repository;

#[test]
fn a_repository_holds_exactly_the_files_of_its_commit() {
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
fn nothing_of_the_machine_is_in_a_commit() {
    let repository = Repository::new();
    let commit = repository.commit(&[("a.zk", "/a\n")]);
    let said = repository.git(&["show", "--no-patch", "--format=%an %ae %aI %cn %ce %cI", &commit]);
    let who = "Ada ada@example.com 2026-01-02T03:04:05+01:00";
    assert_eq!(said, format!("{who} {who}"));
    // Two repositories have two identities: their root commits differ.
    assert_ne!(Repository::new().commit(&[("a.zk", "/a\n")]), commit);
}

#[test]
fn a_git_before_the_real_one_runs_first() {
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
