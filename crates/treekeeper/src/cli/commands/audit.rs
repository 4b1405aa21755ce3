//! `audit`: the audit log, with each action's author, time, reason and outcome.

use clap::Args;
use treekeeper_app::service::Query;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::client::show;
use crate::cli::global::Global;
use crate::cli::server::ServerArgs;

/// Show the audit log of stops, pauses, rollbacks and overrides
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
    show(
        global,
        &options.server,
        &options.id.clone().map_or(Query::Audit, Query::Action),
        global.view(),
    )
}
