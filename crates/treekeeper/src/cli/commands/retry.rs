//! `retry`: gives a failed or rejected commit another chance.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::global::Global;
use crate::cli::grant::CommitArgs;

/// Retry a failed or rejected commit
///
/// The commit's health period starts again. If the commit was rolled back, it is redeployed first. Approvals,
/// windows and the order of stages still apply. A retry does not lift a stop, pause or pin. With --server,
/// the command requires the operator role.
#[derive(Debug, Args)]
pub struct RetryArgs {
    #[command(flatten)]
    target: CommitArgs,
}

/// Retries the commit.
pub fn run(global: &Global, options: &RetryArgs) -> Result<Exit, Problem> {
    options.target.run(global, Action::Retry)
}
