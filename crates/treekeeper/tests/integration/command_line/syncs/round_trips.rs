//! How many requests a command sends to ZooKeeper, and when.
//!
//! One proxy counts the requests, and another the round trips for which the client waits.

use std::time::Duration;

use treekeeper_testkit::proxy::{Counted, Proxy, Script, WaveProxy, distant};
use treekeeper_testkit::waiting::wait;
use treekeeper_testkit::wire::CONNECT;

use crate::support::fixture::Fixture;

const CLOSE: i32 = -11;
const EXISTS: i32 = 3;
const GET_ACL: i32 = 6;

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

/// Commits ten configsets of 50 files, one of which has this value.
fn commit_configsets(fixture: &Fixture, value: usize) {
    let mut files = vec![(
        "treekeeper.toml".to_owned(),
        "[[mount]]\nat = '/configs'\nfrom = 'configs'\nlayout = 'files'\n".to_owned(),
    )];
    for set in 0..10 {
        let size = if set == 0 { value } else { 0 };
        files.push((
            format!("configs/c{set}/solrconfig.xml"),
            format!("<config size='{size}'/>"),
        ));
        files
            .extend((1..50).map(|file| (format!("configs/c{set}/lang/{file}.txt"), format!("{set} {file}"))));
    }
    let files: Vec<_> = files.iter().map(|(name, text)| (&**name, &**text)).collect();
    fixture.repository.commit(&files);
}

/// Checks that a command waits for exactly this many round trips, including the connection and its close.
///
/// A busy machine can split a wave, so a higher count is measured again. `prepare` runs before each attempt.
fn expect_round_trips(fixture: &Fixture, command: &str, expected: usize, mut prepare: impl FnMut(usize)) {
    let mut counts = Vec::new();
    for attempt in 1..=5 {
        prepare(attempt);
        let proxy = WaveProxy::start(fixture.connect());
        let connect = proxy.connect(fixture.connect());
        fixture.run(&format!("{command} --zookeeper {connect}")).expect(0);
        counts.push(proxy.waves());
        if proxy.waves() <= expected {
            break;
        }
    }
    assert_eq!(counts.last(), Some(&expected), "{command}: {counts:?}");
}

#[test]
fn sync_and_status_use_a_bounded_number_of_round_trips() {
    let fixture = Fixture::new();
    commit_configsets(&fixture, 0);
    fixture.run("sync").expect(0);

    expect_round_trips(&fixture, "sync", 10, |value| commit_configsets(&fixture, value));
    expect_round_trips(&fixture, "status", 6, |_| ());
    expect_round_trips(&fixture, "sync", 4, |_| ());

    let with_url = format!("sync --url {}", fixture.repository.url());
    expect_round_trips(&fixture, &with_url, 10, |value| {
        commit_configsets(&fixture, 10 + value)
    });
}

#[test]
fn sync_reads_the_tree_only_after_acquiring_the_lock() {
    let fixture = Fixture::new();
    fixture.overwrite_drift();
    commit_configsets(&fixture, 0);
    fixture.run("sync").expect(0);
    let holder = "/ZktoolsLocks/,hosts/holder-lock--0000000000";
    fixture.session().create(holder, b"");

    commit_configsets(&fixture, 1);
    let connect = distant(fixture.connect(), Duration::from_millis(20));
    let sync = fixture
        .treekeeper
        .start(&["sync", "--lock-wait", "60s", "--zookeeper", &connect]);
    wait("the second candidate", || fixture.candidates().len() == 2);
    fixture.session().create("/configs/c3/lang/extra.txt", b"drift");
    fixture.session().delete(holder);

    let output = sync.finish().expect(0);
    assert!(fixture.both(&output).contains("1 changed, 1 deleted"));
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
fn read_over_a_slow_link_requests_each_znode_size() {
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
fn commands_ask_for_a_znode_alone_at_most_once() {
    const ZNODES: usize = 1_000;
    let children: String = (0..ZNODES)
        .map(|number| format!("  /n{number}\n    n = 1\n"))
        .collect();
    let text = format!("/a\n{children}");
    let fixture = Fixture::synced(&[("a.zk", &text)]);
    fixture.treekeeper.file("a.zk", &text);
    fixture.session().create("/copy", b"");
    fixture.run("import a.zk --at /copy").expect(0);

    for (command, per_znode) in [
        ("export /a", 1),
        ("acl audit /a", 1),
        ("export --snapshot -", 0),
        ("doctor", 0),
        ("import a.zk", 0),
        ("import a.zk --at /copy", 0),
    ] {
        // A busy machine looks like a slow link, over which sizes always come first.
        wait(&format!("a thrifty `{command}`"), || {
            let proxy = Proxy::start(fixture.connect());
            let connect = proxy.connect(fixture.connect());
            let output = fixture.run(&format!("{command} --zookeeper {connect}"));
            assert!(matches!(output.status, 0 | 2), "{output:?}");
            let count = proxy.frames(EXISTS) + proxy.frames(GET_ACL);
            println!("{command}: {count}");
            (count + ZNODES / 2) / ZNODES == per_znode
        });
    }
}

#[test]
fn round_trips_of_a_restore_do_not_grow_with_its_znodes() {
    const ZNODES: usize = 200;
    let children: String = (0..ZNODES).map(|number| format!("  /n{number}\n")).collect();
    let fixture = Fixture::synced(&[("a.zk", &format!("/a\n{children}"))]);
    for number in 0..ZNODES {
        fixture.session().set(&format!("/a/n{number}"), b"by hand");
    }
    fixture.run("sync --repair --allow-delete 200").expect(0);

    let proxy = WaveProxy::start(fixture.connect());
    let connect = proxy.connect(fixture.connect());
    fixture.run(&format!("restore 2 --zookeeper {connect}")).expect(0);
    assert_eq!(fixture.session().text("/a/n7"), "by hand");
    assert!(proxy.waves() < ZNODES / 2, "{} round trips", proxy.waves());
}

#[test]
fn git_fetch_runs_concurrently_with_the_zookeeper_connection() {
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

#[test]
fn sync_with_a_url_takes_the_recorded_layers() {
    let fixture = Fixture::new();
    let commit = |value: u8| {
        fixture
            .repository
            .commit(&[("prod/app.zk", &format!("/app\n  n = {value}\n"))])
    };
    commit(1);
    fixture.run("sync --path prod").expect(0);

    commit(2);
    let synced = fixture
        .run(&format!("sync --url {} --reason test", fixture.repository.url()))
        .expect(0);
    assert_eq!(
        synced.stderr.matches("VCS Version").count(),
        1,
        "{}",
        synced.stderr
    );
    assert_eq!(fixture.session().json("/app")["n"], 2);
    assert_eq!(fixture.printed(&["audit"]).matches("(test)").count(), 1);
}
