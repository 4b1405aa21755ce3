//! The output of programs that saw decrypted data.
//!
//! Such output is secret by origin, since an error message can quote any input. It is never part of a result, which
//! would reach plans, znodes and notifications; it is only written to a terminal, with `--show-secrets`.

use std::sync::atomic::{AtomicBool, Ordering};

use treekeeper_model::printable;

use crate::progress::NOTE;

/// The text that replaces the output in a message.
pub const WITHHELD: &str =
    "the output may contain decrypted data and is printed only with --show-secrets on a terminal";

/// Whether this process writes to a terminal, and was started with `--show-secrets`.
static IS_SHOWN: AtomicBool = AtomicBool::new(false);

/// Makes [`withhold`] log the output for the rest of this process.
pub fn show() {
    IS_SHOWN.store(true, Ordering::Relaxed);
}

/// Drops the output of a program, after logging it if [`show`] was called.
pub fn withhold(program: &str, output: &str) {
    if !IS_SHOWN.load(Ordering::Relaxed) {
        return;
    }
    for line in output.lines().filter(|line| !line.trim().is_empty()) {
        tracing::warn!(target: NOTE, "{}: {}", printable(program), printable(line));
    }
}
