//! `unpin`: lets syncs follow the newest commit again.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::global::Global;
use crate::cli::in_clone::{self, Purpose};
use crate::cli::several::FleetActionArgs;

/// Let syncs deploy the newest commit again after a rollback
#[derive(Debug, Args)]
pub struct UnpinArgs {
    #[command(flatten)]
    fleet: FleetActionArgs,
}

/// Ends a pin, so that the next sync goes to the newest commit.
pub fn run(global: &Global, options: &UnpinArgs) -> Result<Exit, Problem> {
    // The repository shows whether the next commit brings back the change that was rolled back.
    let clusters = options.fleet.scope();
    let global = &in_clone::unless_remote(global, &options.fleet.server, clusters, Purpose::Optional)?;
    options.fleet.run(global, Action::Unpin)
}
