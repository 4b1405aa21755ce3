//! `lock show` and `lock break`: list the holder and the waiters of the cluster lock, or remove a stale candidate.

use clap::{Args, Subcommand};
use treekeeper_app::service::Query;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, LockBody};

use crate::cli::action::ActionArgs;
use crate::cli::client::show;
use crate::cli::global::Global;
use crate::cli::server::ServerArgs;

/// Show or break the cluster lock
#[derive(Debug, Args)]
pub struct LockArgs {
    /// The subcommand
    #[command(subcommand)]
    command: LockCommand,
    #[command(flatten)]
    server: ServerArgs,
}

/// The commands of `lock`.
#[derive(Debug, Subcommand)]
enum LockCommand {
    /// Show the lock holder and the queue, with each entry's znode, session, address (if reported), age and data
    ///
    /// This command shows both the zktools lock and the kazoo lock, regardless of the configuration.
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
    action: ActionArgs,
}

/// Runs the subcommand.
pub fn run(global: &Global, options: &LockArgs) -> Result<Exit, Problem> {
    match &options.command {
        LockCommand::Show => show(global, &options.server, &Query::Lock, global.view()),
        LockCommand::Break(BreakArgs { node, action }) => action.run(
            global,
            &options.server,
            Action::BreakLock(LockBody { node: node.clone() }),
        ),
    }
}
