//! `resolve`: the targets of symbolic links.

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::inspect::resolve;
use treekeeper_controller::znode_path::absolute;
use treekeeper_model::{Problem, printable};
use treekeeper_session::short_lived::on_session;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::reply::print_either;
use crate::cli::runtime::block_on;

/// Resolve a symbolic link and print the target path
#[derive(Debug, Args)]
pub struct ResolveArgs {
    /// Path to resolve
    // The global `--path` already has the id `path`.
    #[arg(id = "znode", value_name = "PATH")]
    path: String,
}

/// The resolved path.
#[derive(Serialize, JsonSchema)]
pub(crate) struct RealPath<'a> {
    path: &'a str,
}

/// Prints the path with symbolic links resolved.
pub fn run(global: &Global, options: &ResolveArgs) -> Result<Exit, Problem> {
    let connection = global.settings()?.connection()?;
    let path = absolute(&options.path)?;
    let node = block_on(on_session(&connection, async |session| {
        resolve(session, path).await
    }))?;
    let path = node.as_str();
    print_either(global, RealPath { path }, &format!("{}\n", printable(path)))?;
    Ok(Exit::Done)
}
