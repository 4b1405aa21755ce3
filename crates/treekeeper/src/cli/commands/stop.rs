//! `stop`: raises ALL STOP.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::global::Global;
use crate::cli::several::FleetActionArgs;

/// Block all syncs and host deploys (ALL STOP)
///
/// This command sets the version in /hosts to None. `treekeeper resume` lifts the stop.
///
/// With --stage or --all, the stop is also stored in every reachable cluster. If a cluster was down, the
/// daemon applies the stop before that cluster's next sync.
#[derive(Debug, Args)]
pub struct StopArgs {
    #[command(flatten)]
    fleet: FleetActionArgs,
}

/// Raises ALL STOP.
pub fn run(global: &Global, options: &StopArgs) -> Result<Exit, Problem> {
    options.fleet.run(global, Action::Stop)
}
