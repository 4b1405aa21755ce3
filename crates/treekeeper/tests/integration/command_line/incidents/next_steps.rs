//! The steps of reviews, conflicts and interruptions, and of a cluster without a daemon.

use crate::support::fixture::{APP_FILES, Fixture};
use crate::support::treekeeper::Treekeeper;

const MOUNT: &str = "on_drift = 'never-overwrite'\n[[mount]]\nat = '/app'\nfrom = 'app'\nlayout = 'files'\n";

/// Returns the arguments of the first offered command with this name.
fn offered<'a>(text: &'a str, name: &str) -> Vec<&'a str> {
    let mut commands = text
        .split('`')
        .filter_map(|span| span.strip_prefix("treekeeper "));
    commands
        .find(|command| command.starts_with(name))
        .expect(text)
        .split(' ')
        .collect()
}

/// Returns the output of each kind of review of the branch `topic`, which is checked out.
fn reviews(fixture: &Fixture) -> [String; 4] {
    [
        "plan --branch topic",
        "plan --revision topic",
        "plan --revision topic --format markdown",
        "plan --worktree",
    ]
    .map(|command| {
        let output = fixture
            .treekeeper
            .run_in(&fixture.repository.path(), &Vec::from_iter(command.split(' ')));
        output.stdout + &output.stderr
    })
}

#[test]
fn branch_plan_names_the_post_merge_flag_without_suggesting_a_sync() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n  /a\n  /b\n")]);
    fixture.configure("delete.znodes_max = 1");
    fixture.repository.git(&["checkout", "-b", "topic"]);
    fixture.commit_tree("/app\n");
    for text in reviews(&fixture) {
        assert!(
            text.contains("after the merge requires `--allow-delete 2`"),
            "{text}"
        );
        assert!(!text.contains("treekeeper sync"), "{text}");
    }
}

#[test]
fn plan_of_an_outdated_branch_suggests_a_rebase() {
    let fixture = Fixture::synced(APP_FILES);
    fixture.repository.git(&["branch", "topic"]);
    fixture.commit_value("of a colleague");
    fixture.said(&["sync"]);
    fixture.repository.git(&["checkout", "topic"]);
    fixture.commit_value("ours");
    for text in reviews(&fixture) {
        assert!(text.contains("rebase"), "{text}");
        assert!(
            !text.contains("rewritten") && !text.contains("--allow-rewind"),
            "{text}"
        );
    }
}

#[test]
fn suggested_capture_keeps_the_live_value_under_a_new_mount() {
    let fixture = Fixture::synced(&[("other.zk", "/other\n")]);
    fixture.session().create("/app", b"");
    fixture.session().create("/app/pool", b"50");
    fixture.commit(
        "mount",
        &[
            ("other.zk", "/other\n"),
            ("treekeeper.toml", MOUNT),
            ("app/pool", "20"),
        ],
    );
    let refusal = fixture.run("sync").expect(3).stderr;
    fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &offered(&refusal, "capture"))
        .expect(0);
    fixture.commit_work_tree("Keep the pool");
    fixture.said(&["sync"]);
    assert_eq!(fixture.session().text("/app/pool"), "50");
}

#[test]
fn user_options_are_appended_to_suggested_commands_but_not_to_data() {
    let fixture = Fixture::synced(&[("treekeeper.toml", MOUNT), ("app/a`b", "1\n")]);
    fixture.session().set("/app/a`b", b"2\n");
    fixture.commit(
        "second",
        &[
            ("treekeeper.toml", MOUNT),
            ("app/a`b", "run `treekeeper sync` only\n"),
        ],
    );
    let refusal = fixture.treekeeper.run(&["sync", "--path", "."]).expect(3).stderr;
    assert!(refusal.contains("run `treekeeper sync` only"), "{refusal}");
    assert!(refusal.contains("--overwrite '/app/a`b' --path ."), "{refusal}");
}

