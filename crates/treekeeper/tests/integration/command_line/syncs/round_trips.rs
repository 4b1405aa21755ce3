//! How many requests a sync without changes sends to ZooKeeper.
//!
//! A proxy counts what the client sends; a request is a round trip at most.

use treekeeper_testkit::proxy::{Counted, Proxy, Script};
use treekeeper_testkit::wire::CONNECT;

use crate::support::commands::scene::Scene;

const CLOSE: i32 = -11;

/// Runs a sync through the proxy and returns how many requests it made, without opening and closing its
/// session.
fn requests(scene: &Scene) -> usize {
    let script = Script {
        counted: Counted::Frames,
        ..Script::default()
    };
    let proxy = Proxy::start_with(&scene.connect, script);
    let connect = proxy.connect(&scene.connect);
    scene.treekeeper.run(&["sync", "--zookeeper", &connect]).expect(0);
    proxy.counted() - proxy.frames(CONNECT) - proxy.frames(CLOSE)
}

#[test]
fn a_sync_with_nothing_to_do_makes_at_most_three_round_trips() {
    let scene = Scene::synced(&[("a.zk", "/a\n  n = 1\n")]);
    let without_hosts = requests(&scene);
    assert!((1..=3).contains(&without_hosts), "{without_hosts} requests");
    let version = scene.session.text("/hosts");
    for host in ["web-1", "web-2", "web-3"] {
        scene
            .session
            .create(&format!("/hosts/{host}"), version.as_bytes());
    }
    let with_hosts = requests(&scene);
    assert!((1..=3).contains(&with_hosts), "{with_hosts} requests");
}
