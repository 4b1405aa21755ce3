//! `set`: sets properties of a znode.

use std::path::PathBuf;

use clap::Args;
use treekeeper_app::authoring::edit::{set_raw, settable, setting};
use treekeeper_app::inspect::resolve;
use treekeeper_config::file_error::FileError;
use treekeeper_config::text_file::read_argument;
use treekeeper_controller::znode_path::absolute;
use treekeeper_model::Problem;
use treekeeper_session::short_lived::on_session;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::edit::{change, edit};
use crate::cli::flags::EditArgs;
use crate::cli::global::Global;
use crate::cli::runtime::block_on;

/// Write the data or properties of a znode
#[derive(Debug, Args)]
pub struct SetArgs {
    /// Path of the znode
    // The global `--path` already has the id `path`.
    #[arg(id = "znode", value_name = "PATH")]
    path: String,
    /// Properties, with values in tree file syntax: threads=3, name='x'
    #[arg(required_unless_present = "raw", value_name = "KEY=EXPR")]
    properties: Vec<String>,
    /// Replace the data with the content of this file, or - for standard input
    #[arg(long, value_name = "FILE", conflicts_with = "properties")]
    raw: Option<PathBuf>,
    #[command(flatten)]
    flags: EditArgs,
}

/// Sets properties of a znode.
pub fn run(global: &Global, options: &SetArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    if let Some(file) = &options.raw {
        let bytes_max = settings.rules().layer_limits.node_data_bytes;
        let data = read_argument(file, std::io::stdin().lock(), bytes_max)
            .map_err(|error| FileError::reading(file, error))?;
        let path = block_on(on_session(&connection, async |session| {
            resolve(session, absolute(&options.path)?).await
        }))?;
        let service = options.flags.service(&settings)?;
        let job = set_raw(
            service.syncer()?,
            path,
            data,
            &connection.hosts.unwrap_or_default(),
        )?;
        return edit(global, service, job);
    }
    let changes = options
        .properties
        .iter()
        .map(|text| setting(text, settings.secret_names()))
        .collect::<Result<Vec<_>, _>>()?;
    let path = block_on(on_session(&connection, async |session| {
        settable(session, &options.path).await
    }))?;
    change(global, &settings, connection, path, changes, options.flags)
}
