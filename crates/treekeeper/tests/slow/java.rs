//! The guides for Spring and Dubbo, beside their examples and Apache ZooKeeper.

mod snakeyaml;
mod trial;

use std::fs;
use std::path::Path;
use std::process::Command;

use treekeeper_testkit::launcher::{ZooKeeper, free_ports};
use treekeeper_testkit::waiting::wait;

use crate::parts::{Part, program};
use crate::support::other_client::OtherClient;
use crate::support::pages::{Shell, play};

const PROJECT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// A running example at the end of its guide.
struct Example {
    _application: Part,
    shell: Shell,
    _server: ZooKeeper,
}

impl Example {
    /// Follows a guide with the example in `project`.
    fn after_guide(name: &str, project: &str) -> Example {
        let start = format!("{project}/examples/{name}/start");
        assert!(Command::new(&start).arg("--dry-run").status().unwrap().success());

        let server = ZooKeeper::start();
        let port = free_ports(1)[0];
        let mut address = server.address();
        if name == "spring" {
            // Spring has its own syntax for commas and paths.
            OtherClient::connect(&address).create("/team", b"");
            address = format!("{address},{address}/team");
        }
        let mut shell = Shell::on(&address);
        let application = Part::start(
            Command::new(&start)
                .env("ZOOKEEPER", &address)
                .env("PORT", port.to_string()),
            port,
            &shell.home.join("log"),
        );
        std::os::unix::fs::symlink(
            program("curl"),
            shell.fixture.repository.place("bin").join("curl"),
        )
        .unwrap();
        shell.names = vec![
            ("\"~/treekeeper", format!("\"ZOOKEEPER={address} {project}")),
            ("~/treekeeper", project.to_owned()),
            ("localhost:8080", format!("127.0.0.1:{port}")),
        ];
        play(&format!("{PROJECT}/docs/adopt/{name}.md"), &mut shell, 8);
        Example {
            _application: application,
            shell,
            _server: server,
        }
    }

    /// Deploys the result of a command, and checks the sync and what the application then shows.
    fn deploy(&mut self, edit: &str, exit: i32, words: &str, page: &str) {
        let (said, code) = self.shell.run(&format!(
            "{edit} && git add -A && git commit -qm Edit && git push -q && treekeeper sync --wait"
        ));
        assert!(code == exit && said.contains(words), "{edit}: {code}\n{said}");
        assert!(exit != 9 || said.contains("healthy again"), "{said}");
        assert!(
            exit != 0 || said.contains("warning") == words.contains("warning"),
            "{said}"
        );
        wait(edit, || {
            self.shell.run("curl --silent localhost:8080").0.trim() == page
        });
    }

    fn mistake(&mut self, edit: &str, exit: i32, words: &str, page: &str) {
        self.deploy(edit, exit, words, page);
        self.deploy("git revert --no-commit HEAD", 0, "has passed", page);
    }
}

/// Returns a project whose Spring example uses Boot 4.
fn project_with_boot_4() -> String {
    let project = Path::new(env!("CARGO_TARGET_TMPDIR")).join("boot-4");
    let _ = fs::remove_dir_all(&project);
    let example = project.join("examples/spring");
    fs::create_dir_all(&example).unwrap();
    let parts =
        ["repository", "src", "start", "trial"].map(|part| format!("{PROJECT}/examples/spring/{part}"));
    assert!(
        Command::new("cp")
            .arg("-R")
            .args(parts)
            .arg(&example)
            .status()
            .unwrap()
            .success()
    );

    let mut pom = fs::read_to_string(format!("{PROJECT}/examples/spring/pom.xml")).unwrap();
    for (old, new) in [("3.5.16", "4.0.10"), ("2025.0.0", "2025.1.1")] {
        assert!(pom.contains(old), "{pom}");
        pom = pom.replace(old, new);
    }
    fs::write(example.join("pom.xml"), pom).unwrap();
    project.display().to_string()
}

#[test]
fn spring_boot_3_applies_valid_changes_and_invalid_changes_are_reported() {
    check_spring(PROJECT);
}

#[test]
fn spring_boot_4_applies_valid_changes_and_invalid_changes_are_reported() {
    check_spring(&project_with_boot_4());
}

fn check_spring(project: &str) {
    let mut example = Example::after_guide("spring", project);
    let edit = |change: &str| format!("perl -pi -e 's/{change}/' spring/shop.yaml");
    for (change, exit, words) in [
        ("size: 30/size: many", 9, "the property pool.size is invalid"),
        ("5s/soon", 9, "the property checkout.timeout is invalid"),
        (
            "retries: 0/retries: 10_000",
            9,
            "the field retries of the bean shop",
        ),
        (
            "^pool:/server.tomcat.threads.max: many\\npool:",
            9,
            "the property server.tomcat.threads.max is invalid",
        ),
        ("retries: 0/retries: {}", 9, "empty map"),
        (
            "retries: 0/spring.profiles.active: prod",
            0,
            "warning: spring/shop.yaml:6: Spring ignores",
        ),
    ] {
        example.mistake(&edit(change), exit, words, "size=30 hosts=[db-1, db-2] retries=0");
    }
    for (change, page) in [
        ("size: 30/size: 40", "size=40 hosts=[db-1, db-2] retries=0"),
        ("db-1, /", "size=40 hosts=[db-2] retries=0"),
        ("db-2/", "size=40 hosts=[] retries=0"),
        // As the guide says, these need a restart.
        ("retries: 0/retries: 3", "size=40 hosts=[] retries=0"),
        ("  size: 40/", "size=40 hosts=[] retries=0"),
    ] {
        example.deploy(&edit(change), 0, "has passed", page);
    }
}

#[test]
fn dubbo_applies_valid_rules_and_invalid_rules_are_reported() {
    const RULE: &str = "dubbo/config/dubbo/web.condition-router";

    let mut example = Example::after_guide("dubbo", PROJECT);
    let edit = |change: &str| format!("perl -pi -e 's/{change}/' {RULE}");
    for (command, exit, words) in [
        (format!(": >{RULE}"), 1, "`enabled: false`"),
        (edit("v3.0/3.0"), 1, "/configVersion"),
        (edit("=east/==west"), 1, "/conditions/0"),
        (edit("east/north"), 9, "healthy again"),
        (
            format!("sed s/east/west/ {RULE} >{RULE}.yaml"),
            0,
            "warning: /dubbo/config/dubbo/web.condition-router.yaml is never read",
        ),
    ] {
        example.mistake(&command, exit, words, "east");
    }
    for (command, page) in [
        (edit("east/west"), "west"),
        (edit("enabled: true/enabled: false"), "east west"),
        (edit("false/true"), "west"),
        (format!("rm {RULE}"), "east west"),
        (
            format!(
                "git show HEAD~4:{RULE} | sed s/application/service/ >'dubbo/config/dubbo/example.Shop$Cart::.condition-router'"
            ),
            "east",
        ),
    ] {
        example.deploy(&command, 0, "has passed", page);
    }
    assert_eq!(example.shell.run("treekeeper diff --exit-code").1, 0);
}
