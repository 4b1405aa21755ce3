//! Clients that break the rules: nothing they send panics the server, costs it unbounded memory, or hurts others.

use std::time::Duration;

use memkeeper::database::{CreateMode, ErrorCode, Reads, Request};
use memkeeper::{Server, ServerOptions};
use treekeeper_testkit::random::Random;
use treekeeper_testkit::waiting::wait;
use treekeeper_testkit::wire::encode_request;

use super::raw::{Raw, create, create_with, error, set, watch};
use super::server;

fn start(options: ServerOptions) -> Server {
    Server::start(options).expect("a port is free")
}

/// Fails unless the server still serves.
fn assert_served(server: &Server) {
    let mut client = Raw::connect(server);
    assert_eq!(error(&client.call(&Request::WhoAmI)), None);
}

#[test]
fn invalid_connect_request_closes_the_connection() {
    let server = server();
    for bytes in [
        &b"GET / HTTP/1.1\r\n\r\n"[..],
        &[0, 0, 0, 0],
        &[0xff; 8],
        &[0x7f, 0xff, 0xff, 0xff, 0],
        // A connect frame that ends in the session id, and one whose password is said to be 2^31 - 1 bytes.
        &[&[0, 0, 0, 20][..], &[0; 20]].concat(),
        &[&[0, 0, 0, 28][..], &[0; 24], &[0x7f, 0xff, 0xff, 0xff]].concat(),
    ] {
        let mut client = Raw::unopened(&server);
        client.send_bytes(bytes);
        assert_eq!(client.rest(), b"", "{bytes:?}");
    }
    assert_served(&server);
}

#[test]
fn malformed_request_body_returns_an_error_without_disconnecting() {
    let server = server();
    let mut client = Raw::connect(&server);
    let huge = i32::MAX.to_be_bytes();
    for (code, body) in [
        (1, &b""[..]),
        (4, &huge),
        (7, &[&[0, 0, 0, 1, b'/'][..], &huge].concat()),
        (14, &[0, 0, 0, 77, 0, 0, 0, 0, 0]),
        (22, b"short"),
        (101, &[&[0; 8][..], &huge].concat()),
        (-10, b""),
    ] {
        client.send_body(code, body);
        let message = client.receive().expect("a reply");
        assert_eq!(
            message[12..],
            ErrorCode::MarshallingError.code().to_be_bytes(),
            "{code}"
        );
    }
    client.send(&create("/a"));
    let created = client.receive().expect("a reply");
    assert_eq!(created[12..16], [0; 4]);
}

#[test]
fn missing_header_or_invalid_frame_length_closes_the_connection() {
    let server = server();
    let too_long = 0x10_0000i32.to_be_bytes();
    for bytes in [
        &[0, 0, 0, 0][..],
        &[0, 0, 0, 3, 1, 2, 3],
        &[0xff, 0xff, 0xff, 0xfb],
        &too_long,
    ] {
        let mut client = Raw::connect(&server);
        client.send_bytes(bytes);
        assert_eq!(client.line(), "hung up", "{bytes:?}");
    }
    assert_served(&server);
}

#[test]
fn frame_size_limit_is_enforced_to_the_byte() {
    let server = server();
    let mut client = Raw::connect(&server);
    client.call(&create("/node"));
    // Header, path and its length, length of the data, version.
    let around = 8 + 4 + 5 + 4 + 4;
    let longest = vec![7; 0xf_ffff - around];
    assert_eq!(error(&client.call(&set("/node", &longest))), None);
    client.send(&set("/node", &[&longest[..], &[7]].concat()));
    assert_eq!(client.line(), "hung up");
}

#[test]
fn incomplete_handshake_times_out() {
    let server = start(ServerOptions {
        greeting_max: Duration::from_millis(100),
        ..ServerOptions::default()
    });
    let mut silent = Raw::unopened(&server);
    let mut half = Raw::unopened(&server);
    half.send_bytes(&[0, 0, 0, 45, 0, 0]);
    assert_eq!((silent.rest(), half.rest()), (Vec::new(), Vec::new()));
    assert_served(&server);
}

