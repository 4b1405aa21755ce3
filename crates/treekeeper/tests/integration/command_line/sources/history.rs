//! Repositories that cannot be reached or are not what was deployed, and commits that delete too much.

use std::fs;

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::repository::Repository;

const GOOD: &str = "/a\n  n = 1\n";

/// A tree of one root with `children` children.
fn tree(children: usize) -> String {
    let lines: String = (0..children).map(|number| format!("  /c{number}\n")).collect();
    format!("/a\n{lines}")
}

#[test]
fn sync_fails_when_the_repository_does_not_exist() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.configure("[git]\nretry_pause = '10ms'\n");
    fs::remove_dir_all(fixture.repository.path().join(".git")).unwrap();
    assert_snapshot!(fixture.refusal(&["sync"], 1), @"
    error[TK1204]: cannot fetch REPOSITORY after 1 attempt: fatal: 'REPOSITORY' does not appear to be a git repository; fatal: Could not read from remote repository
    hint: check that git can reach the repository as this user: `git ls-remote REPOSITORY`
    ");
}

#[test]
fn unsafe_git_urls_are_rejected() {
    let fixture = Fixture::new();
    let run = |url: &str| fixture.words(&fixture.treekeeper.run(&["sync", "--url", url]).expect(1).stderr);
    assert_snapshot!(run("git://example.com/trees.git"), @r#"error[TK1201]: refused the git URL "git://example.com/trees.git": git:// is not allowed, because anyone on the network could change the tree; use ssh://HOST/PATH, USER@HOST:PATH, https://HOST/PATH or a local path"#);
    assert_snapshot!(run("ext::sh -c touch% /tmp/x"), @r#"error[TK1201]: refused the git URL "ext:***": remote helpers (NAME::ADDRESS) are not allowed, because they can run any program; use ssh://HOST/PATH, USER@HOST:PATH, https://HOST/PATH or a local path"#);
    fixture.configure("[git]\nretry_pause = '1ms'\n");
    let said = run("https://user:pa55word@127.0.0.1:1/trees.git");
    // Curl's wording differs from release to release.
    assert_snapshot!(said.split("127.0.0.1 port").next().unwrap(), @"warning: cannot reach https://***@127.0.0.1:1/trees.git: fatal: unable to access 'https://127.0.0.1:1/trees.git/': Failed to connect to");
    assert!(fixture.freeze_tree().len() == 1);
}

#[test]
fn sync_without_a_configured_repository_is_a_usage_error() {
    let fixture = Fixture::new();
    let treekeeper = crate::support::treekeeper::Treekeeper::without_repository(fixture.connect());
    let output = treekeeper.run(&["sync"]).expect(64);
    assert_snapshot!(output.stderr, @"
    error[TK1110]: no repository is configured
    hint: pass --url GIT_URL, or set `url` in [git] of the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE); in a clone, `treekeeper plan --worktree` needs neither
    ");
}

#[test]
fn sync_fails_for_a_missing_branch_or_revision() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    assert_snapshot!(fixture.refusal(&["sync", "--branch", "live"], 1), @"
    error[TK1205]: branch live is not in the repository; available: main
    hint: correct `--branch`; in a local clone, fetch the branch with `git fetch origin live:live`
    ");
    fixture
        .repository
        .git(&["branch", "--quiet", "--move", "main", "other"]);
    assert_snapshot!(fixture.refusal(&["sync", "--branch", "main"], 1), @"
    error[TK1205]: branch main is not in the repository; available: other
    hint: correct `--branch`; in a local clone, fetch the branch with `git fetch origin main:main`
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--branch=--upload-pack=x"], 1), @r#"error[TK1201]: "--upload-pack=x" is not a valid branch name, tag name or commit id"#);
    assert_snapshot!(fixture.refusal(&["sync", "--revision", "v1.0"], 1), @"
    error[TK1205]: v1.0 is not a branch, tag or commit of the repository
    hint: if the commit is not pushed, push it; `git ls-remote URL` lists the branches and tags
    ");
}

#[test]
fn sync_fails_on_an_empty_repository() {
    let fixture = Fixture::new();
    assert_snapshot!(fixture.refusal(&["sync"], 1), @r"
    error[TK1205]: the repository REPOSITORY is empty: it has no branches
    hint: commit the files; if the repository is remote, also push the commit
    ");
}

#[test]
fn sync_refuses_a_missing_or_empty_directory() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("trees/a.zk", GOOD)]);
    fixture.treekeeper.run(&["sync", "--path", "trees"]).expect(0);
    fixture.commit("second", &[("readme", "nothing here")]);
    assert_snapshot!(fixture.refusal(&["sync", "--path", "trees"], 1), @r"
    INFO VCS Version: <second>
    INFO ZK Version: <first>
    error[TK1206]: directory trees is not in commit <second>
    hint: set the directory of the tree files with --path
    ");
    fixture.commit("third", &[("trees", "a file")]);
    assert_snapshot!(fixture.refusal(&["sync", "--path", "trees"], 1), @r"
    INFO VCS Version: <third>
    INFO ZK Version: <first>
    error[TK1206]: trees is a file in commit <third>, not a directory
    hint: set the directory of the tree files with --path
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--path", "../elsewhere"], 1), @r#"error[TK1201]: invalid directory "../elsewhere" in the repository: expected a relative path without `..`"#);
    fixture.commit("fourth", &[("trees/readme", "no tree file")]);
    assert!(
        fixture
            .refusal(&["sync", "--path", "trees"], 3)
            .contains("TK1013")
    );
}

#[test]
fn rewritten_history_requires_allow_rewind() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let first = fixture.repository.git(&["rev-parse", "HEAD"]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.repository.point_at(first.trim());
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    assert_snapshot!(fixture.refusal(&["sync"], 3), @"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    refused[TK1003]: history was rewritten: <third short> does not descend from the deployed commit <second short>
    hint: restore the branch, or `git merge` the deployed commit into it and push
    hint: or deploy <third short>, which undoes the deployed commits that are not in the target commit's history: `treekeeper sync --revision <third short> --allow-rewind`
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--force"], 3), @r"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    refused[TK1003]: history was rewritten: <third short> does not descend from the deployed commit <second short>
    hint: restore the branch, or `git merge` the deployed commit into it and push
    hint: or deploy <third short>, which overrides ALL STOP, unconverged hosts, misread files and the commit's earlier failure and undoes the deployed commits that are not in the target commit's history: `treekeeper sync --revision <third short> --force --allow-rewind`
    ");
    assert_snapshot!(fixture.both(&fixture.treekeeper.run(&["plan"]).expect(0)), @r#"
    ~ /a
        ~ n = 2 -> 3
    Plan: 0 to create, 1 to change, 0 to delete (1 transaction, N bytes).
    Plan for commit <third short> "Edit" (branch main):
    note: 1 znode would be backed up first, to preserve the live data
    A sync would be blocked now:
      - [TK1003] history was rewritten: <third short> does not descend from the deployed commit <second short>
    hint: restore the branch, or `git merge` the deployed commit into it and push
    hint: or deploy <third short>, which undoes the deployed commits that are not in the target commit's history: `treekeeper sync --revision <third short> --allow-rewind`
    "#);
    assert_snapshot!(fixture.said(&["sync", "--allow-rewind"]), @r#"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Saved 1 znode in backup 3; `treekeeper restore 3` restores the data.
    ~ /a
    Synced to <third short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
}

#[test]
fn sync_is_refused_when_the_deployed_commit_is_missing() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let first = fixture.repository.git(&["rev-parse", "HEAD"]);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.repository.point_at(first.trim());
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    fixture
        .repository
        .git(&["reflog", "expire", "--expire=now", "--all"]);
    fixture.repository.git(&["gc", "--quiet", "--prune=now"]);
    let mirror = fixture.treekeeper.home().join("fresh");
    assert_snapshot!(fixture.refusal(&["sync", "--tree-directory", mirror.to_str().unwrap()], 3), @"
    INFO VCS Version: <third>
    INFO ZK Version: <second>
    refused[TK1003]: the deployed commit <second short> is not in the repository
    hint: pull, or rebase onto the deployed commit
    hint: to deliberately undo the deployed commits, sync with `--allow-rewind`
    ");
}

#[test]
fn syncing_an_older_commit_requires_allow_rewind() {
    let fixture = Fixture::new();
    let first = fixture.commit("first", &[("a.zk", GOOD)]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    assert_snapshot!(fixture.refusal(&["sync", "--revision", &first], 3), @"
    INFO VCS Version: <first>
    INFO ZK Version: <second>
    refused[TK1003]: <first short> is older than the deployed commit <second short>
    hint: pull, or rebase onto the deployed commit
    hint: to deliberately undo the deployed commits, sync with `--allow-rewind`
    ");
    fixture.repository.point_at(&first);
    assert_snapshot!(fixture.refusal(&["sync"], 3), @"
    INFO VCS Version: <first>
    INFO ZK Version: <second>
    refused[TK1003]: <first short> is older than the deployed commit <second short>
    hint: pull, or rebase onto the deployed commit
    hint: to deliberately undo the deployed commits, sync with `--allow-rewind`
    ");
    assert_snapshot!(fixture.said(&["sync", "--revision", &first, "--allow-rewind"]), @r#"
    INFO VCS Version: <first>
    INFO ZK Version: <second>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    Saved 1 znode in backup 3; `treekeeper restore 3` restores the data.
    ~ /a
    Synced to <first short>: 0 created, 1 changed, 0 deleted in 1 transaction ("Edit").
    "#);
    assert_eq!(fixture.session().text("/a"), r#"{"n":1}"#);
}

#[test]
fn syncing_from_a_different_repository_requires_adopt() {
    let fixture = Fixture::synced(&[("a.zk", GOOD)]);
    let other = Repository::new();
    let id = other.commit(&[("a.zk", "/a\n  n = 5\n")]);
    fixture.name("other", &id);
    let url = other.path().display().to_string();
    let said = |arguments: &[&str], status| {
        let before = fixture.freeze();
        let output = fixture
            .treekeeper
            .run(&[arguments, &["--url", &url]].concat())
            .expect(status);
        if status != 0 {
            assert_eq!(fixture.freeze(), before);
        }
        fixture.words(&output.stderr.replace(&url, "OTHER"))
    };
    assert_snapshot!(said(&["sync"], 3), @"
    INFO VCS Version: <other>
    INFO ZK Version: <first>
    refused[TK1004]: this tree was deployed from another repository (root commit <first short>; this repository has <other short>)
    hint: use the repository of the earlier syncs; docs/deploy/teams.md shows how several teams share one repository
    hint: or deploy <other short> with `--adopt`, which takes over the cluster
    ");
    assert_snapshot!(said(&["sync", "--force", "--allow-rewind"], 3), @"
    INFO VCS Version: <other>
    INFO ZK Version: <first>
    refused[TK1004]: this tree was deployed from another repository (root commit <first short>; this repository has <other short>)
    hint: use the repository of the earlier syncs; docs/deploy/teams.md shows how several teams share one repository
    hint: or deploy <other short> with `--force --allow-rewind --adopt`, which overrides ALL STOP, unconverged hosts, misread files and the commit's earlier failure, undoes the deployed commits that are not in the target commit's history and takes over the cluster
    ");
    assert_snapshot!(said(&["sync", "--adopt"], 0), @r#"
    INFO VCS Version: <other>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    warning: on_drift = "keep" does not apply, because this commit cannot be compared with the deployed commit <first short>: any drift is overwritten
    Saved 1 znode in backup 2; `treekeeper restore 2 --url OTHER` restores the data.
    ~ /a
    Synced to <other short>: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.session().text("/a"), r#"{"n":5}"#);
}

#[test]
fn deletes_over_the_limit_require_allow_delete() {
    // 70 managed znodes: 30 % of them is 21.
    let fixture = Fixture::synced(&[("a.zk", &tree(69))]);
    fixture.commit("gone", &[("a.zk", &tree(47))]);
    assert_snapshot!(fixture.refusal(&["sync"], 3), @"
    INFO VCS Version: <gone>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1007]: the plan deletes 32% of /a (22 of 70 znodes); the limit is 30%
    hint: review the deletions; `--dry-run` shows the whole plan
    hint: or deploy <gone short>, which allows the deletions once: `treekeeper sync --revision <gone short> --allow-delete 22`
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--force"], 3), @r"
    INFO VCS Version: <gone>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1007]: the plan deletes 32% of /a (22 of 70 znodes); the limit is 30%
    hint: review the deletions; `--dry-run` shows the whole plan
    hint: or deploy <gone short>, which overrides ALL STOP, unconverged hosts, misread files and the commit's earlier failure and allows the deletions once: `treekeeper sync --revision <gone short> --force --allow-delete 22`
    ");
    assert_snapshot!(fixture.refusal(&["sync", "--allow-delete", "21"], 3), @"
    INFO VCS Version: <gone>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    refused[TK1007]: the plan deletes 32% of /a (22 of 70 znodes); the limit is 30%
    hint: review the deletions; `--dry-run` shows the whole plan
    hint: or deploy <gone short>, which allows the deletions once: `treekeeper sync --revision <gone short> --allow-delete 22`
    ");
    assert_snapshot!(fixture.said(&["sync", "--allow-delete", "22"]), @r#"
    INFO VCS Version: <gone>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    - /a/c47
    - /a/c48
    - /a/c49
    - /a/c50
    - /a/c51
    - /a/c52
    - /a/c53
    - /a/c54
    - /a/c55
    - /a/c56
    and 12 more znodes: -v shows the full list
    Synced to <gone short>: 0 created, 0 changed, 22 deleted in 1 transaction (branch main, "Edit").
    "#);
}

#[test]
fn deletes_within_the_limit_are_applied() {
    let fixture = Fixture::synced(&[("a.zk", &tree(69))]);
    fixture.commit("less", &[("a.zk", &tree(48))]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    let small = Fixture::synced(&[("a.zk", &tree(20))]);
    small.commit("none", &[("a.zk", "/a\n")]);
    small.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(small.session().children("/a").len(), 0);
}

#[test]
fn emptied_file_leaves_an_orphan_and_pruning_respects_the_delete_limit() {
    let fixture = Fixture::synced(&[("a.zk", &tree(30)), ("b.zk", "/b\n")]);
    fixture.commit("emptied", &[("a.zk", "# nothing\n"), ("b.zk", "/b\n")]);
    let before = fixture.freeze_tree();
    assert_snapshot!(fixture.said(&["sync"]), @r#"
    INFO VCS Version: <emptied>
    INFO ZK Version: <first>
    INFO Version mismatch detected, resyncing
    INFO Importing a.zk
    INFO Importing b.zk
    note: /a is no longer in the files, but is kept; to keep it for good, add it to `ignore` in [ownership]; `treekeeper plan --prune-roots` shows how to delete it
    Synced to <emptied short>: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Edit").
    "#);
    assert_eq!(fixture.freeze_tree(), before);
    assert_snapshot!(fixture.refusal(&["sync", "--repair", "--prune-roots"], 3), @"
    INFO VCS Version: <emptied>
    INFO ZK Version: <emptied>
    INFO Importing a.zk
    INFO Importing b.zk
    refused[TK1007]: the plan deletes 100% of /a (31 of 31 znodes); the limit is 30%
    hint: review the deletions; `--dry-run` shows the whole plan
    hint: or deploy <emptied short>, which overwrites all drift (with a backup), deletes all orphans and allows the deletions once: `treekeeper sync --revision <emptied short> --repair --prune-roots --allow-delete 31`
    ");
}
