//! Garbage in treekeeper's own znodes, in those of the hosts and in those of the lock: anybody who may write there can
//! put it there.
//!
//! Every command ends with a known exit code, prints nothing that a terminal would obey, and writes nothing if it only
//! reads.

use memkeeper::{Server, ServerOptions};

use super::every::{EXIT_CODES, Tried, try_all};
use crate::support::other_client::OtherClient;
use crate::support::repository::Repository;
use crate::support::treekeeper::Treekeeper;

/// Runs in the gate; `TREEKEEPER_BAD_INPUT=all` makes every one (docs/internals/testing.md).
const RUNS: usize = 150;

const COMMANDS: &[&[&str]] = &[
    &["status"],
    &["status", "--json"],
    &["plan"],
    &["plan", "--json"],
    &["diff"],
    &["sync", "--dry-run"],
    &["history"],
    &["history", "show", "1"],
    &["lock", "show"],
    &["doctor"],
    &["tree", "/hosts"],
    &["export", "/hosts"],
    &["get", "/hosts"],
    &["resolve", "/hosts/web-1"],
    &["blame", "/app"],
    &["hosts"],
];

const ZNODES: &[&str] = &[
    "/hosts",
    "/hosts/web-1",
    "/treekeeper",
    "/treekeeper/state",
    "/treekeeper/roots",
    "/treekeeper/rollout",
    "/treekeeper/roster/web-2\u{202e}",
    "/treekeeper/history/0000000001",
    "/treekeeper/history/999999999999999999",
    "/treekeeper/history/\u{202e}1",
    "/ZktoolsLocks/,hosts/x\u{2066}y-0000000001",
    "/hosts-lock/0123456789abcdef__lock__0000000001",
];

/// What may stand in a znode.
fn garbage() -> Vec<Vec<u8>> {
    let texts = [
        "",
        " ",
        "null",
        "true",
        "0",
        "\"\"",
        "[]",
        "{}",
        "{",
        "{\"",
        "{\"schema\":1}",
        "{\"schema\":99}",
        "{\"schema\":\"1\"}",
        "{\"schema\":-1}",
        "{\"schema\":1e999}",
        "{\"version\":{}}",
        "{\"version\":[1]}",
        "{\"version\":true}",
        "{\"version\":-0.0}",
        "{\"version\":\"\"}",
        "{\"version\":\"\u{1b}]0;title\u{7}\u{1b}[2J\"}",
        "{\"version\":\"\u{202e}evil\u{2066}\"}",
        "{\"version\":\"a\\nERROR b\\r\"}",
        "{\"version\":\"--force\"}",
        "{\"version =>\":\"/hosts/web-1 version\"}",
        "{\"version =>\":\"/hosts/../../x version\"}",
        "{\"version\":1,\"version\":null}",
        "{\"version\":\"\\ud800\"}",
        "{\"roots\":[\"..\",\"/\",\"a/b\",\"\u{1b}\",\"\"],\"orphans\":[\"zookeeper\"]}",
        "{\"generation\":18446744073709551615,\"schema\":1}",
    ];
    let texts = texts.iter().map(|text| text.as_bytes().to_vec());
    texts
        .chain([
            vec![0xff; 40],
            vec![0; 40],
            b"[".repeat(100_000),
            b"x".repeat(900_000),
            format!("{{\"version\":\"{}\"}}", "v".repeat(500_000)).into_bytes(),
            format!("{{\"version\":1{}}}", "0".repeat(50_000)).into_bytes(),
        ])
        .collect()
}

#[test]
fn corrupt_internal_znodes_are_reported_and_never_acted_on() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/app\n  n = 1\n")]);
    let garbage = garbage();
    let mut cases = Vec::new();
    for command in COMMANDS {
        for znode in ZNODES {
            cases.extend((0..garbage.len()).map(|kind| (*command, *znode, kind)));
        }
    }
    let tried = try_all(cases, RUNS, |(command, znode, kind)| {
        wrong_of(&repository, command, znode, &garbage[*kind])
    });
    println!("garbage in znodes: {tried}");
}

fn wrong_of(repository: &Repository, command: &[&str], znode: &str, data: &[u8]) -> Tried {
    let server = Server::start(ServerOptions::default()).expect("a free loopback port");
    let connect = server.connect_string();
    let treekeeper = Treekeeper::new(&connect, repository.path());
    treekeeper.run(&["sync"]).expect(0);
    let session = OtherClient::connect(&connect);
    for (parent, _) in znode.match_indices('/').skip(1) {
        session.create_if_absent(&znode[..parent], b"");
    }
    session.create_if_absent(znode, b"");
    session.set(znode, data);
    let before = session.mzxids("/");
    let output = treekeeper.run(command);
    let said = format!("{}{}", output.stdout, output.stderr);
    let is_obeyed = |character: char| {
        (character.is_control() && character != '\n') || "\u{202e}\u{2066}\u{2067}".contains(character)
    };
    let wrong = if !EXIT_CODES.contains(&output.status) || said.contains("panicked") {
        Some("it ended badly")
    } else if said.chars().any(is_obeyed) {
        Some("a terminal would obey it")
    } else if session.mzxids("/") != before {
        Some("it wrote")
    } else {
        None
    };
    wrong.map(|wrong| {
        let data: String = String::from_utf8_lossy(data).chars().take(80).collect();
        let said: String = said.chars().take(600).collect();
        format!(
            "{command:?}, {znode:?}, {data:?}: {wrong}, exit code {}\n{said:?}",
            output.status
        )
    })
}
