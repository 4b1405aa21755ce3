//! `[health]`: a failed deployment is reported, stopped or rolled back, and `sync --wait` says so.

use treekeeper_testkit::waiting::wait;

use crate::support::commands::desk::state;
use crate::support::fleet::Fleet;
use crate::support::foreground::Foreground;

/// Returns a configuration without `[clusters]`.
fn single(period: &str, on_failure: &str) -> Fleet {
    let fleet = Fleet::new(&["one"]);
    configure(&fleet, &fleet.health(period, on_failure));
    fleet
}

fn configure(fleet: &Fleet, more: &str) {
    let (connect, url) = (&fleet.clusters["one"].0, fleet.repository.url());
    fleet
        .treekeeper
        .configure(&format!("zookeeper = {connect:?}\ngit.url = {url:?}\n{more}"));
}

/// Returns a cluster in which a first commit has passed.
fn passed(on_failure: &str) -> (Fleet, String) {
    let fleet = single("400ms", on_failure);
    let good = fleet.push(1);
    fleet.run("sync --wait").expect(0);
    (fleet, good)
}

#[test]
fn a_daemon_rolls_back_once_notifies_and_deploys_the_next_commit() {
    let (fleet, good) = passed("rollback");
    let log = fleet.treekeeper.home().join("events");
    let notify = format!("[[notify]]\ncommand = ['sh', '-c', 'cat >> {}']\n", log.display());
    configure(&fleet, &(fleet.health("400ms", "rollback") + &notify));
    let (mut daemon, address) = fleet.serve(&["--poll", "1s"]);
    let bad = fleet.push(0);
    daemon.line_with("refused[TK1025]");
    assert_eq!(fleet.version("one"), good);
    assert_eq!(fleet.json("one", "/app")["workers"], 1);
    assert!(fleet.json("one", "/treekeeper/state")["pinned"].is_null());
    wait("the verdict", || {
        state(&address)["verdict"]["rolled_back_to"] == good
    });
    assert_eq!(
        fleet.verdict("one", &bad)["reason"],
        "the health check exited with 1 (no workers)"
    );
    let events = || std::fs::read_to_string(&log).unwrap_or_default();
    wait("both notifications", || {
        events().contains("\"deployment-failed\"") && events().contains("\"rolled-back\"")
    });
    for command in ["plan".to_owned(), format!("plan --server http://{address}")] {
        let output = fleet.run(&command).expect(0);
        assert!(
            (output.stdout + &output.stderr).contains("it failed here before"),
            "{command}"
        );
    }
    assert!(
        fleet
            .run("monitor --cluster")
            .expect(1)
            .stdout
            .contains("no workers")
    );
    assert!(fleet.run("audit").expect(0).stdout.contains("automatic rollback"));
    assert!(
        fleet
            .run("sync")
            .expect(3)
            .stderr
            .contains("it failed here before")
    );

    let fix = fleet.push(2);
    fleet.wait_for("one", &fix, "passed");
    fleet.run("monitor --cluster").expect(0);
    assert_eq!(fleet.clusters["one"].1.children("/treekeeper/history").len(), 4);
}

#[test]
fn the_monitor_is_critical_while_the_cluster_runs_a_failed_commit() {
    let (fleet, _) = passed("report");
    fleet.push(0);
    fleet.run("sync --wait").expect(9);
    assert!(
        fleet
            .run("monitor --cluster")
            .expect(2)
            .stdout
            .contains("no workers")
    );
}

#[test]
fn sync_wait_exits_by_the_verdict_and_responds_without_a_daemon() {
    for (on_failure, is_rolled_back, is_stopped) in [
        ("report", false, false),
        ("stop", false, true),
        ("rollback", true, false),
    ] {
        let (fleet, good) = passed(on_failure);
        fleet.push(0);
        let failed = fleet.run("sync --wait --json").expect(9);
        assert!(
            failed.stdout.contains("TK1027") && failed.stderr.contains("no workers"),
            "{}",
            failed.stdout
        );
        assert_eq!(
            (fleet.version("one") == good, fleet.version("one").is_null()),
            (is_rolled_back, is_stopped)
        );
        assert!(fleet.run("status").expect(0).stdout.contains("no workers"));
    }
}

