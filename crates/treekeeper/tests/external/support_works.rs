//! Tests the fixtures that need other programs: servers with keys and passwords, and kazoo's locks.
//!
//! treekeeper itself is not tested here.

use crate::support::keys::{ClientCertificate, Keys, start_with_sasl, start_with_tls, with_tls};
use crate::support::locks::{KazooHolder, OtherClientLock, Style};
use crate::support::other_client::{OtherClient, wait, with_sasl};
use crate::support::server::Server;
use std::time::Duration;
use treekeeper_zookeeper::{Client, ConnectError, End, Options};

#[test]
fn tls_server_accepts_a_client_that_trusts_its_ca() {
    let keys = Keys::make();
    let zookeeper = start_with_tls(&keys, ClientCertificate::NotAsked);
    OtherClient::with(with_tls(&zookeeper, &keys, ClientCertificate::NotAsked)).create("/over-tls", b"{}");
    assert!(OtherClient::connect(&zookeeper.address()).exists("/over-tls"));
}

#[test]
fn sasl_server_authenticates_the_configured_user() {
    let (zookeeper, _jaas) = start_with_sasl("keeper", "secret-word");
    let session = OtherClient::with(with_sasl(&zookeeper.address(), "keeper", "secret-word"));
    let users = wait(session.client().who_am_i()).unwrap();
    assert!(
        users
            .iter()
            .any(|user| user.scheme == "sasl" && user.id == "keeper"),
        "{users:?}"
    );
}

#[test]
fn mutual_tls_server_rejects_a_client_without_a_certificate() {
    let keys = Keys::make();
    let zookeeper = start_with_tls(&keys, ClientCertificate::Required);
    OtherClient::with(with_tls(&zookeeper, &keys, ClientCertificate::Required));
    let bare = Options {
        connect_timeout: Duration::from_secs(2),
        ..with_tls(&zookeeper, &keys, ClientCertificate::NotAsked)
    };
    assert!(wait(Client::connect(bare)).is_err());
}

#[test]
fn a_sasl_server_refuses_a_wrong_password() {
    let (zookeeper, _jaas) = start_with_sasl("keeper", "secret-word");
    let connected = wait(Client::connect(with_sasl(
        &zookeeper.address(),
        "keeper",
        "another-word",
    )));
    assert!(matches!(connected, Err(ConnectError::Ended(End::AuthFailed))));
}

#[test]
fn lock_fixtures_and_kazoo_are_mutually_exclusive() {
    for style in [Style::Zktools, Style::Kazoo] {
        let connect = Server::shared().chroot();
        let mut one = OtherClientLock::new(style, &connect);
        let mut other = OtherClientLock::new(style, &connect);
        one.hold();
        assert!(!other.try_hold(), "{style:?}");
        assert!(!KazooHolder::start(style, &connect).is_held(), "{style:?}");
        one.release();
        let kazoo = KazooHolder::start(style, &connect);
        assert!(kazoo.is_held(), "{style:?}");
        assert!(!other.try_hold(), "{style:?}");
        kazoo.release();
        other.hold();
    }
}
