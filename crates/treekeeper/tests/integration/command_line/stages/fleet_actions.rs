//! `stop`, `resume`, `pause`, `rollback` and `unpin` with `--stage` and `--all`.

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use super::staged::staged;
use crate::support::fixture::Fixture;

const STAGES: &str = "limits.connect_timeout = '2s'\n[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n";
const CLUSTERS: [&str; 3] = ["dev-1", "prod-1", "prod-2"];

fn deploy(fixture: &Fixture, workers: usize) -> String {
    let commit = fixture.push(workers);
    for name in CLUSTERS {
        fixture.run(&format!("sync --wait --cluster {name}")).expect(0);
    }
    commit
}

/// Returns a fleet without a daemon, and the commit that it has.
fn deployed() -> (Fixture, String) {
    let fixture = Fixture::builder().clusters(&CLUSTERS).build();
    fixture.configure_clusters(STAGES);
    let commit = deploy(&fixture, 1);
    (fixture, commit)
}

fn stopped(fixture: &Fixture) -> [bool; 3] {
    CLUSTERS.map(|name| fixture.version_of(name).is_null())
}

/// Does something while prod-2 cannot be reached.
fn without_prod_2<T>(fixture: &mut Fixture, work: impl FnOnce(&Fixture) -> T) -> T {
    let mut other = "127.0.0.1:1".to_owned();
    let mut swap = |fixture: &mut Fixture| {
        std::mem::swap(
            &mut fixture.clusters.get_mut("prod-2").expect("a cluster").connect,
            &mut other,
        );
        fixture.configure_clusters(STAGES);
    };
    swap(fixture);
    let done = work(fixture);
    swap(fixture);
    done
}

#[test]
fn a_stage_is_stopped_resumed_and_rolled_back_with_and_without_the_daemon() {
    let mut fixture = staged(
        &CLUSTERS,
        "period = '0s'",
        "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n",
    );
    let token = fixture.token("ada --role admin");
    fixture.stop_daemon();
    let (_daemon, address) = fixture.serve_on_webhooks(&["--tokens", "tokens"]);
    fixture.treekeeper.file("token", token);
    let remote = format!(" --server http://{address} --token-file token");
    for (workers, place) in [(1, ""), (3, &remote[..])] {
        let run = |command: &str| fixture.run(&format!("{command}{place}"));
        let [old, new] = [workers, workers + 1].map(|workers| {
            let commit = fixture.push(workers);
            run(&format!("fleet --commit {commit} --wait prod")).expect(0);
            commit
        });
        let output = run("stop --stage prod --reason fire").expect(0);
        let names: Vec<_> = output
            .stdout
            .lines()
            .filter_map(|it| it.split_once("  succeeded"))
            .map(|it| it.0)
            .collect();
        assert_eq!(names, ["prod-1", "prod-2"], "{}", output.stdout);
        assert!(output.stderr.contains("resume --stage prod"), "{}", output.stderr);
        assert_eq!(stopped(&fixture), [false, true, true]);
        wait("the status", || run("fleet --exit-code").status == 5);
        run("resume --all").expect(0);
        assert_eq!(stopped(&fixture), [false; 3]);

        run("pause --all --sync --until 1h").expect(0);
        assert!(CLUSTERS.iter().all(|it| {
            fixture
                .run(&format!("status --cluster {it}"))
                .stdout
                .contains("paused")
        }));
        run("resume --all --sync").expect(0);

        let dry = run(&format!("rollback {old} --stage prod --dry-run")).stdout;
        assert!(dry.contains("prod-2:") && dry.contains("workers"), "{dry}");
        assert_eq!(fixture.version_of("prod-1"), new);
        fixture.wait_until_idle();
        run(&format!("rollback {old} --stage prod")).expect(0);
        assert_eq!(CLUSTERS.map(|it| fixture.version_of(it)), [&new[..], &old, &old]);
        run("unpin --stage prod").expect(0);
    }
}

