//! `stop`: raises ALL STOP.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::action::ActionArgs;
use crate::cli::global::Global;
use crate::cli::server::ServerArgs;
use crate::cli::several::FleetSelectionArgs;

/// Block all syncs and host deploys (ALL STOP)
///
/// This command sets the version in /hosts to None. `treekeeper resume` lifts the stop.
///
/// With --stage or --all, the stop is also stored in every reachable cluster. If a cluster was down, the
/// daemon applies the stop before that cluster's next sync.
#[derive(Debug, Args)]
pub struct StopArgs {
    #[command(flatten)]
    clusters: FleetSelectionArgs,
    #[command(flatten)]
    action: ActionArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// Raises ALL STOP.
pub fn run(global: &Global, options: &StopArgs) -> Result<Exit, Problem> {
    options
        .clusters
        .run(global, &options.action, &options.server, Action::Stop)
}
