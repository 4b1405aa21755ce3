//! Tests how `status` and the dashboard report holds, fetch failures and rollbacks.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::requests::get;

fn deployed() -> Fixture {
    let fixture = Fixture::new();
    for workers in [1, 2] {
        fixture.push(workers);
        fixture.run("sync").expect(0);
    }
    fixture
}

#[test]
fn status_shows_the_origin_of_each_hold_before_the_next_step() {
    for hold in [
        "stop",
        "pause",
        "pause --sync --until 1h",
        "pause --heal --until 1h",
        "rollback 1",
    ] {
        let fixture = deployed();
        fixture.run(&format!("{hold} --reason kernel-upgrade")).expect(0);
        let status = fixture.run("status").stdout;
        let (before, _) = status.split_once("\nnext ").expect(&status);
        assert!(
            before.contains(" since 20") && before.contains(": kernel-upgrade"),
            "{status}"
        );

        let (_daemon, address) = fixture.serve(&[]);
        wait(hold, || {
            get(&address, "/").1.matches("</time>: kernel-upgrade").count() == 1
        });
    }
}

#[test]
fn a_pause_by_another_tool_does_not_inherit_an_earlier_reason() {
    let fixture = deployed();
    fixture.run("pause --reason kernel-upgrade").expect(0);
    fixture.write("/hosts", r#"{"version":"other"}"#);
    fixture.write("/hosts", r#"{"version":false}"#);
    let status = fixture.run("status").stdout;
    assert!(
        !status.contains("kernel") && status.contains("`treekeeper resume --hosts`"),
        "{status}"
    );
}

#[test]
fn git_authentication_failure_is_shown_once_without_changing_the_state() {
    let fixture = deployed();
    let ssh = "test -e ~/expired && echo 'git@git: Permission denied (publickey).' >&2 && exit 255\nexec sh -c \"$2\"";
    let ssh = fixture.treekeeper.file("ssh", ssh);
    fixture.treekeeper.file(
        ".gitconfig",
        format!(
            "[core]\nsshCommand = sh {}\n[ssh]\nvariant = simple\n",
            ssh.display()
        ),
    );
    let url = format!("ssh://127.0.0.1{}", fixture.repository.path().display());
    let run = |command: &str| fixture.run(&format!("{command} --url {url}"));
    run("sync").expect(0);

    let expired = fixture.treekeeper.file("expired", "");
    run("sync").expect(1);
    let status = run("status --exit-code").expect(0).stdout;
    assert!(
        status.contains("state     ok") && status.contains("renew this user's git credential"),
        "{status}"
    );
    assert!(status.starts_with("The git credential has expired"), "{status}");
    run("stop").expect(0);
    let status = run("status").stdout;
    let headline = status.lines().next().unwrap();
    assert!(
        headline.starts_with("ALL STOP") && headline.contains("credential"),
        "{status}"
    );
    run("resume").expect(0);
    std::fs::remove_file(expired).unwrap();
    assert!(!run("status --fetch").stdout.contains("denied"));

    let (_daemon, address) = fixture.serve(&["--url", &url, "--poll", "400ms"]);
    wait("the first fetch", || get(&address, "/").1.contains("Up to date"));
    fixture.treekeeper.file("expired", "");
    wait("the warning", || {
        let page = get(&address, "/").1;
        page.contains("class=\"now wait\"")
            && page.matches("publickey").count() == 1
            && page.contains("Renew")
            && page.contains("The git credential has expired")
    });
}

#[test]
fn recovery_is_confirmed_only_after_convergence_and_a_passed_health_check() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "report"));
    let good = fixture.push(1);
    fixture.run("sync --wait").expect(0);
    let bad = fixture.push(0);
    fixture.run("sync --wait").expect(9);
    fixture
        .session()
        .create_ephemeral("/hosts/web", format!(r#"{{"version":"{bad}"}}"#).as_bytes());
    fixture.run("rollback 1").expect(0);

    let (_daemon, address) = fixture.serve(&[]);
    let shows = |text: &str| {
        wait(text, || {
            get(&address, "/").1.contains(text) && fixture.run("status").stdout.starts_with(text)
        })
    };
    shows("Rolled back, but the recovery is not confirmed yet.");
    fixture.write("/hosts/web", &format!(r#"{{"version":"{good}"}}"#));
    shows("Rolled back, and the service has recovered.");
}

#[test]
fn clone_with_only_remote_branches_is_not_reported_as_empty() {
    let fixture = deployed();
    for arguments in [
        ["update-ref", "refs/remotes/origin/main", "HEAD"],
        ["checkout", "--quiet", "--detach"],
        ["branch", "-D", "main"],
    ] {
        fixture.repository.git(&arguments);
    }
    let said = fixture.run("plan --branch main").expect(1).stderr;
    assert!(
        said.contains("git fetch origin main:main") && !said.contains("empty"),
        "{said}"
    );
}

#[test]
fn activity_queries_the_configured_daemon() {
    let fixture = deployed();
    let (_daemon, address) = fixture.serve(&[]);
    fixture.configure(&format!("serve.listen = '{address}'"));
    fixture.run("activity").expect(0);
}

#[test]
fn help_states_lists_every_documented_state() {
    let help = Fixture::new().run("help states").expect(0).stdout;
    let reference = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/states.md"
    ))
    .unwrap();
    let table = reference
        .split_once("| state | meaning |")
        .unwrap()
        .1
        .lines()
        .skip(2);
    let states: Vec<&str> = table.map_while(|row| row.split('`').nth(1)).collect();
    let explained: Vec<&str> = help
        .lines()
        .skip(1)
        .map_while(|line| line.split_whitespace().next())
        .collect();
    assert_eq!(explained, states);
}
