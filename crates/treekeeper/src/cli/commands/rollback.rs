//! `rollback`: goes back to an earlier commit and pins the cluster there.

use clap::Args;
use treekeeper_app::service::{Preview, Query};
use treekeeper_model::Problem;
use treekeeper_report::hint::Scope;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::{Action, Deployer, RollbackBody};

use crate::cli::global::Global;
use crate::cli::hints;
use crate::cli::in_clone::{self, Purpose};
use crate::cli::overrides::{OverrideArgs, TakesOverrides};
use crate::cli::several::FleetActionArgs;

const EXAMPLES: &str = "Examples:
  # Preview a rollback by one deployment
  treekeeper rollback 1 --dry-run
  # Roll back, and pin the cluster there
  treekeeper rollback 1
  # Roll back to a commit, tag or branch
  treekeeper rollback 2815226f0bab
  # List the deployments
  treekeeper history
  # Return to the newest commit
  treekeeper unpin && treekeeper sync";

/// Deploy an earlier commit, and pin the cluster to it
///
/// A rollback uses the same plan, gates and lock as a sync, but accepts a commit that is older than the
/// deployed one. It shows the plan before applying it. The pin then blocks plain syncs, so that they do not
/// undo the rollback. `unpin` removes the pin.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct RollbackArgs {
    /// Commit, tag or branch, or the number of deployments to go back (1 to 99; see `history`)
    #[arg(value_name = "REV|N")]
    target: String,
    /// Show the plan without applying it
    #[arg(short, long)]
    dry_run: bool,
    #[command(flatten)]
    flags: OverrideArgs<RollbackArgs>,
    #[command(flatten)]
    fleet: FleetActionArgs,
}

impl TakesOverrides for RollbackArgs {
    const COMMAND: Deployer = Deployer::Rollback;
}

/// Goes back to a commit and pins the cluster there.
pub fn run(global: &Global, options: &RollbackArgs) -> Result<Exit, Problem> {
    // A hint that suggests another `rollback` repeats the user's `--reason`.
    hints::add(|reader| {
        reader.add(
            Scope::Rollback,
            "--reason",
            options.fleet.action.why.reason.as_ref(),
        )
    });

    let purpose = if options.dry_run {
        Purpose::PlanOfRollback
    } else {
        Purpose::Rollback
    };
    let clusters = options.fleet.scope();
    let completed = in_clone::with_revision(
        global,
        &options.fleet.server,
        clusters,
        purpose,
        Some(&options.target),
    )?;
    let global = &completed.global;
    let target = completed.revision.unwrap_or_else(|| options.target.clone());
    let rollback = RollbackBody::new(target, options.flags.overrides.clone());

    if options.dry_run {
        let preview = Preview::Rollback {
            overrides: rollback.overrides(),
            target: rollback.target,
        };
        return options.fleet.show(global, &Query::Plan(preview));
    }

    options.fleet.run(global, Action::Rollback(rollback))
}
