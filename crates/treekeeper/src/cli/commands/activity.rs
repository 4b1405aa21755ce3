//! `activity`: the daemon's recent events.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::server::ServerArgs;

/// Show the recent events of `treekeeper serve`
///
/// Without --server, this command queries the local daemon at `serve.listen`.
#[derive(Debug, Args)]
pub struct ActivityArgs {
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the daemon's recent events.
pub fn run(global: &Global, options: &ActivityArgs) -> Result<Exit, Problem> {
    options.server.daemon_or_local(global)?.print_activity()
}