#[test]
fn connection_limit_rejects_new_clients_until_a_slot_is_free() {
    let server = start(ServerOptions {
        connections_max: 3,
        ..ServerOptions::default()
    });
    let mut clients: Vec<Raw> = (0..3).map(|_| Raw::connect(&server)).collect();
    let mut further = Raw::unopened(&server);
    assert_eq!(further.rest(), b"");
    clients.remove(0);
    wait("room for another", || {
        Raw::resume(&server, memkeeper::database::SessionId::NONE, &[0; 16]).is_some()
    });
}

#[test]
fn unread_replies_apply_backpressure_without_blocking_other_clients() {
    let server = server();
    let mut deaf = Raw::connect(&server);
    deaf.call(&create_with("/big", &vec![7; 1 << 19], CreateMode::Persistent));
    let read = Request::GetData {
        path: "/big".to_owned(),
        watch: false,
    };
    // A thousand half megabytes: far more than is ever held for one connection.
    for _ in 0..1000 {
        deaf.send(&read);
    }
    assert_served(&server);
    // Nothing was lost: they all come once they are read.
    for _ in 0..1000 {
        assert_eq!(deaf.line(), "GetData done");
    }
}

#[test]
fn client_with_too_many_unread_events_is_disconnected() {
    let server = start(ServerOptions {
        unread_bytes_max: 4 << 20,
        ..ServerOptions::default()
    });
    let (mut deaf, mut writer) = (Raw::connect(&server), Raw::connect(&server));
    let session = deaf.greeting.session;
    let path = format!("/{}", "x".repeat(60_000));
    writer.call(&create(&path));
    deaf.call(&Request::AddWatch {
        path: path.clone(),
        mode: memkeeper::database::AddWatchMode::Persistent,
    });
    let mut writes = 0;
    while server.with_database(|database| database.watch_count()) > 0 {
        writes += 1;
        assert!(writes < 10_000, "a client that reads nothing is cut");
        assert_eq!(error(&writer.call(&set(&path, b""))), None);
    }
    assert!(
        server.with_database(|database| database.is_alive(session)),
        "only the connection is cut"
    );
}

#[test]
fn oversized_reply_disconnects_the_requesting_client() {
    let server = start(ServerOptions {
        unread_bytes_max: 4 << 20,
        ..ServerOptions::default()
    });
    let mut client = Raw::connect(&server);
    client.call(&create_with("/big", &vec![7; 1 << 19], CreateMode::Persistent));
    client.send(&Request::MultiRead(vec![Reads::Data("/big".to_owned()); 10_000]));
    assert_eq!(client.line(), "hung up");
    assert_served(&server);
}

#[test]
fn partial_frames_share_one_buffer_limit_across_connections() {
    let server = start(ServerOptions {
        buffered_bytes_max: 4 << 20,
        ..ServerOptions::default()
    });
    let half = [&0xf_ffffi32.to_be_bytes()[..], &vec![0; 0xf_0000]].concat();
    let mut slow: Vec<Raw> = (0..20).map(|_| Raw::connect(&server)).collect();
    for client in &mut slow {
        client.send_bytes(&half);
    }
    wait("the cut of all but the four that fit", || {
        slow.iter().filter(|client| client.is_open()).count() <= 4
    });
    drop(slow);
    wait("room for others", || {
        Raw::resume(&server, memkeeper::database::SessionId::NONE, &[0; 16]).is_some()
    });
}

#[test]
fn request_sent_byte_by_byte_is_answered() {
    let server = server();
    let mut client = Raw::connect(&server);
    for byte in encode_request(1, &create("/a")) {
        client.send_bytes(&[byte]);
    }
    let message = client.receive().expect("a reply");
    assert_eq!(message[12..16], [0; 4]);
}

#[test]
fn server_survives_a_flood_of_invalid_connections() {
    let server = server();
    let mut random = Random::new(7);
    for _ in 0..300 {
        let mut client = Raw::unopened(&server);
        let bytes: Vec<u8> = (0..64).map(|_| random.next() as u8).collect();
        client.send_bytes(&bytes);
    }
    for code in -20..200 {
        let mut client = Raw::connect(&server);
        client.send_body(code, &[0, 0, 0, 2, b'/', b'a', 0, 0, 0, 9, 1]);
    }
    assert_served(&server);
    let mut client = Raw::connect(&server);
    client.call(&create("/a"));
    client.call(&watch("/a"));
}
