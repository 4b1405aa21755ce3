//! `stop`: raises ALL STOP.

use clap::Args;
use treekeeper_core::intervention::Command;
use treekeeper_core::model::order::What;

use crate::app::Problem;
use crate::cli::exit::Exit;
use crate::cli::global::Global;
use crate::cli::intervene::intervene;
use crate::cli::server::ServerArgs;

/// ALL STOP: set the version of /hosts to None, so that no host deploys and no sync runs
#[derive(Debug, Args)]
pub struct StopArgs {
    /// The reason, which `status` shows
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

/// Raises ALL STOP.
pub fn run(global: &Global, options: &StopArgs) -> Result<Exit, Problem> {
    let reason = options.reason.clone();
    if let Some(daemon) = options.server.daemon(global)? {
        return daemon.order(&What::Stop, reason.as_deref());
    }
    intervene(global, Command::Stop { reason })
}
