//! `resume`: ends a stop or a pause.

use clap::Args;
use treekeeper_core::intervention::Command;
use treekeeper_core::model::order::What;

use crate::app::Problem;
use crate::cli::exit::Exit;
use crate::cli::global::Global;
use crate::cli::intervene::intervene;
use crate::cli::server::ServerArgs;

/// End a stop or a pause: put a version back
#[derive(Debug, Args)]
pub struct ResumeArgs {
    /// The version to put back [default: the one that stop replaced, else the deployed commit]
    version: Option<String>,
    /// Let hosts run VERSION although the tree is that of another commit
    #[arg(long, short, requires = "version")]
    force: bool,
    #[command(flatten)]
    server: ServerArgs,
}

/// Restores a version and reports what happens next.
pub fn run(global: &Global, options: &ResumeArgs) -> Result<Exit, Problem> {
    let version = options.version.clone();
    if let Some(daemon) = options.server.daemon(global)? {
        return daemon.order(
            &What::Resume {
                version,
                force: options.force,
            },
            None,
        );
    }
    intervene(
        global,
        Command::Resume {
            version,
            force: options.force,
        },
    )
}
