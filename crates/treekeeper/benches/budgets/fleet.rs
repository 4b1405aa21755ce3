//! One daemon for 100 clusters, beside the same daemon for one: the time of a push, its fetches, and memory;
//! the same clusters in three stages with health checks; and the pipeline page with 200 clusters and with 3.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use treekeeper_testkit::http;
use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::waiting::wait;

use crate::daemon::PACE;
use crate::driver::{Browser, Setup};
use crate::measure::{Budget, Report, Samples};
use crate::support::fixture::{Fixture, SECRET};
use crate::{Options, process};

const CLUSTERS: usize = 100;
const PAGE_CLUSTERS: usize = 200;
const ZNODES: usize = 1_000;

/// Stages in which a commit passes with its first health check, so that all of their time is treekeeper's own.
const STAGES: &str = "[health]\nrun = ['true']\nperiod = '0s'\n\
                      [[stage]]\nname = 's0'\n[[stage]]\nname = 's1'\n[[stage]]\nname = 's2'\n";

/// Pushes that are not measured: the server compiles its code in them.
const WARM_UP: usize = 3;

/// The results of one daemon.
struct Run {
    push: Samples,
    /// The processor-seconds of the daemon for each push.
    processor: Samples,
    fetches: f64,
    peak_bytes: usize,
}

/// Measures both daemons.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let runs = [(CLUSTERS, ""), (1, ""), (CLUSTERS, STAGES)];
    let [many, one, staged] = runs.map(|fixture| run(fixture, options.runs, zookeeper));
    let work = format!("a push to {CLUSTERS} clusters of {ZNODES} znodes");
    let ratio = many.push.median() / one.push.median();
    report.add(
        &work,
        many.push.ms(),
        format!("to one: {}", one.push.ms()),
        ratio,
        Budget::AtMost(10.0),
    );
    report.add(
        "the same in three stages with health checks, for each stage",
        format!("all three: {}", staged.push.ms()),
        format!("without: {}", many.push.ms()),
        staged.push.median() / 3.0 / many.push.median(),
        Budget::AtMost(3.0),
    );
    report.add(
        "fetches for each of these pushes",
        format!("{}", many.fetches),
        String::new(),
        many.fetches,
        Budget::AtMost(1.0),
    );
    let megabytes = |bytes: usize| bytes as f64 / 1e6;
    report.add(
        "MB of peak memory for each extra cluster",
        format!("{CLUSTERS} clusters: {:.0} MB", megabytes(many.peak_bytes)),
        format!("one: {:.0} MB", megabytes(one.peak_bytes)),
        megabytes(many.peak_bytes.saturating_sub(one.peak_bytes)) / (CLUSTERS - 1) as f64,
        Budget::AtMost(3.0),
    );
    let large = run((3 * CLUSTERS, STAGES), options.runs, zookeeper).processor;
    report.add(
        "processor time of a push to 300 clusters in stages",
        large.ms(),
        format!("to {CLUSTERS}: {}", staged.processor.ms()),
        large.median() / staged.processor.median(),
        Budget::AtMost(4.0),
    );
    let [large, small] = [PAGE_CLUSTERS, 3].map(|clusters| page_loads(clusters, zookeeper));
    report.add(
        &format!("the pipeline page with {PAGE_CLUSTERS} clusters, in Chromium"),
        large.ms(),
        format!("with 3: {}", small.ms()),
        large.median() / small.median(),
        Budget::AtMost(5.0),
    );
}

/// Returns the times from the request for the page until its load event, once ten commits have passed all stages.
fn page_loads(clusters: usize, zookeeper: &ZooKeeper) -> Samples {
    let fixture = fleet_of(clusters, STAGES, zookeeper);
    fixture.push(1);
    let (_daemon, address) = fixture.serve(&["--poll", "1s", "--quiet"]);
    for workers in 2..=10 {
        let commit = fixture.push(workers);
        fixture
            .clusters
            .keys()
            .for_each(|name| fixture.wait_for_verdict(name, &commit, "passed"));
    }
    let browser = Browser::start(Setup::default());
    let load = |_| {
        browser.open(&format!("http://{address}/fleet"));
        assert_eq!(browser.texts(".pipeline tbody tr").len(), 10);
        let ms = browser.run("return performance.getEntriesByType('navigation')[0].loadEventEnd");
        ms.as_f64().unwrap() / 1e3
    };
    Samples::new((0..WARM_UP + 15).map(load).skip(WARM_UP).collect())
}

