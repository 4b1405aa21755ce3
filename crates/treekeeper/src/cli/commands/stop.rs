//! `stop`: raises ALL STOP.

use clap::Args;
use treekeeper_core::intervention::Command;
use treekeeper_core::model::order::What;
use treekeeper_core::report::exit::Exit;

use crate::app::Problem;
use crate::cli::action::ActionArgs;
use crate::cli::global::Global;
use crate::cli::intervene::intervene;
use crate::cli::server::ServerArgs;

/// Block all syncs and host deploys (ALL STOP)
///
/// It sets the version in /hosts to None. `treekeeper resume` lifts the stop.
#[derive(Debug, Args)]
pub struct StopArgs {
    #[command(flatten)]
    action: ActionArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// Raises ALL STOP.
pub fn run(global: &Global, options: &StopArgs) -> Result<Exit, Problem> {
    let reason = options.action.why.reason.clone();
    options.action.run(global, &options.server, &What::Stop, || {
        intervene(global, Command::Stop { reason })
    })
}
