//! `resume`: ends a stop or a pause.

use clap::Args;
use treekeeper_controller::znode_path::znode_path;
use treekeeper_model::Problem;
use treekeeper_model::pauses::Hold;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, PauseBody, PauseEnd, ResumeBody};

use crate::cli::global::Global;
use crate::cli::several::FleetActionArgs;

/// End a stop or a pause
#[derive(Debug, Args)]
pub struct ResumeArgs {
    /// Version to restore [default: the version before the stop, or else the deployed commit]
    version: Option<String>,
    /// Let hosts run VERSION even though the live tree is at another commit
    #[arg(long, short, requires = "version")]
    force: bool,
    /// Only end a pause of host deploys, and never lift a stop
    #[arg(long, conflicts_with_all = ["sync", "heal"])]
    hosts: bool,

    /// Resume automatic syncs instead, ending everyone's pause
    #[arg(long, conflicts_with_all = ["version", "heal"])]
    sync: bool,
    /// Resume self-healing of this znode and its descendants instead [default: all znodes]
    #[arg(long, value_name = "PATH", num_args = 0..=1, conflicts_with = "version")]
    heal: Option<Option<String>>,
    #[command(flatten)]
    fleet: FleetActionArgs,
}

/// Ends a stop or a pause, and reports the outcome.
pub fn run(global: &Global, options: &ResumeArgs) -> Result<Exit, Problem> {
    let until = PauseEnd::Resume;
    let action = match &options.heal {
        Some(path) => Action::Pause(PauseBody(Hold::Heal {
            path: path.as_deref().map(znode_path).transpose()?,
            until,
        })),
        None if options.sync => Action::Pause(PauseBody(Hold::Sync { until })),
        None => Action::Resume(ResumeBody {
            version: options.version.clone(),
            force: options.force,
            pause_only: options.hosts,
        }),
    };
    options.fleet.run(global, action)
}
