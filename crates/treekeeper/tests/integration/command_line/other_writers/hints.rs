//! The commands that are offered for drift and conflicts do what they say.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::requests::get;

fn commit_mounted(fixture: &Fixture, value: &str) {
    let settings = "on_drift = 'never-overwrite'\n[[mount]]\nat = '/app'\nfrom = 'app'\nlayout = 'files'\n";
    fixture
        .repository
        .commit(&[("treekeeper.toml", settings), ("app/a", value), ("app/b", value)]);
}

/// Returns a cluster in which another client has changed both znodes, as has a commit that is not fetched yet.
fn in_conflict() -> Fixture {
    let fixture = Fixture::for_daemon();
    commit_mounted(&fixture, "deployed");
    fixture.treekeeper.run(&["sync"]).expect(0);
    fixture.session().set("/app/a", b"manual");
    fixture.session().set("/app/b", b"manual");
    commit_mounted(&fixture, "newer");
    fixture
}

/// Runs the sync that a text offers, without the global options that the fixture adds again.
fn run_offered_sync(fixture: &Fixture, text: &str) {
    let command = text
        .split('`')
        .find(|part| part.starts_with("treekeeper sync"))
        .expect("a sync");
    let arguments: Vec<&str> = command
        .split(' ')
        .skip(1)
        .take_while(|word| *word != "--config")
        .collect();
    fixture.treekeeper.run(&arguments).expect(0);
}

#[test]
fn repair_suggested_by_diff_does_not_deploy_a_new_commit() {
    let fixture = in_conflict();
    run_offered_sync(&fixture, &fixture.run("diff").expect(0).stderr);
    assert_eq!(fixture.session().text("/app/a"), "deployed");
}

#[test]
fn suggested_sync_command_overrides_all_conflicts() {
    let fixture = in_conflict();
    run_offered_sync(&fixture, &fixture.treekeeper.run(&["sync"]).expect(3).stderr);
    assert_eq!(fixture.session().text("/app/b"), "newer");
}

#[test]
fn the_overview_shows_a_conflict_as_a_diff() {
    let fixture = in_conflict();
    let (_daemon, address) = fixture.serve(&[]);
    wait("the conflict", || get(&address, "/").1.contains("TK1028"));
    let (_, page) = get(&address, "/");
    let (_, diff) = page.split_once("<pre>").expect("a diff");
    assert!(
        diff.contains("manual</span>") && page.contains("capture --take-live /app/a /app/b"),
        "{page}"
    );
    assert!(!page.contains("manual</li>"), "{page}");
}

#[test]
fn diff_suggests_no_capture_that_discards_edits() {
    let fixture = in_conflict();
    fixture.run("status --fetch");
    let hints = fixture.run("diff").expect(0).stderr;
    assert!(
        hints.contains("treekeeper capture") && !hints.contains("--take-live"),
        "{hints}"
    );
}
