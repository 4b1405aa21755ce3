//! Servers that misbehave: each lie, how a command ends, and that one sync with an honest server afterwards
//! repairs everything.
//!
//! Every command must end by itself, within its deadlines.

use memkeeper::{Server, ServerOptions};

use super::every::{Tried, try_all};
use super::liar::{self, BODY, ERROR, Lie, When, XID, ZXID};
use crate::support::repository::Repository;
use crate::support::treekeeper::Treekeeper;

/// A lie, and the exit codes that `status` and `sync` may end with.
type Case = (&'static str, When, Lie, &'static [i32], &'static [i32]);

const CASES: &[Case] = &include!("../../../data/bad/servers.in");

/// Short deadlines, to keep the cases short.
pub const LIMITS: &str =
    "[limits]\nconnect_timeout = \"2s\"\nrequest_timeout = \"2s\"\nsession_timeout = \"2s\"\n";

#[test]
fn misbehaving_servers_never_make_a_command_panic_or_hang() {
    let tried = try_all(CASES.to_vec(), CASES.len(), wrong_of);
    println!("bad servers: {tried}");
}

/// Returns what was not as the case expects.
fn wrong_of((name, when, lie, status, sync): &Case) -> Tried {
    let mut wrong = Vec::new();
    let server = Server::start(ServerOptions::default()).expect("a free loopback port");
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a\n  n = 1\n  /b\n")]);
    let honest = Treekeeper::new(&server.connect_string(), repository.path());
    honest.run(&["sync"]).expect(0);
    // A sync reads the pauses first, and a reply about an absent znode has no body to spoil.
    honest
        .run(&["pause", "--heal", "/other", "--until", "1h"])
        .expect(0);
    repository.commit(&[("a.zk", "/a\n  n = 2\n  /c\n")]);

    for (command, expected) in [("status", status), ("sync", sync)] {
        let liar = liar::start(server.address(), *when, *lie);
        let lied_to = Treekeeper::new(&liar.connect(&server.connect_string()), repository.path());
        lied_to.configure(LIMITS);
        let output = lied_to.run(&[command]);
        let first = output
            .stderr
            .lines()
            .find(|line| line.starts_with("error"))
            .unwrap_or_default();
        let is_reported = output.status == 0 || !first.is_empty() || !output.log().is_empty();
        let is_panic = output.stderr.contains("panicked");
        if !expected.contains(&output.status) || is_panic || !is_reported {
            wrong.push(format!(
                "{name}: {command}: exit code {}, {first}\n{}",
                output.status, output.stderr
            ));
        }
    }
    let repaired = honest.run(&["sync", "--lock-wait", "30"]);
    if repaired.status != 0 {
        wrong.push(format!("{name}: not repaired: {}", repaired.stderr));
    }
    let tree = server.with_database(|database| {
        (
            database.children("/a"),
            database.node("/a").map(|node| node.data.to_vec()),
        )
    });
    if tree != (vec!["c".to_owned()], Some(b"{\"n\":2}".to_vec())) {
        wrong.push(format!("{name}: not the tree of the commit: {tree:?}"));
    }
    (!wrong.is_empty()).then(|| wrong.join("\n"))
}