#[test]
fn interrupted_sync_suggests_a_command_with_the_required_overrides() {
    let settings = "on_drift = 'never-overwrite'\n[limits]\nsession_timeout = '60s'\ntransaction_bytes = 2000\nbatch_bytes = 2000\n";
    let fixture = Fixture::builder().proxy().configuration(settings).build();
    let tree =
        |value: usize| String::from_iter((10..99).map(|leaf| format!("/n{leaf}\n  v = '{value:0200}'\n")));
    fixture.deploy(&tree(1));
    fixture.session().set("/n98", br#"{"v":"hotfix"}"#);
    let commit = fixture.commit_tree(&tree(2));
    fixture.proxy().hold(4);
    let running = fixture.start_sync(&["--overwrite", "/n98"]);
    fixture.proxy().at(4, || running.signal("TERM"));
    let said = running.finish().expect(143).stderr;
    fixture.said(&offered(&said, "sync"));
    fixture.expect_clean(&commit);
}

#[test]
fn commit_failed_in_another_cluster_is_suspect_during_a_git_outage() {
    let fixture = Fixture::builder().clusters(&["prod-1", "prod-2"]).build();
    let configure = |check: &str| {
        fixture.configure_clusters(&format!(
            "[health]\nrun = ['{check}']\nperiod = '0s'\nfailures = 1\n[[stage]]\nname = 'prod'"
        ));
    };
    configure("true");
    fixture.commit_value("first");
    fixture.run("sync --wait --cluster prod-1").expect(0);
    fixture.run("sync --wait --cluster prod-2").expect(0);
    fixture.commit_value("second");
    fixture.run("sync --wait --cluster prod-1").expect(0);
    configure("false");
    fixture.run("sync --wait --cluster prod-2").expect(9);
    std::fs::rename(fixture.repository.path(), fixture.repository.place("gone")).unwrap();
    let status = fixture.run("status --cluster prod-1").stdout;
    assert!(status.contains("state     suspect"), "{status}");
    let fleet = fixture.run("fleet").stdout;
    assert!(fleet.contains("  suspect "), "{fleet}");
    fixture.treekeeper.run(&offered(&status, "rollback")).expect(0);
    assert_eq!(fixture.json("prod-1", "/app")["v"], "first");
}

#[test]
fn status_reports_no_fetch_and_suggests_a_revert_after_fetching() {
    let fixture = Fixture::synced(&[("app.zk", "/app\n  /a\n  /b\n")]);
    fixture.commit_tree("/app\n");
    let laptop = Treekeeper::new(fixture.connect(), fixture.repository.path());
    laptop.configure("delete.znodes_max = 1");
    assert!(laptop.stdout(&["status"]).contains("not fetched yet"));
    let status = laptop.stdout(&["status", "--fetch"]);
    assert!(
        status.contains("state     blocked") && status.contains("revert them in git"),
        "{status}"
    );
    assert_eq!(offered(&status, ""), ["plan"]);
}

#[test]
fn status_suggests_a_plan_before_unpinning_when_the_failed_change_remains() {
    let fixture = Fixture::synced(APP_FILES);
    fixture.commit_value("bad");
    fixture.run("sync").expect(0);
    fixture.run("rollback 1").expect(0);
    fixture.commit_tree("/app\n  v = 'bad'\n  other = 1\n");
    let status = fixture.run("status --fetch").stdout;
    assert!(status.contains("first"), "{status}");
    assert_eq!(offered(&status, ""), ["plan"]);

    fixture.repository.commit(APP_FILES);
    let status = fixture.run("status --fetch").stdout;
    assert!(!status.contains("first"), "{status}");
}

#[test]
fn plan_and_status_offer_the_same_sync_with_the_same_consequences() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "rollback"));
    fixture.push(2);
    fixture.run("sync --wait").expect(0);
    fixture.run("pause --reason migration").expect(0);
    let next = fixture.push(0);

    for command in ["plan", "status --fetch -v"] {
        let screen = fixture.both(&fixture.run(command));
        assert_eq!(
            offered(&screen, "sync"),
            ["sync", "--revision", &next[..12]],
            "{screen}"
        );
        assert!(
            screen.contains("which ends the pause of host deploys"),
            "{screen}"
        );
    }
    let screen = fixture.both(&fixture.run("plan --prune-roots"));
    let sync = offered(&screen, "sync");
    assert!(
        sync.contains(&"--prune-roots") && sync.contains(&"--revision"),
        "{screen}"
    );
}

#[test]
fn plan_that_keeps_a_failure_offers_the_rollback_and_no_plan() {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("0s", "report"));
    fixture.push(2);
    fixture.run("sync --wait").expect(0);
    fixture.push(0);
    fixture.run("sync --wait").expect(9);
    fixture.push_files(&[("app.zk", "/app\n  workers = 0\n"), ("README", "")]);

    let screen = fixture.both(&fixture.run("plan"));
    assert!(
        screen.contains("treekeeper rollback") && !screen.contains("treekeeper plan"),
        "{screen}"
    );
}
