//! `restore`: restores the znodes that an operation overwrote, from its backup.

use clap::Args;
use treekeeper_app::service::{Preview, Query};
use treekeeper_controller::znode_path::live_path;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, RestoreBody};

use crate::cli::action::ActionArgs;
use crate::cli::client::show;
use crate::cli::flags::EditArgs;
use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::server::ServerArgs;

const EXAMPLES: &str = "Examples:
  # List the znodes in backup 12
  treekeeper history show 12
  # Preview the restore
  treekeeper restore 12 --dry-run
  # Restore this znode and its descendants
  treekeeper restore 12 /configs/books";

/// Restore znodes from the backup of an operation
///
/// This command shows the plan, and applies it under the cluster lock. It restores each znode's data and ACL,
/// and backs up any data that it overwrites. Self-healing skips the restored znodes for an hour. To keep them
/// permanently, commit them (`treekeeper capture`) or list them in [ownership].
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct RestoreArgs {
    /// Operation number, as listed by `treekeeper history`
    #[arg(value_name = "N")]
    number: u64,
    /// Restore only these znodes and their descendants [default: all]
    #[arg(id = "znodes", value_name = "PATH")]
    paths: Vec<String>,
    /// Show the plan without applying it
    #[arg(short, long)]
    dry_run: bool,
    #[command(flatten)]
    flags: EditArgs,
    #[command(flatten)]
    action: ActionArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// Restores a backup, or a part of it.
pub fn run(global: &Global, options: &RestoreArgs) -> Result<Exit, Problem> {
    let number = options.number;
    let lock_wait = options.flags.lock_wait;
    let lock_wait_ms = lock_wait.map(|wait| u64::try_from(wait.as_millis()).unwrap_or(u64::MAX));
    let no_backup = options.flags.no_backup;
    let paths = options
        .paths
        .iter()
        .map(|path| live_path(path))
        .collect::<Result<_, _>>()?;

    // The deployed commit lists the keys that belong to applications.
    let global = &in_clone::unless_remote(global, &options.server, Clusters::Selected, Purpose::Optional)?;

    if options.dry_run {
        return show(
            global,
            &options.server,
            &Query::Plan(Preview::Restore {
                number,
                paths,
                no_backup,
            }),
            global.view(),
        );
    }

    options.action.run(
        global,
        &options.server,
        Action::Restore(RestoreBody {
            number,
            paths,
            lock_wait_ms,
            no_backup,
        }),
    )
}
