//! What a client of ClickHouse Keeper notices: how its connection ends, and what it comes back to.

use memkeeper::database::{CreateMode, DatabaseOptions, Dialect, Request, SessionId};
use memkeeper::{Server, ServerOptions};
use treekeeper_testkit::waiting::wait;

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
fn a_session_is_not_restored_and_its_ephemeral_nodes_are_gone() {
    let server = server(Dialect::Keeper);
    let mut watcher = Raw::connect(&server);
    let mut client = Raw::connect(&server);
    client.call(&create_with("/e", b"", CreateMode::Ephemeral));
    watcher.call(&watch("/e"));
    let (session, password) = (client.greeting.session, client.greeting.password);
    assert_eq!(password, [0; 16]);
    drop(client);
    assert_eq!(watcher.line(), "event Deleted /e");
    let back = Raw::resume(&server, session, &password).expect("a greeting");
    assert_ne!(back.greeting.session, session);
    assert_ne!(back.greeting.session, SessionId::NONE);
    wait("the old session to end", || {
        !server.with_database(|database| database.is_alive(session))
    });
}

#[test]
fn an_unknown_request_ends_the_connection_without_an_answer() {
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
