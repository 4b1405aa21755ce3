//! The help texts: each command shows its own options, and the global options are shown once.

use std::ffi::OsString;

use clap::{Args, Command, CommandFactory, FromArgMatches};

use super::arguments::Arguments;
use super::commands::GROUPS;
use super::global::Global;

/// The last line of each command's help.
const ELSEWHERE: &str = "Options of every command, such as --zookeeper and --url: treekeeper help options";

/// Parses the command line of this process.
///
/// # Errors
/// A usage error, or the requested help text.
pub fn read() -> Result<Arguments, clap::Error> {
    let line: Vec<OsString> = std::env::args_os().collect();
    if let Some(page) = options(&line) {
        return Err(page);
    }

    // Only help and usage errors need the customized texts, which take long to assemble.
    let matches = Arguments::command()
        .try_get_matches_from(&line)
        .or_else(|_| program().try_get_matches_from(&line))?;
    Arguments::from_arg_matches(&matches)
}

/// Returns the clap command with the customized help texts.
pub fn program() -> Command {
    let program = Arguments::command();
    let (groups, header) = (groups(&program), *program.get_styles().get_header());
    let program = program.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}{header}Options:{header:#}\n{{options}}{{after-help}}"
    ));
    noted(program.mut_args(|option| {
        let is_global = option.is_global_set();
        option.hide(is_global)
    }))
}

/// Returns the commands of this build by group, one line each.
fn groups(program: &Command) -> String {
    let (header, literal) = (
        program.get_styles().get_header(),
        program.get_styles().get_literal(),
    );
    let line = |name: &str| {
        let about = program.find_subcommand(name)?.get_about()?;
        Some(format!("  {literal}{name:<11}{literal:#}  {about}\n"))
    };
    let group = |(title, names): (&str, &str)| {
        let lines: String = names.split(' ').filter_map(line).collect();
        format!("{header}{title}:{header:#}\n{lines}\n")
    };
    GROUPS.map(group).concat()
}

/// Adds a pointer to the global options to the help of a command and its subcommands.
fn noted(command: Command) -> Command {
    let note = match command.get_after_help() {
        Some(own) => format!("{own}\n\n{ELSEWHERE}"),
        None => ELSEWHERE.to_owned(),
    };
    command.after_help(note).mut_subcommands(noted)
}

/// Returns the help for the global options, if the command line requests it.
fn options(line: &[OsString]) -> Option<clap::Error> {
    let is_asked = matches!(line, [_, help, options] if help == "help" && options == "options");
    let page = Command::new("treekeeper")
        .about("Options of every command; they can come before or after the command name")
        .override_usage("treekeeper [OPTIONS] <COMMAND>")
        .disable_version_flag(true);
    let asked = is_asked.then(|| Global::augment_args(page).try_get_matches_from(["treekeeper", "--help"]));
    asked?.err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group_on_a_short_line() {
        let program = Arguments::command();
        for command in program.get_subcommands() {
            let names = GROUPS.iter().flat_map(|(_, names)| names.split(' '));
            assert_eq!(
                names.filter(|name| *name == command.get_name()).count(),
                1,
                "{command}"
            );
            assert!(command.get_about().unwrap().to_string().len() <= 65, "{command}");
        }
    }
}
