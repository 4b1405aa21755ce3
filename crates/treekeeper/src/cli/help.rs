//! The help texts: a command shows its own options, and those of every command are shown once.

use std::ffi::OsString;

use clap::{Args, Command, CommandFactory, FromArgMatches};

use super::arguments::Arguments;
use super::global::Global;

/// What the help of each command ends with.
const ELSEWHERE: &str = "Options of every command, such as --zookeeper and --url: treekeeper help options";

/// Parses the command line of this process.
///
/// # Errors
/// What is wrong with it, or the help text that it asks for.
pub fn read() -> Result<Arguments, clap::Error> {
    let line: Vec<OsString> = std::env::args_os().collect();
    match options(&line) {
        Some(page) => Err(page),
        None => Arguments::from_arg_matches(&program().try_get_matches_from(line)?),
    }
}

/// Returns the program as its help shows it.
pub fn program() -> Command {
    let program = Arguments::command();
    noted(program.mut_args(|option| {
        let is_global = option.is_global_set();
        option.hide(is_global)
    }))
}

/// Adds to the help of a command, and of those below it, where the other options are.
fn noted(command: Command) -> Command {
    let note = match command.get_after_help() {
        Some(own) => format!("{own}\n\n{ELSEWHERE}"),
        None => ELSEWHERE.to_owned(),
    };
    let below: Vec<String> = command
        .get_subcommands()
        .map(|below| below.get_name().to_owned())
        .collect();
    let command = command.after_help(note);
    below
        .into_iter()
        .fold(command, |command, name| command.mut_subcommand(name, noted))
}

/// Returns the help about the options of every command, if that is what a command line asks for.
fn options(line: &[OsString]) -> Option<clap::Error> {
    let is_asked = matches!(line, [_, help, options] if help == "help" && options == "options");
    let page = Command::new("treekeeper")
        .about("Options of every command; they can be given before or after its name")
        .override_usage("treekeeper [OPTIONS] <COMMAND>")
        .disable_version_flag(true);
    let asked = is_asked.then(|| Global::augment_args(page).try_get_matches_from(["treekeeper", "--help"]));
    asked?.err()
}
