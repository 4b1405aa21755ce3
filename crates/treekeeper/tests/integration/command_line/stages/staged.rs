//! A fleet in stages with a daemon, for the tests of promotion.

use std::fs;

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

pub(crate) const ONE_BY_ONE: &str = "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\nmax_parallel = 1\n";

/// Returns clusters in stages, with a daemon that has deployed a first commit.
///
/// The check fails while the file `down` exists, or `/app` holds `bad-STAGE` or `bad-only-CLUSTER`.
pub(crate) fn staged(clusters: &[&str], health: &str, stages: &str) -> Fixture {
    let mut fixture = Fixture::builder().clusters(clusters).build();
    let home = fixture.treekeeper.home().display();
    let program = env!("CARGO_BIN_EXE_treekeeper");
    let check = format!(
        "! test -e {home}/down && ! {program} --config /dev/null -z $TREEKEEPER_ZOOKEEPER get /app | grep -q -e bad-${{TREEKEEPER_CLUSTER%-*}} -e bad-only-$TREEKEEPER_CLUSTER"
    );
    fixture.configure_clusters(&format!(
        "[[notify]]\ncommand = ['sh', '-c', '(tr -d \"\\n\"; echo) >> {home}/events']\n\
         [health]\nrun = ['sh', '-c', {check:?}]\nevery = '200ms'\ntimeout = '30s'\n{health}\n{stages}"
    ));
    fixture.start_daemon(&["--poll", "400ms"]);
    let first = fixture.commit_value("first");
    clusters
        .iter()
        .for_each(|it| fixture.wait_for_verdict(it, &first, "passed"));
    fixture
}

/// Replaces a text in the configuration, and restarts the daemon.
pub(crate) fn reconfigure(fixture: &mut Fixture, old: &str, new: &str) {
    let file = fixture
        .treekeeper
        .home()
        .join(".config/treekeeper/treekeeper.toml");
    fixture.treekeeper.configure(
        &fs::read_to_string(file)
            .expect("a configuration")
            .replace(old, new),
    );
    fixture.start_daemon(&["--poll", "400ms"]);
}

pub(crate) fn live_value(fixture: &Fixture, cluster: &str) -> String {
    fixture.json(cluster, "/app")["v"]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

/// Waits until a command prints a text, with the daemon and without it.
pub(crate) fn wait_until_shown(fixture: &Fixture, command: &str, text: &str) {
    for command in [
        format!("{command} --server http://{}", fixture.address()),
        command.to_owned(),
    ] {
        wait(&format!("{command} to show {text}"), || {
            fixture.run(&command).stdout.contains(text)
        });
    }
}

/// Counts the notifications of an event that contain a text.
pub(crate) fn count_events(fixture: &Fixture, event: &str, text: &str) -> usize {
    let events = fs::read_to_string(fixture.treekeeper.home().join("events")).unwrap_or_default();
    events
        .lines()
        .filter(|line| line.contains(event) && line.contains(text))
        .count()
}

pub(crate) fn wait_for_event(fixture: &Fixture, event: &str, text: &str) {
    wait(&format!("{event} with {text}"), || {
        count_events(fixture, event, text) > 0
    });
}
