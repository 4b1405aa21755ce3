//! `lock show` and `lock break`: who holds the cluster lock, who waits for it, and removing a stale
//! candidate.

use clap::{Args, Subcommand};
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::conclusion::Conclusion;
use treekeeper_core::report::exit::Exit;
use treekeeper_core::report::reply::{OutcomeWord, Reply};

use crate::app::Problem;
use crate::app::lock::{CandidateName, break_candidate, show};
use crate::app::session::{on_session, on_writing_session};
use crate::cli::action::{Ended, Reason};
use crate::cli::global::Global;
use crate::cli::reply::print_ok;
use crate::cli::runtime::block_on;
use crate::cli::say;
use crate::cli::stdout::{print_json, print_text};

/// Show or break the cluster lock
#[derive(Debug, Args)]
pub struct LockArgs {
    /// The subcommand
    #[command(subcommand)]
    command: LockCommand,
}

/// The commands of `lock`.
#[derive(Debug, Subcommand)]
enum LockCommand {
    /// Show the lock holder and the queue, with each entry's znode, session, address (if reported), age and data
    ///
    /// It shows both the zktools lock and the kazoo lock, regardless of the configuration.
    Show,
    /// Remove one lock holder or waiter
    ///
    /// If treekeeper held the lock, it is fenced: its next transaction fails, it writes nothing more, and the next
    /// sync finishes its work. Other tools do not recheck their lock and may keep writing, so make sure that they
    /// have exited.
    ///
    /// ZooKeeper removes the entry of a dead client automatically when its session expires.
    Break(BreakArgs),
}

/// Options of `lock break`.
#[derive(Debug, Args)]
struct BreakArgs {
    /// Path or name of the entry, as printed by `lock show`
    node: String,
    #[command(flatten)]
    why: Reason,
}

/// Runs the subcommand.
pub fn run(global: &Global, options: &LockArgs) -> Result<Exit, Problem> {
    match &options.command {
        LockCommand::Show => show_all(global),
        LockCommand::Break(options) => {
            let request = format!("lock break of {}", options.node);
            options.why.recording(global, ("lock-break", &request), || {
                break_one(global, options).map(Ended::Recorded)
            })
        }
    }
}

/// Prints the contenders of both locks, the holders first.
fn show_all(global: &Global) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let report = block_on(on_session(&connection, async |session| {
        show(session, &connection, settings.lock()).await
    }))?;
    match global.json {
        true => print_ok(&report)?,
        false => print_text(&report.text(Timestamp::now()))?,
    }
    Ok(Exit::Done)
}

/// Removes one candidate and explains what that means for its client.
fn break_one(global: &Global, options: &BreakArgs) -> Result<Conclusion, Problem> {
    let connection = global.settings()?.connection()?;
    let named = CandidateName::parse(&options.node)?;
    let report = block_on(on_writing_session(&connection, async |session| {
        break_candidate(session, &named).await
    }))?;
    if global.json {
        print_json(&Reply::new(OutcomeWord::Applied, Vec::new(), &report))?;
    }
    if !global.quiet {
        report.lines().iter().for_each(|line| say::say(line));
    }
    Ok(Conclusion::done(report.lines().join(" ")))
}
