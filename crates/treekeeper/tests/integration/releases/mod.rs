//! Compatibility with every release: its data still open. `external/releases.rs` checks its interface.
//!
//! `scripts/add-release` writes the record of a release into `tests/releases`, and a record never changes.
//! docs/reference/upgrading.md states the promise.

mod safeguards;
mod stored;
