//! `diff`: the differences between the live tree and the deployed commit.
//!
//! It plans that commit again, with the same function as `plan`, `status` and `sync`.

use clap::Args;
use treekeeper_app::service::{Query, View};
use treekeeper_controller::znode_path::znode_path;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::client::show_with;
use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::output::{self, PlanFormatArg};
use crate::cli::server::ServerArgs;

/// Show drift: how the live tree differs from git
///
/// The output is the plan that would repair the drift. A znode is marked + if it is missing from ZooKeeper, ~
/// if it was changed, and - if it is not in git.
#[derive(Debug, Args)]
pub struct DiffArgs {
    /// Compare only this subtree
    // The global `--path` already has the id `path`.
    #[arg(id = "subtree", value_name = "PATH", default_value = "/")]
    path: String,
    /// Exit with 2 if anything differs
    #[arg(long)]
    exit_code: bool,
    /// Output format [default: text]
    #[arg(long, value_name = "FORMAT")]
    format: Option<PlanFormatArg>,
    /// Show long values in full
    #[arg(long)]
    full: bool,
    /// Show secrets (on a terminal only)
    #[arg(long)]
    show_secrets: bool,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the drift and returns 0, or 2 with `--exit-code` if there is any.
pub fn run(global: &Global, options: &DiffArgs) -> Result<Exit, Problem> {
    let view = View {
        full: options.full,
        exit_code: options.exit_code,
        ..output::view(global, options.format)?
    };
    let within = Some(znode_path(&options.path)?).filter(|path| !path.is_root());
    let global = &in_clone::unless_remote(global, &options.server, Clusters::Selected, Purpose::Report)?;
    show_with(
        global,
        &options.server,
        &Query::Drift(within),
        view,
        options.show_secrets,
    )
}
