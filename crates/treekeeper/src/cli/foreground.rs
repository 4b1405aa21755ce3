//! What commands have in common that run until a signal arrives: `serve` and `agent`.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::reply::Nothing;

use super::global::Global;
use super::interrupt::Interrupts;
use super::{reply, say};
use crate::app::Problem;

/// Says that the configuration can be used, which is all that `--check` asks.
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

/// Asks `work` to end at the first signal; ends the process at the second, or if that takes longer than `ending_max`.
///
/// What is cut off then is as after a crash.
pub fn end_by(interrupts: Interrupts, work: CancellationToken, ending_max: Duration) {
    std::thread::spawn(move || {
        interrupts.wait();
        work.cancel();
        let _ = interrupts.pause(ending_max);
        std::process::exit(Exit::Error as i32);
    });
}