#[test]
fn a_forced_sync_watches_a_failed_commit_again() {
    let (fleet, _) = passed("report");
    let bad = fleet.push(0);
    fleet.run("sync --wait").expect(9);
    fleet.run("status --exit-code").expect(2);
    configure(&fleet, "[health]\nrun = ['true']\nperiod = '0s'\n");
    fleet.run("sync --wait").expect(9);
    fleet.run("sync --wait --force").expect(0);
    assert_eq!(fleet.verdict("one", &bad)["state"], "passed");
}

#[test]
fn a_check_that_hangs_fails_and_a_rollback_without_a_target_stops() {
    let fleet = Fleet::new(&["one"]);
    configure(
        &fleet,
        "[health]\nrun = ['sleep', '60']\nevery = '100ms'\ntimeout = '100ms'\non_failure = 'rollback'\n",
    );
    fleet.push(1);
    let said = fleet.run("sync --wait").expect(9).stderr;
    assert!(
        said.contains("timed out") && said.contains("no earlier commit has passed"),
        "{said}"
    );
    assert!(fleet.version("one").is_null());
}

#[test]
fn a_rollback_that_a_gate_refuses_stops_the_cluster() {
    let (fleet, _) = passed("rollback");
    let files = [
        ("app.zk", "/app\n  workers = 0\n  /new\n"),
        ("treekeeper.toml", "[delete]\nprotect = ['/app/new']\n"),
    ];
    fleet.repository.commit(&files);
    let said = fleet.run("sync --wait").expect(9).stderr;
    assert!(
        said.contains("it was not rolled back at the time: the plan deletes /app/new"),
        "{said}"
    );
    assert!(fleet.version("one").is_null());
}

#[test]
fn a_rollback_leaves_an_operators_stop() {
    let (fleet, _) = passed("rollback");
    let bad = fleet.push(0);
    fleet.run("sync").expect(0);
    fleet.run("stop --reason mine").expect(0);
    let _daemon = fleet.serve(&[]);
    wait("the response", || {
        fleet.verdict("one", &bad)["no_rollback"].is_string()
    });
    assert!(fleet.version("one").is_null());
    assert_eq!(fleet.json("one", "/treekeeper/state")["stop"]["reason"], "mine");
}

/// Returns a cluster with a passed commit and an agent whose deploy fails without workers.
fn with_agent(health: &str) -> (Fleet, String, Foreground) {
    let fleet = Fleet::new(&["one"]);
    let (run, path) = (fleet.treekeeper.home().join("run"), fleet.repository.path());
    let deploy = format!(
        "! git -C {} show $TREEKEEPER_VERSION:app.zk | grep 'workers = 0'",
        path.display()
    );
    let agent =
        format!("[agent]\nhost = 'web-1'\nrun_directory = {run:?}\ndeploy = ['sh', '-c', {deploy:?}]\n");
    configure(&fleet, &format!("[health]\n{health}\n{agent}"));
    let good = fleet.push(1);
    fleet.run("sync --wait").expect(0);
    let agent = Foreground::start_with_messages(&fleet.treekeeper, &["agent"]);
    wait("the host", || {
        fleet.json("one", "/hosts/web-1")["version"] == good
    });
    (fleet, good, agent)
}

#[test]
fn a_failed_host_fails_the_commit_although_nothing_watches_it() {
    let (fleet, good, _agent) = with_agent("");
    let bad = fleet.push(0);
    fleet.run("sync").expect(0);
    wait("the stop", || fleet.version("one").is_null());
    let status = fleet.run("status").stdout;
    assert!(
        status.contains(&format!("{bad:.12} failed: host web-1 reports")),
        "{status}"
    );
    assert!(!status.contains(&format!("reports: {bad:.12}")), "{status}");
    assert!(fleet.run("fleet --json").stdout.contains("host web-1 reports"));

    fleet.run(&format!("rollback {good} --force")).expect(0);
    assert_eq!(fleet.verdict("one", &bad)["state"], "failed");
    fleet.run("unpin").expect(0);
    for command in ["plan", "sync"] {
        let output = fleet.run(command);
        assert!(
            (output.stdout + &output.stderr).contains("it failed here before"),
            "{command}"
        );
    }
    assert_eq!(fleet.version("one"), good);
}

