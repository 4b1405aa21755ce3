//! `[health]`: a failed deployment is reported, stopped or rolled back, and `sync --wait` says so.

use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::requests::state;

/// Returns a configuration without `[clusters]`.
fn single(period: &str, on_failure: &str) -> Fixture {
    let fixture = Fixture::builder().clusters(&["one"]).build();
    configure(&fixture, &fixture.health(period, on_failure));
    fixture
}

fn configure(fixture: &Fixture, more: &str) {
    let (connect, url) = (&fixture.clusters["one"].connect, fixture.repository.url());
    fixture
        .treekeeper
        .configure(&format!("zookeeper = {connect:?}\ngit.url = {url:?}\n{more}"));
}

/// Returns a cluster in which a first commit has passed.
fn passed(on_failure: &str) -> (Fixture, String) {
    let fixture = single("400ms", on_failure);
    let good = fixture.push(1);
    fixture.run("sync --wait").expect(0);
    (fixture, good)
}

#[test]
fn a_daemon_rolls_back_once_notifies_and_deploys_the_next_commit() {
    let (fixture, good) = passed("rollback");
    let log = fixture.treekeeper.home().join("events");
    let notify = format!("[[notify]]\ncommand = ['sh', '-c', 'cat >> {}']\n", log.display());
    configure(&fixture, &(fixture.health("400ms", "rollback") + &notify));
    let (mut daemon, address) = fixture.serve(&["--poll", "400ms"]);
    let bad = fixture.push(0);
    daemon.line_with("refused[TK1025]");
    assert_eq!(fixture.version_of("one"), good);
    assert_eq!(fixture.json("one", "/app")["workers"], 1);
    assert!(fixture.json("one", "/treekeeper/state")["pinned"].is_null());
    wait("the verdict", || {
        state(&address)["verdict"]["rolled_back_to"] == good
    });
    assert_eq!(
        fixture.verdict("one", &bad)["reason"],
        "the health check exited with 1 (no workers)"
    );
    let events = || std::fs::read_to_string(&log).unwrap_or_default();
    wait("both notifications", || {
        events().contains("\"deployment-failed\"") && events().contains("\"rolled-back\"")
    });
    for command in ["plan".to_owned(), format!("plan --server http://{address}")] {
        let output = fixture.run(&command).expect(0);
        assert!(
            (output.stdout + &output.stderr).contains("the commit already failed in this cluster"),
            "{command}"
        );
    }
    assert!(
        fixture
            .run("monitor --cluster")
            .expect(1)
            .stdout
            .contains("no workers")
    );
    assert!(
        fixture
            .run("audit")
            .expect(0)
            .stdout
            .contains("automatic rollback")
    );
    assert!(
        fixture
            .run("sync")
            .expect(3)
            .stderr
            .contains("the commit already failed in this cluster")
    );

    let fix = fixture.push(2);
    fixture.wait_for_verdict("one", &fix, "passed");
    fixture.run("monitor --cluster").expect(0);
    assert_eq!(
        fixture.clusters["one"]
            .session
            .children("/treekeeper/history")
            .len(),
        4
    );
}

#[test]
fn the_monitor_is_critical_while_the_cluster_runs_a_failed_commit() {
    let (fixture, _) = passed("report");
    fixture.push(0);
    fixture.run("sync --wait").expect(9);
    assert!(
        fixture
            .run("monitor --cluster")
            .expect(2)
            .stdout
            .contains("no workers")
    );
}

#[test]
fn sync_wait_exits_with_the_verdict_and_applies_on_failure_without_a_daemon() {
    for (on_failure, is_rolled_back, is_stopped) in [
        ("report", false, false),
        ("stop", false, true),
        ("rollback", true, false),
    ] {
        let (fixture, good) = passed(on_failure);
        fixture.push(0);
        let failed = fixture.run("sync --wait --json").expect(9);
        assert!(
            failed.stdout.contains("TK1027") && failed.stderr.contains("no workers"),
            "{}",
            failed.stdout
        );
        assert_eq!(
            (
                fixture.version_of("one") == good,
                fixture.version_of("one").is_null()
            ),
            (is_rolled_back, is_stopped)
        );
        assert!(fixture.run("status").expect(0).stdout.contains("no workers"));
    }
}

#[test]
fn forced_sync_reruns_the_health_check_of_a_failed_commit() {
    let (fixture, _) = passed("report");
    let bad = fixture.push(0);
    fixture.run("sync --wait").expect(9);
    fixture.run("status --exit-code").expect(2);
    configure(&fixture, "[health]\nrun = ['true']\nperiod = '0s'\n");
    fixture.run("sync --wait").expect(9);
    fixture.run("sync --wait --force").expect(0);
    assert_eq!(fixture.verdict("one", &bad)["state"], "passed");
}

