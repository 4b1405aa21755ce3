//! `systemctl reload`: the `ExecReload` lines of the units, beside a running daemon or agent.

use treekeeper_testkit::launcher::free_ports;

use crate::support::fixture::{APP_FILES, Fixture};
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;
use crate::support::units;

fn start(fixture: &Fixture, unit: &str) -> Foreground {
    let arguments = units::start_arguments(unit);
    Foreground::start_with_messages(&fixture.treekeeper, &Vec::from_iter(arguments.split(' ')))
}

/// Runs the lines until one fails, as systemd does, and returns the output of a failure.
fn reload(fixture: &Fixture, unit: &str, process: &Foreground) -> Result<(), String> {
    let script = units::settings(unit, "ExecReload").join("\n");
    let mut shell = fixture.treekeeper.shell(&script.replace("/usr/bin/", ""));
    let output = shell.env("MAINPID", process.id().to_string()).output().unwrap();
    if output.status.success() {
        return Ok(());
    }
    Err(String::from_utf8(output.stderr).unwrap())
}

#[test]
fn daemon_reload_fails_if_the_daemon_would_refuse_the_configuration() {
    let fixture = Fixture::synced(APP_FILES);
    let ports = free_ports(2);
    let valid = format!("serve.listen = '127.0.0.1:{}'\n", ports[0]);
    fixture.configure(&valid);
    let mut daemon = start(&fixture, "serve");
    daemon.line_with("treekeeper serves");

    for (invalid, cause) in [
        (format!("{valid}health.evry = '1s'"), "evry"),
        (
            format!("{valid}serve.tokens = '/missing/tokens'"),
            "/missing/tokens",
        ),
        (format!("serve.listen = '127.0.0.1:{}'", ports[1]), "restart"),
        (format!("serve.listen = '127.0.0.2:{}'", ports[0]), "restart"),
    ] {
        fixture.configure(&invalid);
        let error = reload(&fixture, "serve", &daemon).expect_err(&invalid);
        assert!(error.contains(cause), "{error}");
    }

    fixture.configure(&format!("{valid}serve.poll = '1h'"));
    assert_eq!(reload(&fixture, "serve", &daemon), Ok(()));
    daemon.line_with("Reloaded the configuration.");
}

#[test]
fn agent_reload_fails_if_the_configuration_is_invalid() {
    let fixture = Fixture::synced(APP_FILES);
    let run_directory = fixture.treekeeper.home().join("run");
    let configure = |rest: &str| {
        fixture.configure(&format!(
            "[agent]\nhost = 'web-1'\nrun_directory = {run_directory:?}\n{rest}"
        ));
    };
    configure("deploy = ['true']");
    let mut agent = start(&fixture, "agent");
    agent.line_with("deployed");

    for (invalid, cause) in [
        ("deplyo = ['true']", "deplyo"),
        ("deploy = ['/missing/deploy']", "/missing/deploy"),
    ] {
        configure(invalid);
        let error = reload(&fixture, "agent", &agent).expect_err(invalid);
        assert!(error.contains(cause), "{error}");
    }

    configure("deploy = ['echo']");
    assert_eq!(reload(&fixture, "agent", &agent), Ok(()));
    agent.line_with("reloaded");
}

#[test]
fn agent_warns_that_a_reload_keeps_its_servers() {
    let fixture = Fixture::synced(APP_FILES);
    let treekeeper = Treekeeper::offline();
    let run_directory = treekeeper.home().join("run");
    let configure = |servers: &str| {
        treekeeper.configure(&format!(
            "zookeeper = {servers:?}\n[agent]\nhost = 'web-1'\nrun_directory = {run_directory:?}\ndeploy = ['true']"
        ));
    };
    configure(fixture.connect());
    let mut agent = Foreground::start_with_messages(&treekeeper, &["agent"]);
    agent.line_with("deployed");

    configure("127.0.0.1:1");
    agent.signal("-HUP");

    agent.line_with("a change to zookeeper requires a restart");
}
