//! `audit`: who did what to the cluster, when and why, and how it ended.

use clap::Args;
use treekeeper_core::report::audit::AuditEntry;
use treekeeper_core::report::exit::Exit;

use crate::app::session::on_session;
use crate::app::{Problem, audit};
use crate::cli::global::Global;
use crate::cli::reply::print_ok;
use crate::cli::runtime::block_on;
use crate::cli::say;
use crate::cli::server::ServerArgs;
use crate::cli::stdout::print_folded;

/// Show who stopped, paused, rolled back or overrode what
///
/// The audit log is stored in ZooKeeper, and records actions from the command line, daemons and agents.
#[derive(Debug, Args)]
pub struct AuditArgs {
    /// Show one action with its messages
    id: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the log, or one action.
pub fn run(global: &Global, options: &AuditArgs) -> Result<Exit, Problem> {
    let connection = || global.settings()?.connection();
    let daemon = options.server.daemon(global)?;
    if let Some(id) = &options.id {
        let entry = match daemon {
            Some(daemon) => daemon.action(id)?,
            None => block_on(on_session(&connection()?, async |session| {
                audit::action(session, id).await
            }))?,
        };
        return print_action(global, &entry).map(|()| Exit::Done);
    }
    let log = match daemon {
        Some(daemon) => daemon.audit()?,
        None => block_on(on_session(&connection()?, async |session| {
            audit::log(session).await
        }))?,
    };
    if global.json {
        print_ok(&log)?;
    } else if log.entries.is_empty() {
        say::say("No actions recorded yet.");
    } else {
        print_folded(&log.entries.iter().map(AuditEntry::text).collect::<String>())?;
    }
    log.fault().iter().for_each(|fault| say::warning(fault));
    Ok(Exit::Done)
}

fn print_action(global: &Global, entry: &AuditEntry) -> Result<(), Problem> {
    if global.json {
        return print_ok(entry.report());
    }
    let mut lines = entry.lines();
    lines.retain(|line| line.text() != entry.result);
    let messages: String = lines
        .iter()
        .flat_map(|line| line.text().lines())
        .map(|line| format!("  {line}\n"))
        .collect();
    print_folded(&(entry.text() + &messages))
}