#[test]
fn health_check_timeout_without_a_rollback_target_stops_the_cluster() {
    let fixture = Fixture::builder().clusters(&["one"]).build();
    configure(
        &fixture,
        "[health]\nrun = ['sleep', '60']\nevery = '100ms'\ntimeout = '100ms'\non_failure = 'rollback'\n",
    );
    fixture.push(1);
    let said = fixture.run("sync --wait").expect(9).stderr;
    assert!(
        said.contains("timed out") && said.contains("no earlier commit has passed"),
        "{said}"
    );
    assert!(fixture.version_of("one").is_null());
}

#[test]
fn refused_automatic_rollback_stops_the_cluster() {
    let (fixture, _) = passed("rollback");
    let files = [
        ("app.zk", "/app\n  workers = 0\n  /new\n"),
        ("treekeeper.toml", "[delete]\nprotect = ['/app/new']\n"),
    ];
    fixture.repository.commit(&files);
    let said = fixture.run("sync --wait").expect(9).stderr;
    assert!(
        said.contains("it was not rolled back at the time: the plan deletes /app/new"),
        "{said}"
    );
    assert!(fixture.version_of("one").is_null());
}

#[test]
fn automatic_rollback_does_not_lift_an_operator_stop() {
    let (fixture, _) = passed("rollback");
    let bad = fixture.push(0);
    fixture.run("sync --no-wait").expect(0);
    fixture.run("stop --reason mine").expect(0);
    let _daemon = fixture.serve(&[]);
    wait("the response", || {
        fixture.verdict("one", &bad)["no_rollback"].is_string()
    });
    assert!(fixture.version_of("one").is_null());
    assert_eq!(fixture.json("one", "/treekeeper/state")["stop"]["reason"], "mine");
}

/// Returns a cluster with a passed commit and an agent whose deploy fails without workers.
fn with_agent(health: &str) -> (Fixture, String, Foreground) {
    let fixture = Fixture::builder().clusters(&["one"]).build();
    let (run, path) = (fixture.treekeeper.home().join("run"), fixture.repository.path());
    let deploy = format!(
        "! git -C {} show $TREEKEEPER_VERSION:app.zk | grep 'workers = 0'",
        path.display()
    );
    let agent =
        format!("[agent]\nhost = 'web-1'\nrun_directory = {run:?}\ndeploy = ['sh', '-c', {deploy:?}]\n");
    configure(&fixture, &format!("[health]\n{health}\n{agent}"));
    let good = fixture.push(1);
    fixture.run("sync --wait").expect(0);
    let agent = Foreground::start_with_messages(&fixture.treekeeper, &["agent"]);
    wait("the host", || {
        fixture.json("one", "/hosts/web-1")["version"] == good
    });
    (fixture, good, agent)
}

#[test]
fn host_failure_fails_the_commit_without_a_daemon() {
    let (fixture, good, _agent) = with_agent("");
    let bad = fixture.push(0);
    fixture.run("sync --no-wait").expect(0);
    wait("the stop", || fixture.version_of("one").is_null());
    let status = fixture.run("status").stdout;
    assert!(status.contains("cause     host web-1 reports"), "{status}");
    assert!(!status.contains(&format!("reports: {bad:.12}")), "{status}");
    assert!(fixture.run("fleet --json").stdout.contains("host web-1 reports"));

    fixture.run(&format!("rollback {good} --force")).expect(0);
    assert_eq!(fixture.verdict("one", &bad)["state"], "failed");
    fixture.run("unpin").expect(0);
    for command in ["plan", "sync"] {
        let output = fixture.run(command);
        assert!(
            (output.stdout + &output.stderr).contains("the commit already failed in this cluster"),
            "{command}"
        );
    }
    assert_eq!(fixture.version_of("one"), good);
}

