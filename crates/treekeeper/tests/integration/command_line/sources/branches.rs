//! A cluster stays on the branch that it follows.

use insta::assert_snapshot;

use crate::support::fixture::Fixture;
use crate::support::requests::{get, state};
use crate::support::treekeeper::Treekeeper;
use treekeeper_testkit::waiting::wait;

fn runs(fixture: &Fixture, value: &str) -> bool {
    fixture.session().text("/app").contains(value)
}

/// Lets the fixture sync from a bare repository, which is its `origin`.
fn hosted() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.commit_value("first");
    fixture.repository.git(&["clone", "--bare", ".", "../host.git"]);
    fixture
        .repository
        .git(&["remote", "add", "origin", "../host.git"]);
    fixture.treekeeper = Treekeeper::new(fixture.connect(), fixture.repository.place("host.git"));
    fixture.said(&["sync"]);
    fixture
}

#[test]
fn sync_follows_the_recorded_branch_regardless_of_the_checkout() {
    let mut fixture = Fixture::synced(&[("app.zk", "/app\n")]);
    fixture.commit_value("reviewed");
    fixture.repository.git(&["checkout", "-b", "experiment"]);
    fixture.commit_value("unfinished");
    assert!(
        fixture
            .said(&["plan"])
            .contains("<reviewed short> \"Edit\" (branch main)")
    );

    // Another machine has only the cluster's record.
    fixture.treekeeper = Treekeeper::new(fixture.connect(), fixture.repository.path());
    assert!(fixture.said(&["sync"]).contains("(branch main,"));
    assert!(runs(&fixture, "reviewed"));

    fixture.said(&["sync", "--branch", "experiment"]);
    fixture.repository.git(&["checkout", "main"]);
    assert!(
        fixture
            .said(&["sync"])
            .contains("Already at <unfinished short> (branch experiment)")
    );
}

#[test]
fn daemon_ignores_the_checked_out_branch() {
    let fixture = Fixture::for_daemon();
    fixture.treekeeper.run(&["sync"]).expect(0);
    let reviewed = fixture.repository.commit(&[("app.zk", "/app\n  n = 2\n")]);
    fixture.repository.git(&["checkout", "-b", "experiment"]);
    let merged = fixture.repository.commit(&[("app.zk", "/app\n  n = 3\n")]);
    let unmerged = fixture.repository.commit(&[("app.zk", "/app\n  n = 4\n")]);

    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    fixture.wait_for_commit(&reviewed);
    fixture.repository.git(&["branch", "--force", "main", &merged]);
    fixture.wait_for_commit(&merged);
    wait("the status", || state(&address).to_string().contains(&merged));
    assert!(!state(&address).to_string().contains(&unmerged));
}

#[test]
fn sync_without_branch_is_refused_when_head_differs_from_the_recorded_branch() {
    for is_staged in [false, true] {
        let fixture = hosted();
        if is_staged {
            fixture.configure("[[stage]]\nname = 'prod'\n[clusters.one]\nstage = 'prod'\n");
        }
        fixture.repository.git(&["push", "origin", "main:prod"]);
        assert!(
            fixture
                .said(&["sync", "--branch", "prod"])
                .contains("Already at <first short> (branch prod)")
        );
        fixture.commit_value("second");
        fixture.repository.git(&["push", "origin", "main"]);

        assert!(fixture.said(&["plan"]).contains("TK1032"));
        assert!(
            fixture
                .refusal(&["plan", "--out", "plan.json"], 3)
                .contains("no plan was saved")
        );
        let refusal = fixture
            .treekeeper
            .run(&["sync", "--quiet", "--force"])
            .expect(3)
            .stderr;
        assert!(
            refusal.contains("follows branch prod, but the repository's HEAD is branch main")
                && refusal.contains("--branch prod"),
            "{refusal}"
        );
        assert!(runs(&fixture, "first"));
        fixture.said(&["sync", "--branch", "main"]);
        assert!(runs(&fixture, "second"));
    }
}

