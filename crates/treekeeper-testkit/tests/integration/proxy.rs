//! How each fate of a frame looks to the client, and to the server, which is memkeeper.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use memkeeper::database::{Check, Create, CreateMode, Request, Write};
use memkeeper::{Server, ServerOptions};
use treekeeper_testkit::proxy::relay::Relay;
use treekeeper_testkit::proxy::{Counted, Fate, Proxy, Script};
use treekeeper_testkit::waiting::wait;
use treekeeper_testkit::wire::connection::{Connection, new_session};
use treekeeper_testkit::wire::{CONNECT, MULTI, PING, decode_header, encode_request};

const SESSION: Duration = Duration::from_secs(20);

fn server() -> Server {
    Server::start(ServerOptions::default()).expect("a free loopback port")
}

/// Opens a session by a way to the server.
fn client(connect: &str) -> Connection {
    let mut connection = Connection::open(connect).expect("the proxy accepts");
    connection.greet(&new_session(SESSION)).expect("a session opens");
    connection
}

fn create(path: &str) -> Request {
    Request::Multi(vec![Write::Create(Create::open(
        path,
        b"",
        CreateMode::Persistent,
    ))])
}

fn check(path: &str) -> Request {
    let path = path.to_owned();
    Request::Multi(vec![Write::Check(Check { path, version: 0 })])
}

fn is_there(server: &Server, path: &str) -> bool {
    server.with_database(|database| database.node(path).is_some())
}

/// Returns what the client receives next, including the connection's end.
fn heard(client: &mut Connection) -> String {
    match client.receive() {
        Ok(Some(message)) => return format!("reply {}", decode_header(message).expect("a reply").xid),
        Ok(None) => {}
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => return "half a reply".to_owned(),
        Err(error) => return format!("{:?}", error.kind()),
    }
    "the end".to_owned()
}

/// Creates /a, then /b, while the creation of /a meets its fate; returns what the client receives and which
/// nodes exist.
fn play(fate: Fate) -> String {
    let server = server();
    let proxy = Proxy::start(&server.connect_string());
    proxy.script(0, fate);
    let mut client = client(&proxy.connect(&server.connect_string()));
    let _ = (client.send(&create("/a")), client.send(&create("/b")));
    let first = heard(&mut client);
    if fate == Fate::Late {
        // The frame waits for the client to reconnect.
        self::client(&proxy.connect(&server.connect_string()));
        wait("the late frame", || is_there(&server, "/a"));
    }
    let fates = ["/a", "/b"].map(|path| {
        if is_there(&server, path) {
            format!("{path} applied")
        } else {
            format!("{path} not applied")
        }
    });
    assert_eq!(proxy.faults(), 1);
    format!("{first}; {}", fates.join(", "))
}

