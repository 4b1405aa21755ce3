//! What a client of ClickHouse Keeper notices: how its connection ends, and what it comes back to.

use memkeeper::database::{CreateMode, DatabaseOptions, Dialect, Request, SessionId};
use memkeeper::{Server, ServerOptions};

use super::raw::{Raw, create, create_with, watch};

fn server(dialect: Dialect) -> Server {
    let database = DatabaseOptions {
        dialect,
        ..DatabaseOptions::default()
    };
    let options = ServerOptions {
        database,
        ..ServerOptions::default()
    };
    Server::start(options).expect("a loopback port is free")
}

#[test]
fn keeper_does_not_resume_sessions_and_keeps_ephemerals_until_expiry() {
    let server = server(Dialect::Keeper);
    let mut watcher = Raw::connect(&server);
    let mut client = Raw::connect(&server);
    client.call(&create_with("/e", b"", CreateMode::Ephemeral));
    watcher.call(&watch("/e"));
    let (session, password) = (client.greeting.session, client.greeting.password);
    assert_eq!(password, [0; 16]);
    drop(client);

    let back = Raw::resume(&server, session, &password).expect("a greeting");
    assert_ne!(back.greeting.session, session);
    assert_ne!(back.greeting.session, SessionId::NONE);
    assert!(server.with_database(|database| database.is_alive(session)));
    server.with_database(|database| database.expire(session, 0));
    assert_eq!(watcher.line(), "event Deleted /e");
}

#[test]
fn unknown_request_closes_the_connection_without_a_reply() {
    for (dialect, said) in [(Dialect::OldKeeper, "hung up"), (Dialect::Keeper, "Create2 done")] {
        let server = server(dialect);
        let mut client = Raw::connect(&server);
        client.send(&create("/a"));
        assert_eq!(client.line(), said, "{dialect:?}");
        let mut other = Raw::connect(&server);
        other.send(&Request::WhoAmI);
        assert_eq!(other.line(), "hung up", "{dialect:?}");
    }
}

/// Sends a request, and returns the reply from its error code on. Both are in hexadecimal digits.
fn exchange(client: &mut Raw, code: i32, body: &str) -> String {
    let digits = body.replace(' ', "");
    let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal digits");
    client.send_body(code, &Vec::from_iter((0..digits.len()).step_by(2).map(byte)));
    client.receive().expect("a reply")[12..]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

#[test]
fn replies_match_the_clickhouse_keeper_wire_format() {
    const END: &str = "ffffffff 01 ffffffff";
    const ANYONE: &str = "00000005 776f726c64 00000006 616e796f6e65";
    const DENIED: &str = "ffffff9a";
    let [a, b, c, missing] = ["61", "62", "63", "78"].map(|name| format!("00000002 2f{name}"));

    for dialect in [Dialect::Keeper, Dialect::OldKeeper] {
        let server = server(dialect);
        let mut client = Raw::connect(&server);
        let mut expect = |code, body: &str, start: &str| {
            let reply = exchange(&mut client, code, body);
            assert!(
                reply.starts_with(&start.replace(' ', "")),
                "{dialect:?} {body}: {reply}"
            );
        };
        let either = |current: String, old: &str| {
            if dialect == Dialect::Keeper {
                current
            } else {
                old.to_owned()
            }
        };

        // Null data become empty, and so does an open ACL.
        expect(
            1,
            &format!("{a} ffffffff 00000001 0000001f {ANYONE} 00000000"),
            "00000000",
        );
        expect(4, &format!("{a} 00"), "00000000 00000000");
        expect(6, &a, "00000000 00000000");
        expect(
            1,
            &format!("{b} ffffffff 00000001 00000001 {ANYONE} 00000000"),
            "00000000",
        );
        expect(
            6,
            &b,
            &either(
                format!("00000000 00000001 00000001 {ANYONE}"),
                "00000000 00000000",
            ),
        );

        let reads = format!("00000004 00 ffffffff {missing} 00 00000008 00 ffffffff {missing} 00 {END}");
        expect(
            22,
            &reads,
            &format!("00000000 00000004 00 ffffff9b 00000008 00 ffffff9b {END}"),
        );
        let check = |path: &str| format!("0000000d 00 ffffffff {path} ffffffff");
        let failed =
            "ffffffff 00 00000000 00000000 ffffffff 00 ffffff9b ffffff9b ffffffff 00 fffffffe fffffffe";
        expect(
            14,
            &(check(&a) + &check(&missing) + &check(&a) + END),
            &format!("00000000 {failed} {END}"),
        );

        // Only `digest:a:b` may read the third znode.
        expect(
            1,
            &format!("{c} ffffffff 00000001 0000001f 00000006 646967657374 00000003 613a62 00000000"),
            "00000000",
        );
        expect(
            22,
            &format!("00000004 00 ffffffff {c} 00 {END}"),
            &either(format!("00000000 00000004 00 {DENIED} {END}"), DENIED),
        );
        expect(
            14,
            &(check(&c) + END),
            &either(format!("00000000 ffffffff 00 {DENIED} {DENIED} {END}"), DENIED),
        );
    }
}
