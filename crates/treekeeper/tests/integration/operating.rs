//! Runs every command of the manual. The examples with Solr need a real Solr, and are in the slow suite.

// A broken story must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use crate::support::documents::documents;
use crate::support::page_files::patched;
use crate::support::pages::{PRACTICE_ADDRESSES, Shell, play, play_each_section, play_section, set_up_from};
use crate::support::server::Server;

const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs");
/// The sections that start from the practice repository.
const GUIDES: [(&str, &str); 12] = [
    ("deploy/guards.md", "Limit deletions"),
    ("deploy/guards.md", "Protect znodes"),
    ("deploy/plans.md", "Save a plan"),
    ("deploy/plans.md", "Include drift with a snapshot"),
    ("deploy/plans.md", "Trace a value"),
    ("deploy/serve.md", "Run the daemon"),
    ("deploy/agents.md", "Set up an agent"),
    ("deploy/agents.md", "Deploy to a canary first"),
    ("incidents/start.md", "A host has failed"),
    ("incidents/start.md", "A health check has failed"),
    ("incidents/rollback.md", "Roll back a cluster"),
    ("incidents/stuck-lock.md", "Release the lock"),
];
const README: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../README.md");

/// Returns a shell with an empty home directory.
fn newcomer() -> Shell {
    let mut shell = Shell::new();
    shell.home = shell.fixture.repository.place("empty-home");
    shell.directory.clone_from(&shell.home);
    fs::create_dir(&shell.home).unwrap();
    shell
}

/// Returns a shell in the practice repository, with the test's server in place of `dev-server`.
fn practice() -> Shell {
    let mut shell = newcomer();
    let directory = shell.home.join(".config/treekeeper");
    let settings = format!(
        "zookeeper = '{}'\n[git]\nurl = \"../trees\"\n",
        shell.fixture.connect()
    );
    fs::create_dir_all(&directory).unwrap();
    fs::write(directory.join("treekeeper.toml"), settings).unwrap();

    set_up_from(
        &format!("{MANUAL}/tutorial.md"),
        "Create the repository",
        &mut shell,
    );
    set_up_from(
        &format!("{MANUAL}/tutorial-stages.md"),
        "The practice repository",
        &mut shell,
    );
    shell
}

#[test]
fn diff_of_a_page_applies_only_where_its_context_is_unique() {
    let file = "/a\n  n = 1\n/b\n  n = 1\n";
    assert_eq!(
        patched(file, " /b\n-  n = 1\n+  n = 2\n@@\n+/c\n").unwrap(),
        "/a\n  n = 1\n/b\n  n = 2\n/c\n"
    );
    for diff in ["-  n = 1\n+  n = 2\n", "-  n = 3\n", "/a\n"] {
        assert!(patched(file, diff).is_err(), "{diff}");
    }
}

#[test]
fn no_command_of_the_manual_edits_a_file_in_place() {
    for (name, text) in documents() {
        for command in text.lines().filter(|line| line.starts_with("$ ")) {
            let is_edit = ["perl -", "sed -i", "<<"].iter().any(|it| command.contains(it));
            assert!(!is_edit, "{name}: show a diff or the file instead of {command}");
        }
    }
}

#[test]
fn single_example_guides_run_from_start_to_finish() {
    for page in ["deploy/health.md", "deploy/drift.md", "incidents/repair.md"] {
        play(&format!("{MANUAL}/{page}"), &mut practice(), 5);
    }
}

#[test]
fn lifecycle_guide_runs_from_a_rename_to_the_removal() {
    let mut shell = Shell::new();
    let other = Shell::new();
    shell
        .names
        .push(("zk2:2181/prod", other.fixture.connect().to_owned()));
    play(&format!("{MANUAL}/adopt/lifecycle.md"), &mut shell, 20);
    assert_eq!(other.fixture.session().json("/sales")["threads"], 3);
}

#[test]
fn readme_and_migration_examples_match_the_actual_output() {
    play_section(README, "Example", Shell::new().forget_repository());
    play(&format!("{MANUAL}/adopt/migration.md"), &mut Shell::new(), 4);
}

