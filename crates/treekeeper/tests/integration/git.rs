//! Fetching, resolving and history: which commit is meant.
//!
//! What is in a commit, transports and the mirror on disk have their own files.

use treekeeper_git::{GitError, Mirror, ReadLimits, escape};
use treekeeper_model::Relation;

use crate::support::mirror::{fetched, options, read, reported, revision, without_place};
use crate::support::repository::Repository;

#[test]
fn fetch_is_idempotent_and_picks_up_new_commits() {
    let repository = Repository::new();
    let first = repository.commit(&[
        ("b.zk", "/b"),
        ("a.zkx", "/x"),
        ("a.zk", "/a"),
        ("baz.txt", "no"),
        (".zk", "/z"),
    ]);
    let mut mirror = fetched(&repository);
    assert_eq!(mirror.resolve(None).unwrap(), revision(&first));
    mirror.fetch().unwrap();
    assert_eq!(mirror.resolve(None).unwrap(), revision(&first));
    assert_eq!(read(options(&repository)), ".zk=/z a.zk=/a b.zk=/b a.zkx=/x");

    let second = repository.commit(&[
        ("a.zk", "/a2"),
        ("empty.zk", ""),
        ("sub/c.zk", "/c"),
        ("A.ZK", "no"),
    ]);
    mirror.fetch().unwrap();
    assert_eq!(mirror.resolve(None).unwrap(), revision(&second));
    assert_eq!(read(options(&repository)), "a.zk=/a2 empty.zk=");
    let files = mirror.read(&revision(&first), &ReadLimits::default()).unwrap();
    assert_eq!(files.len(), 4, "an older commit can still be read");
}

#[test]
fn poll_tip_returns_the_remote_tip_without_fetching() {
    let repository = Repository::new();
    let first = repository.commit(&[("a.zk", "/a")]);
    assert_eq!(
        Mirror::open(options(&repository)).unwrap().poll_tip().unwrap(),
        None,
        "without a mirror there is nothing to leave as it is"
    );
    let mut mirror = fetched(&repository);
    assert_eq!(mirror.poll_tip().unwrap(), Some(revision(&first)));

    let second = repository.commit(&[("a.zk", "/b")]);
    assert_eq!(mirror.poll_tip().unwrap(), Some(revision(&second)));
    assert_eq!(mirror.resolve(None).unwrap(), revision(&first));
    mirror.catch_up(&revision(&first)).unwrap();
    assert_eq!(
        mirror.resolve(None).unwrap(),
        revision(&first),
        "that one was here"
    );
    mirror.catch_up(&revision(&second)).unwrap();
    assert_eq!(mirror.resolve(None).unwrap(), revision(&second));

    let mut other = options(&repository);
    other.branch = Some("other".to_owned());
    let mut mirror = Mirror::open(other).unwrap();
    assert_eq!(mirror.poll_tip().unwrap(), None, "there is no such branch");
    repository.git(&["branch", "other", &first]);
    repository.git(&["branch", "an/other", &second]);
    assert_eq!(mirror.poll_tip().unwrap(), Some(revision(&first)));
    repository.git(&["checkout", "--quiet", "--detach", &first]);
    assert_eq!(
        Mirror::open(options(&repository)).unwrap().poll_tip().unwrap(),
        None,
        "a HEAD that names no branch names no tip"
    );
}

#[test]
fn a_mirror_needs_a_fetch_before_it_resolves_names() {
    let repository = Repository::new();
    let commit = repository.commit(&[("a.zk", "/a")]);
    fetched(&repository);
    let mut mirror = Mirror::open(options(&repository)).unwrap();
    assert_eq!(
        reported(&mirror.resolve(None).unwrap_err()),
        "cannot resolve HEAD: nothing has been fetched yet"
    );
    assert_eq!(
        reported(&mirror.resolve(Some("main")).unwrap_err()),
        "cannot resolve main: nothing has been fetched yet"
    );
    assert_eq!(mirror.resolve(Some(&commit)).unwrap(), revision(&commit));
}

