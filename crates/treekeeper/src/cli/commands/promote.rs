//! `promote`: sends a commit to a stage, bypassing the stage's gates.

use clap::Args;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;
use treekeeper_sync::action::Action;

use crate::cli::global::Global;
use crate::cli::grant::GrantArgs;

/// Promote a commit to a stage without waiting
///
/// The stage deploys the commit regardless of earlier stages, earlier failures, approval, windows and
/// freezes. Health checks and max_parallel still apply. With --server, the command requires the admin role.
#[derive(Debug, Args)]
pub struct PromoteArgs {
    #[command(flatten)]
    target: GrantArgs,

    /// Reason to record in the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

/// Promotes the commit.
pub fn run(global: &Global, options: &PromoteArgs) -> Result<Exit, Problem> {
    options.target.run(global, Action::Promote, Some(&options.reason))
}
