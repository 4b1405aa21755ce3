//! The dashboard: what its first page weighs, and how long people wait for a page of a large cluster.

use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use treekeeper_testkit::http;
use treekeeper_testkit::launcher::ZooKeeper;

use crate::Options;
use crate::daemon::Daemon;
use crate::measure::{Budget, Report, Samples, timed};

const HOSTS: usize = 1_000;
const CHILDREN: usize = 20_000;
const READERS: usize = 20;
/// Pages that each reader opens.
const LOOKS: usize = 25;
/// Between two pages of a reader: all of them come from one address, which has a limit.
const PACE: Duration = Duration::from_millis(500);
/// What the first page may weigh, with all that belongs to it.
const FIRST_PAGE_BYTES: f64 = 40_000.0;
/// How long 95 % of the pages may take.
const PAGE_SECONDS: f64 = 0.05;

/// Measures the pages.
pub fn measure(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let znodes = options.znodes;
    let daemon = Daemon::start(znodes, zookeeper, &[]);
    for number in 0..HOSTS {
        let path = format!("/hosts/web-{number}");
        daemon.session.create(&path, br#"{"version":"initial"}"#);
    }
    let crowd = "/dashboard-crowd";
    daemon.session.create(crowd, b"");
    for number in 0..CHILDREN {
        daemon.session.create(&format!("{crowd}/{number:06}"), b"");
    }
    daemon.wait_until(|| daemon.status().contains("web-999"));
    first_page(&daemon, report);
    let tree = format!("/tree?path={crowd}");
    for (what, page) in [
        (format!("the overview, {znodes} znodes, {HOSTS} hosts"), "/"),
        (format!("{HOSTS} hosts"), "/hosts"),
        (format!("a znode with {CHILDREN} children"), &tree[..]),
    ] {
        let samples = read_by_many(&daemon.address, page);
        report.add(
            &format!("dashboard: {what}, {READERS} readers, 95 % within, in ms"),
            samples.ms(),
            "-".to_owned(),
            samples.quantile(0.95) * 1e3,
            Budget::AtMost(PAGE_SECONDS * 1e3),
        );
    }
    for path in daemon.session.children(crowd) {
        daemon.session.delete(&format!("{crowd}/{path}"));
    }
    daemon.session.delete(crowd);
    for host in daemon.session.children("/hosts") {
        daemon.session.delete(&format!("/hosts/{host}"));
    }
    daemon.end(znodes);
    plan(options, zookeeper, report);
}

/// Returns the bytes of an answer, and those of what the page needs besides.
fn first_page(daemon: &Daemon, report: &mut Report) {
    let page = daemon.request("GET / HTTP/1.1", "");
    let assets = page.split('"').filter(|text| text.starts_with("/assets/"));
    let assets: std::collections::BTreeSet<&str> = assets.collect();
    let sizes = assets
        .iter()
        .map(|asset| daemon.request(&format!("GET {asset} HTTP/1.1"), "").len());
    let bytes = page.len() + sizes.sum::<usize>();
    report.add(
        &format!("dashboard: the first page with {} assets, in KB", assets.len()),
        format!("{:.1} KB", bytes as f64 / 1e3),
        "-".to_owned(),
        bytes as f64 / 1e3,
        Budget::AtMost(FIRST_PAGE_BYTES / 1e3),
    );
}

/// Returns how long readers waited who open a page again and again.
fn read_by_many(address: &str, page: &str) -> Samples {
    let waited = Mutex::new(Vec::new());
    let head = format!("GET {page} HTTP/1.1\r\nHost: localhost");
    thread::scope(|scope| {
        for reader in 0..READERS {
            let (waited, head) = (&waited, &head);
            scope.spawn(move || {
                thread::sleep(PACE * reader as u32 / READERS as u32);
                for _ in 0..LOOKS {
                    let (seconds, answer) = timed(|| http::exchange(address, head, ""));
                    let answer = answer.expect("the daemon answers");
                    assert!(answer.starts_with("HTTP/1.1 200"), "{page}: {answer}");
                    waited.lock().expect("nobody panics").push(seconds);
                    thread::sleep(PACE);
                }
            });
        }
    });
    Samples::new(waited.into_inner().expect("nobody panics"))
}

/// Measures how long the first reader waits for a plan that creates everything.
fn plan(options: &Options, zookeeper: &ZooKeeper, report: &mut Report) {
    let opened: Vec<f64> = (0..options.runs)
        .map(|_| {
            let daemon = Daemon::planning(options.znodes, zookeeper);
            // Waiting for the daemon has used up the requests that this address may make.
            thread::sleep(4 * PACE);
            let (seconds, page) = timed(|| daemon.request("GET /plan HTTP/1.1", ""));
            assert!(page.contains(" to create"), "{page}");
            seconds
        })
        .collect();
    let opened = Samples::new(opened);
    report.add(
        &format!("dashboard: a plan of {} changes opens, in s", options.znodes),
        opened.ms(),
        "-".to_owned(),
        opened.median(),
        Budget::AtMost(1.0),
    );
}