#[test]
fn renamed_branch_is_followed_only_if_it_contains_the_deployed_commit() {
    let fixture = hosted();
    fixture
        .repository
        .git(&["-C", "../host.git", "branch", "--move", "trunk"]);
    fixture.commit_value("second");
    fixture.repository.git(&["push", "origin", "main:trunk"]);
    assert!(fixture.said(&["sync"]).contains("(branch trunk,"));

    fixture
        .repository
        .git(&["-C", "../host.git", "branch", "--move", "older"]);
    fixture
        .repository
        .git(&["push", "--force", "origin", "main~:refs/heads/older"]);
    assert_snapshot!(fixture.refusal(&["sync", "--quiet"], 3), @"
    refused[TK1032]: this cluster follows branch trunk, but the repository's HEAD is branch older
    hint: the cluster's branch no longer exists; restore the branch, or add `--branch older` to follow that branch from now on
    ");
}

#[test]
fn single_branch_clone_is_not_treated_as_a_branch_rename() {
    let fixture = hosted();
    fixture.commit_value("unfinished");
    fixture.repository.git(&["push", "origin", "main:wip"]);
    fixture.repository.git(&[
        "clone",
        "--single-branch",
        "--branch",
        "wip",
        "../host.git",
        "../job",
    ]);
    let job = Treekeeper::new(fixture.connect(), fixture.repository.place("job"));
    assert!(job.run(&["sync"]).expect(3).stderr.contains("TK1032"));

    assert!(
        job.run(&["sync", "--branch", "main"])
            .expect(1)
            .stderr
            .contains("`git fetch origin main:main`")
    );
    fixture
        .repository
        .git(&["-C", "../job", "fetch", "origin", "main:main"]);
    job.run(&["sync", "--branch", "main"]).expect(0);
    assert!(runs(&fixture, "first"));
}

#[test]
fn different_clones_with_url_dot_use_separate_mirrors() {
    let machine = Treekeeper::offline();
    let fixtures = [Fixture::new(), Fixture::new()];
    for fixture in &fixtures {
        fixture.commit_value("first");
    }
    for command in [&["sync"][..], &["status", "--exit-code"]] {
        for fixture in &fixtures {
            machine
                .run_in(
                    &fixture.repository.path(),
                    &[command, &["--zookeeper", fixture.connect(), "--url", "."]].concat(),
                )
                .expect(0);
        }
    }
}

#[test]
fn legacy_mirror_for_url_dot_is_migrated_with_its_records() {
    let machine = Treekeeper::offline();
    let run = |fixture: &Fixture, command: &[&str]| {
        let target = ["--zookeeper", fixture.connect(), "--url", "."];
        machine.run_in(&fixture.repository.path(), &[command, &target].concat())
    };
    let mirrors = machine.home().join(".local/state/treekeeper/mirrors");
    let old = mirrors.join("-b7b5a760.git");
    let fixtures = [Fixture::new(), Fixture::new()];
    machine.configure(&format!("git.mirror = {old:?}"));
    for fixture in &fixtures {
        fixture.commit_value("first");
        run(fixture, &["sync"]).expect(0);
    }
    machine.configure("");
    let seen = serde_json::json!({fixtures[0].connect(): 9, fixtures[1].connect(): 9});
    std::fs::write(old.with_extension("git.seen"), seen.to_string()).unwrap();

    for (earlier, fixture) in fixtures.iter().enumerate() {
        let warnings = run(fixture, &["sync"]).expect(3).stderr;
        assert!(warnings.contains("was at generation 9"), "{warnings}");
        let entries = std::fs::read_dir(&mirrors).unwrap().flatten();
        assert_eq!(
            entries
                .filter(|entry| entry.file_type().unwrap().is_dir())
                .count(),
            earlier + 1
        );
    }
}

#[test]
fn new_commits_on_an_unfollowed_checked_out_branch_are_reported() {
    const NOTE: &str =
        "follows branch gitops, so new commits on the checked-out branch main are not deployed";
    let fixture = Fixture::new();
    fixture.commit_value("first");
    fixture.repository.git(&["checkout", "-b", "gitops"]);
    fixture.said(&["sync"]);
    fixture.repository.git(&["checkout", "main"]);
    assert_eq!(fixture.said(&["sync", "--quiet"]), "");

    fixture.commit_value("second");
    let status = fixture.printed(&["status", "--exit-code"]);
    assert!(
        status.contains(NOTE) && status.contains("branch    gitops, up to date"),
        "{status}"
    );
    assert!(fixture.said(&["sync", "--quiet"]).contains(NOTE));
    assert_eq!(fixture.said(&["sync", "--quiet", "--branch", "gitops"]), "");

    let (mut daemon, address) = fixture.serve(&["--poll", "400ms"]);
    daemon.line_with(NOTE);
    for _ in 0..2 {
        let polled = state(&address)["observed"]["git"].clone();
        wait("another poll", || state(&address)["observed"]["git"] != polled);
    }
    assert!(get(&address, "/").1.contains("<span>branch gitops</span>"));
    assert!(!daemon.messages_until_ended("-TERM").contains(NOTE));

    assert_snapshot!(fixture.said(&["sync", "--quiet", "--branch", "main"]), @"warning: the cluster now follows branch main instead of gitops; to switch back, sync with `--branch gitops`, and add `--allow-rewind` if that branch does not contain this commit");
    assert_eq!(fixture.said(&["sync", "--quiet"]), "");
}

#[test]
fn rollback_as_the_service_user_reuses_the_systemd_unit_mirror() {
    let fixture = Fixture::new();
    let state = fixture.repository.place("var/lib");
    let home = state.join("treekeeper");
    let machine = || {
        Treekeeper::new(fixture.connect(), fixture.repository.path())
            .with_environment("HOME", home.to_str().unwrap())
            .with_environment("USER", "treekeeper")
    };
    let with_state =
        |state: &std::path::Path| machine().with_environment("XDG_STATE_HOME", state.to_str().unwrap());
    let shell = machine().with_environment("SUDO_USER", "ada");

    // The mirror of an earlier release's shell stays in use until a unit has run.
    fixture.commit_value("first");
    with_state(&home.join(".local/state")).run(&["sync"]).expect(0);
    shell.run(&["plan"]).expect(0);
    assert!(!home.join("mirrors").exists());

    for value in ["second", "third"] {
        fixture.commit_value(value);
        with_state(&state).run(&["sync"]).expect(0);
    }
    std::fs::remove_dir_all(fixture.repository.path()).unwrap();
    shell.run(&["rollback", "1"]).expect(0);
    assert!(shell.stdout(&["history"]).contains("ada@"));
}
