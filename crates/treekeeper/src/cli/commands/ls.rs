//! `ls`: the children of a znode.

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::inspect::children;
use treekeeper_controller::znode_path::live_path;
use treekeeper_model::{Problem, printable};
use treekeeper_session::short_lived::on_session;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::reply;
use crate::cli::runtime::block_on;

/// List the children of a znode
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Path of the znode
    // The global `--path` already has the id `path`.
    #[arg(id = "znode", value_name = "PATH", default_value = "/")]
    path: String,
}

/// The children of a znode.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Listing<'a> {
    path: &'a str,
    /// Their names, sorted.
    children: &'a [String],
}

/// Prints the names, one on each line.
pub fn run(global: &Global, options: &ListArgs) -> Result<Exit, Problem> {
    let connection = global.settings()?.connection()?;
    let path = live_path(&options.path)?;
    let names = block_on(on_session(&connection, async |session| {
        children(session, &path).await
    }))?;
    let listing = Listing {
        path: path.as_str(),
        children: &names,
    };
    let lines: String = names
        .iter()
        .map(|name| printable(name).into_owned() + "\n")
        .collect();
    reply::print_either(global, listing, &lines)?;
    Ok(Exit::Done)
}
