//! Reading 100 MB in large znodes does not exhaust a real server with a heap of 256 MB.
#![allow(clippy::unwrap_used)]

use std::fmt::Write;

use treekeeper_testkit::launcher::ZooKeeper;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;
use crate::support::other_client::OtherClient;
use crate::support::treekeeper::Treekeeper;

const TINY: usize = 10_000;
/// With sizes from 200 KB to 1 MB, they hold 100 MB.
const LARGE: usize = 168;

/// Deploys the tiny znodes, and the large ones as empty znodes if git is to know them; then fills the large ones.
fn survives(is_known: bool) {
    let mut server = ZooKeeper::start_with(&[], &["-Xmx256m".to_owned()]);
    let (connect, repository) = (server.chroot(), Repository::new());
    let mut tree = String::from("/app\n");
    (0..TINY).for_each(|number| writeln!(tree, "  /a{number}").unwrap());
    for number in (0..LARGE).filter(|_| is_known) {
        writeln!(tree, "  /z{number}").unwrap();
    }
    repository.commit(&[("app.zk", &tree)]);
    let treekeeper = Treekeeper::new(&connect, repository.path());
    treekeeper.run(&["sync"]).expect(0);
    let session = OtherClient::connect(&connect);
    for number in 0..LARGE {
        let path = format!("/app/z{number}");
        session.create_if_absent(&path, b"");
        session.set(&path, &vec![b'x'; 200_000 * (1 + number % 5)]);
        // The server keeps its last 500 transactions in memory, so small ones must push the large ones out.
        (0..25).for_each(|_| _ = session.set("/", b""));
    }
    for command in [
        &["plan"][..],
        &["diff"],
        &["status"],
        &["tree", "/app"],
        &["export", "/app"],
        &["export", "--snapshot", "snapshot.json"],
    ] {
        treekeeper.run(command).expect(0);
    }
    let daemon = treekeeper.start(&["serve", "--listen", "127.0.0.1:0"]);
    wait("the comparison", || daemon.messages().contains("drifted"));
    daemon.kill();
    let run = repository.place("run");
    treekeeper.configure(&format!(
        "[agent]\nhost = 'web'\nrun_directory = {run:?}\n[[agent.file]]\nfrom = '/app'\npath = {:?}\n",
        repository.place("app.json")
    ));
    treekeeper.run(&["agent", "--once"]).expect(0);
    assert!(repository.place("app.json").metadata().unwrap().len() > 100_000_000);
    assert!(
        server.is_running() && !server.log().contains("OutOfMemoryError"),
        "{}",
        server.log()
    );
}

#[test]
fn reading_unexpectedly_large_znodes_does_not_exhaust_the_server_heap() {
    survives(true);
}

#[test]
fn reading_large_znodes_not_in_git_does_not_exhaust_the_server_heap() {
    survives(false);
}

#[test]
fn reading_znodes_above_the_assumed_limit_does_not_exhaust_the_server_heap() {
    let properties = [
        "-Xmx512m",
        "-Djute.maxbuffer=10000000",
        "-Dzookeeper.commitLogCount=5",
        "-Dzookeeper.maxResponseCacheSize=0",
    ];
    let mut server = ZooKeeper::start_with(&[], &properties.map(str::to_owned));
    let fixture = Fixture::builder().on(&server.chroot()).build();
    for path in ["/app", "/app/models"] {
        fixture.session().create(path, b"");
    }
    (0..100).for_each(|number| fixture.session().create(&format!("/app/file{number}"), b"small"));
    (0..16).for_each(|number| {
        fixture
            .session()
            .create(&format!("/app/models/{number}"), &vec![b'x'; 8_000_000])
    });

    fixture.run("tree /app").expect(0);
    assert!(server.is_running() && !server.log().contains("OutOfMemoryError"));
}
