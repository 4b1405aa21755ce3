//! The help texts: each command shows its own options, and the global options are shown once.

use std::ffi::OsString;

use clap::{Args, Command, CommandFactory, FromArgMatches};

use super::arguments::Arguments;
use super::commands::GROUPS;
use super::global::Global;
use super::zkcli;

/// The last line of each command's help.
const ELSEWHERE: &str = "For global options, such as --zookeeper and --url: treekeeper help options";

/// The commands that the program's help describes; it only names the others.
const MAIN_COMMANDS: &str = "init validate plan sync status diff serve demo";

/// The headings of `--help`, with their flags.
const HEADINGS: [(&str, &str); 5] = [
    ("Preview", "dry-run check format full show-secrets"),
    (
        "Drift",
        "repair on-drift overwrite no-backup drift rescan stale-max",
    ),
    ("Waiting", "lock-wait wait wait-timeout no-wait"),
    (
        "Overrides",
        "force allow-delete take-over allow-rewind adopt prune-roots remove-configset allow-reindex \
         drop-reload outside-stages",
    ),
    ("Server", "server token-file server-ca"),
];

/// The commands with many flags, and those of them that `-h` shows.
const EVERYDAY_FLAGS: [(&str, &str); 6] = [
    ("plan", "worktree revision out exit-code format"),
    ("sync", "dry-run revision repair reason wait"),
    ("apply", "reason lock-wait"),
    ("rollback", "dry-run force stage all reason"),
    ("serve", "listen poll sync drift tokens"),
    ("export", "layout mount output snapshot"),
];

/// The flags that no `-h` shows.
const RARE_FLAGS: &str = "token-file server-ca no-wait";

/// Parses the command line of this process.
///
/// # Errors
/// A usage error, or the requested help text.
pub fn read() -> Result<Arguments, clap::Error> {
    let line: Vec<OsString> = std::env::args_os().collect();
    if let Some(page) = topic(&line) {
        return Err(page);
    }

    // Only help and usage errors need the customized texts, which take long to assemble.
    let matches = Arguments::command()
        .try_get_matches_from(&line)
        .or_else(|_| program().try_get_matches_from(&line))
        .map_err(|error| zkcli::answer(&line).unwrap_or(error))?;
    Arguments::from_arg_matches(&matches)
}

/// Returns the command line with its help texts.
pub fn program() -> Command {
    let program = Arguments::command();
    let header = *program.get_styles().get_header();
    let mut overview = group(&program, "Main commands", MAIN_COMMANDS);
    overview += &format!("{header}More commands{header:#} (described by `treekeeper help commands`):\n");
    for (title, names) in GROUPS {
        let others: Vec<&str> = names
            .split(' ')
            .filter(|name| !is_listed(MAIN_COMMANDS, name))
            .collect();
        overview += &format!("  {title:<16}  {}\n", others.join(" "));
    }
    with_commands(program, &(overview + "\n"))
}

/// Gives the program a help text with this list of commands, and hides the global options everywhere.
fn with_commands(program: Command, commands: &str) -> Command {
    let header = *program.get_styles().get_header();
    let note = closing_note(&program);
    program
        .help_template(format!(
            "{{about}}\n\n\
             {{usage-heading}} {{usage}}\n\n\
             {commands}{header}Options:{header:#}\n\
             {{options}}{{after-help}}"
        ))
        .after_help(note)
        .mut_args(|option| {
            let is_global = option.is_global_set();
            option.hide(is_global)
        })
        .mut_subcommands(arranged)
}

/// Lists commands with their descriptions.
fn group(program: &Command, title: &str, names: &str) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let line = |name: &str| {
        let about = program.find_subcommand(name)?.get_about()?;
        Some(format!("  {literal}{name:<11}{literal:#}  {about}\n"))
    };
    let lines: String = names.split(' ').filter_map(line).collect();
    format!("{header}{title}:{header:#}\n{lines}\n")
}

/// Puts a command's flags under headings, and leaves its rare flags and its examples to `--help`.
fn arranged(command: Command) -> Command {
    let everyday = EVERYDAY_FLAGS
        .iter()
        .find(|(name, _)| *name == command.get_name());
    let command = command.mut_args(|option| {
        let Some(flag) = option.get_long() else {
            return option;
        };
        let is_rare = match everyday {
            Some((_, shown)) => !is_listed(shown, flag),
            None => is_listed(RARE_FLAGS, flag),
        };
        // A few flags need no headings.
        let heading = everyday.and(HEADINGS.iter().find(|(_, flags)| is_listed(flags, flag)));
        option
            .hide_short_help(is_rare)
            .help_heading(heading.map(|(title, _)| *title))
    });

    let note = closing_note(&command);
    command
        .after_help(ELSEWHERE)
        .after_long_help(note)
        .mut_subcommands(arranged)
}

/// Returns a command's examples, and where to find the global options.
fn closing_note(command: &Command) -> String {
    match command.get_after_help() {
        Some(own) => format!("{own}\n\n{ELSEWHERE}"),
        None => ELSEWHERE.to_owned(),
    }
}

fn is_listed(list: &str, name: &str) -> bool {
    list.split(' ').any(|listed| listed == name)
}

/// Returns the page that `help options`, `help commands` or `help states` asks for.
fn topic(line: &[OsString]) -> Option<clap::Error> {
    let [_, help, topic] = line else {
        return None;
    };
    let page = match (help.to_str()?, topic.to_str()?) {
        ("help", "options") => Global::augment_args(
            Command::new("treekeeper")
                .about("Global options, which can come before or after the command name")
                .override_usage("treekeeper [OPTIONS] <COMMAND>")
                .disable_version_flag(true),
        ),
        ("help", "states") => Command::new("treekeeper").override_help(include_str!("states.txt")),
        ("help", "commands") => {
            let program = Arguments::command();
            let groups = GROUPS.map(|(title, names)| group(&program, title, names));
            with_commands(program, &groups.concat())
        }
        _ => return None,
    };
    page.try_get_matches_from(["treekeeper", "--help"]).err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_is_short_and_examples_fit_into_80_columns() {
        let mut program = program().term_width(80);
        program.build();
        assert!(program.render_help().to_string().lines().count() <= 35);

        let mut faults = Vec::new();
        let mut commands: Vec<Command> = program
            .get_subcommands()
            .filter(|command| command.get_name() != "help")
            .cloned()
            .collect();
        while let Some(mut command) = commands.pop() {
            commands.extend(command.get_subcommands().cloned());
            let short = command.render_help().to_string();
            if short.lines().count() > 25 {
                faults.push(short);
            }
            let examples = command
                .get_after_long_help()
                .map(ToString::to_string)
                .unwrap_or_default();
            faults.extend(
                examples
                    .lines()
                    .filter(|line| line.starts_with(' ') && line.len() > 80)
                    .map(str::to_owned),
            );
        }
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    }

    #[test]
    fn all_flags_listed_as_common_exist() {
        let program = Arguments::command();
        for (name, flags) in EVERYDAY_FLAGS {
            // A build without the daemon has no `serve`.
            for command in program
                .get_subcommands()
                .filter(|command| command.get_name() == name)
            {
                let known: Vec<&str> = command
                    .get_arguments()
                    .filter_map(|option| option.get_long())
                    .collect();
                assert!(flags.split(' ').all(|flag| known.contains(&flag)), "{name}");
            }
        }
    }

    #[test]
    fn every_command_has_one_help_group_and_a_short_description() {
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