#[test]
fn guide_and_runbook_commands_behave_as_documented() {
    for (page, heading) in GUIDES {
        let mut shell = practice();
        play_section(&format!("{MANUAL}/{page}"), heading, &mut shell);
    }
}

#[test]
fn tutorial_commands_behave_as_documented() {
    let mut shell = newcomer();
    let listeners = PRACTICE_ADDRESSES.map(|_| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    for (shown, free) in PRACTICE_ADDRESSES.into_iter().zip(listeners) {
        shell.names.push((shown, free.local_addr().unwrap().to_string()));
    }
    play(&format!("{MANUAL}/tutorial.md"), &mut shell, 6);

    let second = format!("{MANUAL}/tutorial-stages.md");
    for heading in [
        "The practice repository",
        "Set up two stages",
        "Push a bad commit",
        "Push the fix",
        "Stop everything",
    ] {
        play_section(&second, heading, &mut shell);
    }
    play(&format!("{MANUAL}/deploy/clusters.md"), &mut shell, 6);
    play_section(&second, "Clean up", &mut shell);
    play_section(&second, "Start over", &mut shell);
}

#[test]
fn ci_guide_commands_behave_as_documented() {
    play(&format!("{MANUAL}/deploy/pull-requests.md"), &mut Shell::new(), 5);
}

/// The commands of README.md that build or install, and what runs the same.
const ELSEWHERE: [(&str, &str); 5] = [
    (
        "make demo",
        "crates/treekeeper/tests/integration/command_line/program/demo.rs",
    ),
    ("make test", "scripts/test"),
    (
        "cargo install --path crates/treekeeper --locked",
        "scripts/package",
    ),
    (
        "make package",
        "crates/treekeeper/tests/external/command_line/package.rs",
    ),
    (
        "sudo apt install ./target/debian/treekeeper_*.deb",
        "crates/treekeeper/tests/external/command_line/package.rs",
    ),
];

#[test]
fn every_readme_shell_command_is_covered_by_a_test() {
    let page = fs::read_to_string(README).unwrap();
    let blocks = page
        .split("```sh\n")
        .skip(1)
        .filter_map(|rest| rest.split("```").next());
    let commands: Vec<&str> = blocks
        .flat_map(str::lines)
        .flat_map(|line| line.split(" && "))
        .map(|line| line.split("  #").next().unwrap_or(line).trim())
        .collect();
    assert_eq!(commands, ELSEWHERE.map(|(command, _)| command));
    for (command, runner) in ELSEWHERE {
        let runner = Path::new(README).with_file_name(runner);
        assert!(runner.exists(), "{command}: {}", runner.display());
    }
}

#[test]
fn mount_reference_examples_behave_as_documented() {
    play_each_section(&format!("{MANUAL}/reference/mounts.md"), Shell::new);
}

#[test]
fn drift_reference_examples_behave_as_documented() {
    play_each_section(&format!("{MANUAL}/reference/drift.md"), practice);
}

#[test]
fn health_reference_examples_behave_as_documented() {
    play_each_section(&format!("{MANUAL}/reference/health.md"), practice);
}

#[test]
fn safeguards_reference_example_behaves_as_documented() {
    play(&format!("{MANUAL}/reference/safeguards.md"), &mut practice(), 2);
}

#[test]
fn promotion_reference_examples_behave_as_documented() {
    play_each_section(&format!("{MANUAL}/reference/promotion.md"), || {
        let mut shell = practice();
        for shown in ["zk-dev:2181", "zk-eu:2181", "zk-us:2181"] {
            shell.names.push((shown, Server::shared().chroot()));
        }
        shell
    });
}

#[test]
fn adoption_guide_commands_behave_as_documented() {
    play(
        &format!("{MANUAL}/adopt/init.md"),
        Shell::new().forget_repository(),
        10,
    );
}

#[test]
fn layers_guide_gives_each_cluster_its_own_tree() {
    let mut shell = Shell::new();
    shell
        .names
        .push(("zk-dev:2181", Shell::new().fixture.connect().to_owned()));
    play(&format!("{MANUAL}/adopt/layers.md"), shell.forget_repository(), 6);
}
