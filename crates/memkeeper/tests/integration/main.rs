//! The integration tests of memkeeper. `memory` is a program of its own because it measures its whole process.

mod database;
mod server;
mod wire;
