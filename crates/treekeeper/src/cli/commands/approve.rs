//! `approve`: lets a stage deploy one commit.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::action::Reason;
use crate::cli::global::Global;
use crate::cli::grant::GrantArgs;

const EXAMPLES: &str = "Examples:
  # Review the plans
  treekeeper approve prod 2815226f0bab --dry-run
  # Approve that commit
  treekeeper approve prod 2815226f0bab";

/// Approve one commit for a stage
///
/// This command shows the plans, prompts for confirmation on a terminal, and stores the approval in every
/// cluster of the stage. The commit must have passed the previous stage, and be newer than the deployed
/// commit. With --server, the command requires the operator role.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ApproveArgs {
    #[command(flatten)]
    target: GrantArgs,

    #[command(flatten)]
    why: Reason,
}

/// Approves the commit.
pub fn run(global: &Global, options: &ApproveArgs) -> Result<Exit, Problem> {
    options
        .target
        .run(global, Action::Approve, options.why.reason.as_deref())
}
