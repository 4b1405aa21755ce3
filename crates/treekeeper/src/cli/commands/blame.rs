//! `blame`: where a znode or property comes from.

use clap::Args;
use treekeeper_core::report::exit::Exit;

use crate::app::Problem;
use crate::app::blame::{Looked, Reading, blame};
use crate::app::session::on_session;
use crate::app::znode_path::znode_path;
use crate::cli::global::Global;
use crate::cli::reply::print_ok;
use crate::cli::runtime::block_on;
use crate::cli::server::ServerArgs;
use crate::cli::stdout::print_bytes;

const EXAMPLES: &str = "Examples:
  treekeeper blame /crm                show where the znode and its properties are defined
  treekeeper blame /crm threads        show the commit that set a property, and the values it overrides";

/// Show the file, line and commit behind a znode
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

/// Prints where the znode or its property comes from.
pub fn run(global: &Global, options: &BlameArgs) -> Result<Exit, Problem> {
    if let Some(daemon) = options.server.daemon(global)? {
        let [key, revision] =
            [&options.key, &options.revision].map(|text| text.as_deref().unwrap_or_default());
        let path = znode_path(&options.znode)?;
        return daemon.print_report(
            "blame",
            &[("path", path.as_str()), ("key", key), ("revision", revision)],
            "",
        );
    }
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let path = znode_path(&options.znode)?;
    let looked = block_on(on_session(&connection, async |session| {
        Looked::read(session, &path).await
    }))?;
    let wanted = looked.wanted(options.revision.as_deref())?;
    let source = settings.repository()?.source(Some(&wanted));
    let reading = Reading {
        rules: &settings.rules(),
        secret_names: settings.secret_names(),
    };
    let report = blame(&looked, source, options.key.as_deref(), &reading)?;
    match global.json {
        true => print_ok(&report)?,
        false => print_bytes(report.text().as_bytes())?,
    }
    Ok(Exit::Done)
}
