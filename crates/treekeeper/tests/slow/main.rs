//! The suites that keep the processors busy for minutes, or that need the programs of `scripts/test-parts`:
//! `make test-rest` runs `laws`, and `make test-all` the others. A plain `cargo test` does not select them.

// A failed `unwrap` is a failed test, in helpers too.
#![allow(clippy::unwrap_used)]
#![allow(clippy::too_many_lines, reason = "snapshots and tables of cases are long")]

#[path = "../support/mod.rs"]
mod support;

#[allow(dead_code, reason = "the gate uses the rest")]
#[path = "../external/browser/driver.rs"]
mod driver;

mod adopted;
mod clickhouse;
mod gitea;
mod helm;
mod java;
mod kerberos;
mod large_znodes;
mod laws;
mod linear;
mod nginx;
mod open_pages;
mod parts;
mod patroni;
mod solr;
mod solr_cloud;
mod sops;
mod torture;
mod without_proc;
