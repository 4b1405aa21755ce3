//! `status`: the sync status and the health, then versions, hosts and the lock.

use clap::Args;
use treekeeper_app::service::{Query, View};
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::client::show;
use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Purpose};
use crate::cli::server::ServerArgs;

/// Show the sync status, health, hosts and lock
///
/// The text has the next steps of the most urgent condition, and omits rows that need no attention. -v shows
/// all steps and rows, and -vv also logs each decision. `treekeeper help states` explains the states.
#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Exit with 0 only if the cluster is in sync
    ///
    /// The exit code is 2 for drift, a pause, an incomplete sync, or a failed or undeployed commit. It is 4
    /// if hosts have not converged, and 5 if the cluster is stopped. It is 8 if ZooKeeper cannot be read, a
    /// reload is owed, the drift is unknown, or the daemon is down. Drift detection requires the repository.
    #[arg(long)]
    exit_code: bool,
    /// Fetch the branch first, instead of using the last fetched commit
    #[arg(long)]
    fetch: bool,
    #[command(flatten)]
    server: ServerArgs,
}

/// Reads and prints the state of the cluster, the lock and, if a repository is configured, the drift of the
/// tree.
pub fn run(global: &Global, options: &StatusArgs) -> Result<Exit, Problem> {
    let global = &in_clone::unless_remote(global, &options.server, Clusters::Selected, Purpose::Status)?;
    let view = View {
        exit_code: options.exit_code,
        full: global.verbose > 0,
        ..global.view()
    };
    show(
        global,
        &options.server,
        &Query::Status { fetch: options.fetch },
        view,
    )
}
