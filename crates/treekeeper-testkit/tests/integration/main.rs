//! The integration tests of the test kit.

mod plain_client;
mod proxy;
mod repository;
mod runner;
