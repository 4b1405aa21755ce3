//! Damaged replies: any byte of any reply of a sync is another one, or the reply ends early.
//!
//! A sync may believe a damaged value, or end with any exit code of the table. It must not panic, hang or write half
//! a plan, and the next sync with an honest server repairs everything.

use memkeeper::{Server, ServerOptions};

use super::every::{EXIT_CODES, Tried, try_all};
use super::liar::{self, Lie, When};
use super::servers::LIMITS;
use crate::support::repository::Repository;
use crate::support::treekeeper::Treekeeper;

/// Runs in the gate, of 80,000; `TREEKEEPER_BAD_INPUT=5000` makes so many (docs/internals/testing.md).
const RUNS: usize = 60;

/// What the long form has found: fewer answers than questions.
const FOUND: [(When, Lie); 1] = [(When::Once(7), Lie::Byte(155, 1))];

#[test]
fn corrupt_replies_never_make_a_sync_panic_or_hang() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a\n  n = 1\n  /b\n")]);
    repository.git(&["branch", "old"]);
    repository.commit(&[("a.zk", "/a\n  n = 2\n  /c\n    text = 'of some length'\n")]);
    let all = every_damage(&repository);
    let tried = try_all(all, RUNS, |(when, lie)| wrong_of(&repository, *when, *lie));
    for (when, lie) in FOUND {
        assert_eq!(wrong_of(&repository, when, lie), None);
    }
    println!("damaged replies: {tried}");
}

/// Returns a server with the old tree.
fn server(repository: &Repository) -> Server {
    let server = Server::start(ServerOptions::default()).expect("a free loopback port");
    let honest = Treekeeper::new(&server.connect_string(), repository.path());
    honest.run(&["sync", "--revision", "old"]).expect(0);
    server
}

/// Returns every single byte and length damage of every reply of a sync.
fn every_damage(repository: &Repository) -> Vec<(When, Lie)> {
    let server = server(repository);
    let (relay, lengths) = liar::measure(server.address());
    let treekeeper = Treekeeper::new(&relay.connect(&server.connect_string()), repository.path());
    treekeeper.run(&["sync"]).expect(0);
    let lengths = lengths.lock().expect("no relay panics").clone();
    let mut damages = Vec::new();
    for (reply, length) in lengths.into_iter().enumerate() {
        for at in 0..length {
            damages.extend([
                (When::Once(reply), Lie::Byte(at, 0x7f)),
                (When::Always(reply), Lie::Byte(at, 0xff)),
                (When::Once(reply), Lie::Byte(at, 0x01)),
                (When::Always(reply), Lie::Cut(at)),
            ]);
        }
    }
    damages
}

fn wrong_of(repository: &Repository, when: When, lie: Lie) -> Tried {
    let server = server(repository);
    let liar = liar::start(server.address(), when, lie);
    let lied_to = Treekeeper::new(&liar.connect(&server.connect_string()), repository.path());
    lied_to.configure(LIMITS);
    let output = lied_to.run(&["sync"]);
    let case = format!("{when:?}, {lie:?}");
    if !EXIT_CODES.contains(&output.status) || output.stderr.contains("panicked") {
        return Some(format!("{case}: exit code {}\n{}", output.status, output.stderr));
    }
    let honest = Treekeeper::new(&server.connect_string(), repository.path());
    let repaired = honest.run(&["sync", "--repair", "--force", "--lock-wait", "30s"]);
    let tree = server.with_database(|database| {
        let data = |path| database.node(path).map(|node| node.data.to_vec());
        (database.children("/a"), data("/a"))
    });
    let is_right = tree == (vec!["c".to_owned()], Some(b"{\"n\":2}".to_vec()));
    (repaired.status != 0 || !is_right).then(|| {
        format!(
            "{case}: not repaired: {tree:?}\n{}\n{}",
            output.stderr, repaired.stderr
        )
    })
}
