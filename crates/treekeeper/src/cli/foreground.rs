//! The code shared by `serve` and `agent`, which run until a signal arrives.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_model::Problem;
use treekeeper_report::reply::Nothing;
use treekeeper_status::outcome::exit::Exit;

use super::global::Global;
use super::interrupt::Interrupts;
use super::{reply, say};

/// Reports that the configuration is valid, for `--check`.
///
/// # Errors
/// A stream that cannot be written to.
pub fn report_checked(global: &Global) -> Result<Exit, Problem> {
    say::say("The configuration is valid.");
    if global.json {
        reply::print_ok(Nothing {})?;
    }
    Ok(Exit::Done)
}

/// Cancels `work` at the first signal. Exits the process at the second signal, or if shutdown takes longer than
/// `ending_max`.
///
/// Such an exit leaves unfinished work in the same state as a crash does.
pub fn end_by(interrupts: Interrupts, work: CancellationToken, ending_max: Duration) {
    std::thread::spawn(move || {
        interrupts.wait();
        work.cancel();
        let _ = interrupts.pause(ending_max);
        std::process::exit(Exit::Error as i32);
    });
}
