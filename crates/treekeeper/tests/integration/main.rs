//! The integration tests of treekeeper, linked into one program so that they share one server.
//!
//! `TREEKEEPER_TEST_SERVER` selects that server. Suites that keep the processors busy for minutes belong in `slow`.

// A failed `unwrap` is a failed test, in helpers too.
#![allow(clippy::unwrap_used)]

#[path = "../support/mod.rs"]
mod support;

mod bad_input;
mod batches;
mod browser;
mod command_line;
mod conformance;
mod conformance_sync;
mod daemon;
mod differential;
mod engine;
mod fence;
mod fuzz_twins;
mod git;
mod git_content;
mod git_mirror;
mod git_transport;
mod java_properties;
mod literals;
mod operating;
mod other_clients;
mod plan_laws;
mod releases;
mod remembering;
mod revising;
mod seed_scenario;
mod support_works;