#[test]
fn cluster_that_missed_a_stop_is_stopped_before_its_next_sync() {
    for has_daemon in [false, true] {
        let (mut fixture, _) = deployed();
        let output = without_prod_2(&mut fixture, |it| {
            it.run("stop --stage prod --reason fire --json")
        });
        let report: Value = serde_json::from_str(&output.stdout).unwrap();
        assert!(output.status != 0 && report["stored_in"] == 2, "{report}");
        assert_eq!(stopped(&fixture), [false, true, false]);
        let second = fixture.push(2);
        fixture.run("sync --wait --cluster dev-1").expect(0);

        let _daemon = has_daemon.then(|| fixture.serve_on_webhooks(&[]));
        if !has_daemon {
            fixture.run("sync --cluster prod-2").expect(5);
        }
        wait("the stop", || fixture.version_of("prod-2").is_null());
        assert_eq!(fixture.json("prod-2", "/app")["workers"], 1);
        assert!(fixture.run("status --cluster prod-2").stdout.contains("fire"));

        // It is applied only once.
        wait("its record", || {
            !fixture.json("prod-2", "/treekeeper/pauses")["stops"].is_null()
        });
        fixture.run("resume --cluster prod-2").expect(0);
        if has_daemon {
            wait("the daemon's sync", || fixture.version_of("prod-2") == second);
            // The retries of a stopped cluster would keep the daemon busy for half a minute.
            fixture.run("resume --cluster prod-1").expect(0);
            fixture.wait_until_idle();
        }
        fixture.run("sync --cluster prod-2").expect(0);
        assert_eq!(fixture.version_of("prod-2"), second);
    }
}

#[test]
fn missed_stop_is_not_applied_after_it_was_lifted() {
    let (mut fixture, _) = deployed();
    without_prod_2(&mut fixture, |fixture| {
        for command in ["stop --all", "resume --all"] {
            let output = fixture.run(command);
            assert!(
                output.status != 0 && output.stderr.contains("1 of 3 clusters: prod-2"),
                "{}",
                output.stderr
            );
        }
    });
    let second = deploy(&fixture, 2);
    assert_eq!(fixture.version_of("prod-2"), second);
}

#[test]
fn stage_rollback_by_count_is_refused_when_clusters_differ() {
    let (fixture, first) = deployed();
    let second = deploy(&fixture, 2);
    fixture.run("rollback 1 --cluster prod-1").expect(0);
    let refused = fixture.run("rollback 1 --stage prod").expect(3).stderr;
    assert!(refused.contains("different commits"), "{refused}");
    assert_eq!(fixture.version_of("prod-2"), second);
    fixture.run(&format!("rollback {first} --stage prod")).expect(0);
    assert_eq!(fixture.version_of("prod-2"), first);
}

#[test]
fn stage_scoped_token_cannot_act_on_other_stages() {
    let (fixture, commit) = deployed();
    fixture
        .treekeeper
        .file("token", fixture.token("dora --role admin --stage dev"));
    let (_daemon, address) = fixture.serve(&["--poll", "400ms", "--tokens", "tokens"]);
    let run = |command: &str| fixture.run(&format!("{command} --server http://{address} --token-file token"));
    wait("the daemon", || run("fleet --exit-code").status == 0);
    let shown = run(&format!("fleet --commit {commit}")).expect(0).stdout;
    assert!(shown.contains("dev") && !shown.contains("prod"), "{shown}");
    let (reject, rollback) = (
        format!("reject {commit}"),
        format!("rollback {commit} --stage prod"),
    );
    for command in [
        "stop --all",
        "stop --stage prod",
        "pause --all --sync --until 1h",
        &reject,
        &rollback,
    ] {
        let refused = run(command);
        assert!(
            refused.status != 0 && refused.stderr.contains("stage"),
            "{command}: {}",
            refused.stderr
        );
    }
    assert_eq!(stopped(&fixture), [false; 3]);
    run("stop --stage dev").expect(0);
    assert_eq!(stopped(&fixture), [true, false, false]);
}
