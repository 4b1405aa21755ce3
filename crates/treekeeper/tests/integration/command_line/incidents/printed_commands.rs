//! A command that a screen prints lifts no kind of hold that the screen did not name, whatever happens before it runs.

use crate::support::fixture::Fixture;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;

/// The commands that other operators may run after a hint is printed and before it is followed.
const EVENTS: [&str; 6] = [
    "stop",
    "pause",
    "pause --sync --until 1h",
    "late host",
    "push",
    "rollback 1 --force=hosts",
];

fn happen(fixture: &Fixture, event: &str) {
    match event {
        "late host" => fixture
            .session()
            .create_ephemeral("/hosts/late", br#"{"version":"old"}"#),
        "push" => drop(fixture.push(9)),
        command => drop(fixture.run(command)),
    }
}

/// Returns the words by which a screen names the cluster's holds.
fn holds(fixture: &Fixture) -> Vec<&'static str> {
    let status = fixture.run("status").stdout;
    let all = [
        ("stop", fixture.version().is_null()),
        ("pin", fixture.state()["pinned"].is_object()),
        (
            "automatic syncs",
            status.to_lowercase().contains("automatic syncs"),
        ),
        ("host deploys", fixture.version() == false),
    ];
    all.into_iter()
        .filter(|(_, holds)| *holds)
        .map(|(word, _)| word)
        .collect()
}

/// Runs each command that `screen` prints in a situation, after each event and a random second one.
fn check(arrange: impl Fn(&Fixture), screen: &str) {
    let situation = || {
        let fixture = Fixture::new();
        for workers in [1, 2] {
            fixture.push(workers);
            fixture.run("sync").expect(0);
        }
        arrange(&fixture);

        let output = fixture.run(screen);
        let text = output.stdout + &output.stderr;
        let commands = text
            .split('`')
            .filter_map(|span| span.strip_prefix("treekeeper "));
        let writes = commands.filter(|it| {
            ["sync", "rollback", "resume", "unpin"]
                .iter()
                .any(|name| it.starts_with(name))
        });
        let writes = Vec::from_iter(writes.map(str::to_owned));
        (fixture, text, writes)
    };

    let (_, text, commands) = situation();
    assert!(!commands.is_empty(), "{text}");
    let mut runner = TestRunner::default();
    for (place, event) in (0..commands.len()).flat_map(|place| EVENTS.map(|event| (place, event))) {
        let (fixture, text, commands) = situation();
        let command = &commands[place];
        let second = proptest::sample::select(&EVENTS[..])
            .new_tree(&mut runner)
            .unwrap()
            .current();
        happen(&fixture, event);
        if second != event {
            happen(&fixture, second);
        }
        let held = holds(&fixture);
        let workers = fixture.session().json("/app");

        let result = fixture.run(command).stderr;
        let mut left = holds(&fixture);
        // A named commit passes a pause of the hosts, and then has to say so.
        if result.contains("ended the pause of host deploys") {
            left.push("host deploys");
        }
        let context = format!("`{command}` after {event} and {second}:\n{text}{result}");
        assert!(
            held.iter()
                .all(|hold| left.contains(hold) || text.to_lowercase().contains(hold)),
            "{context}"
        );
        let waits_for_hosts = event == "late host"
            && !held.contains(&"host deploys")
            && !text.contains("host")
            && !text.contains("stop");
        assert!(
            !waits_for_hosts || fixture.session().json("/app") == workers,
            "{context}"
        );
        assert_ne!(fixture.session().json("/app")["workers"], 9, "{context}");
    }
}

#[test]
fn command_for_a_misread_file_lifts_nothing_else() {
    check(
        |fixture| drop(fixture.commit_tree("/app\n  workers = 1,500\n")),
        "sync",
    );
}

#[test]
fn command_for_late_hosts_lifts_nothing_else() {
    let arrange = |fixture: &Fixture| {
        fixture
            .session()
            .create_ephemeral("/hosts/web", br#"{"version":"old"}"#);
    };
    check(arrange, "rollback 1");
}

#[test]
fn command_for_a_stop_lifts_nothing_else() {
    check(|fixture| drop(fixture.run("stop").expect(0)), "rollback 1");
}

#[test]
fn end_of_a_pause_of_the_hosts_lifts_nothing_else() {
    check(|fixture| drop(fixture.run("pause").expect(0)), "status");
}

#[test]
fn force_takes_only_its_causes() {
    let fixture = Fixture::new();
    fixture.push(1);
    fixture.run("sync").expect(0);
    let next = fixture.push(2);
    fixture.run("pause --sync --until 1h").expect(0);

    fixture.run("sync --force=stop,hosts,files,failed").expect(10);
    fixture.run("stop").expect(0);
    fixture.run("sync --force=").expect(64);
    fixture.run("sync --force=pause").expect(64);
    fixture.run("sync --force=hosts --force=files,failed").expect(5);
    fixture.run("sync -fq").expect(0);
    assert_eq!(fixture.version(), next);
}

#[test]
fn sync_that_ends_a_pause_of_the_hosts_names_it() {
    let fixture = Fixture::new();
    fixture.push(1);
    fixture.run("sync").expect(0);
    let next = fixture.push(2);
    fixture.run("pause --reason drill").expect(0);

    let said = fixture
        .run(&format!("sync -q --revision {next}"))
        .expect(0)
        .stderr;
    assert!(
        said.contains("ended the pause of host deploys by") && said.contains("drill"),
        "{said}"
    );
}

#[test]
fn takeover_is_named_but_never_a_complete_command() {
    let fixture = Fixture::new();
    fixture.push(1);
    fixture.run("sync").expect(0);
    fixture.push(2);

    for command in ["sync --lock kazoo", "plan --lock kazoo"] {
        let said = fixture.run(command).stderr;
        assert!(
            said.contains("`--adopt`") && !said.contains("`treekeeper sync"),
            "{said}"
        );
    }
}