#[test]
fn each_injected_fault_has_the_expected_effect_on_client_and_server() {
    let fates = [
        Fate::Before,
        Fate::BeforeAndDark,
        Fate::After,
        Fate::AfterAndDark,
        Fate::AfterWrites(1),
        Fate::AfterWrites(2),
        Fate::HalfFrame,
        Fate::HalfReply,
        Fate::Late,
    ];
    let lines = fates.map(|fate| format!("{fate:?}: {}\n", play(fate)));
    insta::assert_snapshot!(lines.concat(), @r"
    Before: the end; /a not applied, /b not applied
    BeforeAndDark: the end; /a not applied, /b not applied
    After: the end; /a applied, /b not applied
    AfterAndDark: the end; /a applied, /b not applied
    AfterWrites(1): the end; /a applied, /b not applied
    AfterWrites(2): the end; /a applied, /b applied
    HalfFrame: the end; /a not applied, /b not applied
    HalfReply: half a reply; /a applied, /b not applied
    Late: the end; /a applied, /b not applied
    ");
}

/// Only the socket shows the difference: the client treats a reset like a close.
#[test]
fn reset_faults_cause_a_connection_reset_instead_of_a_close() {
    for (fate, is_reset, is_applied) in [
        (Fate::Before, false, false),
        (Fate::BeforeReset, true, false),
        (Fate::After, false, true),
        (Fate::AfterReset, true, true),
    ] {
        let server = server();
        let proxy = Proxy::start(&server.connect_string());
        proxy.script(0, fate);
        let mut client = client(&proxy.connect(&server.connect_string()));
        client.send(&create("/a")).expect("the proxy reads");
        let end = client.stream().read(&mut [0]);
        let kind = end.map_err(|error| error.kind());
        let expected = if is_reset {
            Err(ErrorKind::ConnectionReset)
        } else {
            Ok(0)
        };
        assert_eq!(kind, expected, "{fate:?}");
        assert_eq!(is_there(&server, "/a"), is_applied, "{fate:?}");
    }
}

#[test]
fn stalled_frame_is_delivered_after_a_delay() {
    let server = server();
    let script = Script {
        fates: BTreeMap::from([(0, Fate::Stall)]),
        stall: Duration::from_millis(300),
        ..Script::default()
    };
    let proxy = Proxy::start_with(&server.connect_string(), script);
    let mut client = client(&proxy.connect(&server.connect_string()));
    client.send(&create("/a")).expect("the proxy reads");
    assert!(client.is_silent());
    assert_eq!(heard(&mut client), "reply 1");
}

#[test]
fn held_frame_is_delivered_only_when_the_test_releases_it() {
    let server = server();
    let proxy = Proxy::start(&server.connect_string());
    proxy.hold(1);
    let mut client = client(&proxy.connect(&server.connect_string()));
    for path in ["/a", "/b"] {
        client.send(&create(path)).expect("the proxy reads");
    }
    assert_eq!(heard(&mut client), "reply 1");
    proxy.at(1, || assert!(client.is_silent() && !is_there(&server, "/b")));
    assert_eq!(heard(&mut client), "reply 2");
    assert_eq!((proxy.counted(), proxy.faults()), (2, 0));
}

#[test]
fn new_connections_fail_during_a_simulated_outage() {
    let server = server();
    let proxy = Proxy::start(&server.connect_string());
    let connect = proxy.connect(&server.connect_string());
    proxy.script(0, Fate::AfterAndDark);
    let mut first = client(&connect);
    first.send(&create("/a")).expect("the proxy reads");
    proxy.wait_dark();
    let greeting = Connection::open(&*connect).and_then(|mut client| client.greet(&new_session(SESSION)));
    assert!(greeting.is_err());
    proxy.light();
    client(&connect);
}

#[test]
fn proxy_counts_writes_or_all_frames_as_configured() {
    let server = server();
    for (counted, expected) in [(Counted::Writes, 1), (Counted::Frames, 5)] {
        let script = Script {
            counted,
            ..Script::default()
        };
        let proxy = Proxy::start_with(&server.connect_string(), script);
        let mut client = client(&proxy.connect(&server.connect_string()));
        for request in [
            Request::Ping,
            check("/zookeeper"),
            create("/a"),
            Request::WhoAmI,
            Request::CloseSession,
        ] {
            client.send(&request).expect("the proxy reads");
        }
        while heard(&mut client) != "the end" {}
        assert_eq!(proxy.counted(), expected, "{counted:?}");
        let frames = [CONNECT, PING, MULTI].map(|opcode| proxy.frames(opcode));
        assert_eq!(frames, [1, 1, 2]);
    }
}

#[test]
fn hook_runs_before_every_injected_fault() {
    let server = server();
    let count = Arc::new(AtomicUsize::new(0));
    let counting = count.clone();
    let script = Script {
        counted: Counted::Frames,
        fates: BTreeMap::from([(0, Fate::Stall), (2, Fate::Before)]),
        hook: Some(Box::new(move || {
            counting.fetch_add(1, Ordering::SeqCst);
        })),
        ..Script::default()
    };
    let proxy = Proxy::start_with(&server.connect_string(), script);
    let mut client = client(&proxy.connect(&server.connect_string()));
    assert_eq!(count.load(Ordering::SeqCst), 1);
    for (request, expected) in [(Request::WhoAmI, "reply 1"), (create("/a"), "the end")] {
        client.send(&request).expect("the proxy reads");
        assert_eq!(heard(&mut client), expected);
    }
    assert_eq!(count.load(Ordering::SeqCst), 2);
}

#[test]
fn dropping_the_proxy_closes_its_connections() {
    let server = server();
    let proxy = Proxy::start(&server.connect_string());
    let mut client = client(&proxy.connect(&server.connect_string()));
    drop(proxy);
    assert_eq!(heard(&mut client), "the end");
}

#[test]
fn relay_uses_the_first_reachable_server_and_forwards_rewritten_frames() {
    let server = server();
    let servers = format!("127.0.0.1:1,{}/chroot", server.connect_string());
    let relay = Relay::start(&servers, |pair| {
        let request = |frame: treekeeper_testkit::wire::Frame| match frame.transaction() {
            Some(_) => encode_request(1, &create("/other")),
            None => frame.bytes().to_vec(),
        };
        pair.carry(request, |frame| frame.bytes().to_vec());
    });
    let connect = relay.connect(&servers);
    let address = connect.strip_suffix("/chroot").expect("the same chroot");
    let mut client = client(address);
    client.send(&create("/a")).expect("the relay reads");
    assert_eq!(heard(&mut client), "reply 1");
    assert!(is_there(&server, "/other") && !is_there(&server, "/a"));
}
