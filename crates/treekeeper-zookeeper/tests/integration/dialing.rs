//! Handshakes with servers that are slow, or that have no leader.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use memkeeper::database::Dialect;
use treekeeper_testkit::server::memkeeper_as;
use treekeeper_zookeeper::{Client, Options};

/// Starts a server that reads up to 100 handshakes and sends each the bytes that `answer` returns.
fn answering(answer: impl Fn() -> Vec<u8> + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for mut socket in listener.incoming().take(100).flatten() {
            if socket.read(&mut [0; 256]).is_ok_and(|count| count > 0) {
                let _ = socket.write_all(&answer());
            }
        }
    });
    address
}

#[tokio::test]
async fn keeper_without_a_leader_is_skipped() {
    let leaderless = answering(|| {
        let head = [36_i32, 42, 10_000].map(i32::to_be_bytes).concat();
        [&head[..], &[0; 8], &16_i32.to_be_bytes(), &[0; 16]].concat()
    });
    let mut options = Options::new(&leaderless);
    options.connect_timeout = Duration::from_secs(2);
    let refused = Client::connect(options.clone()).await.err().unwrap();
    assert!(format!("{refused:?}").contains("NoLeader"), "{refused:?}");
    let server = memkeeper_as(Dialect::ZooKeeper);
    options.servers.push(server.connect_string());
    options.connect_timeout = Duration::from_secs(30);
    for _ in 0..8 {
        let client = Client::connect(options.clone()).await.unwrap();
        assert!(client.exists("/").await.unwrap().is_some());
    }
}

#[tokio::test]
async fn session_resume_never_runs_concurrent_handshakes() {
    let server = memkeeper_as(Dialect::ZooKeeper);
    let mut options = Options::new(&server.connect_string());
    let client = Client::connect(options.clone()).await.unwrap();
    let [waiting, most] = [(); 2].map(|()| Arc::new(AtomicUsize::new(0)));
    let slow = |()| {
        let (waiting, most) = (Arc::clone(&waiting), Arc::clone(&most));
        answering(move || {
            most.fetch_max(waiting.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            thread::sleep(Duration::from_millis(700));
            waiting.fetch_sub(1, Ordering::SeqCst);
            Vec::new()
        })
    };
    options.servers = [(); 2].map(slow).to_vec();
    options.resume = Some(client.key().clone());
    (options.session_timeout, options.connect_timeout) = (Duration::from_secs(60), Duration::from_secs(4));
    assert!(Client::connect(options).await.is_err());
    assert_eq!(most.load(Ordering::SeqCst), 1);
}
