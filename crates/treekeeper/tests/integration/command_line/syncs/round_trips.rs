//! How many requests a command sends to ZooKeeper, and when.
//!
//! A proxy counts what the client sends; a request is a round trip at most.

use std::time::Duration;

use treekeeper_testkit::proxy::{Counted, Proxy, Script, distant};
use treekeeper_testkit::waiting::wait;
use treekeeper_testkit::wire::CONNECT;

use crate::support::fixture::Fixture;

const CLOSE: i32 = -11;

/// Runs a sync through the proxy and returns how many requests it made, without opening and closing its
/// session.
fn requests(fixture: &Fixture) -> usize {
    let script = Script {
        counted: Counted::Frames,
        ..Script::default()
    };
    let proxy = Proxy::start_with(fixture.connect(), script);
    let connect = proxy.connect(fixture.connect());
    fixture
        .treekeeper
        .run(&["sync", "--zookeeper", &connect])
        .expect(0);
    proxy.counted() - proxy.frames(CONNECT) - proxy.frames(CLOSE)
}

#[test]
fn a_sync_with_nothing_to_do_makes_at_most_three_round_trips() {
    let fixture = Fixture::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let without_hosts = requests(&fixture);
    assert!((1..=3).contains(&without_hosts), "{without_hosts} requests");
    let version = fixture.session().text("/hosts");
    for host in ["web-1", "web-2", "web-3"] {
        fixture
            .session()
            .create(&format!("/hosts/{host}"), version.as_bytes());
    }
    let with_hosts = requests(&fixture);
    assert!((1..=3).contains(&with_hosts), "{with_hosts} requests");
}

#[test]
fn a_read_over_a_slow_link_asks_for_each_size() {
    const EXISTS: i32 = 3;
    let children: String = (0..2_000).map(|number| format!("  /n{number}\n")).collect();
    let fixture = Fixture::synced(&[("a.zk", &format!("/a\n{children}"))]);
    let proxy = Proxy::start(fixture.connect());
    let connect = distant(&proxy.connect(fixture.connect()), Duration::from_millis(20));
    fixture
        .treekeeper
        .run(&["diff", "--exit-code", "--zookeeper", &connect])
        .expect(0);
    assert!(proxy.frames(EXISTS) >= 2_000);
}

#[test]
fn git_fetches_while_zookeeper_has_not_answered() {
    let fixture = Fixture::new();
    fixture.commit("first", &[("a.zk", "/a\n")]);
    let proxy = Proxy::start_with(
        fixture.connect(),
        Script {
            counted: Counted::Frames,
            ..Script::default()
        },
    );
    proxy.hold(1);
    let sync = fixture
        .treekeeper
        .start(&["sync", "-vvv", "--zookeeper", &proxy.connect(fixture.connect())]);
    proxy.at(1, || wait("the fetch", || sync.messages().contains("git fetch")));
    sync.finish().expect(0);
}