fn fleet_of(clusters: usize, stages: &str, zookeeper: &ZooKeeper) -> Fixture {
    let names: Vec<String> = (0..clusters)
        .map(|index| format!("s{}-{index}", index % 3))
        .collect();
    let fixture = Fixture::builder()
        .clusters_on(names.iter().map(|name| (&name[..], zookeeper.chroot())))
        .build();
    fixture.configure_clusters(stages);
    fixture
}

fn run((clusters, stages): (usize, &str), pushes: usize, zookeeper: &ZooKeeper) -> Run {
    let fixture = fleet_of(clusters, stages, zookeeper);
    let commit = |value: usize| {
        let nodes: String = (1..ZNODES)
            .map(|node| format!("  /service-{node}\n    port = {node}\n    owner = 'team'\n"))
            .collect();
        fixture
            .repository
            .commit(&[("app.zk", &format!("/app\n  value = {value}\n{nodes}"))])
    };
    // One request at a time, and each cluster only until it has the commit, so that looking takes little processor time.
    let reach = |commit: &str| {
        for name in fixture.clusters.keys() {
            let began = Instant::now();
            while fixture.version_of(name) != commit {
                assert!(began.elapsed() < Duration::from_secs(120), "{name} is not synced");
                sleep(Duration::from_millis(20));
            }
        }
    };
    let first = commit(0);
    let (daemon, address) = fixture.serve(&["--poll", "1h", "--quiet"]);
    reach(&first);
    let send =
        |head: &str, body| http::exchange(&address, &format!("{head}\r\nHost: localhost"), body).unwrap();
    wait("all clusters", || {
        let fixture = send("GET /api/v1/fleet HTTP/1.1", "");
        fixture.matches("Up to date").count() >= stages.matches("[[stage]]").count().max(1)
    });
    let push = |value| {
        let commit = commit(value);
        // Each push causes several works, and none is to wait for the allowance.
        sleep(2 * PACE);
        let sent = jiff::Timestamp::now().as_millisecond();
        send(
            &format!("POST /hooks/git HTTP/1.1\r\nX-Gitlab-Token: {SECRET}"),
            "{}",
        );
        sleep(Duration::from_secs(1));
        reach(&commit);
        // The server runs on this machine, and its clock says when each version was set.
        let set = fixture
            .clusters
            .values()
            .map(|cluster| cluster.session.try_get("/hosts").unwrap().1.mtime);
        (set.max().unwrap() - sent) as f64 / 1e3
    };
    let measured = |value| {
        let before = process::processor_seconds_of(daemon.id());
        (push(value), process::processor_seconds_of(daemon.id()) - before)
    };
    let (times, processor): (Vec<f64>, Vec<f64>) = (1..=WARM_UP + pushes).map(measured).unzip();
    let metrics = send("GET /metrics HTTP/1.1", "");
    let fetches = metrics
        .lines()
        .find_map(|line| line.strip_prefix("treekeeper_git_fetch_total{outcome=\"succeeded\"} "));
    let status = fs::read_to_string(format!("/proc/{}/status", daemon.id())).unwrap();
    Run {
        // The first fetch is that of the start.
        fetches: (fetches.unwrap().parse::<f64>().unwrap() - 1.0) / times.len() as f64,
        processor: Samples::new(processor[WARM_UP..].to_vec()),
        push: Samples::new(times[WARM_UP..].to_vec()),
        peak_bytes: process::status_bytes(&status, "VmHWM:").unwrap(),
    }
}
