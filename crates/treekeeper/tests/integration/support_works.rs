//! Tests the shared server and the other client.
//!
//! treekeeper itself is not tested here.

use std::panic::catch_unwind;

use treekeeper_testkit::waiting;

use crate::support::other_client::OtherClient;
use crate::support::server::{Kind, Server};

#[test]
fn chroots_are_isolated() {
    let server = Server::shared();
    let (one, two) = (
        OtherClient::connect(&server.chroot()),
        OtherClient::connect(&server.chroot()),
    );
    one.create("/a", b"{}");
    one.create_ephemeral("/a/here", b"x");
    assert_eq!(
        one.dump("/")
            .iter()
            .map(|node| node.path.as_str())
            .collect::<Vec<_>>(),
        ["/", "/a", "/a/here"]
    );
    assert_eq!(two.dump("/").len(), 1);
}

#[test]
fn a_session_is_alive_until_it_is_closed() {
    let server = Server::shared();
    let other_client = OtherClient::connect(&server.address());
    let session = other_client.session_id();
    assert!(server.is_alive(session));
    drop(other_client);
    waiting::wait("the session to end", || !server.is_alive(session));
}

#[test]
fn unknown_server_kind_is_rejected() {
    assert_eq!(Kind::parse("zookeeper"), Kind::ZooKeeper);
    assert_eq!(Kind::parse("memkeeper"), Kind::Memkeeper);
    for word in ["", "ZooKeeper", "zookeeper ", "etcd"] {
        assert!(catch_unwind(|| Kind::parse(word)).is_err(), "{word:?}");
    }
}
