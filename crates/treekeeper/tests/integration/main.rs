//! The integration tests of treekeeper, linked into one program so that they share one server.
//!
//! `TREEKEEPER_TEST_SERVER` selects that server, and the default is memkeeper. Tests that need a program other than git belong
//! in `external`, and those that keep the processors busy for minutes in `slow`.

// A failed `unwrap` is a failed test, in helpers too.
#![allow(clippy::unwrap_used)]
#![allow(clippy::too_many_lines, reason = "snapshots and tables of cases are long")]

#[path = "../support/mod.rs"]
mod support;

mod batches;
mod command_line;
mod conformance;
mod conformance_sync;
mod daemon;
mod engine;
mod fence;
mod fuzz_twins;
mod git;
mod git_content;
mod git_mirror;
mod git_transport;
mod operating;
mod releases;
mod support_works;
mod zkdeployment_scenario;
