//! `get`: a znode's properties, or one of them, as JSON; or its raw data.

use clap::Args;
use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_app::inspect::{data, properties};
use treekeeper_controller::znode_path::absolute;
use treekeeper_model::Problem;
use treekeeper_report::reply::Reply;
use treekeeper_session::short_lived::on_session;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::global::Global;
use crate::cli::reply;
use crate::cli::runtime::block_on;
use crate::cli::stdout::print_bytes;

/// Print the data or one property of a znode
#[derive(Debug, Args)]
pub struct GetArgs {
    /// Path of the znode; symbolic links are followed
    // The global `--path` already has the id `path`.
    #[arg(id = "znode", value_name = "PATH")]
    path: String,
    /// Print only this property; property links are followed
    key: Option<String>,
    /// Print the raw data
    #[arg(long, conflicts_with = "key")]
    raw: bool,
}

/// The requested znode and property.
#[derive(Serialize, JsonSchema)]
pub(crate) struct GetTarget<'a> {
    path: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
}

/// Prints a znode's properties, or one of them.
pub fn run(global: &Global, options: &GetArgs) -> Result<Exit, Problem> {
    let connection = global.settings()?.connection()?;
    let path = absolute(&options.path)?;

    if options.raw {
        if global.json {
            return Err(Problem::usage("--raw cannot be combined with --json"));
        }
        let data = block_on(on_session(&connection, async |session| data(session, path).await))?;
        print_bytes(&data)?;
        return Ok(Exit::Done);
    }

    let value = block_on(on_session(&connection, async |session| {
        properties(session, path, options.key.as_deref()).await
    }))?;

    let mut json = value.to_json();
    if global.json {
        let target = GetTarget {
            path: &options.path,
            key: options.key.as_deref(),
        };
        let field = if options.key.is_some() {
            "value"
        } else {
            "properties"
        };
        reply::print_with(&Reply::ok(target), field, &String::from_utf8_lossy(&json))?;
    } else {
        json.push(b'\n');
        print_bytes(&json)?;
    }
    Ok(Exit::Done)
}
