//! `retry`: gives a failed or rejected commit another chance.

use clap::Args;
use treekeeper_app::Problem;
use treekeeper_core::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::global::Global;
use crate::cli::grant::CommitArgs;

/// Give a failed or rejected commit another chance
///
/// The commit is watched again, and first deployed again if it was rolled back. In a stage it still needs its approval,
/// its window and the earlier stages. A retry lifts no stop, pause or pin. With --server, it requires the operator role.
#[derive(Debug, Args)]
pub struct RetryArgs {
    #[command(flatten)]
    target: CommitArgs,
}

/// Retries the commit.
pub fn run(global: &Global, options: &RetryArgs) -> Result<Exit, Problem> {
    options.target.run(global, Action::Retry)
}
