//! The tests that need a program other than git: Java and Apache ZooKeeper, Chromium, Python, age, openssl or Debian's tools.
//!
//! A plain `cargo test` does not select them. `make test-rest` installs the programs and runs them.

// A failed `unwrap` is a failed test, in helpers too.
#![allow(clippy::unwrap_used)]
#![allow(clippy::too_many_lines, reason = "snapshots and tables of cases are long")]

#[path = "../support/mod.rs"]
mod support;

mod browser;
mod command_line;
mod differential;
mod git_memory;
mod java_properties;
mod literals;
mod other_clients;
mod recording;
mod supply;
mod support_works;
