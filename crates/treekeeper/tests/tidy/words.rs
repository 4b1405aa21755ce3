//! The core names no command and no flag: its user may be a web page or a daemon.

use crate::commands::names;
use crate::scan::{Source, is_of_a_name, production_sources, report};

/// Returns whether a source has text for users.
fn has_words(source: &Source) -> bool {
    let module = &source.module()[0];
    match source.krate() {
        "treekeeper-report" => module != "notification",
        "treekeeper-status" => module != "observation" && module != "outcome",
        "treekeeper-sync" => module == "remedies",
        _ => false,
    }
}

#[test]
fn pure_crates_mention_no_cli_commands_or_flags() {
    let sources = production_sources();
    let commands = names(&sources);
    let core: Vec<Source> = sources.into_iter().filter(Source::is_pure).collect();
    report(&faults(&core, &commands));
}

fn faults(sources: &[Source], commands: &[String]) -> Vec<String> {
    let mut faults = Vec::new();
    for source in sources.iter().filter(|source| !has_words(source)) {
        for (number, line) in source.production().lines().enumerate() {
            if names_a_flag(line) || names_a_command(line, commands) {
                faults.push(format!(
                    "{}:{}: names a command or a flag",
                    source.path,
                    number + 1
                ));
            }
        }
    }
    faults
}

/// Returns whether a line has two dashes and a letter, which in Rust only appear in text.
fn names_a_flag(line: &str) -> bool {
    line.match_indices("--").any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let after = line[at + 2..].chars().next();
        after.is_some_and(|character| character.is_ascii_lowercase())
            && !before.is_some_and(|character| is_of_a_name(character) || character == '-')
    })
}

/// Returns whether a line has the name of the program, followed by that of a command.
fn names_a_command(line: &str, commands: &[String]) -> bool {
    line.match_indices("treekeeper ").any(|(at, program)| {
        let rest = &line[at + program.len()..];
        let goes_on = |character: char| is_of_a_name(character) || character == '-';
        let end = rest.find(|character| !goes_on(character)).unwrap_or(rest.len());
        commands.iter().any(|command| *command == rest[..end])
    })
}

#[test]
fn cli_command_or_flag_in_a_pure_crate_is_detected() {
    let commands = ["status".to_owned(), "dev-server".to_owned()];
    let found = |module: &str, text: &str| {
        let path = format!("crates/treekeeper-sync/src/{module}");
        faults(&[Source::made(&path, text)], &commands).len()
    };
    assert_eq!(found("gate.rs", "let x = \"add `--force` to it\";\n"), 1);
    assert_eq!(found("gate.rs", "let x = \"look: `treekeeper status`\";\n"), 1);
    assert_eq!(found("gate.rs", "let x = \"ask treekeeper dev-server.\";\n"), 1);
    let fine = "// `treekeeper status --json`\nlet x = \"a lock--0; treekeeper also\";\n";
    assert_eq!(found("gate.rs", fine), 0);
    assert_eq!(
        found("remedies/fixes.rs", "let x = \"`treekeeper status --json`\";\n"),
        0
    );
}
