//! `restore`: puts back what an operation overwrote.

use clap::Args;
use treekeeper_core::model::utc;
use treekeeper_core::operation::{Event, Outcome};
use treekeeper_core::report::remedies::Command;

use crate::app::problem::Problem;
use crate::app::restore::{is_untouched, originals, pause_healing, restore, resume_healing};
use crate::app::session::{on_session, on_writing_session};
use crate::app::znode_path::znode_path;
use crate::cli::edit::print_edit;
use crate::cli::exit::Exit;
use crate::cli::global::Global;
use crate::cli::lock_wait::LockWait;
use crate::cli::operate::{operate, syncer};
use crate::cli::plan_view::{View, print_changes};
use crate::cli::runtime::block_on;
use crate::cli::say;

const EXAMPLES: &str = "\
Examples:
  treekeeper history show 12              which znodes operation 12 backed up
  treekeeper restore 12 --dry-run         what restoring them would change
  treekeeper restore 12 /configs/books    restore this znode and those below it";

/// Put back the znodes that a sync, heal or edit overwrote and backed up
///
/// Shows the plan and applies it under the cluster lock. The znodes get their saved data and ACLs, and the
/// data that this overwrites are backed up in turn. Daemons do not heal the restored paths for an hour:
/// commit them (`treekeeper capture`), or list them in [ownership], to keep them.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct RestoreArgs {
    /// The number of the operation, as `treekeeper history` lists it
    #[arg(value_name = "N")]
    number: u64,
    /// Restore only these znodes and those below them [default: all]
    #[arg(id = "znodes", value_name = "PATH")]
    paths: Vec<String>,
    /// Show the plan and change nothing
    #[arg(short, long)]
    dry_run: bool,
    #[command(flatten)]
    lock_wait: LockWait,
}

/// Restores a backup, or a part of it.
pub fn run(global: &Global, options: &RestoreArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let (connection, number) = (settings.connection()?, options.number);
    let paths = options
        .paths
        .iter()
        .map(|path| znode_path(path))
        .collect::<Result<Vec<_>, _>>()?;
    let syncer = syncer(&settings, connection.clone(), options.lock_wait)?;
    let saved = block_on(on_session(&connection, async |session| {
        originals(session, number, &paths).await
    }))?;
    let pause = match options.dry_run {
        true => None,
        false => Some(block_on(on_writing_session(&connection, async |session| {
            pause_healing(session, &saved.znodes, number, &syncer.actor).await
        }))?),
    };
    let redaction = settings.redaction();
    let (mut print_event, mut printed) = (say::event_printer(global.quiet), Ok(()));
    let mut print_plan = |event: &Event| match event {
        Event::Planned(plan, batches) if !global.json && !global.quiet => {
            printed = print_changes(plan, batches, &redaction)
        }
        Event::Planned(..) => {}
        event => print_event(event),
    };
    let receipt = operate(
        &syncer,
        restore(&syncer, saved, options.dry_run),
        global.quiet,
        &mut print_plan,
    )?;
    if options.dry_run && !global.json && receipt.plan.is_some() {
        View::plain(false, Command::Edit).print(&receipt, &redaction)?;
    }
    let exit = print_edit(global, &settings, &receipt)?;
    match pause {
        Some(pause) if is_untouched(&receipt) => {
            let resumed =
                on_writing_session(&connection, async |session| resume_healing(session, &pause).await);
            if let Err(problem) = block_on(resumed) {
                say::warning(&format!("healing stays paused for an hour: {problem}"));
            }
        }
        Some(pause) if matches!(receipt.outcome, Outcome::Applied) && !global.quiet => {
            let until = utc(pause.hold.until().unwrap_or(pause.at));
            say::say(&format!(
                "Healing of the restored znodes is paused until {until}."
            ));
        }
        _ => {}
    }
    printed.map(|()| exit)
}
