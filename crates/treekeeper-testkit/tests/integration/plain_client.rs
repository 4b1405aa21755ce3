//! The plain client, on the server of the run: what it does, what it is refused, and what it can't know.

use std::time::Duration;

use memkeeper::database::ErrorCode;
use treekeeper_testkit::server::Server;
use treekeeper_testkit::waiting::wait;
use treekeeper_testkit::wire::client::{Answer, Client, Kind, RequestError};

const SESSION: Duration = Duration::from_secs(20);

fn connect(connect: &str) -> Client {
    Client::connect(connect, SESSION).expect("a running server takes sessions")
}

/// Returns the code that a request was refused with, or 0.
fn code<T: std::fmt::Debug>(answer: Answer<T>) -> i32 {
    match answer {
        Ok(_) => 0,
        Err(RequestError::Code(code)) => code,
        Err(error) => panic!("no answer: {error:?}"),
    }
}

#[test]
fn writes_and_reads_are_relative_to_the_chroot() {
    let chroot = Server::shared().chroot();
    let mut client = connect(&chroot);
    let path = client.create("/a", b"one", Kind::Persistent);
    assert_eq!(path.expect("it is new"), "/a");
    client.ensure("/a", b"other").expect("it is there");
    let stat = client.set("/a", b"two", 0).expect("it is at version 0");
    let (data, read) = client.get("/a").expect("an answer").expect("a node");
    assert_eq!((data.as_slice(), read), (&b"two"[..], stat));
    assert_eq!((stat.version, stat.data_length, stat.ephemeral_owner), (1, 3, 0));
    client
        .create("/a/z", b"", Kind::Persistent)
        .and_then(|_| client.create("/a/b", b"", Kind::Persistent))
        .expect("they are new");
    assert_eq!(client.children("/a").expect("an answer"), ["b", "z"]);
    assert_eq!(client.children("/").expect("an answer"), ["a"]);
    // The same node, seen from above the chroot.
    let (servers, root) = chroot.split_at(chroot.find('/').expect("a chroot"));
    let above = connect(servers).get(&format!("{root}/a"));
    assert_eq!(above.expect("an answer").expect("a node").0, b"two");
}

#[test]
fn missing_znode_returns_none_and_rejected_writes_return_error_codes() {
    let mut client = connect(&Server::shared().chroot());
    assert!(client.get("/a").expect("an answer").is_none());
    assert!(client.children("/a").expect("an answer").is_empty());
    assert_eq!(code(client.delete("/a", -1)), ErrorCode::NoNode.code());
    assert_eq!(code(client.create("/a", b"", Kind::Persistent)), 0);
    assert_eq!(
        code(client.create("/a", b"", Kind::Persistent)),
        ErrorCode::NodeExists.code()
    );
    assert_eq!(code(client.set("/a", b"", 7)), ErrorCode::BadVersion.code());
    assert_eq!(code(client.delete("/a", 0)), 0);
}

#[test]
fn create_all_is_atomic() {
    let mut client = connect(&Server::shared().chroot());
    let nodes = |paths: &[&str]| -> Vec<(String, Vec<u8>)> {
        let node = |path: &&str| ((*path).to_owned(), path.as_bytes().to_vec());
        paths.iter().map(node).collect()
    };
    client.create_all(&nodes(&["/a", "/a/b"])).expect("they are new");
    assert_eq!(client.get("/a/b").expect("an answer").expect("a node").0, b"/a/b");
    let refused = client.create_all(&nodes(&["/c", "/nowhere/d"]));
    assert_eq!(code(refused), ErrorCode::NoNode.code());
    assert!(client.get("/c").expect("an answer").is_none());
}

#[test]
fn ephemeral_znode_is_deleted_when_its_session_closes() {
    let connect_string = Server::shared().chroot();
    let (mut owner, mut other) = (connect(&connect_string), connect(&connect_string));
    owner.create("/e", b"", Kind::Ephemeral).expect("it is new");
    let (_, stat) = other.get("/e").expect("an answer").expect("a node");
    assert!(stat.ephemeral_owner != 0 && Server::shared().is_alive(stat.ephemeral_owner));
    owner.close().expect("an answer");
    wait("the node to go", || other.get("/e").expect("an answer").is_none());
}

#[test]
fn client_connects_to_the_first_reachable_server() {
    let chroot = Server::shared().chroot();
    let mut client = connect(&format!("127.0.0.1:1,{chroot}"));
    client.create("/a", b"", Kind::Persistent).expect("it is new");
    let nobody = Client::connect("127.0.0.1:1/chroot", SESSION);
    assert!(matches!(nobody, Err(RequestError::Lost(_))));
}
