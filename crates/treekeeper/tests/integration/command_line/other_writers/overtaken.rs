//! A sync that overtakes a comparison is not shown as drift, or as a change that the plan would undo.

use crate::support::fixture::Fixture;
use crate::support::treekeeper::{Output, Treekeeper};

/// With an ignore rule, the tree is read after the files.
const SETTINGS: &str = "[ownership]\nignore = ['/app/run']\n";

/// Runs a command in a clone. Up to `syncs` times, another machine deploys a new commit while git lists the files.
fn overtaken(command: &[&str], syncs: usize) -> Output {
    overtaken_by(r"/app\n  n = %s\n", command, syncs)
}

/// The same for commits with this tree file, in which `%s` is their number.
fn overtaken_by(tree: &str, command: &[&str], syncs: usize) -> Output {
    let fixture = Fixture::synced(&[("treekeeper.toml", SETTINGS), ("app.zk", "/app\n  n = 0\n")]);
    let generation = fixture.state()["generation"].clone();
    let repository = fixture.repository.path();
    let clone = fixture.repository.place("clone");
    fixture
        .repository
        .git(&["clone", "--quiet", ".", clone.to_str().unwrap()]);

    let count = fixture.repository.place("count");
    let path = fixture.repository.path_with_git(&format!(
        r#"case "$*" in *ls-tree*)
            echo >> {count:?}; n=$(wc -l < {count:?})
            [ $n -gt {syncs} ] || (
                PATH=${{PATH#*:}}; unset GIT_DIR; cd {repository:?}
                printf '{tree}' $n > app.zk
                git -c user.name=t -c user.email=t@example.com commit -am next
                {:?} sync -z {} --url {repository:?} --tree-directory {count:?}.mirror
            ) </dev/null >/dev/null 2>&1
        esac"#,
        env!("CARGO_BIN_EXE_treekeeper"),
        fixture.connect(),
    ));
    let reader = Treekeeper::new(fixture.connect(), &repository).with_environment("PATH", &path);
    let output = reader.run_in(&clone, command);

    assert_ne!(fixture.state()["generation"], generation);
    let captured = std::fs::read_to_string(clone.join("app.zk")).unwrap();
    assert_eq!(captured, "/app\n  n = 0\n");
    output
}

#[test]
fn overtaken_comparison_starts_again_with_the_new_commit() {
    for command in ["plan", "diff", "status"] {
        overtaken(&[command, "--exit-code"], 1).expect(0);
    }
    overtaken(&["capture"], 1).expect(0);
}

#[test]
fn status_follows_a_concurrent_sync_that_changes_no_znode() {
    let status = overtaken_by(r"# %s\n/app\n  n = 0\n", &["status", "--exit-code"], 1).expect(0);
    assert!(status.stdout.contains("state     ok"), "{}", status.stdout);
}

#[test]
fn comparison_that_is_always_overtaken_reports_no_drift_and_captures_nothing() {
    let status = overtaken(&["status"], 20).expect(0).stdout;
    assert!(
        status.contains("other syncs kept changing the tree") && !status.contains("drifted"),
        "{status}"
    );

    for (command, code) in [("diff", 0), ("plan", 1), ("capture", 1)] {
        let said = overtaken(&[command], 20).expect(code).stderr;
        assert!(
            said.contains("other syncs kept changing the tree"),
            "{command}: {said}"
        );
    }
}
