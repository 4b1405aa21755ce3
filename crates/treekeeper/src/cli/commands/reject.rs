//! `reject`: withdraws a commit from promotion.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::global::Global;
use crate::cli::grant::CommitArgs;

/// Withdraw a commit from promotion
///
/// No further cluster deploys the commit. Clusters that have already deployed the commit keep it. No cluster
/// is pinned, so newer commits are promoted as usual. `retry` undoes the rejection. With --server, the
/// command requires the operator role.
#[derive(Debug, Args)]
pub struct RejectArgs {
    #[command(flatten)]
    target: CommitArgs,
}

/// Rejects the commit.
pub fn run(global: &Global, options: &RejectArgs) -> Result<Exit, Problem> {
    options.target.run(global, Action::Reject)
}
