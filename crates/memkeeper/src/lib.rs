//! An in-memory ZooKeeper, for development, demos and tests; never for production: it forgets everything.
//!
//! Two layers: [`database`] is a pure state machine (no clock, no input and output: `now` is an argument), and
//! [`wire`] and `server` speak ZooKeeper's protocol around it, so that any client works.
//!
//! Start with [`Server`], and follow a request into [`database`]. A test needs three lines, and no runtime of its own:
//!
//! ```
//! let server = memkeeper::Server::start(memkeeper::ServerOptions::default())?;
//! let address = server.connect_string(); // for any client: "127.0.0.1:40123"
//! let nodes = server.with_database(|database| database.children("/"));
//! # assert!(address.starts_with("127.0.0.1:"));
//! # assert_eq!(nodes, ["zookeeper"]);
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! The server stops when `server` is dropped. [`Server::faults`] injects faults, to test how a client handles them.

pub mod database;
mod server;
pub mod wire;

pub use server::{Counted, Exposure, Fault, Faults, Server, ServerOptions, serve};
