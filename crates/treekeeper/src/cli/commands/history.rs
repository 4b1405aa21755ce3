//! `history`: the last deployments, newest first, or the changes of one deployment.

use clap::{Args, Subcommand};
use treekeeper_app::inspect::history::EntryName;
use treekeeper_app::service::{Query, View};
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::client::show;
use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::server::ServerArgs;

const EXAMPLES: &str = "Examples:
  # List recent deployments
  treekeeper history
  # Show the changes that the deployment of a commit made
  treekeeper history show 5778b5759409";

/// List past deployments, heals and edits
///
/// The last 100 deployments and the last 100 other operations are kept, numbered in one sequence. With
/// --json, each entry also includes the previous commit, the convergence time, and a digest of the plan that
/// would undo the operation.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct HistoryArgs {
    /// The subcommand
    #[command(subcommand)]
    command: Option<HistoryCommand>,
    #[command(flatten)]
    server: ServerArgs,
}

/// The commands of `history`.
#[derive(Debug, Subcommand)]
enum HistoryCommand {
    /// Show the changes of one operation, and the znodes that it backed up
    Show(ShowArgs),
}

/// Options of `history show`.
#[derive(Debug, Args)]
struct ShowArgs {
    /// Commit id, or the number that `treekeeper history` shows for a backup or a row without a commit
    #[arg(value_name = "COMMIT|NUMBER")]
    name: String,
    /// Show long values in full
    #[arg(long)]
    full: bool,
}

/// Prints the recorded deployments, or one of them.
pub fn run(global: &Global, options: &HistoryArgs) -> Result<Exit, Problem> {
    let Some(HistoryCommand::Show(shown)) = &options.command else {
        let global =
            &in_clone::unless_remote(global, &options.server, Clusters::Selected, Purpose::Optional)?;
        return show(global, &options.server, &Query::History, global.view());
    };
    let global = &in_clone::unless_remote(global, &options.server, Clusters::Selected, Purpose::Report)?;
    let view = View {
        full: shown.full,
        ..global.view()
    };
    show(
        global,
        &options.server,
        &Query::Deployment(EntryName::parse(&shown.name)),
        view,
    )
}
