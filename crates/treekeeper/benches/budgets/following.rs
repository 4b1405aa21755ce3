//! The daemon as a process on large trees of several shapes, seen from outside: pushes, drift, plans, memory, rescans.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::repository::Repository;

use crate::daemon::{Daemon, PACE};
use crate::measure::{Budget, Report, Samples, timed};
use crate::plot::Series;
use crate::program::Program;
use crate::raw::Raw;
use crate::server::split;
use crate::shape::{Files, Shape};
use crate::{Options, incremental, process};

const ONE_SHOT_RUNS: usize = 5;
const REQUESTS: usize = 1_000;
/// Keeps a client below the daemon's limit of requests.
const REQUEST_PAUSE: Duration = Duration::from_millis(17);
const EDITED: &str = "/t0/n0001";

/// Measures every size and shape, and returns the curves of a push to `sync` and to `serve`.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) -> [Series; 2] {
    let mut curves = ["sync, with the fetch", "serve, with the fetch"].map(|name| Series {
        name: name.to_owned(),
        points: Vec::new(),
    });
    let sizes = incremental::sizes(options).map(|znodes| (Shape::SmallFiles, znodes));
    let shapes = [Shape::Overlaid, Shape::Mounted, Shape::OneRoot].map(|shape| (shape, options.znodes));
    let large = (Shape::LargeFiles, options.znodes * 3);
    for (shape, znodes) in sizes.into_iter().chain([large]).chain(shapes) {
        let (connect, repository) = (zookeeper.chroot(), Repository::new());
        let mut files = Files::commit(&repository, shape, znodes);
        let mut daemon = compared(Program::of(repository, &connect), &connect, &[]);
        let push = |_| {
            files.change(daemon.program.repository(), 1);
            thread::sleep(PACE);
            until_deployed(&connect, || daemon.push())
        };
        let served = Samples::new((0..options.runs).map(push).collect());
        if (shape, znodes) == sizes[2] {
            daemon.add_memory("after its first sync and the pushes", znodes, report);
            drift(&daemon, &connect, options.runs, znodes, report);
            daemon = compared(daemon.stop(), &connect, &["--rescan", "1s"]);
            stalls(&daemon, znodes, report);
        }
        let program = daemon.stop();
        let sync = |_| {
            files.change(program.repository(), 1);
            until_deployed(&connect, || process::run(&mut program.command(&["sync"])))
        };
        let synced = Samples::new((0..ONE_SHOT_RUNS).map(sync).collect());
        let work = format!(
            "serve: 1 of {znodes} znodes changed in {}, from the hook to /hosts",
            shape.name()
        );
        let (baseline, ratio) = (
            format!("one-shot sync: {}", synced.ms()),
            served.median() / synced.median(),
        );
        report.add(&work, served.ms(), baseline, ratio, Budget::None);
        if shape == Shape::SmallFiles {
            curves[0].points.push((znodes, synced.median()));
            curves[1].points.push((znodes, served.median()));
        }
        program.empty_again(2 * znodes);
    }
    curves
}

/// Starts a daemon, and waits until it has deployed the tree and read it.
fn compared(program: Program, connect: &str, arguments: &[&str]) -> Daemon {
    let daemon = Daemon::on(program, connect, arguments);
    daemon.wait_until(|| daemon.status().contains("\"in-sync\""));
    thread::sleep(2 * PACE);
    daemon
}

/// Watches a znode; the thread returns when its next change was heard of.
fn watch(connect: &str, path: &str) -> JoinHandle<Instant> {
    let (address, chroot) = split(connect);
    Raw::connect(address).watch(&format!("{chroot}{path}"))
}

/// Returns the seconds from the start of `work` until `/hosts` is written.
fn until_deployed<T>(connect: &str, work: impl FnOnce() -> T) -> f64 {
    let (written, begin) = (watch(connect, "/hosts"), Instant::now());
    work();
    (written.join().expect("the version changes") - begin).as_secs_f64()
}

/// Measures from the event of an edit by hand until the API announces the drift, and how long its plan then takes.
fn drift(daemon: &Daemon, connect: &str, runs: usize, znodes: usize, report: &mut Report) {
    let (mut drifts, mut reads, mut plans) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..runs {
        // Both come after a silence.
        thread::sleep(PACE);
        let (read, own) = timed(|| daemon.session.get(EDITED));
        reads.push(read);
        let (event, announced) = (watch(connect, EDITED), next_drift(daemon));
        thread::sleep(PACE);
        daemon.session.set(EDITED, br#"{"by":"hand"}"#);
        let [event, announced] = [event, announced].map(|thread| thread.join().expect("it is heard"));
        drifts.push((announced - event).as_secs_f64());
        assert!(daemon.status().contains("\"drifted\""));
        let (plan, answer) = timed(|| daemon.request("GET /api/v1/drift HTTP/1.1", ""));
        assert!(answer.contains(EDITED), "{answer}");
        plans.push(plan);
        daemon.session.set(EDITED, &own);
        daemon.wait_until(|| daemon.status().contains("\"in-sync\""));
    }
    let [drifts, reads, plans] = [drifts, reads, plans].map(Samples::new);
    report.add(
        &format!("serve: 1 of {znodes} znodes edited by hand, from the event to the drift in the API"),
        drifts.ms(),
        format!("read of a znode: {}", reads.ms()),
        drifts.median() / reads.median(),
        Budget::None,
    );
    report.note(
        "serve: the plan of that drift from the API, with its line and commit",
        plans.ms(),
    );
}

/// Listens to the daemon's events; the thread returns when the drift has changed.
fn next_drift(daemon: &Daemon) -> JoinHandle<Instant> {
    let mut stream = TcpStream::connect(&daemon.address).expect("the daemon listens");
    let request = b"GET /api/v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n";
    stream.write_all(request).expect("the daemon reads");
    thread::spawn(move || {
        // A silent stream has some lines a minute.
        let mut lines = BufReader::new(stream).lines().map_while(Result::ok).take(100);
        assert!(lines.any(|line| line.starts_with("data: ") && line.contains("drift")));
        Instant::now()
    })
}

/// Measures answers, each on a new connection, of a daemon that scans the tree again and again.
fn stalls(daemon: &Daemon, znodes: usize, report: &mut Report) {
    let request = |_| {
        thread::sleep(REQUEST_PAUSE);
        let (seconds, answer) = timed(|| daemon.status());
        assert!(answer.contains(" 200 "), "{answer}");
        seconds
    };
    let answers = Samples::new((0..REQUESTS).map(request).collect());
    report.add(
        &format!("serve: {REQUESTS} requests during rescans of {znodes} znodes, 99 % within, in ms"),
        answers.ms(),
        "-".to_owned(),
        answers.quantile(0.99) * 1e3,
        Budget::AtMost(50.0),
    );
    daemon.add_memory("during rescans", znodes, report);
}
