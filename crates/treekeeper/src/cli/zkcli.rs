//! The answers to commands of ZooKeeper's own shell that treekeeper lacks.

use std::ffi::OsString;

use clap::CommandFactory;
use clap::error::ErrorKind;

use super::arguments::Arguments;

/// Returns the error for a command line whose command is one of zkCli's.
pub fn answer(line: &[OsString]) -> Option<clap::Error> {
    let program = Arguments::command().allow_external_subcommands(true);
    let matches = program.try_get_matches_from(line).ok()?;
    let name = matches.subcommand_name()?;
    let instead = match name {
        "create" => "add the znode to a file, commit and sync; without git, use `treekeeper import FILE`",
        "delete" | "deleteall" | "rm" | "rmr" => {
            "remove the znode from its file, commit and sync; for a znode that is not in git, use zkCli"
        }
        "stat" => "use zkCli for a znode's stat; `treekeeper blame PATH` shows its file and commit",
        "getAcl" => "use `treekeeper export --acl PATH`, or zkCli",
        "setAcl" => "add an [[acl.rule]] to treekeeper.toml, commit and sync, or use zkCli",
        _ => return None,
    };
    let message = format!("`{name}` is not a command of treekeeper: {instead}\n");
    Some(clap::Error::raw(ErrorKind::InvalidSubcommand, message))
}
