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

/// ALL STOP: set the version of /hosts to None, so that no host deploys and no sync runs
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
