//! The daemon: how soon after a push its tree is live, how soon drift is seen and reverted, and what it costs at rest.
//!
//! These are absolute times: they say something about a machine that does nothing else, beside its own fetch.

use std::fs;
use std::time::{Duration, Instant};

use treekeeper_testkit::http;
use treekeeper_testkit::launcher::ZooKeeper;

use crate::Options;
use crate::measure::{Budget, Report, Samples, timed};
use crate::process;
use crate::program::Program;
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;

const ZNODES: usize = 10_000;
const PUSHES: usize = 100;
const DRIFTS: usize = 15;
/// Between two pushes or edits: each is the first after a silence, and none waits for the allowance of work.
pub const PACE: Duration = Duration::from_millis(2_500);
const LOOK: Duration = Duration::from_millis(5);
const PATIENCE: Duration = Duration::from_secs(60);
const SECRET: &str = "correct horse battery staple";
/// How long the daemon is watched at rest.
const REST: Duration = Duration::from_secs(20);

/// Measures everything about the daemon.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    pushes(zookeeper, report);
    drift(zookeeper, report);
    rest(options, zookeeper, report);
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
        daemon.wait_until(|| daemon.status().contains("\"in-sync\""));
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

    /// Adds the line of its resident memory.
    pub fn add_memory(&self, when: &str, znodes: usize, report: &mut Report) {
        let id = self.process.id();
        let status = fs::read_to_string(format!("/proc/{id}/status")).expect("the daemon runs");
        let resident = process::status_bytes(&status, "VmRSS:").expect("a size") as f64;
        let bound = (60 << 20) as f64 + 350.0 * znodes as f64;
        report.add(
            &format!("serve: memory with {znodes} znodes {when}, of 60 MiB and 350 bytes each"),
            format!("{:.0} MB", resident / 1e6),
            format!("{:.0} MB", bound / 1e6),
            resident / bound,
            Budget::AtMost(1.0),
        );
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

fn pushes(zookeeper: &ZooKeeper, report: &mut Report) {
    let daemon = Daemon::start(ZNODES, zookeeper, &[]);
    let push = |_| {
        std::thread::sleep(PACE);
        let before = daemon.session.get("/hosts");
        daemon.program.push_other();
        let (hook, ()) = timed(|| daemon.push());
        hook + daemon.wait_until(|| daemon.session.get("/hosts") != before)
    };
    let pushes = Samples::new((0..PUSHES).map(push).collect());
    let fetch = daemon.program.remote("fetch");
    let baseline = format!("fetch {:.1} ms", fetch * 1e3);
    let rows = [
        ("median", pushes.median(), Budget::AtMost(1.0)),
        ("95 % within", pushes.quantile(0.95), Budget::AtMost(3.0)),
    ];
    for (which, seconds, budget) in rows {
        let work = format!("serve: push to live, {ZNODES} znodes, {which}, in s");
        report.add(&work, pushes.ms(), baseline.clone(), seconds, budget);
    }
    daemon.end(ZNODES);
}

fn drift(zookeeper: &ZooKeeper, report: &mut Report) {
    for (drift, what, bound) in [("report", "reported", 2.0), ("heal", "reverted", 3.0)] {
        let daemon = Daemon::start(ZNODES, zookeeper, &["--drift", drift]);
        let znodes = daemon.program.some_znodes(&daemon.session, DRIFTS);
        let edit = |path: &String| {
            std::thread::sleep(PACE);
            let own = daemon.session.get(path);
            daemon.session.set(path, br#"{"by":"hand"}"#);
            if drift == "heal" {
                return daemon.wait_until(|| daemon.session.get(path) == own);
            }
            let seconds = daemon.wait_until(|| daemon.status().contains("\"drifted\""));
            daemon.session.set(path, &own);
            daemon.wait_until(|| daemon.status().contains("\"in-sync\""));
            seconds
        };
        let edits = Samples::new(znodes.iter().map(edit).collect());
        report.add(
            &format!("serve: an edit by hand is {what}, {ZNODES} znodes, in s"),
            edits.ms(),
            "-".to_owned(),
            edits.median(),
            Budget::AtMost(bound),
        );
        daemon.end(ZNODES);
    }
}

fn rest(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let znodes = options.znodes;
    let daemon = Daemon::start(znodes, zookeeper, &[]);
    // The first comparison with the deployed commit belongs to the start.
    daemon.wait_until(|| !daemon.status().contains("\"drift\": null"));
    std::thread::sleep(PACE);
    let id = daemon.process.id();
    let before = process::processor_seconds_of(id);
    std::thread::sleep(REST);
    let share = (process::processor_seconds_of(id) - before) / REST.as_secs_f64() * 100.0;
    report.add(
        &format!("serve: at rest with {znodes} znodes, % of a processor"),
        format!("{share:.2} %"),
        "-".to_owned(),
        share,
        Budget::AtMost(1.0),
    );
    daemon.add_memory("at rest", znodes, report);
    daemon.end(znodes);
}
