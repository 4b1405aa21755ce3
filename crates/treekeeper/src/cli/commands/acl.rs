//! `acl audit`: what anyone may do to the live tree.

use clap::{Args, Subcommand};
use treekeeper_core::report::exit::Exit;

use crate::app::Problem;
use crate::app::inspect::Subtree;
use crate::app::session::on_session;
use crate::app::znode_path::live_path;
use crate::cli::global::Global;
use crate::cli::reply;
use crate::cli::runtime::block_on;
use crate::cli::stdout::print_bytes;

/// Find znodes that anyone can change, and exposed secrets
#[derive(Debug, Args)]
pub struct AclArgs {
    /// The subcommand
    #[command(subcommand)]
    command: AclCommand,
}

/// The commands of `acl`.
#[derive(Debug, Subcommand)]
enum AclCommand {
    /// Report what an anonymous client can change or read
    ///
    /// It lists the znodes that anyone can write or delete, the secrets that anyone can read, and the znodes that it
    /// could not read, and exits with 2 if there are any. It needs no repository and writes nothing.
    Audit {
        /// Root of the subtree to check
        // The global `--path` already has the id `path`.
        #[arg(id = "znode", value_name = "PATH", default_value = "/")]
        path: String,
    },
}

/// Prints the findings.
pub fn run(global: &Global, options: &AclArgs) -> Result<Exit, Problem> {
    let AclCommand::Audit { path } = &options.command;
    let (settings, path) = (global.settings()?, live_path(path)?);
    let exposure = block_on(on_session(&settings.connection()?, async |session| {
        let subtree = Subtree::read(session, &path).await?;
        subtree.exposure(session, settings.secret_names()).await
    }))?;
    if global.json {
        reply::print_ok(&exposure)?;
    } else {
        print_bytes(exposure.text().as_bytes())?;
    }
    Ok(if exposure.is_clean() {
        Exit::Done
    } else {
        Exit::Differences
    })
}
