//! The daemon as a process: how soon drift is seen, and what it costs at rest.

use std::fs;
use std::time::{Duration, Instant};

use treekeeper_testkit::http;
use treekeeper_testkit::launcher::ZooKeeper;

use crate::Options;
use crate::measure::{Budget, Report, Samples};
use crate::process;
use crate::program::Program;
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;

const DRIFTS: usize = 7;
/// Between two pushes or edits: each is the first after a silence, and none waits for the allowance of work.
pub const PACE: Duration = Duration::from_millis(2_500);
const LOOK: Duration = Duration::from_millis(5);
const PATIENCE: Duration = Duration::from_secs(300);
const SECRET: &str = "correct horse battery staple";
/// How long the daemon is watched at rest.
const REST: Duration = Duration::from_secs(10);

/// Measures drift, and the daemon at rest.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let (znodes, none) = (options.znodes, || "-".to_owned());
    let daemon = Daemon::start(znodes, zookeeper, &[]);
    daemon.settle();
    let before = process::processor_seconds_of(daemon.process.id());
    std::thread::sleep(REST);
    let share = (process::processor_seconds_of(daemon.process.id()) - before) / REST.as_secs_f64() * 100.0;
    let work = format!("`serve` at rest, {znodes} znodes, % of a processor");
    report.add(&work, format!("{share:.1} %"), none(), share, Budget::AtMost(1.0));
    let edit = |path: &String| {
        std::thread::sleep(PACE);
        let own = daemon.session.get(path);
        daemon.session.set(path, br#"{"by":"hand"}"#);
        let seconds = daemon.wait_until(|| daemon.status().contains("\"drifted\""));
        daemon.session.set(path, &own);
        daemon.wait_until(|| daemon.status().contains(r#""state": "ok""#));
        seconds
    };
    let edits = Samples::new(
        daemon
            .program
            .some_znodes(&daemon.session, DRIFTS)
            .iter()
            .map(edit)
            .collect(),
    );
    let work = format!("`serve`, a manual edit is reported as drift, {znodes} znodes, in ms");
    report.add(
        &work,
        edits.ms(),
        none(),
        edits.median() * 1e3,
        Budget::AtMost(2_000.0),
    );
}

/// A daemon on a synced tree.
pub struct Daemon {
    pub program: Program,
    pub session: OtherClient,
    process: Foreground,
    pub address: String,
}

impl Daemon {
    /// Starts a daemon on a tree that is synced.
    pub fn start(znodes: usize, zookeeper: &ZooKeeper, arguments: &[&str]) -> Daemon {
        let connect = zookeeper.chroot();
        let program = Program::new(znodes, &connect);
        process::run(&mut program.command(&["sync"]));
        let daemon = Daemon::on(program, &connect, arguments);
        daemon.wait_until(|| daemon.status().contains(r#""state": "ok""#));
        daemon
    }

    /// Starts a daemon that only plans, on a cluster without any of the tree.
    pub fn planning(znodes: usize, zookeeper: &ZooKeeper) -> Daemon {
        let connect = zookeeper.chroot();
        let program = Program::new(znodes, &connect);
        let daemon = Daemon::on(program, &connect, &["--sync", "manual"]);
        daemon.wait_until(|| daemon.status().contains("\"pending\""));
        daemon
    }

    /// Starts a daemon on any cluster.
    pub fn on(program: Program, connect: &str, arguments: &[&str]) -> Daemon {
        let secret = program.treekeeper().file("hook-secret", SECRET);
        let config = format!(
            "zookeeper = {connect:?}\n[webhook]\nsecret = {{ file = {:?} }}\n",
            secret.display().to_string()
        );
        let config = program.treekeeper().file("serve.toml", config);
        let config = config.display().to_string();
        let all = [
            &[
                "--config",
                &config,
                "serve",
                "--listen",
                "127.0.0.1:0",
                "--poll",
                "1h",
            ],
            arguments,
        ];
        let mut process = Foreground::start_with_messages(program.treekeeper(), &all.concat());
        let line = process.line_with("treekeeper serves http://");
        Daemon {
            session: OtherClient::connect(connect),
            address: line.rsplit('/').next().expect("an address").to_owned(),
            process,
            program,
        }
    }

    /// Returns the state of the cluster as the daemon publishes it.
    pub fn status(&self) -> String {
        self.request("GET /api/v1/status HTTP/1.1", "")
    }

    /// Sends the webhook of a push.
    pub fn push(&self) {
        let head = format!("POST /hooks/git HTTP/1.1\r\nX-Gitlab-Token: {SECRET}");
        let answer = self.request(&head, "{}");
        assert!(answer.contains(" 202 "), "{answer}");
    }

    /// Sends a request and returns the answer as it comes.
    pub fn request(&self, head: &str, body: &str) -> String {
        let head = format!("{head}\r\nHost: localhost");
        http::exchange(&self.address, &head, body).expect("the daemon answers")
    }

    /// Returns the seconds until `is_so`.
    pub fn wait_until(&self, is_so: impl Fn() -> bool) -> f64 {
        let begin = Instant::now();
        while !is_so() {
            assert!(begin.elapsed() < PATIENCE, "it never happened: {}", self.status());
            std::thread::sleep(LOOK);
        }
        begin.elapsed().as_secs_f64()
    }

    /// Waits until it uses no processor time: after a start it compares and hashes the whole tree.
    pub fn settle(&self) {
        let seconds = || process::processor_seconds_of(self.process.id());
        self.wait_until(|| {
            let before = seconds();
            std::thread::sleep(PACE);
            seconds() - before < 0.05
        });
    }

    /// Returns its peak memory in bytes.
    pub fn peak_bytes(&self) -> usize {
        let status = fs::read_to_string(format!("/proc/{}/status", self.process.id()));
        process::status_bytes(&status.expect("the daemon runs"), "VmHWM:").expect("a size")
    }

    /// Ends the daemon, and leaves the tree.
    pub fn stop(self) -> Program {
        self.process.signal("-TERM");
        assert_eq!(self.process.finish().0, 0);
        self.program
    }

    /// Ends the daemon, and deletes the tree.
    pub fn end(self, znodes: usize) {
        self.stop().empty_again(znodes);
    }
}
