//! `stop`, `resume`, `pause`, `rollback` and `unpin` with `--stage` and `--all`.

use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use super::staged::Scene;
use crate::support::fleet::Fleet;

const STAGES: &str = "limits.connect_timeout = '2s'\n[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n";
const CLUSTERS: [&str; 3] = ["dev-1", "prod-1", "prod-2"];

fn deploy(fleet: &Fleet, workers: usize) -> String {
    let commit = fleet.push(workers);
    for name in CLUSTERS {
        fleet.run(&format!("sync --wait --cluster {name}")).expect(0);
    }
    commit
}

/// Returns a fleet without a daemon, and the commit that it has.
fn deployed() -> (Fleet, String) {
    let fleet = Fleet::new(&CLUSTERS);
    fleet.configure(STAGES);
    let commit = deploy(&fleet, 1);
    (fleet, commit)
}

fn stopped(fleet: &Fleet) -> [bool; 3] {
    CLUSTERS.map(|name| fleet.version(name).is_null())
}

/// Does something while prod-2 cannot be reached.
fn without_prod_2<T>(fleet: &mut Fleet, work: impl FnOnce(&Fleet) -> T) -> T {
    let mut other = "127.0.0.1:1".to_owned();
    let mut swap = |fleet: &mut Fleet| {
        std::mem::swap(
            &mut fleet.clusters.get_mut("prod-2").expect("a cluster").0,
            &mut other,
        );
        fleet.configure(STAGES);
    };
    swap(fleet);
    let done = work(fleet);
    swap(fleet);
    done
}

#[test]
fn a_stage_is_stopped_resumed_and_rolled_back_with_and_without_the_daemon() {
    let scene = Scene::new(
        &CLUSTERS,
        "period = '0s'",
        "[[stage]]\nname = 'dev'\n[[stage]]\nname = 'prod'\n",
    );
    let fleet = &scene.fleet;
    let token = fleet.token("ada --role admin");
    drop(scene.daemon);
    let (_daemon, address) = fleet.serve_on_webhooks(&["--tokens", "tokens"]);
    fleet.treekeeper.file("token", token);
    let remote = format!(" --server http://{address} --token-file token");
    for (workers, place) in [(1, ""), (3, &remote[..])] {
        let run = |command: &str| fleet.run(&format!("{command}{place}"));
        let [old, new] = [workers, workers + 1].map(|workers| {
            let commit = fleet.push(workers);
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
        assert_eq!(stopped(fleet), [false, true, true]);
        wait("the status", || run("fleet --exit-code").status == 5);
        run("resume --all").expect(0);
        assert_eq!(stopped(fleet), [false; 3]);

        run("pause --all --sync --until 1h").expect(0);
        assert!(CLUSTERS.iter().all(|it| {
            fleet
                .run(&format!("status --cluster {it}"))
                .stdout
                .contains("paused")
        }));
        run("resume --all --sync").expect(0);

        let dry = run(&format!("rollback {old} --stage prod --dry-run")).stdout;
        assert!(dry.contains("prod-2:") && dry.contains("workers"), "{dry}");
        assert_eq!(fleet.version("prod-1"), new);
        fleet.wait_until_idle();
        run(&format!("rollback {old} --stage prod")).expect(0);
        assert_eq!(CLUSTERS.map(|it| fleet.version(it)), [&new[..], &old, &old]);
        run("unpin --stage prod").expect(0);
    }
}

#[test]
fn a_cluster_that_was_down_is_stopped_before_its_next_sync() {
    for has_daemon in [false, true] {
        let (mut fleet, _) = deployed();
        let output = without_prod_2(&mut fleet, |it| it.run("stop --stage prod --reason fire --json"));
        let report: Value = serde_json::from_str(&output.stdout).unwrap();
        assert!(output.status != 0 && report["stored_in"] == 2, "{report}");
        assert_eq!(stopped(&fleet), [false, true, false]);
        let second = fleet.push(2);
        fleet.run("sync --wait --cluster dev-1").expect(0);

        let _daemon = has_daemon.then(|| fleet.serve_on_webhooks(&[]));
        if !has_daemon {
            fleet.run("sync --cluster prod-2").expect(5);
        }
        wait("the stop", || fleet.version("prod-2").is_null());
        assert_eq!(fleet.json("prod-2", "/app")["workers"], 1);
        assert!(fleet.run("status --cluster prod-2").stdout.contains("fire"));

        // It is applied only once.
        wait("its record", || {
            !fleet.json("prod-2", "/treekeeper/pauses")["stops"].is_null()
        });
        fleet.run("resume --cluster prod-2").expect(0);
        if has_daemon {
            wait("the daemon's sync", || fleet.version("prod-2") == second);
            fleet.wait_until_idle();
        }
        fleet.run("sync --cluster prod-2").expect(0);
        assert_eq!(fleet.version("prod-2"), second);
    }
}

#[test]
fn a_stop_that_was_lifted_meanwhile_is_not_applied() {
    let (mut fleet, _) = deployed();
    without_prod_2(&mut fleet, |fleet| {
        for command in ["stop --all", "resume --all"] {
            let output = fleet.run(command);
            assert!(
                output.status != 0 && output.stderr.contains("1 of 3 clusters: prod-2"),
                "{}",
                output.stderr
            );
        }
    });
    let second = deploy(&fleet, 2);
    assert_eq!(fleet.version("prod-2"), second);
}

#[test]
fn a_number_of_deployments_is_refused_where_the_clusters_differ() {
    let (fleet, first) = deployed();
    let second = deploy(&fleet, 2);
    fleet.run("rollback 1 --cluster prod-1").expect(0);
    let refused = fleet.run("rollback 1 --stage prod").expect(3).stderr;
    assert!(refused.contains("different commits"), "{refused}");
    assert_eq!(fleet.version("prod-2"), second);
    fleet.run(&format!("rollback {first} --stage prod")).expect(0);
    assert_eq!(fleet.version("prod-2"), first);
}

#[test]
fn a_token_of_one_stage_acts_only_there() {
    let (fleet, commit) = deployed();
    fleet
        .treekeeper
        .file("token", fleet.token("dora --role admin --stage dev"));
    let (_daemon, address) = fleet.serve(&["--poll", "1s", "--tokens", "tokens"]);
    let run = |command: &str| fleet.run(&format!("{command} --server http://{address} --token-file token"));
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
    assert_eq!(stopped(&fleet), [false; 3]);
    run("stop --stage dev").expect(0);
    assert_eq!(stopped(&fleet), [true, false, false]);
}
