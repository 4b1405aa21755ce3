//! `blame`: the file, line and commit behind a znode or property.

use clap::Args;
use treekeeper_app::service::Query;
use treekeeper_controller::znode_path::znode_path;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::client::show;
use crate::cli::global::Global;
use crate::cli::in_clone::{self, Clusters, Completed, Purpose};
use crate::cli::server::ServerArgs;

const EXAMPLES: &str = "Examples:
  # Show where the znode and its properties are defined
  treekeeper blame /crm
  # Show the commit that set a property, and the values it overrides
  treekeeper blame /crm threads";

/// Show the file, line and commit that define a znode
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct BlameArgs {
    /// Path of the znode
    // Named differently from the global `--path`, a directory in the repository.
    #[arg(value_name = "PATH")]
    znode: String,
    /// Show only this property
    key: Option<String>,
    /// Use the files of this commit, tag or branch instead of the deployed commit
    #[arg(long, value_name = "REV")]
    revision: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints the origin of the znode or its property.
pub fn run(global: &Global, options: &BlameArgs) -> Result<Exit, Problem> {
    let key = options.key.clone();
    let revision = options.revision.as_deref();
    let path = znode_path(&options.znode)?;
    let Completed { global, revision } = in_clone::with_revision(
        global,
        &options.server,
        Clusters::Selected,
        Purpose::Report,
        revision,
    )?;
    show(
        &global,
        &options.server,
        &Query::Blame { path, key, revision },
        global.view(),
    )
}
