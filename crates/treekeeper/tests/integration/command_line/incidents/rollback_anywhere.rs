//! A rollback to a deployed commit runs on every kind of machine, under any ACL rule and lock style, also without git.

use std::path::Path;
use std::process::Command;

use treekeeper_zookeeper::Permissions;

use crate::support::fixture::{Fixture, rule};
use crate::support::requests::wait_until_idle;
use crate::support::treekeeper::Treekeeper;

#[derive(Clone, Copy, Debug)]
enum Machine {
    Daemon,
    /// Has the URL, but neither a mirror nor the lock style.
    Configured,
    BareClone,
}

fn clone_into(origin: &Path, directory: &Path) {
    let mut git = Command::new("git");
    git.args(["clone", "--quiet"]).arg(origin).arg(directory);
    assert!(git.status().unwrap().success());
}

/// Deploys a commit that deletes a znode, and rolls it back from a machine.
fn roll_back(machine: Machine, lock: &str, rules: &str, is_git_down: bool) {
    let case = format!("{machine:?}, {lock}, git down: {is_git_down}, {rules}");
    let fixture = Fixture::builder().logins(&format!("lock = '{lock}';\n")).build();
    fixture.session().create("/shop", b"{}");
    fixture.session().create("/shop/pool", br#"{"size":20}"#);
    fixture.open("/shop", Permissions::READ);
    let good = fixture.commit_with_settings("good", "/shop\n  /pool\n    size = 20\n", rules);
    fixture.transcript("sync", 0);
    fixture.commit_with_settings("bad", "/shop\n", rules);
    fixture.transcript("sync", 0);

    let origin = fixture.repository.path();
    let clone = fixture.repository.place("clone");
    clone_into(&origin, &clone);
    let daemon = matches!(machine, Machine::Daemon).then(|| {
        let token = fixture.token("ada --role admin");
        let tokens = fixture.treekeeper.home().join("tokens");
        let (daemon, address) = fixture.serve(&["--tokens", tokens.to_str().unwrap(), "--poll", "1h"]);
        wait_until_idle(&address, Some(&token));
        (daemon, address, token)
    });
    if is_git_down {
        std::fs::rename(&origin, fixture.repository.place("down")).unwrap();
    }

    let laptop = Treekeeper::without_repository(fixture.connect());
    let login = format!(
        "[auth]\ndigest = {{ file = {:?} }}\n",
        fixture.repository.place("keeper")
    );
    laptop.configure(&format!("{login}[git]\nretries = 0\n"));
    let options = match (machine, &daemon) {
        (_, Some((_, address, _))) => format!("--server http://{address}"),
        (Machine::Configured, _) => format!("--url {}", origin.display()),
        _ => String::new(),
    };
    let mut shell = laptop.shell(&format!(
        "cd {} && treekeeper rollback 1 {options}",
        clone.display()
    ));
    shell.envs(daemon.as_ref().map(|(_, _, token)| ("TREEKEEPER_TOKEN", token)));
    let output = shell.output().unwrap();

    assert!(
        output.status.success(),
        "{case}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    assert_eq!(fixture.version(), good, "{case}");
    assert_eq!(fixture.keeper().text("/shop/pool"), r#"{"size":20}"#, "{case}");
}

/// Tries each lock style, rule and outage in every pair of two.
fn roll_back_in_every_setting(machine: Machine) {
    let closed = rule("/shop/**", "self = 'cdrwa', anyone = 'r'");
    let wider_child = closed.clone() + &rule("/shop/pool/**", "anyone = 'cdrwa'");
    for (row, lock) in ["zktools", "kazoo", "both"].into_iter().enumerate() {
        for (column, rules) in ["", &closed, &wider_child].into_iter().enumerate() {
            roll_back(machine, lock, rules, (row + column) % 2 == 0);
        }
    }
}

#[test]
fn daemon_rolls_back_in_every_setting() {
    roll_back_in_every_setting(Machine::Daemon);
}

#[test]
fn configured_machine_rolls_back_in_every_setting() {
    roll_back_in_every_setting(Machine::Configured);
}

#[test]
fn bare_clone_rolls_back_in_every_setting() {
    roll_back_in_every_setting(Machine::BareClone);
}
