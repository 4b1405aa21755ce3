//! The one server that all tests of a test program share, of the kind that the environment chooses.
//!
//! A test doesn't know which kind it is.

use std::sync::OnceLock;

use memkeeper::database::{DatabaseOptions, Dialect, SessionId};

pub use crate::kind::Kind;
use crate::launcher::ZooKeeper;
use crate::wire::client::chroot_on;

/// A running server.
pub enum Server {
    /// Debian's package; its watchdog ends it with this process.
    ZooKeeper(ZooKeeper),
    /// Ours; it ends with this process.
    Memkeeper(memkeeper::Server),
}

impl Server {
    /// Returns the server of this run, which the first caller starts.
    pub fn shared() -> &'static Server {
        static SHARED: OnceLock<Server> = OnceLock::new();
        let kind = Kind::chosen();
        kind.announce();
        SHARED.get_or_init(|| match kind {
            Kind::ZooKeeper => Server::ZooKeeper(ZooKeeper::start()),
            Kind::Memkeeper => Server::Memkeeper(memkeeper_as(Dialect::ZooKeeper)),
            Kind::Keeper => Server::Memkeeper(memkeeper_as(Dialect::OldKeeper)),
        })
    }

    /// Returns its address, as `127.0.0.1:PORT`.
    pub fn address(&self) -> String {
        match self {
            Server::ZooKeeper(zookeeper) => zookeeper.address(),
            Server::Memkeeper(memkeeper) => memkeeper.connect_string(),
        }
    }

    /// Creates a node for one test and returns the connect string that ends in it.
    pub fn chroot(&self) -> String {
        chroot_on(&self.address())
    }

    /// Returns whether the session that an `ephemeralOwner` names is open, with or without a connection.
    pub fn is_alive(&self, session: i64) -> bool {
        match self {
            Server::ZooKeeper(zookeeper) => zookeeper.word("dump").contains(&format!("0x{session:x}")),
            Server::Memkeeper(memkeeper) => {
                memkeeper.with_database(|database| database.is_alive(SessionId(session)))
            }
        }
    }
}

/// Starts memkeeper as another server.
pub fn memkeeper_as(dialect: Dialect) -> memkeeper::Server {
    let options = memkeeper::ServerOptions {
        database: DatabaseOptions {
            dialect,
            ..DatabaseOptions::default()
        },
        ..memkeeper::ServerOptions::default()
    };
    memkeeper::Server::start(options).expect("memkeeper can be started")
}
