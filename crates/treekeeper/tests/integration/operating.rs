//! Runs every command of the manual. README.md and the page on Solr need a real Solr, and are in the slow suite.

// A broken story must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use crate::support::pages::{Desk, play};

const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs");
/// The page whose cluster the guides start from.
const FIRST_GUIDE: &str = "how-to/tree-files.md";
const GUIDES: [&str; 10] = [
    "runbooks/mass-delete.md",
    "how-to/saved-plans.md",
    "runbooks/all-stop.md",
    "runbooks/drift.md",
    "how-to/protect.md",
    "runbooks/rollback.md",
    "runbooks/stuck-lock.md",
    "how-to/pull-requests.md",
    "how-to/serve.md",
    "how-to/canary.md",
];
const README: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../README.md");
const AGENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/how-to/agent.md");
const CI: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/how-to/ci.md");
const ADOPTING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/how-to/adopting.md");

#[test]
fn every_command_of_the_guides_and_runbooks_does_what_the_page_says() {
    for page in GUIDES {
        let mut desk = Desk::new();
        play(&format!("{MANUAL}/{FIRST_GUIDE}"), &mut desk, 3);
        play(&format!("{MANUAL}/{page}"), &mut desk, 3);
    }
}

#[test]
fn every_command_of_the_tutorial_does_what_the_page_says() {
    let mut desk = Desk::new();
    desk.home = desk.repository.place("empty-home");
    desk.directory.clone_from(&desk.home);
    std::fs::create_dir(&desk.home).unwrap();
    let free = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    desk.names.push(("127.0.0.1:2182", free.to_string()));
    play(&format!("{MANUAL}/tutorial.md"), &mut desk, 6);
}

#[test]
fn every_command_of_the_page_on_ci_does_what_the_page_says() {
    let mut desk = Desk::new();
    desk.run(
        "printf '/crm : jvm app\n  password = %s\n  threads = 3\n  /providers\n    /blue\n    /green\n' \"'hunter2'\" > crm.zk",
    );
    desk.run("git add . && git commit --quiet --message Trees && git push --quiet");
    play(CI, &mut desk, 10);
}

/// The commands of README.md that build or install, and what runs the same.
const ELSEWHERE: [(&str, &str); 6] = [
    (
        "make demo",
        "crates/treekeeper/tests/integration/command_line/program/demo.rs",
    ),
    ("cargo test", "scripts/test"),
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
fn the_readme_has_no_command_that_nothing_runs() {
    let page = fs::read_to_string(README).unwrap();
    let blocks = page
        .split("```sh\n")
        .skip(1)
        .filter_map(|rest| rest.split("```").next());
    let commands: Vec<&str> = blocks
        .flat_map(str::lines)
        .map(|line| line.split("  #").next().unwrap_or(line).trim())
        .collect();
    assert_eq!(commands, ELSEWHERE.map(|(command, _)| command));
    for (command, runner) in ELSEWHERE {
        let runner = Path::new(README).with_file_name(runner);
        assert!(runner.exists(), "{command}: {}", runner.display());
    }
}

#[test]
fn every_command_of_the_page_on_agents_does_what_the_page_says() {
    let mut desk = Desk::new();
    let shop = "/main\n  host = 'db-1'\n/shop\n  port = 8080\n  /database\n    host => /main\n    pool = 5\n";
    fs::write(desk.directory.join("shop.zk"), shop).unwrap();
    let template = "listen {{ port }}\ndatabase {{ children.database.host }} {{ children.database.pool }}\n";
    fs::write(desk.home.join("shop.conf.jinja"), template).unwrap();
    fs::write(
        desk.home.join("deploy"),
        "#!/bin/sh\necho installing $TREEKEEPER_VERSION\n",
    )
    .unwrap();
    desk.run("chmod +x ~/deploy && git add . && git commit --quiet --message Shop && git push --quiet");
    play(AGENT, &mut desk, 25);
}

#[test]
fn every_command_of_the_page_on_adoption_does_what_the_page_says() {
    play(ADOPTING, &mut Desk::new(), 12);
}

#[test]
fn the_workflow_runs_no_command_that_the_page_does_not_run() {
    let page = fs::read_to_string(CI).unwrap();
    let run: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("$ ")).collect();
    let in_workflow: Vec<&str> = page
        .lines()
        .filter_map(|line| line.trim_start().strip_prefix("- run: "))
        .collect();
    assert!(in_workflow.len() > 4, "{in_workflow:?}");
    // These steps write to files of the runner; the tests of the package run the installation script.
    let is_for_the_runner = |command: &str| command.contains(r#">> "$GITHUB_"#);
    for command in in_workflow {
        assert!(run.contains(&command) || is_for_the_runner(command), "{command}");
    }
    let jobs: Vec<&str> = page.split("    runs-on: ").skip(1).collect();
    assert_eq!(jobs.len(), 3);
    for job in jobs {
        let (before, _) = job.split_once("- run: treekeeper ").unwrap();
        assert!(before.contains("- run: sh ci/install-treekeeper "), "{job}");
    }
}