#[test]
fn a_verdict_that_nothing_watches_does_not_wait_for_converged_hosts() {
    let (fleet, good) = passed("report");
    let (session, at) = (&fleet.clusters["one"].1, |commit: &str| {
        format!(r#"{{"version":"{commit}"}}"#)
    });
    session.create("/hosts/web-1", at(&good).as_bytes());
    let next = fleet.push(2);
    fleet.run("sync --wait --wait-timeout 1s").expect(4);
    assert!(
        fleet
            .run("status")
            .stdout
            .contains("is waiting for hosts to converge")
    );
    session.set("/hosts/web-1", at(&next).as_bytes());
    let status = fleet.run("status").stdout;
    assert!(
        status.contains("is waiting for its next health check"),
        "{status}"
    );
    fleet.run("sync --wait").expect(0);
}

#[test]
fn a_rollback_lifts_the_stop_of_an_agent_whose_deploy_failed() {
    let (fleet, good, _agent) = with_agent("on_failure = 'rollback'");
    let _daemon = fleet.serve(&["--poll", "1s"]);
    let bad = fleet.push(0);
    wait("the rollback", || {
        fleet.verdict("one", &bad)["rolled_back_to"] == good
    });
    assert_eq!(fleet.version("one"), good);
    let fix = fleet.push(2);
    fleet.wait_for("one", &fix, "passed");
    assert_eq!(fleet.json("one", "/hosts/web-1")["version"], fix);
}

#[test]
fn the_next_leader_continues_the_watch() {
    let fleet = single("1h", "rollback");
    let commit = fleet.push(1);
    let healthy = || {
        fleet.verdict("one", &commit)["healthy_ms"]
            .as_u64()
            .unwrap_or_default()
    };
    let (mut first, _) = fleet.serve(&[]);
    wait("some progress", || healthy() > 1_000);
    first.messages_until_ended("-TERM");
    let (before, since) = (healthy(), fleet.verdict("one", &commit)["since"].take());
    let _second = fleet.serve(&[]);
    wait("more progress", || {
        assert!(healthy() >= before);
        healthy() > before
    });
    assert_eq!(fleet.verdict("one", &commit)["since"], since);
}

#[test]
fn sync_wait_without_a_check_waits_for_the_hosts() {
    let fleet = Fleet::new(&["one"]);
    configure(&fleet, "");
    let first = fleet.push(1);
    fleet.run("sync --wait").expect(0);
    let session = &fleet.clusters["one"].1;
    session.create("/hosts/web-1", format!(r#"{{"version":"{first}"}}"#).as_bytes());
    let second = fleet.push(2);
    fleet.run("sync --wait --wait-timeout 1s").expect(4);
    session.set(
        "/hosts/web-1",
        format!(r#"{{"version":"{first}","error":"disk full"}}"#).as_bytes(),
    );
    assert!(
        fleet
            .run("sync --wait")
            .expect(9)
            .stderr
            .contains("host web-1 reports: disk full")
    );
    session.set("/hosts/web-1", format!(r#"{{"version":"{second}"}}"#).as_bytes());
    fleet.run("sync --wait").expect(0);
    assert!(!session.exists("/treekeeper/promotion"));
}

#[test]
fn a_commit_does_not_pass_while_a_host_that_began_to_deploy_it_is_missing() {
    for health in ["", "[health]\nevery = '100ms'\nperiod = '200ms'\n"] {
        let fleet = Fleet::new(&["one"]);
        let run = fleet.treekeeper.home().join("run");
        let deploy = "test ! -e ../crash || { kill -9 $PPID; touch crashed; }";
        let agent =
            format!("[agent]\nhost = 'web-1'\nrun_directory = {run:?}\ndeploy = ['sh', '-c', {deploy:?}]\n");
        configure(&fleet, &format!("{health}{agent}"));
        let first = fleet.push(1);
        fleet.run("sync --wait").expect(0);
        let _agent = Foreground::start_with_messages(&fleet.treekeeper, &["agent"]);
        wait("the host", || {
            fleet.json("one", "/hosts/web-1")["version"] == first
        });
        fleet.treekeeper.file("crash", "");
        let second = fleet.push(2);
        fleet.run("sync").expect(0);
        wait("the deploy", || {
            fleet.json("one", "/treekeeper/roster/web-1")["deploying"]["commit"] == second
        });
        wait("the crash", || run.join("crashed").exists());
        // The session of the killed agent would expire much later.
        fleet.clusters["one"].1.delete("/hosts/web-1");

        fleet.run("sync --wait --wait-timeout 2s").expect(4);
        let monitor = fleet.run("monitor --cluster").stdout;
        assert!(monitor.starts_with("Unconverged (web-1 "), "{monitor}");
        let status = fleet.run("status --exit-code").expect(4).stdout;
        assert!(!status.starts_with("Converged"), "{status}");
        assert!(
            status.contains(&format!("while deploying {second:.12}")),
            "{status}"
        );
        fleet.treekeeper.file("token", fleet.token("ci --role operator"));
        let (_daemon, address) = fleet.serve(&["--sync", "manual", "--tokens", "tokens"]);
        let sync = format!("sync --wait --server http://{address} --token-file token");
        fleet.run(&format!("{sync} --wait-timeout 2s")).expect(4);
        if !health.is_empty() {
            fleet.repository.commit(&[
                ("app.zk", "/app\n  workers = 2\n"),
                ("README.md", "the same tree"),
            ]);
            let late = fleet.run(&format!("{sync} --wait-timeout 2s"));
            assert!(late.stderr.contains("timed out"), "{}", late.stderr);
        }
        fleet.run("hosts drain web-1").expect(0);
        fleet.run(&sync).expect(0);
    }
}

#[test]
fn sync_wait_through_a_daemon_exits_by_its_verdict() {
    let (fleet, good) = passed("rollback");
    fleet.treekeeper.file("token", fleet.token("ci --role operator"));
    let (_daemon, address) = fleet.serve(&["--sync", "manual", "--tokens", "tokens"]);
    let sync = format!("sync --wait --server http://{address} --token-file token");
    fleet.push(0);
    fleet.run(&sync).expect(9);
    assert_eq!(fleet.version("one"), good);
    fleet.run(&sync).expect(3);
    let fix = fleet.push(2);
    fleet.run(&sync).expect(0);
    assert_eq!(fleet.verdict("one", &fix)["state"], "passed");
}

#[test]
fn a_commit_has_a_verdict_while_the_daemon_is_still_busy_with_it() {
    let (fleet, _) = passed("report");
    let hold = fleet.treekeeper.file("hold", "");
    let hook = format!(
        "[[after_sync]]\npaths = ['/app']\nrun = ['sh', '-c', 'while [ -e {} ]; do sleep 0.05; done']\n",
        hold.display()
    );
    configure(&fleet, &(fleet.health("1h", "report") + &hook));
    let second = fleet.push(2);

    let (_daemon, address) = fleet.serve(&[]);
    let mut status = state(&address);
    wait("the new commit", || {
        status = state(&address);
        status["commit"] == second
    });
    std::fs::remove_file(hold).unwrap();

    // `sync --wait --server` takes a status without a verdict for that of a cluster without health checks.
    assert_eq!(status["verdict"]["commit"], second, "{status:#}");
    assert_eq!(status["verdict"]["state"], "watching");
}

#[test]
fn a_url_is_healthy_on_2xx() {
    let other = single("0s", "report");
    other.push(1);
    let (_daemon, address) = other.serve(&[]);
    for (path, exit) in [("livez", 0), ("nothing", 9)] {
        let fleet = Fleet::new(&["one"]);
        configure(
            &fleet,
            &format!("[health]\nurl = 'http://{address}/{path}'\nperiod = '0s'\nfailures = 1\n"),
        );
        fleet.push(1);
        fleet.run("sync --wait").expect(exit);
    }
}