#[test]
fn pending_verdict_stops_waiting_for_hosts_once_they_converge() {
    let (fixture, good) = passed("report");
    let (session, at) = (&fixture.clusters["one"].session, |commit: &str| {
        format!(r#"{{"version":"{commit}"}}"#)
    });
    session.create("/hosts/web-1", at(&good).as_bytes());
    let next = fixture.push(2);
    fixture.run("sync --wait --wait-timeout 1s").expect(4);
    assert!(
        fixture
            .run("status")
            .stdout
            .contains("is waiting for hosts to converge")
    );
    session.set("/hosts/web-1", at(&next).as_bytes());
    let status = fixture.run("status").stdout;
    assert!(
        status.contains("is waiting for its next health check"),
        "{status}"
    );
    fixture.run("sync --wait").expect(0);
}

#[test]
fn automatic_rollback_lifts_the_stop_from_a_failed_host_deploy() {
    let (fixture, good, _agent) = with_agent("on_failure = 'rollback'");
    let _daemon = fixture.serve(&["--poll", "400ms"]);
    let bad = fixture.push(0);
    wait("the rollback", || {
        fixture.verdict("one", &bad)["rolled_back_to"] == good
    });
    assert_eq!(fixture.version_of("one"), good);
    let fix = fixture.push(2);
    fixture.wait_for_verdict("one", &fix, "passed");
    assert_eq!(fixture.json("one", "/hosts/web-1")["version"], fix);
}

#[test]
fn new_leader_continues_the_health_period() {
    let fixture = single("1h", "rollback");
    let commit = fixture.push(1);
    let healthy = || {
        fixture.verdict("one", &commit)["healthy_ms"]
            .as_u64()
            .unwrap_or_default()
    };
    let (mut first, _) = fixture.serve(&[]);
    wait("some progress", || healthy() > 1_000);
    first.messages_until_ended("-TERM");
    let (before, since) = (healthy(), fixture.verdict("one", &commit)["since"].take());
    let _second = fixture.serve(&[]);
    wait("more progress", || {
        assert!(healthy() >= before);
        healthy() > before
    });
    assert_eq!(fixture.verdict("one", &commit)["since"], since);
}

#[test]
fn sync_wait_without_a_health_check_waits_for_hosts() {
    let fixture = Fixture::builder().clusters(&["one"]).build();
    configure(&fixture, "");
    let first = fixture.push(1);
    fixture.run("sync --wait").expect(0);
    let session = &fixture.clusters["one"].session;
    session.create("/hosts/web-1", format!(r#"{{"version":"{first}"}}"#).as_bytes());
    let second = fixture.push(2);
    fixture.run("sync --wait --wait-timeout 1s").expect(4);
    session.set(
        "/hosts/web-1",
        format!(r#"{{"version":"{first}","error":"disk full"}}"#).as_bytes(),
    );
    assert!(
        fixture
            .run("sync --wait")
            .expect(9)
            .stderr
            .contains("host web-1 reports: disk full")
    );
    session.set("/hosts/web-1", format!(r#"{{"version":"{second}"}}"#).as_bytes());
    fixture.run("sync --wait").expect(0);
    assert!(!session.exists("/treekeeper/promotion"));
}

#[test]
fn commit_does_not_pass_while_a_deploying_host_is_missing() {
    for health in ["", "[health]\nevery = '100ms'\nperiod = '200ms'\n"] {
        let fixture = Fixture::builder().clusters(&["one"]).build();
        let run = fixture.treekeeper.home().join("run");
        let deploy = "test ! -e ../crash || { kill -9 $PPID; touch crashed; }";
        let agent =
            format!("[agent]\nhost = 'web-1'\nrun_directory = {run:?}\ndeploy = ['sh', '-c', {deploy:?}]\n");
        configure(&fixture, &format!("{health}{agent}"));
        let first = fixture.push(1);
        fixture.run("sync --wait").expect(0);
        let _agent = Foreground::start_with_messages(&fixture.treekeeper, &["agent"]);
        wait("the host", || {
            fixture.json("one", "/hosts/web-1")["version"] == first
        });
        fixture.treekeeper.file("crash", "");
        let second = fixture.push(2);
        fixture.run("sync --no-wait").expect(0);
        wait("the deploy", || {
            fixture.json("one", "/treekeeper/roster/web-1")["deploying"]["commit"] == second
        });
        wait("the crash", || run.join("crashed").exists());
        // The session of the killed agent would expire much later.
        fixture.clusters["one"].session.delete("/hosts/web-1");

        fixture.run("sync --wait --wait-timeout 2s").expect(4);
        let monitor = fixture.run("monitor --cluster").stdout;
        assert!(monitor.starts_with("Unconverged (web-1 "), "{monitor}");
        let status = fixture.run("status --exit-code").expect(4).stdout;
        assert!(!status.starts_with("Converged"), "{status}");
        assert!(
            status.contains(&format!("while deploying {second:.12}")),
            "{status}"
        );
        fixture
            .treekeeper
            .file("token", fixture.token("ci --role operator"));
        let (_daemon, address) = fixture.serve(&["--sync", "manual", "--tokens", "tokens"]);
        let sync = format!("sync --wait --server http://{address} --token-file token");
        fixture.run(&format!("{sync} --wait-timeout 2s")).expect(4);
        if !health.is_empty() {
            fixture.repository.commit(&[
                ("app.zk", "/app\n  workers = 2\n"),
                ("README.md", "the same tree"),
            ]);
            let late = fixture.run(&format!("{sync} --wait-timeout 2s"));
            assert!(late.stderr.contains("timed out"), "{}", late.stderr);
        }
        fixture.run("hosts drain web-1").expect(0);
        fixture.run(&sync).expect(0);
    }
}

#[test]
fn remote_sync_wait_exits_with_the_daemon_verdict() {
    let (fixture, good) = passed("rollback");
    fixture
        .treekeeper
        .file("token", fixture.token("ci --role operator"));
    let (_daemon, address) = fixture.serve(&["--sync", "manual", "--tokens", "tokens"]);
    let sync = format!("sync --wait --server http://{address} --token-file token");
    fixture.push(0);
    fixture.run(&sync).expect(9);
    assert_eq!(fixture.version_of("one"), good);
    fixture.run(&sync).expect(3);
    let fix = fixture.push(2);
    fixture.run(&sync).expect(0);
    assert_eq!(fixture.verdict("one", &fix)["state"], "passed");
}

#[test]
fn status_includes_a_verdict_while_after_sync_is_running() {
    let (fixture, _) = passed("report");
    let hold = fixture.treekeeper.file("hold", "");
    let hook = format!(
        "[[after_sync]]\npaths = ['/app']\nrun = ['sh', '-c', 'while [ -e {} ]; do sleep 0.05; done']\n",
        hold.display()
    );
    configure(&fixture, &(fixture.health("1h", "report") + &hook));
    let second = fixture.push(2);

    let (_daemon, address) = fixture.serve(&[]);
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
fn http_health_check_passes_only_on_2xx() {
    let other = single("0s", "report");
    other.push(1);
    let (_daemon, address) = other.serve(&[]);
    for (path, exit) in [("livez", 0), ("nothing", 9)] {
        let fixture = Fixture::builder().clusters(&["one"]).build();
        configure(
            &fixture,
            &format!("[health]\nurl = 'http://{address}/{path}'\nperiod = '0s'\nfailures = 1\n"),
        );
        fixture.push(1);
        fixture.run("sync --wait").expect(exit);
    }
}

/// Returns a cluster with a health check whose commit has passed, and has a group of keys.
fn with_group() -> Fixture {
    let fixture = Fixture::new();
    fixture.configure(&fixture.health("1s", "report"));
    fixture.commit_tree("/app\n  workers = 1\n  /db\n    /url\n");
    fixture.run("sync --wait").expect(0);
    fixture
}

#[test]
fn parent_kept_for_another_clients_child_does_not_delay_verdicts() {
    for mode in ["keep", "never-overwrite"] {
        let fixture = with_group();
        fixture.session().create("/app/db/password", b"theirs");
        fixture.push(1);
        fixture.run(&format!("sync --on-drift {mode}")).expect(0);

        fixture.session().delete("/app/db/password");
        fixture.push(2);
        fixture
            .run(&format!("sync --on-drift {mode} --wait --wait-timeout 30s"))
            .expect(0);
        assert!(fixture.session().exists("/app/db"));
    }
}

#[test]
fn deleted_znode_that_is_created_again_delays_verdicts() {
    let fixture = with_group();
    fixture.push(1);
    fixture.run("sync --no-wait").expect(0);
    fixture.session().create("/app/db", b"");
    fixture.session().create("/app/db/password", b"theirs");

    fixture.push(2);
    let said = fixture
        .run("sync --on-drift keep --wait --wait-timeout 3s")
        .stderr;
    assert!(
        said.contains("another client changed /app/db after the sync"),
        "{said}"
    );
}

#[test]
fn checks_from_a_slow_clock_add_no_healthy_time() {
    let fixture = single("2h", "report");
    configure(&fixture, &fixture.health("2h", "report").replace("200ms", "1h"));
    let commit = fixture.push(1);
    let (_daemon, address) = fixture.serve(&["--poll", "400ms"]);
    wait("the first check", || {
        fixture.verdict("one", &commit)["watch"]["is_counting"] == true
    });

    // Another watcher records healthy checks, by a clock that is years behind.
    for count in 2..=4 {
        let mut ledger = fixture.json("one", "/treekeeper/promotion");
        let verdict = &mut ledger["verdicts"][0];
        verdict["watch"]["checked_at"] = format!("2001-01-0{count}T00:00:00Z").into();
        verdict["checks"][0]["count"] = count.into();
        let session = &fixture.clusters["one"].session;
        session.set("/treekeeper/promotion", ledger.to_string().as_bytes());
        wait("the daemon's reading", || {
            state(&address)["verdict"]["checks"][0]["count"].as_u64() >= Some(count)
        });
    }

    fixture.run("sync --wait --wait-timeout 1s").expect(8);
    let verdict = fixture.verdict("one", &commit);
    assert_eq!(verdict["state"], "watching");
    assert!(verdict["healthy_ms"].as_u64() < Some(600_000), "{verdict}");
}

#[test]
fn forced_sync_without_the_health_check_clears_no_failure() {
    let (fixture, _) = passed("report");
    let bad = fixture.push(0);
    fixture.run("sync --wait").expect(9);

    configure(&fixture, "");
    fixture.run("sync --force");
    assert_eq!(fixture.verdict("one", &bad)["state"], "failed");
}
