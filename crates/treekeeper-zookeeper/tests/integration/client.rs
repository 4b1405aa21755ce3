//! The client over sockets.

use std::net::TcpListener;
use std::sync::mpsc;
use std::time::Duration;

use memkeeper::database::Dialect;
use memkeeper::{Counted, Fault, Server};
use treekeeper_testkit::server::memkeeper_as;
use treekeeper_testkit::wire::client::chroot_on;
use treekeeper_zookeeper::{
    Acl, AddWatchMode, Client, ConnectError, CreateMode, End, Error, ErrorCode, EventKind, MultiRead,
    MultiWrite, Options, ReadResult, State, WatchEvent,
};

async fn start(dialect: Dialect) -> (Server, Options, Client) {
    let server = memkeeper_as(dialect);
    let options = Options::new(&chroot_on(&server.connect_string()));
    let client = Client::connect(options.clone()).await.unwrap();
    (server, options, client)
}

async fn create(client: &Client, path: &str, mode: CreateMode) -> String {
    client
        .create(path, b"one", &Acl::open(), mode)
        .await
        .unwrap()
        .path
}

#[tokio::test]
async fn requests_work_below_a_chroot() {
    let (_server, _, client) = start(Dialect::ZooKeeper).await;
    create(&client, "/a", CreateMode::Persistent).await;
    assert_eq!(
        create(&client, "/a/n-", CreateMode::EphemeralSequential).await,
        "/a/n-0000000000"
    );
    let (data, _, watch) = client.watch_data("/a").await.unwrap();
    assert_eq!(data, b"one");
    client.set_data("/a", b"two", 0).await.unwrap();
    watch.fired().await;
    assert_eq!(
        client.set_data("/a", b"three", 0).await,
        Err(Error::Server(ErrorCode::BadVersion))
    );

    let mut reads = MultiRead::new(&client);
    reads.get_children("/");
    reads.get_data("/nowhere");
    let expected = [
        ReadResult::Children(vec!["a".to_owned()]),
        ReadResult::Failed(Error::Server(ErrorCode::NoNode)),
    ];
    assert_eq!(reads.send().await.unwrap().results, expected);

    let mut writes = MultiWrite::new(&client);
    writes.create("/b", None, &Acl::open(), CreateMode::Persistent);
    writes.delete("/a", 7);
    writes.check("/", -1);
    assert_eq!(writes.send().await.unwrap_err().operation, Some(1));
    assert_eq!(client.exists("/b").await, Ok(None));
}

#[tokio::test]
async fn session_and_watches_survive_a_connection_loss() {
    let (server, _, client) = start(Dialect::ZooKeeper).await;
    let (sender, events) = mpsc::channel();
    let listener = move |event| sender.send(event).unwrap();
    let watch = client
        .add_watch("/", AddWatchMode::PersistentRecursive, listener)
        .await
        .unwrap();
    let other_mode = client.add_watch("/", AddWatchMode::Persistent, drop).await;
    assert_eq!(other_mode.unwrap_err(), Error::WatchConflict);
    server.faults().plan(1, Counted::Requests, Fault::CutBefore);
    assert_eq!(client.exists("/").await, Err(Error::ConnectionLoss));
    create(&client, "/a", CreateMode::Persistent).await;
    let created = WatchEvent::Node(EventKind::Created, "/a".to_owned());
    let expected = [WatchEvent::Interrupted, WatchEvent::Restored, created];
    assert_eq!(events.try_iter().collect::<Vec<_>>(), expected);
    drop(watch);
    client.exists("/").await.unwrap();
    assert_eq!(server.with_database(|database| database.watch_count()), 0);
}

#[tokio::test]
async fn connection_bound_transaction_is_not_sent_after_a_reconnect() {
    let (server, _, client) = start(Dialect::ZooKeeper).await;
    let create_on = |connection| {
        let mut writer = MultiWrite::new(&client);
        writer.create("/a", None, &Acl::open(), CreateMode::Persistent);
        writer.only_on(connection);
        writer.send()
    };
    let first = client.connection();
    server.faults().plan(1, Counted::Requests, Fault::CutBefore);
    assert_eq!(client.exists("/").await, Err(Error::ConnectionLoss));
    assert_eq!(create_on(first).await.unwrap_err().error, Error::ConnectionLoss);
    assert_eq!(client.exists("/a").await, Ok(None));
    create_on(client.connection()).await.unwrap();
}

#[tokio::test]
async fn session_can_be_resumed_until_it_is_closed() {
    let (server, options, client) = start(Dialect::ZooKeeper).await;
    let resume = |password: Vec<u8>| {
        let mut key = client.key().clone();
        key.password = password;
        Options {
            resume: Some(key),
            ..options.clone()
        }
    };
    let (wrong, right) = (resume(vec![1; 16]), resume(client.key().password.clone()));
    create(&client, "/a", CreateMode::Ephemeral).await;
    assert!(matches!(
        Client::connect(wrong).await,
        Err(ConnectError::Ended(End::Expired))
    ));
    assert_eq!(
        Client::connect(right.clone()).await.unwrap().key().id,
        client.key().id
    );
    client.close().await;
    let is_over = async || {
        matches!(
            Client::connect(right.clone()).await,
            Err(ConnectError::Ended(End::Expired))
        )
    };
    // The two handles took the session from each other, so a request to close it may have been lost.
    for _ in 0..100 {
        if is_over().await {
            return assert_eq!(server.with_database(|database| database.ephemeral_count()), 0);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("the session was not closed");
}

#[tokio::test]
async fn keeper_gets_no_unsupported_requests_and_a_disconnect_expires_the_session() {
    for dialect in [Dialect::Keeper, Dialect::OldKeeper] {
        let (server, _, client) = start(dialect).await;
        let unimplemented = Error::Server(ErrorCode::Unimplemented);
        assert_eq!(client.who_am_i().await.unwrap_err(), unimplemented);
        assert_eq!(
            client
                .add_watch("/", AddWatchMode::Persistent, drop)
                .await
                .unwrap_err(),
            unimplemented
        );
        let mut reads = MultiRead::new(&client);
        reads.get_data("/");
        reads.send().await.unwrap();
        create(&client, "/a", CreateMode::Ephemeral).await;
        server.faults().plan(1, Counted::Requests, Fault::CutBefore);
        assert_eq!(client.exists("/").await, Err(Error::ConnectionLoss));
        assert_eq!(client.exists("/").await, Err(Error::Ended(End::Expired)));
        assert_eq!(client.state(), State::Ended(End::Expired));
    }
}

#[tokio::test]
async fn unresponsive_servers_do_not_exhaust_the_connect_timeout() {
    let (_server, mut options, _) = start(Dialect::ZooKeeper).await;
    let silent = [(); 8].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    options.servers.extend(
        silent
            .iter()
            .map(|listener| listener.local_addr().unwrap().to_string()),
    );
    // One silent server alone would be waited for as long as this.
    (options.session_timeout, options.connect_timeout) = (Duration::from_secs(60), Duration::from_secs(30));
    Client::connect(options.clone()).await.unwrap();
    options.servers.remove(0);
    options.connect_timeout = Duration::from_millis(200);
    assert!(matches!(
        Client::connect(options).await,
        Err(ConnectError::Silence)
    ));
}
