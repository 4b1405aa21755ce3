//! Which git commands run: a deployed tip is looked up with the remote, and fetched only by commands that
//! need more of it.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::server::Server;
use crate::support::treekeeper::Treekeeper;

const FILES: &[(&str, &str)] = &[("a.zk", "/a\n  n = 1\n")];

/// Returns a cluster whose git commands are recorded.
fn fixture() -> Fixture {
    let mut fixture = Fixture::builder().on(&Server::shared().chroot()).build();
    fixture.treekeeper = somebody(&fixture);
    fixture.commit("first", FILES);
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture
}

/// Returns a program with its own home and mirror, and a git that records its commands.
fn somebody(fixture: &Fixture) -> Treekeeper {
    let log = log(fixture);
    let script = format!(
        "for word; do case $word in ls-remote|fetch|for-each-ref|rev-list|merge-base|ls-tree|cat-file|log| \
         diff-tree) echo $word >>'{log}'; break;; esac; done"
    );
    let path = fixture.repository.path_with_git(&script);
    Treekeeper::new(fixture.connect(), fixture.repository.path()).with_environment("PATH", &path)
}

fn log(fixture: &Fixture) -> String {
    fixture.repository.place("git.log").display().to_string()
}

/// Runs a command that must succeed, and returns the git commands that it ran, sorted since some run
/// concurrently.
fn git_of(fixture: &Fixture, treekeeper: &Treekeeper, arguments: &[&str]) -> String {
    let _ = std::fs::remove_file(log(fixture));
    treekeeper.run(arguments).expect(0);
    let text = std::fs::read_to_string(log(fixture)).unwrap_or_default();
    let mut commands: Vec<&str> = text.lines().collect();
    commands.sort_unstable();
    commands.join(" ")
}

#[test]
fn no_op_sync_contacts_the_remote_once() {
    let fixture = fixture();
    let git = |arguments: &[&str]| git_of(&fixture, &fixture.treekeeper, arguments);
    assert_snapshot!(git(&["sync"]), @"ls-remote");
    assert_snapshot!(git(&["sync", "--branch", "main"]), @"fetch");
    assert_snapshot!(git(&["plan"]), @"cat-file log ls-remote ls-tree");
}

#[test]
fn a_new_commit_is_fetched_and_only_its_own_history_is_walked() {
    let fixture = fixture();
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    let git = |arguments: &[&str]| git_of(&fixture, &fixture.treekeeper, arguments);
    assert_snapshot!(
        git(&["plan"]),
        @"cat-file diff-tree fetch log log ls-remote ls-tree"
    );
    assert_snapshot!(
        git(&["sync"]),
        @"cat-file fetch log ls-remote ls-tree"
    );
    assert_eq!(fixture.session().text("/a"), r#"{"n":2}"#);
}

#[test]
fn mirror_without_the_deployed_commit_fetches_it() {
    let fixture = fixture();
    let other = somebody(&fixture);
    // Its root is known all the same: it is in the state.
    assert_snapshot!(
        git_of(&fixture, &other, &["plan"]),
        @"cat-file fetch log ls-remote ls-remote ls-tree"
    );
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    fixture.treekeeper.run(&["sync"]).expect(0);
    // The tip is deployed, but by another machine.
    assert_snapshot!(
        git_of(&fixture, &other, &["plan"]),
        @"cat-file fetch log ls-remote ls-tree"
    );
    assert_snapshot!(git_of(&fixture, &other, &["sync"]), @"ls-remote");
    assert_snapshot!(fixture.both(&other.run(&["plan"]).expect(0)), @r#"
    Nothing to change: 1 znode is in sync.
    Plan for commit <second short> "Edit" (branch main):
    "#);
}

#[test]
fn syncing_a_mounted_file_change_runs_six_git_commands() {
    let fixture = fixture();
    let sync = |text| {
        fixture.commit(
            text,
            &[
                (
                    "treekeeper.toml",
                    "[[mount]]\nat = '/m'\nfrom = 'm'\nlayout = 'files'",
                ),
                ("m/a", text),
            ],
        );
        git_of(&fixture, &fixture.treekeeper, &["sync", "--branch", "main"])
    };
    sync("old");
    assert_eq!(sync("new"), "cat-file cat-file fetch log ls-tree ls-tree");
}

#[test]
fn status_reuses_the_fetch_of_a_sync_with_an_explicit_default_branch() {
    let fixture = fixture();
    fixture.run("sync --branch main").expect(0);
    assert!(fixture.printed(&["status"]).contains("main, up to date"));
}

#[test]
fn status_suggests_waiting_only_for_transient_fetch_errors() {
    let fixture = Fixture::synced(FILES);
    for (answer, kind) in [
        ("ssh: connect to host h port 22: Connection refused", "wait"),
        ("remote: ERROR: Your SSH key has expired.", "decide"),
        ("ERROR: Repository not found.", "decide"),
        ("The organization requires single sign-on.", "decide"),
    ] {
        let script =
            format!("case \" $* \" in *' fetch '* | *' ls-remote '*) echo '{answer}' >&2; exit 128;; esac");
        let treekeeper = Treekeeper::new(fixture.connect(), fixture.repository.path())
            .with_environment("PATH", &fixture.repository.path_with_git(&script))
            .with_environment("TREEKEEPER_GIT_RETRIES", "0");
        treekeeper.run(&["sync"]).expect(1);
        let status: serde_json::Value =
            serde_json::from_str(&treekeeper.stdout(&["status", "--json"])).unwrap();
        assert_eq!(status["next_steps"][0]["kind"], kind, "{answer}");
    }
}

#[test]
fn mirror_creation_error_suggests_the_tree_directory_option() {
    let fixture = Fixture::synced(FILES);
    fixture.treekeeper.file("file", "");
    let said = fixture.run("plan --tree-directory file/mirror").expect(1).stderr;
    assert!(said.contains("move the mirror with --tree-directory"), "{said}");
}

#[test]
fn sync_during_a_plan_fetch_is_not_reported_as_drift() {
    let fixture = Fixture::synced(FILES);
    fixture.commit("second", &[("a.zk", "/a\n  n = 2\n  /b\n")]);
    let stall =
        "case \" $* \" in *' fetch '*) while [ -e ~/slow ]; do touch ~/waiting; sleep 0.05; done;; esac";
    let planner = Treekeeper::new(fixture.connect(), fixture.repository.path())
        .with_environment("PATH", &fixture.repository.path_with_git(stall))
        .with_environment("TREEKEEPER_ON_DRIFT", "never-overwrite");
    let slow = planner.file("slow", "");

    let plan = planner.start(&["plan"]);
    wait("the fetch", || planner.home().join("waiting").exists());
    fixture.run("sync").expect(0);
    fixture.commit("third", &[("a.zk", "/a\n  n = 3\n")]);
    std::fs::remove_file(slow).unwrap();

    let said = fixture.both(&plan.finish().expect(0));
    assert!(
        said.contains("n = 2 -> 3") && !said.contains("conflict") && !said.contains("drift"),
        "{said}"
    );
}