#[test]
fn missing_branch_error_lists_available_branches() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    repository.git(&["branch", "live"]);
    let mut options = options(&repository);
    options.branch = Some("live".to_owned());
    assert_eq!(read(options.clone()), "a.zk=/a");
    repository.git(&["branch", "-D", "live"]);
    insta::assert_snapshot!(read(options), @"
    branch live is not in the repository; available: main
    hint: correct `--branch`; in a local clone, fetch the branch with `git fetch origin live:live`
    ");
}

#[test]
fn empty_repository_detached_head_and_unborn_branch_have_distinct_errors() {
    let repository = Repository::new();
    insta::assert_snapshot!(without_place(&repository, &read(options(&repository))), @r"
    the repository PLACE/repository is empty: it has no branches
    hint: commit the files; if the repository is remote, also push the commit
    ");
    repository.commit(&[("a.zk", "/a")]);
    assert_eq!(read(options(&repository)), "a.zk=/a");
    repository.git(&["checkout", "--quiet", "--detach"]);
    insta::assert_snapshot!(without_place(&repository, &read(options(&repository))), @"
    the remote HEAD of PLACE/repository is detached; available: main
    hint: run `plan` or `sync` with `--revision HEAD` to use the checked-out commit, or choose a branch with `--branch`
    ");
    repository.git(&["symbolic-ref", "HEAD", "refs/heads/none"]);
    insta::assert_snapshot!(without_place(&repository, &read(options(&repository))), @"
    the remote HEAD of PLACE/repository points to a branch that does not exist; available: main
    hint: choose the branch that the cluster follows with `--branch`
    ");
    let mut named = options(&repository);
    named.branch = Some("main".to_owned());
    assert_eq!(read(named), "a.zk=/a");
}

#[test]
fn resolve_accepts_only_branches_tags_and_commit_ids() {
    let repository = Repository::new();
    let first = repository.commit(&[("a.zk", "/a")]);
    repository.git(&["tag", "-a", "-m", "x", "v1"]);
    repository.git(&["branch", "v2"]);
    let second = repository.commit(&[("a.zk", "/b")]);
    repository.git(&["tag", "v2"]);
    let mut mirror = fetched(&repository);
    let mut resolve = |name: &str| match mirror.resolve(Some(name)) {
        Ok(revision) if revision.as_str() == first => "first".to_owned(),
        Ok(revision) if revision.as_str() == second => "second".to_owned(),
        Ok(revision) => revision.to_string(),
        Err(error) => error.to_string(),
    };
    assert_eq!(resolve("v1"), "first");
    assert_eq!(resolve("main"), "second");
    assert_eq!(resolve(&first), "first");
    assert_eq!(resolve(&first[..9]), "first");
    assert_eq!(resolve("refs/tags/v2"), "second");
    assert_eq!(
        resolve("v2"),
        "v2 is ambiguous: a branch and a tag have this name"
    );
    assert_eq!(
        resolve("none"),
        "none is not a branch, tag or commit of the repository"
    );
    let absent = "0".repeat(40);
    assert_eq!(
        resolve(&absent),
        format!("{absent} is not a branch, tag or commit of the repository")
    );
    for name in [
        "-x",
        "--upload-pack=touch x",
        "main~1",
        "main:a.zk",
        "HEAD^{tree}",
        "@{-1}",
        "",
    ] {
        assert_eq!(
            resolve(name),
            format!("{name:?} is not a valid branch name, tag name or commit id")
        );
    }
    assert_eq!(
        resolve("HEAD"),
        "HEAD is not a branch, tag or commit of the repository"
    );
}

#[test]
fn fetch_updates_moved_tags_and_prunes_deleted_tags() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    repository.git(&["tag", "moves"]);
    repository.git(&["tag", "goes"]);
    let mut mirror = fetched(&repository);
    let second = repository.commit(&[("a.zk", "/b")]);
    repository.git(&["tag", "-f", "moves"]);
    repository.git(&["tag", "-d", "goes"]);
    mirror.fetch().unwrap();
    assert_eq!(mirror.resolve(Some("moves")).unwrap(), revision(&second));
    assert!(matches!(
        mirror.resolve(Some("goes")),
        Err(GitError::RevisionMissing { .. })
    ));
}

#[test]
fn relation_classifies_commit_ancestry() {
    let repository = Repository::new();
    let root = repository.commit(&[("a.zk", "/a")]);
    let old = repository.commit(&[("a.zk", "/b")]);
    let mut mirror = fetched(&repository);
    repository.git(&["reset", "--quiet", "--hard", &root]);
    let forced = repository.commit(&[("a.zk", "/c")]);
    mirror.fetch().unwrap();
    assert_eq!(
        mirror.resolve(None).unwrap(),
        revision(&forced),
        "the fetch is forced"
    );
    let mut relation = |from: &str, to: &str| mirror.relation(&revision(from), &revision(to)).unwrap();
    assert_eq!(relation(&old, &old), Relation::Same);
    assert_eq!(relation(&root, &forced), Relation::Forward);
    assert_eq!(relation(&old, &root), Relation::Backward);
    assert_eq!(relation(&old, &forced), Relation::Diverged);
    assert_eq!(relation(&"0".repeat(40), &forced), Relation::Unknown);
    assert_eq!(
        mirror.survey(&revision(&forced), None, None).unwrap(),
        (revision(&root), None)
    );
}

/// Merges a branch that has nothing in common with the checked-out one, and returns its only commit.
fn join_another_history(repository: &Repository, file: (&str, &str)) -> String {
    repository.git(&["checkout", "--quiet", "--orphan", "other"]);
    let other = repository.commit(&[file]);
    repository.git(&["checkout", "--quiet", "--force", "main"]);
    let join = [
        "merge",
        "--quiet",
        "--allow-unrelated-histories",
        "-m",
        "join",
        "other",
    ];
    repository.git(&join);
    other
}

#[test]
fn merged_histories_are_identified_by_the_smallest_root_commit() {
    let repository = Repository::new();
    let one = repository.commit(&[("a.zk", "/a")]);
    let other = join_another_history(&repository, ("b.zk", "/b"));
    let mut mirror = fetched(&repository);
    let tip = mirror.resolve(None).unwrap();
    assert_eq!(
        mirror.survey(&tip, Some(&revision(&one)), None).unwrap(),
        (revision(&one).min(revision(&other)), Some(Relation::Forward))
    );
}

#[test]
fn cached_root_is_reused_only_for_linear_descendants() {
    let repository = Repository::new();
    let first = revision(&repository.commit(&[("a.zk", "/a")]));
    repository.commit(&[("a.zk", "/a2")]);
    let next = revision(&repository.commit(&[("a.zk", "/a3")]));
    let other = revision(&join_another_history(&repository, ("b.zk", "/b")));
    let (mut mirror, known) = (fetched(&repository), revision(&"0".repeat(40)));
    let merged = mirror.resolve(None).unwrap();
    let mut root = |commit, deployed| mirror.survey(commit, Some(deployed), Some(&known)).unwrap().0;
    assert_eq!(root(&next, &first), known);
    assert_eq!(root(&first, &next), first);
    assert_eq!(root(&merged, &next), first.clone().min(other));
}

#[test]
fn commit_info_has_author_and_subject_and_is_escaped_for_display() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let commit = repository.commit_index("subject \x1b[31mred\n\nbody");
    let info = fetched(&repository)
        .described(&[revision(&commit)])
        .unwrap()
        .remove(0);
    assert_eq!(info.author, "Ada <ada@example.com>");
    assert_eq!(info.subject, "subject \x1b[31mred");
    assert_eq!(escape(&info.subject), "subject \\u{1b}[31mred");
}

#[test]
fn sha256_repositories_are_supported() {
    let repository = Repository::with_format("sha256");
    let commit = repository.commit(&[("a.zk", "/a")]);
    assert_eq!(commit.len(), 64);
    assert_eq!(read(options(&repository)), "a.zk=/a");
}
