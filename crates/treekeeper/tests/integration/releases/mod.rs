//! Compatibility with every release: its data still open.
//!
//! `scripts/add-release` writes the record of a release into `tests/releases`, and a record never changes.
//! docs/reference/upgrading.md states the promise.

mod losses;
mod safeguards;
mod stored;
