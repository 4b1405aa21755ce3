//! `resume`: ends a stop or a pause.

use crate::app::znode_path::znode_path;
use crate::cli::action::ActionArgs;
use clap::Args;
use treekeeper_core::intervention::Command;
use treekeeper_core::model::order::Hold;
use treekeeper_core::model::order::What;
use treekeeper_core::operation::Timestamp;
use treekeeper_core::report::exit::Exit;

use crate::app::Problem;
use crate::cli::global::Global;
use crate::cli::intervene::intervene;
use crate::cli::server::ServerArgs;

/// End a stop or a pause
#[derive(Debug, Args)]
pub struct ResumeArgs {
    /// Version to restore [default: the version before the stop, or else the deployed commit]
    version: Option<String>,
    /// Let hosts run VERSION even though the live tree is at another commit
    #[arg(long, short, requires = "version")]
    force: bool,
    /// Resume automatic syncs instead
    #[arg(long, conflicts_with_all = ["version", "heal"])]
    sync: bool,
    /// Resume self-healing of this znode and its descendants instead [default: all znodes]
    #[arg(long, value_name = "PATH", num_args = 0..=1, conflicts_with = "version")]
    heal: Option<Option<String>>,
    #[command(flatten)]
    action: ActionArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// Restores a version and reports what happens next.
pub fn run(global: &Global, options: &ResumeArgs) -> Result<Exit, Problem> {
    // Over by every clock, also by a daemon's that is behind ours.
    let until = Timestamp::UNIX_EPOCH;
    let ended = match &options.heal {
        Some(path) => Some(Hold::Heal {
            path: path.as_deref().map(znode_path).transpose()?,
            until,
        }),
        None => options.sync.then_some(Hold::Sync { until }),
    };
    if let Some(hold) = ended {
        return options.action.pause(global, &options.server, hold);
    }
    let (version, force) = (options.version.clone(), options.force);
    let what = What::Resume {
        version: version.clone(),
        force,
    };
    options.action.run(global, &options.server, &what, || {
        intervene(global, Command::Resume { version, force })
    })
}
