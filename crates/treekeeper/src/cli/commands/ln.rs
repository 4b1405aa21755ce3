//! `ln`: sets a symbolic link.

use clap::Args;
use treekeeper_app::authoring::edit::link;
use treekeeper_model::Problem;
use treekeeper_status::outcome::exit::Exit;

use crate::cli::edit::change;
use crate::cli::flags::EditArgs;
use crate::cli::global::Global;

/// Create a symbolic link between znodes
///
/// TARGET is the znode that the link points to, and SOURCE is the path of the link.
#[derive(Debug, Args)]
pub struct LinkArgs {
    /// Target of the link; with a trailing slash, the link's name is appended
    target: String,
    /// Path of the link: an existing znode, a slash, and the link's name
    source: String,
    #[command(flatten)]
    flags: EditArgs,
}

/// Sets a symbolic link.
pub fn run(global: &Global, options: &LinkArgs) -> Result<Exit, Problem> {
    let settings = global.settings()?;
    let connection = settings.connection()?;
    let (path, change_of_link) = link(&options.target, &options.source)?;
    change(
        global,
        &settings,
        connection,
        path,
        vec![change_of_link],
        options.flags,
    )
}
