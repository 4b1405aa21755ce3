//! A sync that names no commit obeys pauses.

use insta::assert_snapshot;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

const PAUSES: [(&str, &str); 2] = [("pause --sync --until 2h", "resume --sync"), ("pause", "resume")];

fn synced() -> Fixture {
    let fixture = Fixture::new();
    fixture.push(1);
    fixture.run("sync").expect(0);
    fixture
}

#[test]
fn plain_sync_is_refused_until_the_pause_ends() {
    for (pause, resume) in PAUSES {
        let fixture = synced();
        fixture.run(pause).expect(0);
        let next = fixture.push(2);

        for command in [&["sync"][..], &["sync", "--dry-run"], &["sync", "--repair"]] {
            let said = fixture.treekeeper.run(command).expect(10).stderr;
            assert!(said.contains("TK1036"), "{said}");
        }
        fixture.run("plan --check").expect(0);
        assert_eq!(fixture.session().json("/app")["workers"], 1);

        fixture.run(resume).expect(0);
        fixture.run("sync").expect(0);
        assert_eq!(fixture.version(), next);
    }
}

#[test]
fn named_commits_force_and_rollbacks_pass_a_pause() {
    for (pause, _) in PAUSES {
        for command in [
            "sync --revision main",
            "sync --force",
            "apply plan.json",
            "rollback main",
        ] {
            let fixture = synced();
            fixture.run(pause).expect(0);
            let next = fixture.push(2);
            fixture.run("plan --out plan.json").expect(0);

            fixture.run(command).expect(0);
            assert_eq!(fixture.version(), next, "{pause}: {command}");
        }
    }
}

#[test]
fn version_of_false_from_another_client_holds_a_sync_only_after_a_pause() {
    let fixture = synced();
    fixture.write("/hosts", r#"{"version": false}"#);
    let next = fixture.push(2);
    fixture.run("sync").expect(0);
    assert_eq!(fixture.version(), next);

    fixture.write("/hosts", r#"{"version": false}"#);
    fixture.run("pause").expect(0);
    fixture.run("sync").expect(10);
}

#[test]
fn paused_sync_finishes_the_interrupted_commit_and_no_newer_one() {
    let fixture = synced();
    let interrupted = fixture.push(2);
    let mut state = fixture.state();
    state["phase"] = "applying".into();
    state["to"] = interrupted.clone().into();
    fixture.write("/treekeeper/state", &state.to_string());
    fixture.run(PAUSES[0].0).expect(0);
    fixture.push(3);

    fixture.run("sync").expect(0);
    fixture.expect_clean(&interrupted);
    fixture.run("sync").expect(10);
}

#[test]
fn paused_sync_still_gives_the_verdict_on_the_deployed_commit() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("400ms", "rollback"));
    let good = fixture.push(2);
    fixture.run("sync").expect(0);
    fixture.push(0);
    fixture.run("sync --no-wait").expect(0);
    fixture.run(PAUSES[0].0).expect(0);
    fixture.push(3);

    fixture.run("sync").expect(9);
    assert_eq!(fixture.version(), good);
    fixture.run("sync").expect(10);
}

#[test]
fn paused_sync_runs_the_owed_commands() {
    let fixture = synced();
    fixture.configure("[[after_sync]]\npaths = ['/app']\nrun = ['sh', '-c', 'touch ~/ran']\nrequired = true");
    fixture.run("sync").expect(0);
    fixture.push(2);
    fixture
        .other_machine()
        .run(&["sync", "--outside-stages"])
        .expect(8);
    fixture.run(PAUSES[0].0).expect(0);
    fixture.push(3);

    fixture.run("sync").expect(10);
    assert!(fixture.treekeeper.home().join("ran").exists());
}

#[test]
fn operator_ends_a_pause_of_the_hosts_through_the_daemon_but_no_stop() {
    let mut fixture = synced();
    let token = fixture.token("ada --role operator");
    fixture.treekeeper.file("token", token);
    fixture.start_daemon(&["--tokens", "tokens", "--sync", "manual"]);
    let server = format!("--server http://{} --token-file token", fixture.address());
    let remote = |command: &str| fixture.run(&format!("{command} {server}"));
    let await_word = |word: &str| wait(word, || remote("status").stdout.contains(word));

    remote("pause").expect(0);
    await_word("paused");
    let next = fixture.push(2);
    let said = remote("sync").expect(10);
    assert_snapshot!(fixture.both(&said).lines().find(|line| line.starts_with("refused")).unwrap(), @"refused[TK1036]: host deploys are paused");
    remote("resume").expect(0);
    remote("sync").expect(0);
    assert_eq!(fixture.version(), next);

    remote("pause").expect(0);
    await_word("paused");
    fixture.run("stop").expect(0);
    assert_ne!(remote("resume").status, 0);
    assert!(fixture.version().is_null());
}
