//! Every command in a message is checked against the definitions of the command line.

use std::fs;
use std::path::Path;

use clap::Parser;
use clap::error::ErrorKind;
use treekeeper_model::CommandLine;

use super::*;
use crate::cli::arguments::Arguments;

/// Returns why a command line is rejected, after a reader's options were added.
fn fault(line: &str) -> Option<String> {
    let mut reader = Invocation::of_cluster("prod");
    reader.add(Scope::Server, "--server", Some("http://localhost"));
    reader.add(Scope::Machine, "--config", Some("file"));
    reader.add(Scope::Repository, "--branch", Some("main"));
    let bare = CommandLine::default().with_all(line.split_whitespace().skip(1));
    let error = Arguments::try_parse_from(reader.command(&bare).to_string().split(' ')).err()?;
    (error.kind() != ErrorKind::DisplayHelp).then(|| format!("{line}: {error}"))
}

/// Collects the commands in the string literals of the sources below `path`.
fn collect(path: &Path, commands: &mut Vec<String>) {
    if path.file_stem().is_some_and(|name| name == "tests") {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            collect(&entry.unwrap().path(), commands);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let source = fs::read_to_string(path).unwrap();
        let lines = source
            .lines()
            .take_while(|line| *line != "mod tests {")
            .map(str::trim);
        let code = Vec::from_iter(lines.filter(|line| !line.starts_with("//")))
            .join("\n")
            .replace("\\\n", "");
        // A formatted command is plain text, and would lack the reader's options.
        for formatted in code
            .split("format!(")
            .skip(1)
            .filter_map(|call| call.split('"').nth(1))
        {
            for command in formatted.split("`treekeeper ").skip(1) {
                let needs_none = ["explain", "help", "config example"]
                    .iter()
                    .any(|name| command.starts_with(name));
                assert!(
                    needs_none || path.ends_with("demo.rs"),
                    "use phrase! in {path:?}: {formatted}"
                );
            }
        }
        let spans = code
            .split('`')
            .filter(|span| span.starts_with("treekeeper ") && !span.contains(['\n', '"']));
        commands.extend(spans.map(str::to_owned));
    }
}

/// Fills in the placeholders of a format string; `None` if the command's name is one.
fn filled(command: &str) -> Option<String> {
    // `help commands` is answered before clap.
    if command.starts_with("treekeeper {") || command == "treekeeper help commands" {
        return None;
    }
    let words = command
        .split(' ')
        .take_while(|word| *word != ">>")
        .map(|word| match word.split_once('{') {
            _ if word == "{scope}" => "",
            Some(("", _)) => "1",
            Some((before, _)) => before,
            None => word,
        });
    Some(Vec::from_iter(words).join(" "))
}

#[test]
fn commands_suggested_in_messages_are_valid() {
    let mut commands = Vec::new();
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for krate in std::fs::read_dir(crates).unwrap() {
        let krate = krate.unwrap().path();
        let manifest = std::fs::read_to_string(krate.join("Cargo.toml")).unwrap();
        if !manifest.contains("publish = false") {
            collect(&krate.join("src"), &mut commands);
        }
    }
    assert!(commands.len() > 50, "{commands:?}");
    let faults: Vec<String> = commands
        .iter()
        .filter_map(|command| fault(&filled(command)?))
        .collect();
    assert!(faults.is_empty(), "{}", faults.concat());
    assert!(fault("treekeeper rollback 1 --adopt").is_some());
}

#[test]
fn suggested_commands_include_the_options_that_select_the_cluster() {
    const WITHOUT_CLUSTER: &str = "completions demo dev-server explain fmt man parse token validate";

    let mut reader = Invocation::default();
    reader.add(Scope::Server, "--server", Some("http://localhost"));
    reader.add(Scope::Machine, "--config", Some("file"));
    for command in <Arguments as clap::CommandFactory>::command().get_subcommands() {
        let name = command.get_name();
        let line = reader.command(&CommandLine::default().with(name));
        let has_server = command
            .get_arguments()
            .any(|option| option.get_long() == Some("server"));
        assert_eq!(line.has("--server"), has_server, "{name}");
        assert_ne!(
            line.has("--config"),
            WITHOUT_CLUSTER.split(' ').any(|it| it == name),
            "{name}"
        );
    }
}
